import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import * as imported from 'lograft/client'

const required = createRequire(import.meta.url)('lograft/client')

test('instanceof', () => {
  assert.notEqual(required.KafkaError, imported.KafkaError)
  for (const [one, other] of [
    [required, imported],
    [imported, required],
  ]) {
    const error = new one.ClientClosed('client')
    assert.ok(error instanceof other.ClientClosed)
    assert.ok(error instanceof other.KafkaError)
    assert.ok(!(error instanceof other.TimedOut))
  }
})

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'

const require = createRequire(import.meta.url)

for (const path of Object.keys(require('lograft/package.json').exports)) {
  if (path.endsWith('.json')) continue
  test(path, async () => {
    const name = `lograft${path.slice(1)}`
    assert.deepEqual({ ...require(name) }, { ...(await import(name)) })
  })
}

import t from 'tap'
import { rewriteJson } from '../../src/registry/json-text.ts'

const rewritten = (text: string): string => rewriteJson(text, (json) => json)

t.test('numbers with many digits stay as they are', async (t) => {
  for (const number of [
    '-9223372036854775807',
    '0.30000000000000004',
    '1234567890123456.5',
    '1.2345678901234567e-8',
  ]) {
    t.equal(rewritten(`[${number},"${number}"]`), `[${number},"${number}"]`)
  }
})

t.test('text with characters for private use stays text', async (t) => {
  const text = JSON.stringify(['\uE000\uE001}', '\uE000\uE0019223372036854775807'])
  t.equal(rewritten(text), text)
})

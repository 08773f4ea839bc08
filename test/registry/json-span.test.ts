// @slow
import { execFileSync } from 'node:child_process'
import t from 'tap'
import { isCompact, JsonSpan } from '../../src/registry/json-span.ts'
import fc from '../support/fast-check.ts'

const spaced = (token: fc.Arbitrary<string>) => {
  const space = fc.constantFrom('', '', ' ', '\r\n\t')
  return fc.tuple(space, token, space).map((parts) => parts.join(''))
}
const strings = fc
  .constantFrom(
    ...['', 'a', 'b', '\\u0061', '0', '1', '10', '01', '-1', '4294967294', '4294967295', '__proto__'],
    ...['\\\\', '\\"', '\\/\\n', ' ,:{[1.0', 'é😀', '\\ud83d\\ude00', '\\ud83d', '\ud83d', '\u2028\x7f'],
  )
  .map((content) => `"${content}"`)
const words = fc.constantFrom(
  '0',
  '-0',
  '7.0',
  '1e400',
  '1E+2',
  '12345678901234567890',
  'true',
  'false',
  'null',
)
const { json } = fc.letrec<{ json: string }>((tie) => ({
  json: spaced(
    fc.oneof(
      { maxDepth: 4 },
      words,
      strings,
      fc.array(tie('json'), { maxLength: 4 }).map((items) => `[${items.join() || ' '}]`),
      fc
        .array(fc.tuple(spaced(strings), tie('json')), { maxLength: 5 })
        .map((members) => `{${members.map((member) => member.join(':')).join()}}`),
    ),
  ),
}))

t.test('the compact text has every token, in order, and strings as JSON.stringify writes them', async (t) => {
  const expected = (text: string) =>
    text.replace(/"(?:\\.|[^"\\])*"|[ \t\r\n]/g, (token) =>
      token.startsWith('"') ? JSON.stringify(JSON.parse(token)) : '',
    )
  await fc.assert(
    fc.property(json, (text) => JsonSpan.of(text).compact() === expected(text)),
    { numRuns: 2000 },
  )
  t.equal(JsonSpan.of('{ "b": 1, "2": 2.0, "1": 3, "b": 4 }').compact(), '{"b":1,"2":2.0,"1":3,"b":4}')
})

t.test('a text is compact exactly if compacting does not change it', async () => {
  const agrees = (text: string) =>
    isCompact(text, JSON.parse(text)) === (JsonSpan.of(text).compact() === text)
  const variantsOf = (text: string) => [text, text.replace(/[ \t\r\n]/g, ''), JsonSpan.of(text).compact()]
  await fc.assert(
    fc.property(json, (text) => variantsOf(text).every(agrees)),
    { numRuns: 1000 },
  )
})

t.test('a span has the items and members that JSON.parse finds', async () => {
  const rebuild = (span: JsonSpan): unknown => {
    if (span.isList) return Array.from(span.items(), rebuild)
    if (!span.isObject) return JSON.parse(span.text)
    return Object.fromEntries(Array.from(span.members(), ([name, value]) => [name, rebuild(value)]))
  }
  const isSame = (text: string) =>
    JSON.stringify(rebuild(JsonSpan.of(text))) === JSON.stringify(JSON.parse(text))
  await fc.assert(fc.property(json, isSame), { numRuns: 500 })
})

t.test('damaged text is accepted exactly when JSON.parse accepts it', async () => {
  const accepts = (parse: () => unknown): boolean => {
    try {
      parse()
      return true
    } catch (error) {
      if (error instanceof SyntaxError) return false
      throw error
    }
  }
  const inserted = fc.constantFrom('', ...'"\\,:[]{}0.e- x\n\0\ufeff')
  const agrees = (valid: string, position: number, removed: number, insert: string) => {
    const at = position % valid.length
    const text = valid.slice(0, at) + insert + valid.slice(at + removed)
    return accepts(() => JsonSpan.of(text)) === accepts(() => JSON.parse(text))
  }
  await fc.assert(fc.property(json, fc.nat(), fc.nat(2), inserted, agrees), { numRuns: 5000 })
})

t.test('depth costs no stack, and an error has its position', async (t) => {
  const nested = (levels: number) => '['.repeat(levels) + ']'.repeat(levels)
  t.equal(JsonSpan.of(nested(1e5)).compact(), nested(1e5))
  t.equal(JsonSpan.of(nested(1e6)).depth, 1e6)
  t.throws(() => JsonSpan.of('[1, 2,]'), { position: 6, message: /JSON/ })
  t.throws(() => JsonSpan.of(`${nested(1e6)} x`), { position: 2e6 + 1, message: 'Unexpected "x" in JSON' })
})

t.test('a value of 3 MB is parsed in a heap of 40 MB, whatever its values', async (t) => {
  const url = (path: string) => JSON.stringify(new URL(`../../src/${path}`, import.meta.url))
  const program = `
    import { splitRecords } from ${url('notation/split-records.ts')}
    import { parseJsonRecord } from ${url('notation/parse-record.ts')}
    for (const item of ['7.0', ' {}']) {
      const listOf = (one) => '[' + (one + ',').repeat(3e6 / (item.length + 1)) + '0]'
      const [record] = splitRecords('{"value":' + listOf(item) + '}')
      console.log(String(parseJsonRecord(record).value) === listOf(item.trim()))
    }`
  const flags = ['--max-old-space-size=40', '--input-type=module', '--eval', program]
  t.equal(execFileSync(process.execPath, flags, { encoding: 'utf8' }), 'true\ntrue\n')
})

/** How the console turns data into text, without a browser. */

import t from 'tap'
import fc from '../support/fast-check.ts'
import { importConsole } from './import-console.ts'

type Format = (value: number | null) => string
type Units = Record<string, number>
interface Limit {
  amount: string
  unit: string
}
interface Row {
  kind: string
  lines?: number
  parts?: { text: string; isMarked: boolean }[]
}

const { indentedJson, withoutUnicodeEscapes } =
  await importConsole<Record<'indentedJson' | 'withoutUnicodeEscapes', (text: string) => string>>(
    'text/json.ts',
  )
const { visibleText } = await importConsole<{ visibleText(text: string, max?: number): string }>(
  'text/visible.ts',
)
const { diffRows } = await importConsole<{ diffRows(before: string, after: string): Row[] }>(
  'text/line-diff.ts',
)
const { formatCount, formatSize, formatDuration, formatTime, timeUnits } = await importConsole<
  Record<'formatCount' | 'formatSize' | 'formatDuration' | 'formatTime', Format> & { timeUnits: Units }
>('text/format.ts')
const { limitOf, limitValue } = await importConsole<{
  limitOf(value: string, units: Units, unit: string): Limit
  limitValue(limit: Limit, units: Units): string
}>('pages/retention/policy.ts')

t.test('JSON is indented as JSON.stringify does it, and keeps its numbers and keys as written', async (t) => {
  await fc.assert(
    fc.property(
      fc.jsonValue({ maxDepth: 3, stringUnit: fc.constantFrom(...'a"\\,:{[/\né😀') }),
      (value) => indentedJson(JSON.stringify(value)) === JSON.stringify(value, null, 2),
    ),
  )
  t.equal(
    indentedJson('{"2":1.0,\r\n"1":-9007199254740993,"1":1e400}'),
    '{\n  "2": 1.0,\n  "1": -9007199254740993,\n  "1": 1e400\n}',
  )
  t.equal(indentedJson('message A {}'), 'message A {}')
  t.ok(
    indentedJson(`${'['.repeat(5000)}${']'.repeat(5000)}`).length < 1_000_000,
    'deep nesting is not quadratic',
  )
})

t.test('JSON escapes of characters beyond ASCII are resolved, and no others', async (t) => {
  t.equal(withoutUnicodeEscapes('"M\\u00fcller \\u65E5 \\ud83d\\ude00"'), '"Müller 日 😀"')
  const kept = '"\\\\u00fc \\u0022 \\n \\u00'
  t.equal(withoutUnicodeEscapes(kept), kept)
})

t.test('invisible and direction characters are escaped, and other scripts are not', async (t) => {
  t.equal(
    visibleText('a\u202e\u2066\u200b\ufeff\0\r\n\ud800'),
    'a‹U+202E›‹U+2066›‹U+200B›‹U+FEFF›‹U+0000›‹\\r›‹\\n›‹U+D800›',
  )
  const ordinary = 'Zoë שלום می\u200cخواهم 👩\u200d🔬 <b>'
  t.equal(visibleText(ordinary), ordinary)
  t.equal(visibleText('a😀😀', 4), 'a😀…')
  t.equal(visibleText('a😀😀', 3), 'a😀…')
})

t.test('counts are exact, and unknown numbers are a dash', async (t) => {
  t.strictSame([Number.MAX_SAFE_INTEGER, 0, -1, null].map(formatCount), [
    '9,007,199,254,740,991',
    '0',
    '–',
    '–',
  ])
  t.strictSame([0, 1023, 1536, 2 ** 30].map(formatSize), ['0 B', '1,023 B', '1.5 KiB', '1 GiB'])
  t.strictSame([0.25, 90_000, 604_800_000].map(formatDuration), ['0.25 ms', '1.5 min', '7 d'])
  t.strictSame([-1, 9e15].map(formatTime), ['–', '9000000000000000'])
})

t.test('a retention limit that is not edited keeps its exact value', async (t) => {
  await fc.assert(
    fc.property(
      fc.bigInt(-1n, 2n ** 63n - 1n),
      (ms) => limitValue(limitOf(String(ms), timeUnits, 'd'), timeUnits) === String(ms),
    ),
  )
  t.strictSame(limitOf('604800000', timeUnits, 'h'), { amount: '7', unit: 'd' })
  t.equal(limitValue({ amount: ' 1.1 ', unit: 'h' }, timeUnits), '3960000')
})

t.test('a diff marks changed words, folds unchanged lines, and has a bounded cost', async (t) => {
  const lines = (prefix: string, length: number) => Array.from({ length }, (_, n) => `${prefix} ${n}`)
  const before = lines('line', 100)
  const rows = diffRows(before.join('\r\n'), before.with(50, 'line fifty').join('\n'))
  t.strictSame(
    rows.flatMap(({ lines }) => lines ?? []),
    [42, 41],
  )
  const marked = rows.flatMap(({ kind, parts = [] }) =>
    parts.filter((part) => part.isMarked).map(({ text }) => `${kind} ${text}`),
  )
  t.strictSame(marked, ['removed 50', 'added fifty'])
  t.equal(diffRows(lines('old', 5000).join('\n'), lines('new', 5001).join('\n')).length, 10_001)
})

t.test('the clipboard gets the stored bytes of text and JSON', async (t) => {
  const { clipboardText } = await importConsole<{ clipboardText(content: object): object }>(
    'pages/records/shown-record.ts',
  )
  const stored = ' {\r\n "ö": 1\n}\n'
  const base64 = Buffer.from(stored).toString('base64')
  for (const [content, text, isBase64] of [
    [{ encoding: 'json', text: '{ "ö": 1}', base64 }, stored, false],
    [{ encoding: 'json', text: '{}' }, '{}', false],
    [{ encoding: 'text', text: '\ufffd', base64: '/w==' }, '/w==', true],
    [{ encoding: 'schema', text: '1', base64: 'AAAAAAEC' }, '1', false],
  ] as const)
    t.strictSame({ ...clipboardText(content) }, { text, isBase64 })
})

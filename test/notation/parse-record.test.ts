// @slow
import t from 'tap'
import { parseJsonRecord } from '../../src/notation/parse-record.ts'
import { RecordLines } from '../../src/notation/split-records.ts'

function parse(text: string) {
  const reader = new RecordLines()
  return [...text.split('\n').flatMap((line) => [...reader.push(line)]), ...reader.end()].map((json) =>
    parseJsonRecord(json),
  )
}
const valuesOf = (text: string) =>
  parse(text).map(({ value }) => value && (value as Buffer).toString('latin1'))

t.test('a record that was written by hand', async (t) => {
  const value = '{"id":12345678901234567890,"n":2.0}'
  t.strictSame(
    parse(
      `{"key":7,"value":${value},"headers":{"__proto__":1.0},"partition":null,"timestamp":"1970-01-01 00:00:01Z"}`,
    ),
    [
      {
        key: Buffer.from('7'),
        value: Buffer.from(value),
        headers: [{ key: '__proto__', value: Buffer.from('1.0') }],
        partition: undefined,
        timestamp: 1000,
        topic: undefined,
      },
    ],
  )
})

t.test('JSON keeps its keys and their order, and so do headers', async (t) => {
  const value = '{"b":1,"2":{"1":0,"0":1},"b":2}'
  const [record] = parse(`{"value": ${value.replaceAll(',', ', ')}, "headers": {"b":"1","2":"2","b":"3"}}`)
  t.equal(String(record?.value), value)
  t.strictSame(
    record?.headers.map(({ key, value }) => `${key}=${value}`),
    ['b=1', '2=2', 'b=3'],
  )
})

t.test('records may be lines, a list or a page, and may be indented', async (t) => {
  const records = [{ value: 'a' }, { value: { b: [1] } }]
  for (const values of [records, [records], [{ records, next: 'cursor' }]])
    for (const indent of [0, 2])
      t.strictSame(
        valuesOf(values.map((json) => `\ufeff${JSON.stringify(json, null, indent)}\r\n \n`).join('')),
        ['a', '{"b":[1]}'],
      )
})

t.test('edited content wins over the original bytes', async (t) => {
  const edited = (value: unknown, valueEncoding: string, original: string) =>
    valuesOf(JSON.stringify({ value, valueEncoding, valueBase64: btoa(original) }))[0]
  t.equal(edited([2], 'json', '[ 1 ]'), '[2]')
  t.equal(edited('b', 'TEXT', '\xff'), 'b')
  t.equal(edited(-2, 'integer', '\0\0'), '\xff\xfe')
  t.equal(edited(null, 'json', '[ 1 ]'), null)
})

t.test('an invalid record names its field', async (t) => {
  for (const [line, message] of [
    ['{', /not valid JSON/],
    ['[\n{"value":1},', /not valid JSON/],
    ['[1]', /must be a JSON object, not 1/],
    ['{"key":"a","valueBase64":null}', /a tombstone needs "value":null/],
    ['{"vaule":"a"}', /"vaule" is unknown/],
    ['{"value":"a","valueBase64":"YQ=="}', /are mutually exclusive/],
    ['{"valueBase64":"Y Q"}', /valueBase64 must be base64/],
    ['{"value":"\\ud800"}', /surrogate/],
    ['{"value":1,"headers":{"\\udc00":""}}', /surrogate/],
    ['{"value":1,"partition":-1}', /partition must be an integer of at least 0, not -1/],
    ['{"value":1,"timestamp":"today"}', /timestamp must be/],
    ['{"value":"","timestamp":9007199254740993}', /timestamp must be/],
    ['{"value":1,"valueMessage":"B"}', /needs valueSchemaId/],
    ['{"value":1,"valueEncoding":"schema"}', /needs valueSchemaId/],
    ['{"value":"1","valueEncoding":"integer"}', /unknown width/],
    ['{"value":32768,"valueEncoding":"integer","valueBase64":"AAA="}', /16 bits/],
    ['{"value":"abc","valueEncoding":"hex"}', /hexadecimal/],
    ['{"value":"a","valueEncoding":"utf7"}', /must be one of/],
    ['{"value":"a","details":{"value":{"truncated":true}}}', /is truncated/],
    ['{"value":1,"headers":[{"value":"a"}]}', /name of "headers.0" is missing/],
  ] as const)
    t.throws(() => parse(line), { name: 'InvalidRecord', message }, line)
})

t.test('headers and other members are counted before they are parsed', async (t) => {
  const many = (count: number, entry: (at: number) => string) =>
    Array.from({ length: count }, (_, at) => entry(at)).join()
  const members = (count: number) => `{${many(count, (at) => `"${at}":null`)}}`
  const tooMany = { message: 'headers has more than 100000 entries', field: 'headers' }
  t.equal(parse(`{"value":1,"headers":${members(100_000)}}`)[0]?.headers.length, 100_000)
  t.throws(() => parse(`{"value":1,"headers":${members(100_001)}}`), tooMany)
  t.throws(() => parse(`{"value":1,"headers":[${many(100_001, () => '{}')}]}`), tooMany)
  for (const record of [members(100_001), `{"value":1,"details":${members(100_001)}}`])
    t.throws(() => parse(record), { name: 'InvalidRecord', message: /more than 100000 entries/ })
})

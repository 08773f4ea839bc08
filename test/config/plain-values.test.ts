import t from 'tap'
import { unitOf } from '../../src/base/units.ts'
import { groupConfigRows, storedGroupConfig } from '../../src/config/group-settings.ts'
import { plainValue } from '../../src/config/plain-values.ts'
import type { Row } from '../../src/config/row.ts'
import { Settings } from '../../src/config/settings.ts'
import { table } from '../../src/config/table.ts'
import { topicConfigOf } from '../../src/config/topic-settings.ts'

const plain = (name: string, texts: string[]) => texts.map((text) => plainValue(name, text))

t.test('durations and sizes become numbers', async (t) => {
  t.same(
    plain('retention.ms', ['7d', '1h30m', '1.5 min', '5ms', ' 2w']),
    [604_800_000, 5_400_000, 90_000, 5, 1_209_600_000],
  )
  t.same(plain('retention.bytes', ['10GiB', '1.5 MB', '2TB', '7B']), [10 * 2 ** 30, 1.5e6, 2e12, 7])
})

t.test('units may have any case, a space, or their full name', async (t) => {
  t.same(plain('retention.ms', ['7D', '7 days', '1 Week', '167H60M']), Array(4).fill(604_800_000))
  t.same(plain('retention.bytes', ['1mib', '1MIB', '1\u00a0Mi', '1mb']), [2 ** 20, 2 ** 20, 2 ** 20, 1e6])
})

t.test('numbers and other configs stay as they are', async (t) => {
  const texts = ['', '-1', '9223372036854775807', '1h30', '-1d']
  t.strictSame(plain('retention.ms', texts), texts)
  t.strictSame(plain('unknown.seconds', ['0.1ms', '1500ms', '1M']), ['0.1ms', '1500ms', '1M'])
  t.strictSame(plain('lograft.snapshot.pin.groups', ['7d']), ['7d'])
  t.strictSame(plain('log.cleaner.io.max.bytes.per.second', ['1.5d']), ['1.5d'])
})

t.test('a value that is no whole number, or too large, is rejected with that reason', async (t) => {
  const fractions = {
    'retention.ms': ['0.0001s', '0.4ms'],
    'retention.bytes': ['0.4B', '0.0001kB'],
  }
  for (const [name, texts] of Object.entries(fractions))
    for (const text of texts)
      t.throws(() => plainValue(name, text), /must be a whole number.*a fraction/, text)
  t.throws(() => plainValue('retention.ms', '99999999999w'), /is too large/)
  t.throws(() => plainValue('retention.bytes', '9000TiB'), /is too large/)
})

t.test('a value that does not become 0 is rounded, term by term', async (t) => {
  t.strictSame(plain('retention.bytes', ['1.1GiB', '0.1KiB', '0B']), ['1181116006', '102', '0'])
  t.strictSame(plain('retention.ms', ['1.5ms', '0.0125s']), ['2', '13'])
  t.strictSame(plain('retention.ms', ['1h0.5ms', '1.0005s0.5ms']), ['3600001', '1002'])
  t.strictSame(plain('log.cleaner.io.max.bytes.per.second', ['1.1MiB/s']), ['1153434'])
  t.strictSame(plain('log.retention.hours', ['0.3333333333d']), ['8'])
})

t.test('an ambiguous or unsuitable unit is rejected', async (t) => {
  for (const text of ['1M', '1mo', '6m1d', '1,5h', '1GB'])
    t.throws(() => plainValue('retention.ms', text), /units: ms, s/, text)
  for (const text of ['10G', '1Gb', '1m', '1,000kB', '1MB/s'])
    t.throws(() => plainValue('retention.bytes', text), /units: B, kB/, text)
  t.throws(() => plainValue('offsets.retention.minutes', '90s'), /a fraction in minutes/)
})

const suffixes = {
  milliseconds: 'MS',
  seconds: 's',
  minutes: 'min',
  hours: 'h',
  bytes: 'b',
  'bytes per second': 'B/s',
}

/** Pairs of what a person may write and its plain value. */
function spellingsOf(name: string, row: Row<unknown>): [string, string][] {
  const unit = unitOf(name)
  const number = Math.min(Math.max(Number(row.default), row.min ?? 0, 0), Number.MAX_SAFE_INTEGER)
  if (unit !== null) return [[`${number}${suffixes[unit]}`, `${number}`]]
  return (row.oneOf ?? []).flatMap((choice): [string, string][] => [
    [choice.toUpperCase(), choice],
    [choice.toLowerCase(), choice],
  ])
}

function held(name: string, text: string) {
  const settings = new Settings()
  settings.set(name, text, 'file')
  return settings.snapshot()
}

t.test('every setting and config accepts its units, and its choices in any case', async (t) => {
  const rows: [string, Row<unknown>][] = Object.entries(table)
  for (const [name, row] of rows) {
    if (/\b(ms|bytes|seconds?|minutes|hours)\b/.test(name) && unitOf(name) === null)
      t.fail(`${name} has no unit`)
    for (const [written, value] of spellingsOf(name, row)) {
      if (row.refusedByBroker?.[value] === undefined)
        t.strictSame(held(name, written), held(name, value), name)
      if (row.topic !== undefined) t.equal(plainValue(row.topic, written), value, row.topic)
    }
  }
  for (const [name, row] of groupConfigRows)
    for (const [written, value] of spellingsOf(name, row)) t.equal(plainValue(name, written), value, name)
  t.strictSame(held('log.retention.hours', '7d'), held('log.retention.hours', '168'))
  t.strictSame(plain('share.auto.offset.reset', ['EARLIEST', 'BY_DURATION:1h', 'by_duration:P1D']), [
    'earliest',
    'by_duration:PT3600S',
    'by_duration:P1D',
  ])
})

t.test("Kafka's protocol accepts only plain values", async (t) => {
  t.throws(() => topicConfigOf('retention.ms', '7d'), /whole number/)
  t.throws(() => topicConfigOf('cleanup.policy', 'COMPACT'), /must be one of/)
  t.throws(() => storedGroupConfig('share.session.timeout.ms', '45s'), /whole number/)
})

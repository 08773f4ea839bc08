/** Labels, and the bounds on the number of series. */

import t from 'tap'
import { boundedLags } from '../../../src/http/metrics/group-metrics.ts'
import { exposition, gauge } from '../../../src/http/metrics/metric.ts'
import { labelledTopicsMax, TopicSeries } from '../../../src/http/metrics/topic-metrics.ts'
import fc from '../../support/fast-check.ts'

const topic = (name: string, records: number, topicId = name) => ({
  ...{ name, topicId, records },
  ...{ partitions: 1, offline: 0, led: 1, bytes: 0, lag: 0, overdueMs: 0, stalledMs: 0 },
})

t.test(
  'no counter falls or jumps when topics are deleted, created again or get a label of their own',
  async (t) => {
    const series = new TopicSeries()
    const many = Array.from({ length: labelledTopicsMax }, (_, i) => topic(`t${i}`, 5))
    const scrape = (...topics: ReturnType<typeof topic>[]) => {
      const totals = series.totals(topics)
      return ['t0', 'a', '(others)'].map((label) => totals.get(label)?.records)
    }
    t.strictSame(scrape(...many, topic('a', 100), topic('b', 1000)), [5, undefined, 1100])
    t.strictSame(
      scrape(topic('a', 101), ...many),
      [5, undefined, 1101],
      'b is deleted, and the order has changed',
    )
    t.strictSame(scrape(topic('t0', 2, 'new id'), ...many.slice(2), topic('a', 104)), [7, 3, 1101])
  },
)

t.test('lags beyond the bound are summed, and the largest keep their labels', async (t) => {
  const lags = [1, 9, 2, 8].map((lag) => ({ group: `g${lag}`, topic: 't', lag, known: 1, unknown: 1 }))
  t.strictSame(boundedLags(lags, 2), [
    lags[1],
    lags[3],
    { group: '(others)', topic: '(others)', lag: 3, known: 2, unknown: 2 },
  ])
})

t.test('a label holds no control character, and tells every name from every other', async (t) => {
  const metric = gauge('m', ['group'], 'Help.', (group: string) => [[{ group }, 1]])
  const labelOf = (name: string): string =>
    /^m\{group="((?:[^"\\]|\\[\\"n])*)"\} 1$/m.exec(exposition([metric], name))?.[1] ?? '\0'
  t.equal(labelOf('a\x1b[2J\r\n"\\'), String.raw`a\\u001b[2J\\u000d\n\"\\`)
  const pieces = fc.constantFrom(
    '\\',
    'u',
    'n',
    '001b',
    '\x1b',
    '\n',
    '\r',
    '\0',
    '"',
    '\u0085',
    '\u2028',
    'é',
  )
  await fc.assert(
    fc.property(fc.string({ unit: pieces }), (name) => {
      const value = JSON.parse(`"${labelOf(name)}"`) as string
      const restored = value.replace(/\\u([0-9a-f]{4})/g, (_, code: string) =>
        String.fromCharCode(Number.parseInt(code, 16)),
      )
      return restored === name && !/[\p{Cc}\u2028]/u.test(labelOf(name))
    }),
  )
})

import t from 'tap'
import type { SegmentSummary } from '../../src/log/log.ts'
import { decideRetention, retentionStart } from '../../src/log/retention.ts'

const endsAt = (highWatermark: number, lastStableOffset = highWatermark) => ({
  highWatermark,
  lastStableOffset,
})

t.test('whole segments are deleted by age, by size, and never above the high watermark', async (t) => {
  const hour = 3_600_000
  const segment = (baseOffset: number, bytes: number, lastAppendMs: number): SegmentSummary => ({
    baseOffset,
    endOffset: baseOffset + 10,
    bytes,
    lastAppendMs,
    // The timestamps of clients have no effect.
    maxTimestamp: baseOffset % 20 === 0 ? 8_000_000_000_000 : 0,
  })
  const segments = [
    segment(0, 100, 1 * hour),
    segment(10, 100, 2 * hour),
    segment(20, 100, 3 * hour),
    segment(30, 50, 4 * hour),
  ]
  const forever = { retentionMs: Number.POSITIVE_INFINITY, retentionBytes: Number.POSITIVE_INFINITY }
  const start = (limits: Partial<typeof forever>, nowMs: number, highWatermark = 40, from = 0): number =>
    retentionStart(decideRetention(segments, { ...forever, ...limits }, nowMs, endsAt(highWatermark)), from)

  t.equal(start({}, 1000 * hour), 0, 'no limit')
  t.equal(start({ retentionMs: hour }, 3.5 * hour), 20, 'the age counts from the last append')
  t.equal(start({ retentionMs: hour }, 2 * hour), 0, 'a segment that is exactly as old as the limit stays')
  t.equal(start({ retentionMs: hour }, 100 * hour), 40, 'all segments, including the active one')
  t.equal(start({ retentionMs: hour }, 100 * hour, 25), 20, 'never above the high watermark')
  t.equal(start({ retentionMs: hour }, 100 * hour, 0), 0)
  t.equal(start({ retentionBytes: 350 }, 0), 0, 'as much as is allowed')
  t.equal(start({ retentionBytes: 349 }, 0), 0, 'the rest would be below the limit')
  t.equal(start({ retentionBytes: 250 }, 0), 10)
  t.equal(start({ retentionBytes: 0 }, 0), 40)
  t.equal(start({ retentionBytes: 150, retentionMs: hour }, 2.5 * hour), 20, 'whichever asks for more')
  t.equal(start({ retentionMs: hour }, 3.5 * hour, 40, 25), 25, 'never back')
  t.equal(start({ retentionMs: hour }, -100 * hour), 0, 'a clock that jumped back deletes nothing')
  t.equal(retentionStart(decideRetention([], forever, 0, endsAt(0)), 7), 7)
})

t.test('each segment tells what removes it, when, and what holds it back', async (t) => {
  const segment = (baseOffset: number, bytes: number, lastAppendMs: number): SegmentSummary => ({
    ...{ baseOffset, endOffset: baseOffset + 10, bytes, lastAppendMs, maxTimestamp: 0 },
  })
  const segments = [segment(0, 100, 1000), segment(10, 50, 3000), segment(20, 70, 2000)]
  const limits = { retentionMs: 1000, retentionBytes: 200 }
  const decide = (nowMs: number, highWatermark = 30, changed: Partial<typeof limits> = {}) =>
    decideRetention(segments, { ...limits, ...changed }, nowMs, endsAt(highWatermark)).map(
      ({ segment, ...rest }) => rest,
    )
  t.strictSame(decide(1500), [
    { rule: null, heldBy: null, expiresMs: 2000, bytesLeft: 80 },
    { rule: null, heldBy: null, expiresMs: 4000, bytesLeft: 130 },
    { rule: null, heldBy: null, expiresMs: 4000, bytesLeft: 200 },
  ])
  t.strictSame(
    decide(3500).map(({ rule, heldBy }) => [rule, heldBy]),
    [
      ['retention.ms', null],
      [null, null],
      ['retention.ms', 'earlier segment'],
    ],
    'the clock was set back between the last two',
  )
  t.strictSame(
    decide(9000, 15).map(({ rule, heldBy }) => [rule, heldBy]),
    [
      ['retention.ms', null],
      ['retention.ms', 'high watermark'],
      ['retention.ms', 'earlier segment'],
    ],
  )
  t.strictSame(
    decideRetention(segments, limits, 9000, endsAt(30, 10)).map(({ heldBy }) => heldBy),
    [null, 'open transaction', 'earlier segment'],
  )
  t.strictSame(decide(0, 30, { retentionBytes: 120 })[0], {
    ...{ rule: 'retention.bytes', heldBy: null, expiresMs: 2000, bytesLeft: 0 },
  })
  const forever = decide(9000, 30, { retentionMs: Infinity, retentionBytes: Infinity })
  t.strictSame(forever[0], { rule: null, heldBy: null, expiresMs: Infinity, bytesLeft: Infinity })
})

import t from 'tap'
import { parseInstant, parseTime, parseTimeOrAge } from '../../src/base/times.ts'

const ms = Date.UTC(2026, 10, 21, 18, 5, 4)

t.test('a time is read as other programs write it', async (t) => {
  const times = [
    'T18:05:04Z',
    't18:05:04z',
    ' 18:05:04 UTC',
    'T18:05:04+0000',
    ' 19:05:04+01',
    ' 14:35:04,000 -03:30',
  ]
  for (const time of times) t.equal(parseTime(`2026-11-21${time}`), ms, time)
  t.strictSame(parseInstant('2026-11-21T18:05:04.123456Z'), { ms: ms + 123, nanos: 456_000 })
  t.equal(parseTime('2026-11-21'), Date.UTC(2026, 10, 21))
  t.equal(parseTime(`@${ms}`), ms)
  t.equal(parseTimeOrAge('-1H', ms), ms - 3_600_000)
})

t.test('an ambiguous or impossible time is rejected', async (t) => {
  for (const text of [
    '',
    '01/02/2026',
    '2026-11-21 18:05',
    '2026-02-30',
    '2026-13-01',
    '2026-11-21T25:00Z',
    '1h',
  ])
    t.equal(parseTime(text), null, text)
})

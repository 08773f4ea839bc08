import t from 'tap'
import { SegmentAges } from '../../../src/broker/clocks/segment-ages.ts'

const at = (ms: number) => ({ earliestMs: ms, latestMs: ms, monotonicMs: ms })

function segment(baseOffset: number, endOffset: number, lastAppendMs: number) {
  return { baseOffset, endOffset, bytes: 100, lastAppendMs, maxTimestamp: 0 }
}

t.test('a segment with a time in the future keeps its age while an index object lists it', async (t) => {
  const ages = new SegmentAges()
  const early = segment(0, 4, 4000)
  ages.observe([early], 4, at(1000))
  const index = { ...segment(0, 6, 4000), kind: 'index', key: 'index', objectBytes: 10 } as const
  ages.observe([index, segment(6, 7, 4500)], 7, at(5000))
  ages.observe([early, segment(4, 6, 2000), segment(6, 7, 4500)], 7, at(6000))
  t.match(ages.of(early, at(6000)), { lastAppendMs: 1000, agreedAgeMs: 5000 })
  t.equal(ages.of(segment(4, 6, 2000), at(6000)).agreedAgeMs, 4000, 'later records do not become older')
})

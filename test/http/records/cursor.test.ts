import t from 'tap'
import { formatCursor, parseCursor } from '../../../src/http/records/cursor.ts'
import fc from '../../support/fast-check.ts'

const topicTag = '0123456789ab'

t.test('a cursor keeps its offsets, and no truncated one is accepted', async (t) => {
  const offsets = fc.array(fc.oneof(fc.nat(300), fc.integer({ min: 0, max: 2 ** 51 })), { minLength: 1 })
  const holds = fc.property(offsets, fc.nat(), (offsets, cut) => {
    const text = formatCursor({ topicTag, partition: null, offsets })
    try {
      parseCursor(text.slice(0, cut % text.length))
      return false
    } catch {
      return `${parseCursor(text).offsets}` === `${offsets}`
    }
  })
  await t.resolves(fc.assert(holds))
})

t.test('the cursor of 2,000 evenly filled partitions fits the 8 KiB that proxies allow', async (t) => {
  const offsets = Array.from({ length: 2000 }, (_, at) => 5e9 + ((at * 7919) % 5000))
  t.ok(formatCursor({ topicTag, partition: null, offsets }).length < 8000)
})

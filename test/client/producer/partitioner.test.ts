/** The default partitioner. */
import t from 'tap'
import type { PartitionMetadata } from '../../../client/connection/metadata.ts'
import { partitionOfKey, StickyPartition } from '../../../client/producer/partitioner.ts'

t.test('records without keys stay on a partition until a batch is full', async (t) => {
  const partitions = [0, 1, 2, 3].map((index): PartitionMetadata => {
    const leader = index === 3 ? -1 : 1
    return { index, leader, leaderEpoch: 0, replicas: [1], inSync: [1], offline: [] }
  })
  let draw = 0
  const sticky = new StickyPartition(100, { float: () => (draw = (draw + 0.37) % 1) })
  const taken = Array.from({ length: 400 }, () => sticky.next(partitions, 25, false, 0))
  for (let i = 0; i < taken.length; i += 4)
    t.equal(new Set(taken.slice(i, i + 4)).size, 1, 'four records of 25 bytes fill a batch')
  t.same([...new Set(taken)].sort(), [0, 1, 2], 'a partition without a leader is passed over')
  for (let i = 4; i < taken.length; i += 4)
    t.not(taken[i], taken[i - 1], 'the next batch goes to another partition')
  const filled = Array.from({ length: 100 }, () => sticky.next(partitions, 25, true, 0))
  t.equal(new Set(filled).size, 1, 'no partition is left while its batch has room')
})

t.test('partitionOfKey refuses what it would place differently from a producer', async (t) => {
  const key = Buffer.from('bob')
  t.equal(partitionOfKey(key, 3), 0)
  for (const notBytes of ['bob', { topic: 't', key }, null])
    t.throws(() => partitionOfKey(notBytes as never, 3), {
      code: 'INVALID_ARGUMENT',
      message: /bytes of a key/,
    })
})

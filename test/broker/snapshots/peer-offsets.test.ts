import t from 'tap'
import { PeerOffsets, type PeerOffsetsOptions } from '../../../src/broker/snapshots/peer-offsets.ts'
import { linkedCalls } from '../cluster/linked-calls.ts'

const id = { topicId: '11111111-1111-4111-8111-111111111111', index: 0 }

t.test('a leader trims no open transaction, and no topic that has left the snapshot policy', async (t) => {
  const partition = {
    name: 'carts-0',
    start: 0,
    lastStableOffset: 4,
    highWatermark: 9,
    settings: { cleanupPolicy: 'snapshot', keepsSnapshots: true },
    replica: {
      epoch: 1,
      replicationStatus: () => [],
      log: { base: {}, controlEntriesBetween: () => [] },
      confirmLeadership: async () => {},
    },
    deleteRecords: async (offset: number) => Object.assign(partition, { start: offset }),
  }
  const options = {
    calls: linkedCalls()(1),
    partitions: { get: () => partition },
    lostOffsets: { maybeSkip() {} },
  }
  const tieredSnapshots = { limitLogStart: async (_: unknown, offset: number) => offset }
  const offsets = new PeerOffsets({ ...options, tieredSnapshots } as unknown as PeerOffsetsOptions)
  const { fence } = await offsets.fenceTrims(id, 0)
  await offsets.advanceLogStart(id, 7, fence)
  t.equal(partition.start, 4)
  Object.assign(partition, { lastStableOffset: 9, settings: { cleanupPolicy: 'compact' } })
  await t.rejects(offsets.advanceLogStart(id, 7, fence), { code: 'POLICY_VIOLATION' })
  t.equal(partition.start, 4)
})

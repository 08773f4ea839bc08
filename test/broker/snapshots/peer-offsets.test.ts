import t from 'tap'
import { PeerOffsets, type PeerOffsetsOptions } from '../../../src/broker/snapshots/peer-offsets.ts'
import { UnsupportedCall } from '../../../src/peers/unsupported-call.ts'
import { peerCalls } from '../../../src/protocol/peer/call-kinds.ts'
import { linkedCalls } from '../cluster/linked-calls.ts'

const id = { topicId: '11111111-1111-4111-8111-111111111111', index: 0 }

t.test('a leader of an older release is asked with the call that it knows', async (t) => {
  const callsOf = linkedCalls({ leaderOf: () => 2 })
  const older = callsOf(2)
  older.serve(peerCalls.partitionOffsets, () =>
    Promise.reject(new UnsupportedCall(peerCalls.partitionOffsets.kind)),
  )
  older.serve(peerCalls.logStart, ({ offset }) => ({ logStart: Math.max(3, offset), highWatermark: 9 }))
  const offsets = new PeerOffsets({ calls: callsOf(1) } as unknown as PeerOffsetsOptions)
  t.same(await offsets.of(id), { logStart: 3, lastStableOffset: 9, highWatermark: 9 })
})

t.test('a leader trims no open transaction, and no topic that has left the snapshot policy', async (t) => {
  const partition = {
    name: 'carts-0',
    start: 0,
    lastStableOffset: 4,
    highWatermark: 9,
    settings: { cleanupPolicy: 'snapshot' },
    replica: { confirmLeadership: async () => {} },
    deleteRecords: async (offset: number) => Object.assign(partition, { start: offset }),
  }
  const options = { calls: linkedCalls()(1), partitions: { get: () => partition } }
  const offsets = new PeerOffsets(options as unknown as PeerOffsetsOptions)
  await offsets.advanceLogStart(id, 7)
  t.equal(partition.start, 4)
  Object.assign(partition, { lastStableOffset: 9, settings: { cleanupPolicy: 'compact' } })
  await t.rejects(offsets.advanceLogStart(id, 7), { code: 'POLICY_VIOLATION' })
  t.equal(partition.start, 4)
})

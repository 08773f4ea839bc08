import t from 'tap'
import type { Cluster } from '../../../client/connection/cluster.ts'
import { type HeartbeatResponse, MemberSession } from '../../../client/consumer/member-session.ts'
import { whole } from '../../support/whole.ts'

t.test('a member asks for its assignment again after a reconnect between two heartbeats', async (t) => {
  const brokers = { disconnects: 0 }
  const cluster = {
    brokers,
    settings: { transport: { random: { float: () => 0 } } },
    retry: (_: string, attempt: () => unknown) => attempt(),
  }
  let partitions: number[] = []
  const session = new MemberSession(cluster as unknown as Cluster, 'g', {
    async sendHeartbeat(_, isFull) {
      const assignment = isFull ? { topicPartitions: [{ topicId: 'a', partitions }] } : null
      return { errorCode: 0, memberEpoch: 1, assignment } as HeartbeatResponse
    },
  })
  t.match(await session.heartbeat(), whole({ assignment: [] }))
  partitions = [0]
  brokers.disconnects++
  t.match(await session.heartbeat(), whole({ assignment: [{ topicId: 'a', partition: 0 }] }))
  t.strictSame(await session.heartbeat(), { type: 'confirmed', assignment: null })
})

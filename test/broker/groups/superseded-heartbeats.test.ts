/** A heartbeat that waits in the broker does not undo a later one, which its client has sent over a new connection. */
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { ConsumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { coordinatorOf, groupId } from './simulated-coordinator.ts'

const settings = { 'offsets.topic.num.partitions': 1 }
const member = { groupId, memberId: 'm', rebalanceTimeoutMs: 60_000, topicPartitions: [] }

for (const api of [ConsumerGroupHeartbeat, ShareGroupHeartbeat]) {
  for (const [later, memberEpoch, expected] of [
    ['leave', -1, []],
    ['subscription', 0, [['new']]],
  ] as const) {
    t.test(`${api.name}: a join does not undo a later ${later}`, (t) =>
      SimulatedCluster.run({ brokers: 1, settings }, async (cluster) => {
        await cluster.start()
        for (const topic of ['old', 'new']) await cluster.createTopic(topic, 1)
        const [abandoned, current] = [await coordinatorOf(cluster), await coordinatorOf(cluster)]
        cluster.machine(1).syncMaxMs = 400
        const join = abandoned.ask(api, { ...member, memberEpoch: 0, subscribedTopicNames: ['old'] })
        await cluster.pass(5)
        const response = await current.ask(api, { ...member, memberEpoch, subscribedTopicNames: ['new'] })
        // A share group stores its start position before it admits the member.
        const isEarly = api === ShareGroupHeartbeat && later === 'leave'
        t.equal(errorName(response?.errorCode ?? -1), isEarly ? 'UNKNOWN_MEMBER_ID' : 'NONE')
        t.equal(errorName((await join)?.errorCode ?? -1), 'COORDINATOR_LOAD_IN_PROGRESS')
        const { members } = await cluster.withClient((client) => client.admin().describeGroup(groupId))
        t.strictSame(
          members.map(({ assignment }) => assignment.map(({ topic }) => topic)),
          expected,
        )
      }),
    )
  }
}

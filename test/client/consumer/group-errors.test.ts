/** Responses of a coordinator that end a membership. */
import { once } from 'node:events'
import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { JoinGroup } from '../../../src/protocol/apis/join-group.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { fixture, Log, serveGroup, take } from './fixture.ts'

t.test('a leader that lacks the chosen assignor names it', async (t) => {
  const { broker, consumer } = await fixture(t, new Log(), { groupId: 'g', groupProtocol: 'classic' })
  serveGroup(broker)
  broker.on(LeaveGroup, () => ({ errorCode: 0, members: [] }))
  const group = { protocolName: 'exotic', generationId: 1, memberId: 'member', leader: 'member' }
  broker.on(JoinGroup, () => ({ ...group, errorCode: 0, skipAssignment: false, members: [] }))
  await t.rejects(take(consumer, 1), { code: 'INCONSISTENT_GROUP_PROTOCOL', message: /assignor 'exotic'/ })
})

t.test('the handler of a lost partition is aborted, and its record is delivered again', async (t) => {
  const { broker, consumer } = await fixture(t, new Log(), {
    groupId: 'g',
    groupProtocol: 'classic',
    heartbeatIntervalMs: 10,
  })
  serveGroup(broker)
  broker.on(LeaveGroup, () => ({ errorCode: 0, members: [] }))
  broker.on(OffsetCommit, ({ topics }) => ({
    topics: topics.map((topic) => ({ ...topic, partitions: [{ partitionIndex: 0, errorCode: 0 }] })),
  }))
  let reason: unknown
  const next = await new Promise<number>((resolve, reject) => {
    consumer
      .run(async ({ offset }, { signal }) => {
        if (reason !== undefined) return resolve(offset)
        broker.on(Heartbeat, () => {
          serveGroup(broker)
          return { errorCode: errorCode('UNKNOWN_MEMBER_ID') }
        })
        await once(signal, 'abort')
        reason = signal.reason
      })
      .catch(reject)
  })
  t.match(reason, { code: 'ABORTED', message: /lost partition orders-0/ })
  t.equal(next, 0)
})

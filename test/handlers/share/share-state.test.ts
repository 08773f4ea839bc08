// @slow
/** The stored state of share groups: restarts, failing disks, the offsets APIs, and changes of the topic. */
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { DeleteGroups } from '../../../src/protocol/apis/delete-groups.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { DeleteShareGroupOffsets } from '../../../src/protocol/apis/delete-share-group-offsets.ts'
import { DescribeShareGroupOffsets } from '../../../src/protocol/apis/describe-share-group-offsets.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import type { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { alterGroup } from '../configs/group-configs.ts'
import { groupId, startQueue } from './queue.ts'

const brief = { maxWaitMs: 20 }

async function deleteOffsets(node: Node, topicName: string, group = groupId): Promise<string> {
  const { errorCode, responses } = await node.ask(DeleteShareGroupOffsets, {
    groupId: group,
    topics: [{ topicName }],
  })
  return errorName(errorCode || (responses[0]?.errorCode ?? -1))
}

t.test(
  'confirmed acknowledgements and delivery counts survive a power failure, and locks do not',
  async (t) => {
    for (const seed of [1, 2, 3]) {
      const queue = await startQueue(t, { seed })
      await queue.produce(6)
      const a = await queue.member('a')
      await a.fetch()
      t.equal(await a.acknowledge('accept 0, release 1, reject 2, accept 4'), 'NONE')
      queue.node.losePower()
      await queue.node.start()
      t.equal(await (await queue.member('b')).fetch(), '1-1#2 3-3#1 5-5#1')
    }
  },
)

t.test(
  'while the disk is full no acknowledgement is confirmed, and other members still get records',
  async (t) => {
    const queue = await startQueue(t)
    const { node } = queue
    await queue.produce(1, 1, 1)
    const [a, b] = [await queue.member('a', { isPatient: true }), await queue.member('b')]
    t.equal(await node.inTime(a.fetch({ maxRecords: 1 })), '0-0#1')
    t.equal(await b.fetch({ maxRecords: 1 }), '1-1#1')
    node.onDisk = ({ kind }) => (kind === 'write' ? { code: 'ENOSPC' } : undefined)
    const acknowledged = a.acknowledge('accept 0')
    await node.clock.advance(1)
    t.equal(await b.fetch(), '2-2#1')
    await node.clock.advance(10_000)
    t.equal(await acknowledged, 'REQUEST_TIMED_OUT')
    node.onDisk = null
    t.equal(await b.acknowledge('accept 1-2'), 'NONE')
    t.equal(await queue.offsets(), 'start 3 lag 0')
  },
)

t.test('concurrent acknowledgements share a write', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(20)
  const members = await Promise.all(
    Array.from({ length: 20 }, (_, id) => queue.member(`m${id}`, { isPatient: true })),
  )
  for (const member of members) await queue.node.inTime(member.fetch({ maxRecords: 1, shareAcquireMode: 1 }))
  const writes = () => queue.node.broker.figures().shareGroups?.stateWrites ?? Number.NaN
  const before = writes()
  const errors = await Promise.all(members.map((member, offset) => member.acknowledge(`accept ${offset}`)))
  t.same(new Set(errors), new Set(['NONE']))
  t.ok(writes() - before <= 2, `${writes() - before} writes`)
})

t.test('share.auto.offset.reset applies only where the group has no state', async (t) => {
  const queue = await startQueue(t)
  const { node } = queue
  for (const hours of [3, 2, 1])
    await node.produce('jobs', ['job'], { timestamp: node.clock.now() - hours * 3_600_000 })
  for (const [reset, acquired] of [
    ['by_duration:PT2H30M', '1-2#1'],
    ['by_duration:PT1M', ''],
    ['latest', ''],
  ] as const) {
    await alterGroup(node, groupId, { 'share.auto.offset.reset': reset })
    await deleteOffsets(node, 'jobs')
    const member = await queue.member('a')
    t.equal(await member.fetch(brief), acquired, reset)
    await member.close()
  }
  await queue.produce(1)
  await node.restart()
  t.equal(await (await queue.member('a')).fetch(), '3-3#1')
})

t.test('a reset fences the state that the leader has in memory', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(6)
  const zombie = await queue.member('zombie')
  await zombie.fetch()
  await zombie.acknowledge('accept 0-3')
  t.equal(await queue.reset(2), 'NONE')
  const a = await queue.member('a')
  t.equal(await a.fetch(), '2-5#1', 'a new session notices it')
  t.equal(await queue.reset(1), 'NONE')
  t.equal(await a.acknowledge('accept 2-5'), 'NOT_LEADER_OR_FOLLOWER', 'and so does an acknowledgement')
  t.equal(await queue.offsets(), 'start 1 lag 5')
  t.equal(await a.fetch(), '1-5#1')
})

t.test('a start offset beyond the log stands for its end', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(2)
  await queue.reset(100)
  const a = await queue.member('a')
  t.equal(await a.fetch(brief), '')
  await queue.produce(1)
  t.equal(await a.fetch(), '2-2#1')
})

t.test('offsets change only in an empty share group', async (t) => {
  const queue = await startQueue(t)
  const { node } = queue
  await node.commit('classic', 'jobs', 0)
  t.equal(await queue.reset(0, { group: 'classic' }), 'GROUP_ID_NOT_FOUND')
  t.equal(await queue.reset(0, { group: '' }), 'INVALID_GROUP_ID')
  t.equal(await queue.reset(0, { topicName: 'missing' }), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(await queue.reset(0, { partitionIndex: 1 }), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(await queue.reset(-1), 'INVALID_REQUEST')
  t.equal(await deleteOffsets(node, 'jobs', 'missing'), 'GROUP_ID_NOT_FOUND')
  t.equal(await deleteOffsets(node, 'jobs'), 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal(await queue.reset(0), 'NONE')
  const heartbeat = { groupId, memberId: 'a', rackId: null, subscribedTopicNames: ['jobs'] }
  await node.ask(ShareGroupHeartbeat, { ...heartbeat, memberEpoch: 0 })
  t.equal(await queue.reset(0), 'NON_EMPTY_GROUP')
  t.equal(await deleteOffsets(node, 'jobs'), 'NON_EMPTY_GROUP')
  await node.ask(ShareGroupHeartbeat, { ...heartbeat, memberEpoch: -1 })
  t.equal(await deleteOffsets(node, 'jobs'), 'NONE')
  const topics = ['jobs', 'missing'].map((topicName) => ({ topicName, partitions: [0] }))
  const unknown = { partitions: [{ startOffset: -1, lag: -1, errorCode: 0 }] }
  t.match(
    await node.ask(DescribeShareGroupOffsets, { groups: [{ groupId, topics }] }),
    whole({
      groups: [{ errorCode: 0, topics: [unknown, unknown] }],
    }),
  )
})

t.test(
  'deleting the group deletes its state, and a new group of the name is not affected by the old one',
  async (t) => {
    const queue = await startQueue(t)
    await queue.produce(3)
    const zombie = await queue.member('zombie')
    await zombie.fetch()
    await zombie.acknowledge('accept 0')
    t.match(
      await queue.node.ask(DeleteGroups, { groupsNames: [groupId] }),
      whole({ results: [{ errorCode: 0 }] }),
    )
    t.equal(await queue.offsets(), '')
    await queue.reset(0)
    t.equal(await zombie.acknowledge('accept 1-2'), 'NOT_LEADER_OR_FOLLOWER')
    t.equal(await queue.offsets(), 'start 0 lag 3')
  },
)

t.test('a re-created topic starts without state, and a waiting fetch learns of the deletion', async (t) => {
  const queue = await startQueue(t)
  await queue.produce(3)
  const a = await queue.member('a', { isPatient: true })
  await queue.node.inTime(a.fetch())
  await a.acknowledge('accept 0-2')
  const waiting = a.fetch({ maxWaitMs: 60_000 })
  await queue.node.deleteTopic('jobs')
  t.equal(await waiting, 'UNKNOWN_TOPIC_ID')
  const topic = await queue.node.createTopic('jobs')
  t.equal(await queue.offsets(), '')
  await queue.produce(2)
  t.equal(await (await queue.member('b', { topic })).fetch(), '0-1#1')
})

t.test('DeleteRecords finishes the records that it removes, acquired or not', async (t) => {
  const queue = await startQueue(t)
  const trim = (offset: number) =>
    queue.node.ask(DeleteRecords, {
      topics: [{ name: 'jobs', partitions: [{ partitionIndex: 0, offset }] }],
      timeoutMs: 1000,
    })
  await queue.produce(4, 4, 4)
  const a = await queue.member('a')
  t.equal(await a.fetch({ maxRecords: 1 }), '0-3#1')
  await a.acknowledge('release 0, release 3')
  await trim(2)
  t.equal(await a.fetch({ acknowledge: 'accept 1-2', maxRecords: 1 }), '3-3#2')
  await a.close()
  await trim(9)
  t.match(await queue.offsets(), /lag 3$/)
  t.equal(await (await queue.member('b')).fetch(), '9-11#1')
})

t.test('retention frees the locks of the records that it removes', async (t) => {
  const queue = await startQueue(t, {
    topicConfigs: { 'segment.bytes': '1024', 'retention.ms': '5000' },
    settings: { 'log.retention.check.interval.ms': 1000 },
    configs: { 'share.partition.max.record.locks': '100' },
  })
  await queue.produce(100, 100)
  const a = await queue.member('a')
  t.equal(await a.fetch(), '0-99#1')
  await queue.node.clock.advance(4000)
  await queue.produce(100)
  await queue.node.clock.advance(3500)
  t.equal(await a.fetch(), '200-299#1')
})

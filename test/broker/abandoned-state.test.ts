// @slow
/** State that clients have abandoned stays bounded, and does not stop the clients that are alive. */
import t, { type Test } from 'tap'
import { type ErrorName, errorCode } from '../../src/base/error-codes.ts'
import { sumOf } from '../../src/base/sum.ts'
import { AlterShareGroupOffsets } from '../../src/protocol/apis/alter-share-group-offsets.ts'
import { ConsumerGroupHeartbeat } from '../../src/protocol/apis/consumer-group-heartbeat.ts'
import { DescribeLogDirs } from '../../src/protocol/apis/describe-log-dirs.ts'
import { JoinGroup } from '../../src/protocol/apis/join-group.ts'
import { OffsetCommit } from '../../src/protocol/apis/offset-commit.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { ShareGroupHeartbeat } from '../../src/protocol/apis/share-group-heartbeat.ts'
import { SyncGroup } from '../../src/protocol/apis/sync-group.ts'
import { batchAt } from '../log/fixture.ts'
import { Node } from '../support/node.ts'
import { commit, floodSettings, floods, untilRefused, width } from './floods.ts'
import { TransactionalProducer } from './transactions/producer.ts'

interface Member {
  readonly groupId: string
  readonly memberId: string
  readonly generationIdOrMemberEpoch: number
}

async function startSmall(t: Test, heapBytesMax = 10_000_000): Promise<Node> {
  const node = await Node.start(t, { settings: { ...floodSettings, heapBytesMax } })
  await node.createTopic('wide', width)
  await node.commit('standalone', 'wide', 1)
  await new TransactionalProducer(node, 2).findCoordinator()
  return node
}

const heartbeat = (groupId: string, memberEpoch: number) => ({
  groupId,
  memberId: 'member',
  memberEpoch,
  subscribedTopicNames: ['wide'],
})

async function joinConsumer(node: Node, groupId: string): Promise<Member> {
  const request = { ...heartbeat(groupId, 0), rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  const { memberEpoch } = await node.inTime(node.ask(ConsumerGroupHeartbeat, request))
  return { groupId, memberId: 'member', generationIdOrMemberEpoch: memberEpoch }
}

async function joinClassic(node: Node, groupId: string): Promise<Member> {
  const protocols = [{ name: 'custom', metadata: Buffer.alloc(0) }]
  const timeouts = { sessionTimeoutMs: 1_800_000, rebalanceTimeoutMs: 1000 }
  const request = { groupId, memberId: '', protocolType: 'custom', protocols, ...timeouts }
  const { memberId, generationId } = await node.inTime(node.ask(JoinGroup, request, 3))
  await node.ask(SyncGroup, { groupId, memberId, generationId, assignments: [] }, 2)
  return { groupId, memberId, generationIdOrMemberEpoch: generationId }
}

async function commitAs(node: Node, member: Member, length = width, committedMetadata = '') {
  const partitions = Array.from({ length }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: 1,
    committedMetadata,
  }))
  const { topics } = await node.ask(OffsetCommit, { ...member, topics: [{ name: 'wide', partitions }] })
  return topics[0]?.partitions[0]?.errorCode
}

async function declareQueue(node: Node, groupId: string, length = 10): Promise<number> {
  const partitions = Array.from({ length }, (_, partitionIndex) => ({ partitionIndex, startOffset: 0 }))
  return (await node.ask(AlterShareGroupOffsets, { groupId, topics: [{ topicName: 'wide', partitions }] }))
    .errorCode
}

const abandon = {
  'groups without members': (node, n) => commit(node, `gone-${n}`),
  queues: (node, n) => declareQueue(node, `gone-${n}`),
  'consumer groups': async (node, n) => {
    const error = await commitAs(node, await joinConsumer(node, `gone-${n}`))
    await node.ask(ConsumerGroupHeartbeat, heartbeat(`gone-${n}`, -1))
    return error
  },
  'share groups': async (node, n) => {
    const { errorCode } = await node.ask(ShareGroupHeartbeat, heartbeat(`gone-${n}`, 0))
    await node.ask(ShareGroupHeartbeat, heartbeat(`gone-${n}`, -1))
    return errorCode
  },
} satisfies Record<string, (node: Node, n: number) => Promise<number | undefined>>

async function fill(t: Test, node: Node, kind: keyof typeof abandon, from = 0): Promise<void> {
  const { error } = await node.inTime(untilRefused(node, (_, n) => abandon[kind](node, from + n), 300))
  t.equal(error, 'POLICY_VIOLATION', `${kind} are bounded`)
}

for (const kind of ['consumer groups', 'share groups'] as const) {
  t.test(`existing groups join and grow beside abandoned ${kind}`, async (t) => {
    const node = await startSmall(t)
    for (const groupId of ['classic', 'consumer', 'transactional']) await node.commit(groupId, 'wide', 1, 1)
    await declareQueue(node, 'jobs', 1)
    await fill(t, node, kind)
    await node.restart()
    const classic = await joinClassic(node, 'classic')
    t.equal(await commitAs(node, classic), 0)
    t.equal(await commitAs(node, await joinConsumer(node, 'consumer')), 0)
    t.equal(await commit(node, 'standalone'), 0)
    t.equal(await declareQueue(node, 'jobs'), 0)
    t.equal((await node.inTime(node.ask(ShareGroupHeartbeat, heartbeat('jobs', 0)))).errorCode, 0)
    const producer = new TransactionalProducer(node, 2)
    await producer.init()
    t.equal(await producer.commitOffset('transactional', 'wide', 1), 'NONE')
    t.equal(await commitAs(node, classic, width, 'x'.repeat(4000)), 44, 'the reserve is bounded too')
  })
}

t.test('new groups with members start beside abandoned groups that had none', async (t) => {
  const node = await startSmall(t)
  await fill(t, node, 'groups without members')
  t.equal(await declareQueue(node, 'jobs'), 0)
  await fill(t, node, 'queues', 1000)
  t.equal(await commitAs(node, await joinClassic(node, 'classic')), 0)
  t.equal(await commitAs(node, await joinConsumer(node, 'consumer')), 0)
  t.equal((await node.inTime(node.ask(ShareGroupHeartbeat, heartbeat('share', 0)))).errorCode, 0)
  t.equal(await node.committed('gone-0', 'wide'), 1, 'nothing is evicted')
})

t.test('groups with long metadata lock out only themselves', async (t) => {
  const node = await startSmall(t, 8_000_000)
  const grow = async (groupId: string) => {
    const member = await joinClassic(node, groupId)
    const commitMore = (_: unknown, n: number) => commitAs(node, member, width, 'x'.repeat(100 * (n + 1)))
    return { member, ...(await untilRefused(node, commitMore, 40)) }
  }
  const { member, accepted, error } = await grow('first')
  t.equal(error, 'POLICY_VIOLATION')
  t.match(
    node.events.find(({ event }) => event === 'memory.limit')?.message,
    /"first" .* limit for one group/,
  )
  t.equal(await commitAs(node, member, width, 'y'.repeat(100 * accepted)), 0, 'it still replaces its offsets')
  t.equal(await commit(node, 'without members'), 0)

  for (const groupId of ['second', 'third', 'fourth']) await grow(groupId)
  t.equal(await commitAs(node, await joinConsumer(node, 'with members')), 0, 'they leave the reserve')
})

t.test('abandoned long transactional ids leave space for transactions', async (t) => {
  const node = await startSmall(t)
  const init = (_: unknown, n: number) =>
    new TransactionalProducer(node, 2, `${n}`.padEnd(1000))
      .init()
      .then((error) => errorCode(error as ErrorName))
  t.equal((await node.inTime(untilRefused(node, init, 300))).error, 'POLICY_VIOLATION')
  t.equal(await floods['open transactions']!(node, 0), 0)
})

async function produceOnceEach(node: Node, producers: number): Promise<void> {
  for (let producerId = 0; producerId < producers; producerId++) {
    const records = [
      batchAt(0, 0, { producerId, producerEpoch: 0, baseSequence: 0, timestamp: node.clock.now() }),
    ]
    await node.ask(Produce, {
      acks: -1,
      timeoutMs: 1000,
      topicData: [{ name: 'events', partitionData: [{ index: 0, records }] }],
    })
  }
}

t.test('producer states count as size, and leave the disk of an idle partition', async (t) => {
  const settings = { 'producer.id.expiration.ms': 120_000, 'log.retention.check.interval.ms': 20_000 }
  const node = await Node.start(t, { settings })
  const directory = node.directoryOf(
    await node.createTopic('events', 1, { 'segment.bytes': '4096', 'retention.bytes': '20000' }),
  )
  await produceOnceEach(node, 500)
  const stored = () =>
    sumOf(node.mount.list(directory), (name) => node.mount.stat(`${directory}/${name}`)?.size ?? 0)
  for (const [min, max] of [
    [80_000, 105_000],
    [20_000, 32_000],
  ] as const) {
    await node.clock.advance(100_000)
    t.ok(stored() > min && stored() < max, `${stored()} bytes are stored`)
    const { results } = await node.ask(DescribeLogDirs, {
      topics: [{ topic: 'events', partitions: [0] }],
      wantsDiskBytes: true,
    })
    const unreported = stored() - (results[0]?.topics[0]?.partitions[0]?.partitionSize ?? 0)
    t.ok(unreported >= 0 && unreported < 16_384, `${unreported} bytes are not reported`)
  }
})

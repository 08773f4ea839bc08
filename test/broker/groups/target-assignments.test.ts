// @slow
/** Consumer groups on a whole broker, whose topics, ACLs, configs and feature level change. */
import t, { type Test } from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { encodeAclFilter } from '../../../src/protocol/acl-codes.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { ConsumerGroupDescribe } from '../../../src/protocol/apis/consumer-group-describe.ts'
import { ConsumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { CreatePartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { DeleteAcls } from '../../../src/protocol/apis/delete-acls.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import type { RequestInput, ResponseOf } from '../../../src/protocol/notation.ts'
import { errorsOf, grant, startSecured } from '../../handlers/security/secured.ts'
import { Node, type NodeClient } from '../../support/node.ts'
import type { SettingValues } from '../../support/settings.ts'

type Fields = Partial<RequestInput<typeof ConsumerGroupHeartbeat>>
const findCoordinator = { keyType: 0, coordinatorKeys: ['g'] }

/** A member of the group 'g' that revokes partitions as soon as it is told to. */
class Member {
  client: NodeClient
  readonly memberId: string
  readonly subscription: Fields
  epoch = 0
  owned: NonNullable<ResponseOf<typeof ConsumerGroupHeartbeat>['assignment']>['topicPartitions'] = []

  constructor(client: NodeClient, memberId: string, subscription: Fields = { subscribedTopicNames: ['a'] }) {
    this.client = client
    this.memberId = memberId
    this.subscription = subscription
  }

  async heartbeat() {
    const joining = this.epoch === 0 ? { rebalanceTimeoutMs: 60_000, ...this.subscription } : {}
    const request = {
      groupId: 'g',
      memberId: this.memberId,
      memberEpoch: this.epoch,
      topicPartitions: this.owned,
    }
    const response = await this.client.ask(ConsumerGroupHeartbeat, { ...request, ...joining })
    this.epoch = response.memberEpoch
    this.owned = response.assignment?.topicPartitions ?? this.owned
    return { ...response, error: errorName(response.errorCode) }
  }

  /** The number of partitions by topic id, after a revocation has been confirmed. */
  async settled(): Promise<Record<string, number>> {
    await this.heartbeat()
    await this.heartbeat()
    return Object.fromEntries(this.owned.map(({ topicId, partitions }) => [topicId, partitions.length]))
  }
}

async function start(t: Test, settings: SettingValues = {}) {
  const node = await Node.start(t, { settings: { 'offsets.topic.num.partitions': 1, ...settings } })
  await node.ask(FindCoordinator, findCoordinator)
  return { node, client: await node.client }
}

t.test('a member follows the creation, growth, re-creation and deletion of its topic', async (t) => {
  const { node, client } = await start(t)
  const member = new Member(client, 'x')
  t.strictSame(await member.settled(), {})
  const id = await node.createTopic('a', 2)
  t.strictSame(await member.settled(), { [id]: 2 })
  await node.ask(CreatePartitions, {
    topics: [{ name: 'a', count: 3, assignments: null }],
    timeoutMs: 1000,
    validateOnly: false,
  })
  t.strictSame(await member.settled(), { [id]: 3 })
  const { epoch } = member
  await node.createTopic('unrelated')
  await member.heartbeat()
  t.equal(member.epoch, epoch, 'other topics do not concern the group')
  await node.deleteTopic('a')
  const newId = await node.createTopic('a', 3)
  t.strictSame(await member.settled(), { [newId]: 3 })
  await node.deleteTopic('a')
  t.strictSame(await member.settled(), {})
})

t.test('a regular expression matches whole names, later topics, and no internal ones', async (t) => {
  const { node, client } = await start(t)
  const [named, first] = [await node.createTopic('a'), await node.createTopic('log_s')]
  await node.createTopic('log_s2')
  const member = new Member(client, 'x', { subscribedTopicNames: ['a'], subscribedTopicRegex: '.*_\\pL*s' })
  t.strictSame(await member.settled(), { [named]: 1, [first]: 1 })
  const later = await node.createTopic('new_things')
  t.strictSame(await member.settled(), { [named]: 1, [first]: 1, [later]: 1 })
})

t.test(
  'a regular expression gives each member only topics that it may describe, as ACLs change',
  async (t) => {
    const { admin, as } = await startSecured(t, ['ann', 'bob'])
    await admin.ask(FindCoordinator, findCoordinator)
    const [open, secret] = [await admin.createTopic('open'), await admin.createTopic('secret')]
    const read = (user: string, resourceName: string) =>
      ({ principal: `User:${user}`, operation: 'Read', resourceName }) as const
    await grant(
      admin,
      read('ann', 'open'),
      read('bob', 'secret'),
      ...['ann', 'bob'].map((user) => ({ ...read(user, 'g'), resourceType: 'Group' }) as const),
    )
    const ann = new Member(await as('ann'), 'x', { subscribedTopicRegex: '.*' })
    const bob = new Member(await as('bob'), 'y', { subscribedTopicRegex: '.*' })
    t.strictSame([await ann.settled(), await bob.settled()], [{ [open]: 1 }, { [secret]: 1 }])
    const described = await ann.client.ask(ConsumerGroupDescribe, {
      groupIds: ['g'],
      includeAuthorizedOperations: false,
    })
    t.strictSame([errorsOf(described), described.groups[0]?.members], [['TOPIC_AUTHORIZATION_FAILED'], []])
    t.equal(
      (await new Member(ann.client, 'z', { subscribedTopicNames: ['secret'] }).heartbeat()).error,
      'TOPIC_AUTHORIZATION_FAILED',
    )

    await admin.ask(DeleteAcls, { filters: [encodeAclFilter({ resourceName: 'secret' })] })
    await grant(admin, read('ann', 'secret'))
    t.strictSame([await bob.settled(), await ann.settled()], [{}, { [open]: 1, [secret]: 1 }])
  },
)

t.test('the configs of a group set its heartbeat interval and session timeout', async (t) => {
  const { node, client } = await start(t)
  const configs = Object.entries({
    'consumer.heartbeat.interval.ms': '7000',
    'consumer.session.timeout.ms': '50000',
  })
  const resource = {
    resourceType: 32,
    resourceName: 'g',
    configs: configs.map(([name, value]) => ({ name, value, configOperation: 0 })),
  }
  await node.ask(IncrementalAlterConfigs, { resources: [resource], validateOnly: false })
  const member = new Member(client, 'x')
  t.equal((await member.heartbeat()).heartbeatIntervalMs, 7000)
  await node.clock.advance(49_000)
  t.equal((await member.heartbeat()).error, 'NONE')
  await node.clock.advance(51_000)
  t.equal((await member.heartbeat()).error, 'UNKNOWN_MEMBER_ID')
})

t.test('members keep their epochs and partitions through a power failure', async (t) => {
  const { node, client } = await start(t)
  const id = await node.createTopic('a', 4)
  const members = ['x', 'y'].map((memberId) => new Member(client, memberId, { subscribedTopicRegex: 'a+' }))
  for (const member of [...members, ...members]) await member.settled()
  node.losePower()
  await node.start()
  for (const member of members) {
    member.client = await node.client
    t.match(await member.heartbeat(), { error: 'NONE', memberEpoch: 3, assignment: null })
    t.strictSame(await member.settled(), { [id]: 2 })
  }
})

t.test('50 members that join at once share 100 partitions after four rounds of heartbeats', async (t) => {
  const { node, client } = await start(t)
  await node.inTime(node.createTopic('a', 100))
  const members = [new Member(client, 'first')]
  await members[0]?.heartbeat()
  while (members.length < 50) members.push(new Member(await node.connect(), `m${members.length}`))
  for (let round = 0; round < 4; round++)
    await node.inTime(Promise.all(members.map((member) => member.heartbeat())))
  const owned = members.map(({ owned }) => owned[0]?.partitions ?? [])
  t.strictSame([new Set(owned.map(({ length }) => length)), new Set(owned.flat()).size], [new Set([2]), 100])
})

t.test('a share member gets every partition only if it asks', async (t) => {
  const { node } = await start(t)
  await node.createTopic('a', 6)
  const memberOf = async (clientSoftwareName: string, clientSoftwareVersion: string) => {
    const client = await node.connect()
    await client.ask(ApiVersions, { clientSoftwareName, clientSoftwareVersion })
    const ids = { groupId: 'g', memberId: `${clientSoftwareVersion} ${clientSoftwareName}` }
    let memberEpoch = 0
    return async (wantsEveryPartition = false) => {
      const request = { ...ids, memberEpoch, subscribedTopicNames: ['a'], wantsEveryPartition }
      const response = await client.ask(ShareGroupHeartbeat, request)
      memberEpoch = response.memberEpoch
      return response.assignment?.topicPartitions[0]?.partitions.length
    }
  }
  const java = await memberOf('apache-kafka-java', '4.3.1')
  const [asking, late] = [await memberOf('lograft', '1'), await memberOf('lograft', '2')]
  t.strictSame([await java(), await asking(true), await late(), await java()], [6, 6, 2, 2])
  t.equal(await late(true), 6, 'a member may also ask later')
  t.strictSame([await java(), await asking(true)], [2, 6])
})

t.test('a share group has room for more than the 200 members of Kafka', async (t) => {
  const { node } = await start(t)
  await node.createTopic('a', 1)
  const join = { groupId: 'g', memberEpoch: 0, subscribedTopicNames: ['a'], wantsEveryPartition: true }
  const errors = new Set<string>()
  for (let member = 0; member < 201; member++)
    errors.add(
      errorName((await node.ask(ShareGroupHeartbeat, { ...join, memberId: `m${member}` })).errorCode),
    )
  t.strictSame([...errors], ['NONE'])
})

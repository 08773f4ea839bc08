import t from 'tap'
import { formatMember } from '../../../src/base/member.ts'
import { cluster } from '../../../src/machines/cluster/cluster.ts'
import type { ClusterCommand } from '../../../src/machines/cluster/commands.ts'
import { newestLevel } from '../../../src/machines/cluster/features.ts'
import {
  firstFreeProducerId,
  isFromBeforeRecovery,
} from '../../../src/machines/cluster/producer-id-ranges.ts'
import { type ClusterState, historyOf } from '../../../src/machines/cluster/state.ts'
import { whole } from '../../support/whole.ts'
import { ask, uuid } from './decisions.ts'

function formed(brokers = 1, firstMaxLevel = newestLevel): ClusterState {
  const state = cluster.empty()
  for (let id = 1; id <= brokers; id++) {
    ask(state, {
      type: 'registerBroker',
      id,
      diskId: uuid(id),
      host: '127.0.0.1',
      port: 9091 + id,
      rack: null,
      peerHost: '127.0.0.1',
      peerPort: 9191 + id,
      maxLevel: id === 1 ? firstMaxLevel : newestLevel,
      freshClusterId: uuid(100 + id),
    })
  }
  return state
}

const topic = (
  name: string,
  extra: Partial<Extract<ClusterCommand, { type: 'createTopic' }>> = {},
): ClusterCommand => ({
  type: 'createTopic',
  name,
  freshId: uuid(name.length + 1000),
  partitions: 1,
  replicationFactor: 1,
  assignment: null,
  configs: new Map(),
  validateOnly: false,
  partitionsMax: 100,
  unreachable: [],
  ...extra,
})

t.test(
  'the first broker forms the cluster; it keeps its id, and a wiped disk cannot simply register',
  async (t) => {
    const state = formed()
    t.equal(state.clusterId, uuid(101))
    const again = {
      type: 'registerBroker',
      id: 1,
      host: 'moved',
      port: 1,
      rack: 'a',
      peerHost: 'moved',
      peerPort: 2,
      maxLevel: newestLevel,
      freshClusterId: uuid(9),
    } as const
    t.match(ask(state, { ...again, diskId: uuid(1) }), { reply: { clusterId: uuid(101) } })
    t.match(state.brokers.get(1), { host: 'moved', port: 1, rack: 'a' })
    t.match(ask(state, { ...again, diskId: uuid(66) }), { refused: 'STALE_BROKER_EPOCH' })
  },
)

t.test('topics: made, found by name and id, widened, configured, deleted', async (t) => {
  const state = formed()
  t.match(ask(state, topic('orders', { partitions: 3 })), {
    reply: { name: 'orders', partitions: 3, replicationFactor: 1 },
  })
  const orders = state.topics.byName('orders')
  t.equal(orders, state.topics.byId(orders?.id ?? ''))
  t.match(ask(state, topic('orders', { freshId: uuid(77) })), { refused: 'TOPIC_ALREADY_EXISTS' })
  t.match(
    ask(state, topic('orders')),
    { reply: { partitions: 3 } },
    'asked again by who made it: it is the same',
  )
  const widen = {
    type: 'createPartitions',
    topic: 'orders',
    assignment: null,
    partitionsMax: 100,
    unreachable: [],
  } as const
  t.match(ask(state, { ...widen, count: 3, validateOnly: false }), { refused: 'INVALID_PARTITIONS' })
  t.match(ask(state, { ...widen, count: 5, validateOnly: true }), { reply: { count: 5 } })
  t.equal(orders?.placements.length, 3, 'a dry run changes nothing')
  t.match(ask(state, { ...widen, count: 5, validateOnly: false }), { reply: { count: 5 } })
  t.equal(orders?.placements.length, 5)

  const alter = {
    type: 'alterTopicConfigs',
    topic: 'orders',
    remove: [],
    replace: false,
    validateOnly: false,
  } as const
  t.match(
    ask(state, {
      ...alter,
      set: new Map([
        ['retention.ms', '5'],
        ['segment.bytes', '4096'],
      ]),
    }),
    { reply: null },
  )
  t.match(ask(state, { ...alter, set: new Map(), remove: ['retention.ms'] }), { reply: null })
  t.strictSame([...(orders?.configs ?? [])], [['segment.bytes', '4096']])
  t.match(ask(state, { ...alter, set: new Map([['segment.bytes', '-1']]) }), { refused: 'INVALID_CONFIG' })
  t.match(ask(state, { ...alter, set: new Map([['retention.ms', '9']]), replace: true }), { reply: null })
  t.strictSame([...(orders?.configs ?? [])], [['retention.ms', '9']])

  t.match(ask(state, { type: 'deleteTopic', id: orders?.id ?? '' }), { reply: { name: 'orders' } })
  t.equal(state.topics.byName('orders'), undefined)
  t.match(ask(state, { type: 'deleteTopic', id: orders?.id ?? '' }), { refused: 'UNKNOWN_TOPIC_ID' })
})

t.test('a creation that is sent again after the deletion of its topic does not reuse the id', async (t) => {
  const state = formed()
  ask(state, topic('orders', { freshId: uuid(77) }))
  ask(state, { type: 'deleteTopic', id: uuid(77) })
  t.match(ask(state, topic('orders', { freshId: uuid(77) })), { refused: 'UNKNOWN_TOPIC_OR_PARTITION' })
  t.equal(state.topics.byName('orders'), undefined)
  t.match(ask(state, topic('orders', { freshId: uuid(78) })), { reply: { id: uuid(78) } })
})

t.test('a topic with snapshots has a second one that holds them, with the same partitions', async (t) => {
  const state = formed(3)
  const snapshot = new Map([['cleanup.policy', 'snapshot']])
  const names = () => [...state.topics.all()].map(({ name }) => name)
  const placements = (name: string) => state.topics.byName(name)?.placements
  t.match(ask(state, topic('carts', { partitions: 51, configs: snapshot })), { refused: 'POLICY_VIOLATION' })
  t.match(ask(state, topic('x'.repeat(240), { configs: snapshot })), { refused: 'INVALID_TOPIC_EXCEPTION' })
  t.match(ask(state, topic('carts', { partitions: 2, replicationFactor: 2, configs: snapshot })), {
    reply: { name: 'carts', partitions: 2 },
  })
  t.same(names(), ['carts', '__snapshots.carts'])
  ask(state, {
    type: 'createPartitions',
    topic: 'carts',
    count: 4,
    assignment: null,
    validateOnly: false,
    partitionsMax: 100,
    unreachable: [],
  })
  t.equal(placements('carts')?.length, 4)
  t.same(placements('__snapshots.carts'), placements('carts'))
  ask(state, { type: 'deleteTopic', id: state.topics.byName('carts')?.id ?? '' })
  t.same(names(), [])

  ask(state, topic('orders', { partitions: 3 }))
  const alter = (set: ReadonlyMap<string, string>) =>
    ask(state, {
      type: 'alterTopicConfigs',
      topic: 'orders',
      set,
      remove: [],
      replace: false,
      validateOnly: false,
    })
  t.match(alter(snapshot), { reply: null })
  t.same(placements('__snapshots.orders'), placements('orders'))
  t.match(alter(new Map([['cleanup.policy', 'delete']])), { reply: null })
  t.match(alter(snapshot), { reply: null }, 'the snapshots outlive a change of the policy')
  t.same(names(), ['orders', '__snapshots.orders'])
})

t.test('what a topic cannot be', async (t) => {
  const state = formed()
  ask(state, topic('a.b'))
  const cases: [ReturnType<typeof topic>, string][] = [
    [topic('../x'), 'INVALID_TOPIC_EXCEPTION'],
    [topic('..'), 'INVALID_TOPIC_EXCEPTION'],
    [topic(''), 'INVALID_TOPIC_EXCEPTION'],
    [topic('x'.repeat(250)), 'INVALID_TOPIC_EXCEPTION'],
    [topic('a_b'), 'INVALID_TOPIC_EXCEPTION'],
    [topic('n\u0000l'), 'INVALID_TOPIC_EXCEPTION'],
    [topic('zero', { partitions: 0 }), 'INVALID_PARTITIONS'],
    [topic('many', { partitions: 101 }), 'POLICY_VIOLATION'],
    [topic('wide', { replicationFactor: 2 }), 'INVALID_REPLICATION_FACTOR'],
    [topic('odd', { configs: new Map([['cleanup.policy', 'archive']]) }), 'INVALID_CONFIG'],
    [topic('gone', { assignment: [[9]] }), 'INVALID_REPLICA_ASSIGNMENT'],
    [topic('twice', { assignment: [[1, 1]] }), 'INVALID_REPLICA_ASSIGNMENT'],
    [topic('none', { assignment: [[]] }), 'INVALID_REPLICA_ASSIGNMENT'],
  ]
  for (const [command, refused] of cases)
    t.match(ask(state, command), { refused, detail: /\w+ \w+/ }, refused)
  t.equal(state.topics.size, 1)
})

t.test('leaders and replicas come out even over three brokers', async (t) => {
  const state = formed(3)
  ask(state, topic('t', { partitions: 30, replicationFactor: 3 }))
  ask(state, topic('uu', { partitions: 30, replicationFactor: 2 }))
  const leaders = new Map<number, number>()
  for (const { placements } of state.topics.all()) {
    for (const replicas of placements) {
      t.equal(new Set(replicas).size, replicas.length)
      leaders.set(replicas[0] ?? 0, (leaders.get(replicas[0] ?? 0) ?? 0) + 1)
    }
  }
  t.strictSame([...leaders].sort(), [
    [1, 20],
    [2, 20],
    [3, 20],
  ])
})

t.test('producer ids never come twice', async (t) => {
  const state = formed()
  const allocate = () => ask(state, { type: 'allocateProducerIds', count: 1000 })
  const first = firstFreeProducerId(state)
  t.match(allocate(), { reply: { first, count: 1000 } })
  t.match(allocate(), { reply: { first: first + 1000, count: 1000 } })
})

t.test('new, upgraded and forked clusters issue different producer ids, and fence no producer', async (t) => {
  for (const nextProducerId of [0, 75_003_000, 1e12]) {
    const states = ['one', 'two', 'three'].map((clusterId) => ({ ...formed(), clusterId, nextProducerId }))
    for (const state of states) ask(state, { type: 'allocateProducerIds', count: 1000 })
    const billions = [{ nextProducerId }, ...states].map((state) => Math.floor(state.nextProducerId / 1e9))
    t.equal(new Set(billions).size, 4)
    t.notOk(states.some((state) => isFromBeforeRecovery(state, nextProducerId)))
  }
})

t.test('settings of brokers: dynamic ones only', async (t) => {
  const state = formed()
  const alter = {
    type: 'alterBrokerConfigs',
    broker: '',
    remove: [],
    replace: false,
    validateOnly: false,
  } as const
  t.match(ask(state, { ...alter, set: new Map([['log.retention.ms', '1000']]) }), { reply: null })
  t.strictSame([...(state.brokerConfigs.get('') ?? [])], [['log.retention.ms', '1000']])
  t.match(ask(state, { ...alter, set: new Map([['num.partitions', '2']]) }), {
    refused: 'INVALID_REQUEST',
    detail: /only at startup/,
  })
  t.match(ask(state, { ...alter, set: new Map([['no.such', '2']]) }), { refused: 'INVALID_CONFIG' })
})

t.test('an image is the whole state', async (t) => {
  const state = formed(3)
  ask(
    state,
    topic('orders', { partitions: 4, replicationFactor: 2, configs: new Map([['retention.ms', '7']]) }),
  )
  ask(state, { type: 'allocateProducerIds', count: 1000 })
  ask(state, {
    type: 'alterBrokerConfigs',
    broker: '2',
    set: new Map([['log.retention.ms', '1000']]),
    remove: [],
    replace: false,
    validateOnly: false,
  })
  const copy = cluster.image.decode(cluster.image.encode(state))
  t.same(copy, state)
  t.same([...copy.topics.all()], [...state.topics.all()])
})

t.test('a change or an image of a newer release is refused, not misread', async (t) => {
  const { key, value } = cluster.changes.encode({ type: 'producerIdsAllocated', next: 5 })
  const newer = Buffer.from(key)
  newer.writeInt16BE(99, 2)
  t.throws(() => cluster.changes.decode(newer, value), { name: 'UpgradeRequired' })
  const image = cluster.image.encode(formed())
  image.writeUInt16BE(99, 0)
  t.throws(() => cluster.image.decode(image), { name: 'UpgradeRequired' })
})

t.test('replicas of a partition lie in as many racks as there are, and leaders come out even', async (t) => {
  const state = cluster.empty()
  for (let id = 1; id <= 6; id++) {
    ask(state, {
      type: 'registerBroker',
      id,
      diskId: uuid(id),
      host: '127.0.0.1',
      port: 9091 + id,
      rack: ['a', 'a', 'a', 'b', 'b', 'c'][id - 1] ?? null,
      peerHost: null,
      peerPort: 0,
      maxLevel: newestLevel,
      freshClusterId: uuid(100),
    })
  }
  const racks = (replicas: readonly number[]) =>
    new Set(replicas.map((id) => state.brokers.get(id)?.rack)).size
  ask(state, topic('spread', { partitions: 12, replicationFactor: 3 }))
  ask(state, topic('pairs', { partitions: 12, replicationFactor: 2 }))
  const spread = state.topics.byName('spread')?.placements ?? []
  t.same(spread.map(racks), Array(12).fill(3))
  t.same(state.topics.byName('pairs')?.placements.map(racks), Array(12).fill(2))
  const leaders = spread.map(([leader]) => leader)
  for (let id = 1; id <= 6; id++) t.equal(leaders.filter((leader) => leader === id).length, 2)
})

t.test(
  'a partition moves: both sides hold it until its leader says that the voters have changed',
  async (t) => {
    const state = formed(4)
    ask(state, topic('orders', { replicationFactor: 3, assignment: [[1, 2, 3]], partitions: null }))
    const orders = state.topics.byName('orders')
    if (orders === undefined) throw new Error('it was made')
    const { id: topicId } = orders
    const reassign = (replicas: readonly number[] | null) =>
      ask(state, { type: 'reassignPartition', topicId, index: 0, replicas })
    const finish = (revision: number) => ask(state, { type: 'finishPlacement', topicId, index: 0, revision })
    const members = () => historyOf(orders, 0).members.map(formatMember).join(' ')
    t.match(reassign(null), { refused: 'NO_REASSIGNMENT_IN_PROGRESS' })
    t.match(reassign([]), { refused: 'INVALID_REPLICA_ASSIGNMENT' })
    t.match(reassign([4, 4]), { refused: 'INVALID_REPLICA_ASSIGNMENT' })
    t.match(reassign([9]), { refused: 'INVALID_REPLICA_ASSIGNMENT' })
    reassign([4, 2, 1])
    t.same(orders.placements[0], [4, 2, 1, 3])
    t.equal(members(), '4.1 2 1 3')
    t.match(orders.reassignments.get(0), whole({ from: [1, 2, 3], to: [4, 2, 1] }))
    reassign(null)
    t.same(
      orders.placements[0],
      [1, 2, 3, 4],
      'giving up: everybody holds it until the voters are the old ones again',
    )
    finish(1)
    t.ok(orders.reassignments.has(0), 'a late report about an earlier reassignment changes nothing')
    finish(2)
    t.same(orders.placements[0], [1, 2, 3])
    t.equal(orders.reassignments.size, 0)
    t.match(ask(state, { type: 'retireBroker', id: 3 }), { refused: 'INVALID_REQUEST' })
    reassign([4, 2, 1])
    finish(3)
    t.same(cluster.image.decode(cluster.image.encode(state)), state, 'an image holds all of it')
    reassign([3, 4, 1])
    t.equal(members(), '3.4 4.3 1 2', 'a broker that left and came back has a new incarnation')
    finish(4)
    reassign([4, 3, 1])
    t.equal(orders.reassignments.size, 0, 'another order needs nobody')
    t.same(orders.placements[0], [4, 3, 1])
    for (let twice = 0; twice < 2; twice++)
      ask(state, { type: 'replaceMembers', topicId, index: 0, members: [1] })
    t.equal(members(), '4.3 3.4 1.5', 'a lost member is replaced once')
    t.match(reassign(null), { refused: 'NO_REASSIGNMENT_IN_PROGRESS' }, 'a repair cannot be cancelled')
    ask(state, { type: 'retireBroker', id: 2 })
    t.notOk(state.brokers.has(2))
    t.match(ask(state, { type: 'retireBroker', id: 2 }), { refused: 'BROKER_ID_NOT_REGISTERED' })
  },
)

t.test('a reassignment that is in progress at level 4 exchanges its id for a revision', async (t) => {
  const state = formed(2, 0)
  ask(state, topic('orders', { replicationFactor: 2 }))
  const orders = state.topics.byName('orders')
  if (orders === undefined) throw new Error('the topic was not created')
  cluster.apply(state, {
    type: 'reassignmentStarted',
    topicId: orders.id,
    index: 0,
    id: 1,
    from: [1, 2],
    to: [2],
  })
  cluster.apply(state, { type: 'levelFinalized', level: 4 })
  t.equal(orders.reassignments.get(0)?.id, 0, 'later placements are replicated without an id')
  ask(state, { type: 'finishPlacement', topicId: orders.id, index: 0, revision: 1 })
  t.same(orders.placements[0], [2])
})

t.test(
  'added partitions get the replication factor of their topic, also while it is being moved',
  async (t) => {
    const state = formed(5)
    ask(state, topic('orders', { replicationFactor: 2, assignment: [[1, 2]], partitions: null }))
    const orders = state.topics.byName('orders')
    const add = (count: number, assignment: number[][] | null) =>
      ask(state, {
        type: 'createPartitions',
        topic: 'orders',
        count,
        assignment,
        validateOnly: false,
        partitionsMax: 9,
        unreachable: [],
      })
    t.match(add(2, [[1]]), { refused: 'INVALID_REPLICA_ASSIGNMENT' })
    t.match(add(2, [[1, 2, 3]]), { refused: 'INVALID_REPLICA_ASSIGNMENT' })
    ask(state, { type: 'reassignPartition', topicId: orders?.id ?? '', index: 0, replicas: [3, 4] })
    add(2, null)
    add(3, [[5, 1]])
    t.same(
      orders?.placements.map(({ length }) => length),
      [4, 2, 2],
    )
  },
)

// @slow
import assert from 'node:assert/strict'
import t from 'tap'
import { applyBrokerConfigs } from '../../../src/broker/controller/broker-configs.ts'
import { logSettings, replicaSettings } from '../../../src/broker/partitions/component-settings.ts'
import { groupConfigRows } from '../../../src/config/group-settings.ts'
import { Settings } from '../../../src/config/settings.ts'
import { table, topicSettingDefaults } from '../../../src/config/table.ts'
import { topicSettings, unusableConfigs } from '../../../src/config/topic-settings.ts'
import { cluster } from '../../../src/machines/cluster/cluster.ts'
import {
  decodeCommand,
  encodeCommand,
  type ForwardedCommand,
} from '../../../src/machines/cluster/command-codec.ts'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import type { ClusterState } from '../../../src/machines/cluster/state.ts'
import type { Acl, AclFilter } from '../../../src/protocol/acl.ts'
import fc from '../../support/fast-check.ts'
import { assertAlwaysApplies, unlessRefused } from './always-applies.ts'
import {
  command,
  fields,
  hostileNumber,
  hostileText,
  listOf,
  mostly,
  numberOf,
  rarely,
  runs,
  textOf,
} from './hostile.ts'

const uuidOf = (n: number) => `00000000-0000-4000-8000-0000000000${n}0`
const topicId = fc.constantFrom(uuidOf(1), uuidOf(2), uuidOf(3))
const topic = textOf('a', 'b', 'a.b', 'a_b', '__snapshots.a')
const brokerId = numberOf(1, 2, 3)
const index = numberOf(0, 0, 1)
const replicas = listOf(brokerId)
const assignment = fc.option(listOf(replicas), { freq: 2 })
const placing = {
  validateOnly: rarely,
  partitionsMax: fc.constant(100),
  unreachable: fc.array(brokerId, { maxLength: 2 }),
}

const value = fc.oneof(
  fc.constantFrom(
    '1',
    '100000',
    '2000000',
    '0.5',
    'true',
    ' TRUE ',
    'compact',
    'snapshot',
    'delete,compact',
    '*',
    '0:1',
  ),
  fc.constantFrom('0.0000001', '1e-400', '1E3', '+5', '-0', '0x10', '1.', '.5d', '007', ',', 'a, ,a'),
  fc.constantFrom('9223372036854775807', '9223372036854775808', '9007199254740993', 'a,'.repeat(16_383)),
  hostileNumber.map(String),
  fc.double().map(String),
  hostileText,
)
const configsOf = (names: readonly string[]) =>
  fc.array(fc.tuple(textOf(...names), value), { maxLength: 2 }).map((pairs) => new Map(pairs))
const topicConfigNames = [...topicSettingDefaults.keys()]
const brokerConfigNames = Object.entries(table).flatMap(([name, { scope }]) =>
  scope === 'dynamic' ? name : [],
)
const topicConfigs = fc.oneof(
  configsOf(topicConfigNames),
  fc.constantFrom(new Map<string, string>(), new Map([['cleanup.policy', 'snapshot']])),
)
const altering = (names: readonly string[]) => ({
  remove: fc.array(textOf(...names), { maxLength: 1 }),
  replace: rarely,
  validateOnly: rarely,
})

const scramName = {
  user: textOf('ann', 'ann', 'bob'),
  mechanism: fc.constantFrom('SCRAM-SHA-256' as const, 'SCRAM-SHA-512' as const),
}
const key = fc.uint8Array({ minLength: 1, maxLength: 4 }).map((bytes) => Buffer.from(bytes))
const scramCredential = fc
  .record({ ...scramName, iterations: numberOf(4096), salt: key, storedKey: key, serverKey: key })
  .map((credential) => ({ ...credential }))

type Command = ForwardedCommand | { readonly type: 'retireBroker'; readonly id: number }

const commands: fc.Arbitrary<Command> = fc.oneof(
  command('registerBroker', {
    id: numberOf(1, 2, 3, 4),
    diskId: mostly(fc.constant(uuidOf(9)), topicId),
    diskEpoch: numberOf(0, 1, 2),
    incarnation: numberOf(0, 1),
    host: textOf('host'),
    port: numberOf(9092),
    rack: fc.option(textOf('r1', 'r2')),
    hostName: textOf('', 'h1'),
    hasObjectStore: fc.boolean(),
    isRevocable: fc.boolean(),
    requiresNoAcls: fc.boolean(),
    peerHost: fc.option(textOf('peer')),
    peerPort: numberOf(9093),
    maxLevel: numberOf(0, newestLevel, newestLevel),
    endpoints: fc.array(
      fc.record(
        {
          name: textOf('INSIDE', 'OUTSIDE'),
          protocol: textOf('PLAINTEXT', 'SSL'),
          host: textOf('host'),
          port: numberOf(9092),
        },
        { noNullPrototype: true },
      ),
      { maxLength: 2 },
    ),
    freshClusterId: textOf('cluster'),
  }),
  command('createTopic', {
    name: topic,
    freshId: topicId,
    partitions: fc.option(numberOf(1, 2), { freq: 20 }),
    replicationFactor: fc.option(numberOf(1, 2), { freq: 20 }),
    assignment,
    configs: topicConfigs,
    isAutoCreated: fc.constant(true),
    isDefaultFactor: fc.boolean(),
    ...placing,
  }),
  command('createPartitions', { topic, count: numberOf(2, 3, 4), assignment, ...placing }),
  command('alterTopicConfigs', {
    topic,
    set: topicConfigs,
    ifAbsent: fc.constant(topicConfigNames.slice(0, 1)),
    isGuarded: fc.boolean(),
    ...altering(topicConfigNames),
  }),
  command('alterBrokerConfigs', {
    broker: textOf('', '1'),
    set: configsOf(brokerConfigNames),
    isGuarded: fc.boolean(),
    ...altering(brokerConfigNames),
  }),
  command('setScramCredentials', {
    credentials: listOf(scramCredential),
    isInitial: rarely,
    freshDecoyKey: key,
  }),
  command('deleteScramCredential', scramName),
  command('alterQuotas', {
    entity: listOf(
      fields({ entityType: textOf('user', 'client-id', 'ip'), entityName: fc.option(textOf('a', '::1')) }),
      1,
    ),
    ops: listOf(
      fields({
        key: textOf('producer_byte_rate', 'connection_creation_rate'),
        value: numberOf(1, 1000),
        remove: rarely,
      }),
      1,
    ),
    validateOnly: rarely,
  }),
  command('reassignPartition', { topicId, index, replicas: fc.option(replicas), keepsFactor: rarely }),
  command('replaceMembers', { topicId, index, members: listOf(numberOf(1, 2, 3, 2 ** 31 + 2)) }),
  command('finishPlacement', { topicId, index, revision: numberOf(1, 2) }),
  fc.oneof(
    command('deleteTopic', { id: topicId, epochFloor: fc.nat(3) }),
    command('allocateProducerIds', { count: numberOf(1000) }),
    command('replaceDisk', { id: numberOf(3, 4), freshDiskId: topicId }),
    command('drainBroker', { id: numberOf(2, 3), isDraining: fc.boolean() }),
    command('degradeBroker', {
      id: numberOf(2, 3),
      degradedBy: fc.constantFrom('', 'disk', 'operator', 'weather'),
      absent: listOf(numberOf(2)),
    }),
    command('discardTieredTopic', { id: topicId }),
    command('forgetTieredTopic', { id: topicId }),
    command('retireBroker', { id: numberOf(3, 4) }),
    command('finalizeLevel', {
      level: numberOf(newestLevel),
      absent: listOf(numberOf(1)),
      validateOnly: rarely,
    }),
  ),
)

function registration(id: number, maxLevel: number): ForwardedCommand {
  const address = { host: 'host', port: 9092, rack: null, peerHost: 'peer', peerPort: 9093, endpoints: [] }
  return {
    type: 'registerBroker',
    id,
    diskId: uuidOf(9),
    diskEpoch: 0,
    incarnation: 0,
    ...address,
    hostName: '',
    hasObjectStore: true,
    isRevocable: false,
    requiresNoAcls: false,
    maxLevel,
    freshClusterId: 'cluster',
  }
}

/** What every broker does with its image, and relies on. */
function checkUsable(state: Readonly<ClusterState>): void {
  const settings = new Settings()
  applyBrokerConfigs(settings, state, 1, ({ message, name }) => assert.equal(name, undefined, message))
  assert.ok(Number.isSafeInteger(state.nextProducerId) && state.nextProducerId >= 0, 'producer ids are valid')
  for (const topic of state.topics.all()) {
    assert.equal(state.topics.byId(topic.id), topic, 'a topic id names one topic')
    assert.deepEqual(unusableConfigs(topic.configs), new Map(), 'stored settings parse')
    const effective = topicSettings(settings, topic.configs)
    const derived = {
      ...effective,
      ...logSettings(effective, settings),
      ...replicaSettings(effective, settings),
    }
    assert.ok(!Object.values(derived).some(Number.isNaN), 'no setting is NaN')
    assert.ok(topic.placements.length > 0, 'a topic has partitions')
    for (const replicas of topic.placements) {
      assert.ok(replicas.length > 0 && new Set(replicas).size === replicas.length, 'replicas are distinct')
      assert.ok(
        replicas.every((id) => id >= 0 && state.brokers.has(id)),
        'replicas are on registered brokers',
      )
    }
  }
}

const subject = {
  machine: cluster,
  replicated: (state: Readonly<ClusterState>) => ({
    ...state,
    topics: [...state.topics.all()],
    quotas: state.quotas.all(),
    acls: state.acls.all(),
  }),
  check: checkUsable,
}

/** The controller decides this one itself, so it is never forwarded. */
const exchangeDisk = command('exchangeDisk', {
  id: fc.constantFrom(1, 2, 3),
  freshDiskId: fc.constant(uuidOf(8)),
  diskId: fc.constant(uuidOf(9)),
  diskEpoch: fc.constantFrom(0, 2),
  held: fc.constant([]),
})

/** A command reaches the controller as the codec delivers it, unless the sender rejects it. */
function forwarded(command: Command) {
  if (command.type === 'retireBroker') return command
  return unlessRefused(() => decodeCommand(encodeCommand(command))) ?? ({ type: 'idle' } as const)
}

const setControllers = command('setControllers', { from: listOf(numberOf(1)), to: fc.subarray([1, 2, 3]) })

for (const [title, maxLevel, sent] of [
  [
    'its own broker',
    newestLevel,
    fc.oneof({ arbitrary: commands, weight: 40 }, setControllers, exchangeDisk),
  ],
  ['another broker, at the base level', baseLevel, commands.map(forwarded)],
] as const) {
  t.test(
    `whatever the controller accepts from ${title} applies on every broker and survives an image`,
    async (t) => {
      await assertAlwaysApplies(t, {
        ...subject,
        setup: [registration(1, maxLevel), registration(2, newestLevel)],
        commands: sent,
        changeTypes: [
          'clusterFormed',
          'levelFinalized',
          'brokerRegistered',
          'brokerRetired',
          'topicCreated',
          'topicDeleted',
          'partitionsAdded',
          'topicConfigsChanged',
          'brokerConfigsChanged',
          'scramCredentialSet',
          'scramCredentialDeleted',
          'quotasChanged',
          'producerIdsAllocated',
          'partitionPlaced',
          'tieredTopicDiscarded',
          ...(maxLevel === newestLevel ? (['tieredTopicForgotten'] as const) : []),
        ],
        runs: 200,
      })
    },
  )
}

t.test('every value that the controller accepts for a setting can be applied', async (t) => {
  const alter = { remove: [], replace: false, validateOnly: false }
  const names = [...topicConfigNames, ...brokerConfigNames]
  await assertAlwaysApplies(t, {
    ...subject,
    setup: [
      registration(1, newestLevel),
      {
        ...{ type: 'createTopic', name: 'a', freshId: uuidOf(1), partitions: 1, replicationFactor: 1 },
        ...{ assignment: null, configs: new Map(), validateOnly: false, partitionsMax: 100, unreachable: [] },
      } as const,
    ],
    commands: fc.tuple(fc.nat(names.length - 1), value).map(([at, text]): ForwardedCommand => {
      const change = { ...alter, set: new Map([[names[at] ?? '', text]]) }
      return at < topicConfigNames.length
        ? { type: 'alterTopicConfigs', topic: 'a', ...change }
        : { type: 'alterBrokerConfigs', broker: '', ...change }
    }),
    changeTypes: [
      'clusterFormed',
      'levelFinalized',
      'brokerRegistered',
      'topicCreated',
      'topicConfigsChanged',
      'brokerConfigsChanged',
    ],
    runs: 150,
  })
})

const aclFields = {
  resourceType: mostly<Acl['resourceType']>(fc.constant('Topic'), fc.constant('Cluster')),
  resourceName: topic,
  patternType: fc.constantFrom('Literal', 'Prefixed'),
  principal: textOf('User:a'),
  host: textOf('*'),
  operation: fc.constant('Read'),
  permissionType: fc.constant('Allow'),
} as const
const aclFilter = fc.record(aclFields, { requiredKeys: [], noNullPrototype: true }) as fc.Arbitrary<AclFilter>
const aclCommands: fc.Arbitrary<ForwardedCommand> = fc.oneof(
  command('createAcls', { acls: listOf(fields<Acl>(aclFields)) }),
  command('deleteAcls', { filters: listOf(aclFilter) }),
)

t.test('the ACLs that the controller accepts apply on every broker and survive an image', async (t) => {
  await assertAlwaysApplies(t, {
    ...subject,
    setup: [registration(1, newestLevel)],
    commands: fc.oneof(aclCommands, aclCommands.map(forwarded)),
    changeTypes: ['clusterFormed', 'levelFinalized', 'brokerRegistered', 'aclsCreated', 'aclsDeleted'],
    runs: 20,
  })
})

t.test(
  'the group configs that the controller accepts apply on every broker and survive an image',
  async (t) => {
    const names = [...groupConfigRows.keys()]
    const alterations = command('alterGroupConfigs', {
      groupId: textOf('g', 'h'),
      set: configsOf(names),
      ifAbsent: fc.subarray(names),
      isGuarded: fc.boolean(),
      ...altering(names),
      groupsMax: numberOf(1, 2),
    })
    await assertAlwaysApplies(t, {
      ...subject,
      setup: [registration(1, newestLevel)],
      commands: fc.oneof(alterations, alterations.map(forwarded)),
      changeTypes: ['clusterFormed', 'levelFinalized', 'brokerRegistered', 'groupConfigsChanged'],
      runs: 20,
    })
  },
)

t.test('the states of copies apply on every broker and survive an image', async (t) => {
  const copiedTopic = fc.constantFrom('a', 'b')
  const migrations = fc.oneof(
    command('reportMigration', {
      id: fc.constantFrom('one', 'other'),
      source: fc.constant('kafka:9092'),
      isStart: fc.boolean(),
      isContinuous: fc.boolean(),
      hasAgreed: fc.boolean(),
      isReadOnly: rarely,
      selected: listOf(copiedTopic),
      claimed: listOf(copiedTopic),
      isComplete: fc.boolean(),
      asOfMs: fc.nat(3),
      problems: fc.nat(1),
    }),
    command('promoteTopics', { topics: listOf(copiedTopic), isEverything: rarely, isUndo: fc.boolean() }),
    command('markWritten', { topic: copiedTopic }),
  )
  await assertAlwaysApplies(t, {
    ...subject,
    setup: [registration(1, newestLevel)],
    commands: fc.oneof(migrations, migrations.map(forwarded)),
    changeTypes: ['clusterFormed', 'levelFinalized', 'brokerRegistered', 'copiesChanged', 'copiesForgotten'],
    runs: 20,
  })
})

t.test('forwarding changes no command', async (t) => {
  const property = fc.property(mostly(commands, aclCommands), (command) => {
    const arrived = forwarded(command)
    // The codec writes null as -1, and neither is a valid count.
    const isAmbiguous =
      command.type === 'createTopic' && [command.partitions, command.replicationFactor].includes(-1)
    if (arrived.type !== 'idle' && !isAmbiguous) assert.deepEqual(arrived, command)
  })
  await t.resolves(fc.assert(property, runs(2000)))
})

/** Finds the topics to create in the target cluster, and the partition counts and configs to change there. */
import type { TopicMetadata, TopicPartition } from '../../../client/client.ts'
import { alterConfigs, createTopics, partitionsOf, refused } from '../../../client/internal.ts'
import { CreateTopics } from '../../protocol/apis/create-topics.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { isSnapshotsTopic, topicOfSnapshots } from '../../protocol/snapshot-format.ts'
import { hidesConfigs, planConfigs, type TargetTopic } from './config-plan.ts'
import { noteOnDefault } from './defaults.ts'
import {
  changeTo,
  counted,
  forEachResource,
  type MigrationFinding,
  noteOn,
  problemWith,
  type Remark,
  type Resource,
  wholeCluster,
} from './findings.ts'
import { copyAgainAdvice, type PartitionComparison, type RecordCopier } from './records/record-copier.ts'
import type { NameSelection } from './selection.ts'
import { brokerSetting, type Side } from './side.ts'

/** A selected topic of the source, with the target's topic of the same name. */
export interface TopicPair extends Resource {
  readonly source: TopicMetadata
  readonly target: TopicMetadata | undefined
  readonly hasSnapshots: boolean
}

export interface TopicList {
  readonly pairs: readonly TopicPair[]
  /** The topics of the target that are not migrated. */
  readonly others: readonly string[]
  readonly remarks: readonly Remark[]
}

/**
 * These internal topics are not copied. Their state is copied through the APIs, or is
 * meaningless in a different cluster.
 */
const coordinatorTopics = [
  '__consumer_offsets',
  '__transaction_state',
  '__share_group_state',
  '__cluster_metadata',
]
/** Brokers and their vendors write to these topics, although Metadata does not mark them as internal. */
const operationalTopics = [
  '__remote_log_metadata',
  '__amazon_msk_canary',
  '_confluent-metrics',
  '_confluent-telemetry-metrics',
]

/** Whether the records of this topic are never copied. */
export const isReservedTopic = (name: string): boolean =>
  name === schemasTopicName || coordinatorTopics.includes(name) || isSnapshotsTopic(name)

const topicNamed = (name: string): Resource => ({ kind: 'topic', name })

/** Pairs each selected source topic with the target's topic. @throws SideError if a metadata request fails */
export async function listTopics(source: Side, target: Side, selection: NameSelection): Promise<TopicList> {
  const [inSource, inTarget] = await Promise.all([fetchMetadata(source), fetchMetadata(target)])
  const selected = [...inSource.topics.values()]
    .filter(({ name }) => selection.has(name) && !isReservedTopic(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
  const isOperational = ({ name, isInternal }: TopicMetadata) =>
    (isInternal || operationalTopics.includes(name)) && !selection.included.includes(name)
  const names = [...inSource.topics.keys(), ...inSource.errors.keys()]
  const snapshotted = new Set(names.filter(isSnapshotsTopic).map(topicOfSnapshots))
  const lacksRegistry = inSource.topics.has(schemasTopicName) && source.registry === null
  const migrated = selected.filter((topic) => !isOperational(topic))
  const migratedNames = new Set(migrated.map(({ name }) => name))
  const unmatched = selection.unmatched(names)
  const isEmptySelection = !selection.isEverything && migrated.length + unmatched.length === 0
  return {
    pairs: migrated.map((topic) => ({
      ...topicNamed(topic.name),
      source: topic,
      target: inTarget.topics.get(topic.name),
      hasSnapshots: snapshotted.has(topic.name),
    })),
    others: [...inTarget.topics.keys()].filter((name) => !migratedNames.has(name) && !isReservedTopic(name)),
    remarks: [
      ...selected
        .filter(isOperational)
        .map(({ name }) =>
          noteOn(
            topicNamed(name),
            "it belongs to the source's brokers, and is copied only if --topic names it",
          ),
        ),
      ...[...inTarget.topics.values()]
        .filter(({ name, isInternal }) => !isInternal && selection.has(name) && !isReservedTopic(name))
        .filter(({ name }) => !inSource.topics.has(name) && !inSource.errors.has(name))
        .map(({ name }) => noteOn(topicNamed(name), 'only the target has it, and keeps it')),
      ...(lacksRegistry
        ? [noteOn(topicNamed(schemasTopicName), 'the schemas are copied only with --source-registry')]
        : []),
      ...[...inSource.errors]
        .filter(([name]) => selection.has(name) && !isReservedTopic(name))
        .map(([name, code]) => problemWith(topicNamed(name), `the source cannot describe it (${code})`)),
      ...(isEmptySelection
        ? [problemWith(wholeCluster, '--topic and --exclude-topic leave no topic to copy')]
        : []),
      ...unmatched.map((name) =>
        problemWith(topicNamed(name), 'the source has no such topic, or its user needs Describe on it'),
      ),
    ],
  }
}

export const fetchMetadata = (side: Side) =>
  side.callCluster('Describe on the topics', (cluster) =>
    cluster.retry('list of topics', () => cluster.metadata.fetch(null, false)),
  )

/**
 * Whether the target has more partitions than the source. Producers would then map existing
 * keys to different partitions.
 */
const hasSurplus = ({ source, target }: TopicPair): boolean =>
  (target?.partitions.length ?? 0) > source.partitions.length

/** The partitions that both sides have, and that may be copied. */
export const sharedPartitions = (pairs: readonly TopicPair[]): TopicPartition[] =>
  partitionsOf(pairs.flatMap((pair) => (pair.target === undefined || hasSurplus(pair) ? [] : pair.target)))

/** The partitions that the target lacks. */
export const missingPartitions = (pairs: readonly TopicPair[]): TopicPartition[] =>
  pairs.flatMap(({ source, target }) => partitionsOf([source]).slice(target?.partitions.length ?? 0))

export interface TopicContext {
  readonly source: Side
  readonly target: Side
  readonly copier: Pick<RecordCopier, 'compare'>
  /** The replication factor of new topics; undefined for the target's default. */
  readonly replicationFactor: number | undefined
}

const mayHaveOtherRecords = ({ problem }: PartitionComparison): boolean =>
  ['foreign-records', 'source-recreated', 'failed'].includes(problem?.kind ?? '')

/** Returns the topics of the target that may have records which this migration has not copied. */
export async function findForeignTopics(
  copier: TopicContext['copier'],
  { pairs, others }: TopicList,
): Promise<string[]> {
  const comparisons = await copier.compare(sharedPartitions(pairs), 'ends')
  const written = new Set(comparisons.filter(mayHaveOtherRecords).map(({ topic }) => topic))
  return [...others, ...pairs.filter(hasSurplus).map(({ name }) => name), ...written]
}

/**
 * Returns the changes that give each target topic the partition count and configs of its source topic.
 * @throws SideError if the request for the target's broker settings fails
 */
export async function findTopicChanges(
  context: TopicContext,
  pairs: readonly TopicPair[],
): Promise<MigrationFinding[]> {
  if (pairs.length === 0) return []
  const hasObjectStore = (await brokerSetting(context.target, 'remote.log.storage.system.enable')) !== 'false'
  const defaultNotes = new Map<string, Remark>()
  const findings = await forEachResource(pairs, async (pair): Promise<MigrationFinding[]> => {
    if (hasSurplus(pair)) {
      const counts = `${pair.target?.partitions.length} partitions in the target, and ${pair.source.partitions.length} in the source`
      return [problemWith(pair, `it has ${counts}. ${copyAgainAdvice}`)]
    }
    const sourceConfigs = await configsOf(context.source, pair.name)
    if (hidesConfigs(sourceConfigs)) return [problemWith(pair, 'the source hides the values of its configs')]
    const present =
      pair.target === undefined
        ? await defaultsOf(context, pair)
        : { configs: await configsOf(context.target, pair.name), replicationFactor: replicasOf(pair.target) }
    const { changes, notes, defaults } = planConfigs(sourceConfigs, { ...present, hasObjectStore })
    for (const note of defaults.map(noteOnDefault)) defaultNotes.set(`${note.name} ${note.message}`, note)
    if (present.replicationFactor < replicasOf(pair.source))
      notes.push(
        `its replication factor is ${present.replicationFactor} in the target, and ${replicasOf(pair.source)} in the source`,
      )
    return [
      ...(pair.target === undefined
        ? [creation(context, pair, present.replicationFactor, changes)]
        : await alterations(context, pair, changes)),
      ...notes.map((text) => noteOn(pair, text)),
    ]
  })
  return [...findings, ...defaultNotes.values()]
}

type Configs = { readonly [name: string]: string }

const textOf = (configs: Configs): string[] =>
  Object.entries(configs).map(([name, value]) => `${name}=${value}`)

const replicasOf = ({ partitions }: TopicMetadata): number =>
  partitions.reduce((least, { replicas }) => Math.min(least, replicas.length), Infinity)

const configsOf = (side: Side, name: string) =>
  side.call('DescribeConfigs on the topic', (admin) => admin.describeConfigs({ type: 'topic', name }))

const createRight = 'Create on the topic'

/** Finds the target's default configs by a validate-only CreateTopics request, whose response lists them. */
function defaultsOf(
  { target, replicationFactor = -1 }: TopicContext,
  { name, source }: TopicPair,
): Promise<Omit<TargetTopic, 'hasObjectStore'>> {
  const topic = {
    name,
    numPartitions: source.partitions.length,
    replicationFactor,
    assignments: [],
    configs: [],
  }
  return target.callCluster(createRight, (cluster) =>
    cluster.retry(`topic ${name}`, async () => {
      const request = { topics: [topic], timeoutMs: cluster.settings.requestTimeoutMs, validateOnly: true }
      const [row] = (await cluster.request('controller', CreateTopics, request)).topics
      if (row?.errorCode !== 0) throw refused(row?.errorCode ?? -1, `topic ${name}`, row?.errorMessage)
      const configs = (row.configs ?? []).map(({ name, value }) => ({
        name,
        value,
        source: 'default' as const,
      }))
      return { configs, replicationFactor: row.replicationFactor }
    }),
  )
}

function creation(
  { target, replicationFactor }: TopicContext,
  pair: TopicPair,
  expectedFactor: number,
  configs: Configs,
): MigrationFinding {
  const partitions = pair.source.partitions.length
  const parts = [counted(partitions, 'partition'), `replication factor ${expectedFactor}`, ...textOf(configs)]
  return changeTo(pair, `create with ${parts.join(', ')}`, () =>
    target.callCluster(createRight, (cluster) =>
      createTopics(cluster, [{ name: pair.name, partitions, replicationFactor, configs }], {}),
    ),
  )
}

async function alterations(
  { target, copier }: TopicContext,
  pair: TopicPair,
  configs: Configs,
): Promise<MigrationFinding[]> {
  const { name, source } = pair
  const hasConfigs = Object.keys(configs).length > 0
  const added = missingPartitions([pair]).length
  if (!hasConfigs && added === 0) return []
  const summary = [
    ...(hasConfigs ? [`set ${textOf(configs).join(', ')}`] : []),
    ...(added > 0 ? [`add ${counted(added, 'partition')}`] : []),
  ].join(' and ')
  // Never change the configs or the partition count of a target topic that may hold records from another writer.
  const obstacle = (await copier.compare(sharedPartitions([pair]), 'ends')).find(mayHaveOtherRecords)
  if (obstacle !== undefined)
    return [
      problemWith(
        pair,
        `refusing to ${summary}, because of partition ${obstacle.partition}: ${obstacle.problem?.message}`,
      ),
    ]
  return [
    changeTo(pair, summary, async () => {
      if (hasConfigs)
        await target.callCluster('AlterConfigs on the topic', (cluster) =>
          alterConfigs(cluster, { type: 'topic', name }, configs, {}),
        )
      if (added > 0)
        await target.call('Alter on the topic', (admin) =>
          admin.createPartitions(name, source.partitions.length),
        )
    }),
  ]
}

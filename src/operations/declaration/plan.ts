/** Compares a declaration file with a cluster, and validates every change, without making any. */
import { type Admin, type Client, KafkaError } from '../../../client/client.ts'
import {
  type Cluster,
  configOfEach,
  deadLetterConfig,
  mapConcurrently,
  numericConfig,
} from '../../../client/internal.ts'
import { ineffectiveLimits } from '../../base/cleanup-policy.ts'
import { sumOf } from '../../base/sum.ts'
import { count } from '../../base/wording.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import { batchHeaderSize } from '../../records/batch.ts'
import type { ClusterDeclaration, DeclaredTopic } from './declaration.ts'
import { DeclarationError } from './declaration-error.ts'
import { movedKeysWarning, risksOf } from './deletion-risks.ts'
import { withGroupDifference } from './queue-group.ts'
import { planSchemas, type SchemaPlan, seedSchemasOf, type TargetRegistry } from './schema-plan.ts'
import { type EncodedSeed, encodeSeed, type SeedSchema } from './seed-records.ts'
import { changeTopic } from './topic-changes.ts'
import { differenceOf, hasPolicy, isChange, isQueue, type TopicDifference } from './topic-difference.ts'
import { sizeConflictOf, topicError } from './topic-rules.ts'
import { readTopicStates, type TopicLookup } from './topic-states.ts'

export interface ApplyTarget {
  readonly client: Client
  /** null if the file has no schemas. */
  readonly registry: TargetRegistry | null
}

export interface PlanOptions {
  /** Whether the configs that the file omits go back to their defaults. */
  readonly prunes: boolean
  /** Whether the user needs the rights for the changes. If not, what the user may not validate is assumed to be valid. */
  readonly needsRights: boolean
  /**
   * Set while a cluster starts with the file. Nobody can confirm a risk then, and a client that was waiting for the port
   * may create a declared topic at any moment. At the first start, such a topic gets its records too.
   */
  readonly start?: 'first' | 'later'
}

export interface TopicPlan extends TopicDifference {
  /** The size that a new topic gets, as far as the file or the broker tells it. */
  readonly size: { readonly partitions: number | undefined; readonly replicationFactor: number | undefined }
  /** The consequences that need a confirmation. */
  readonly risks: readonly string[]
  readonly notes: readonly string[]
}

export interface ApplyPlan {
  readonly options: PlanOptions
  readonly declaration: ClusterDeclaration
  readonly schemas: SchemaPlan
  /** The declared topics that could be read, with or without changes. */
  readonly topics: readonly TopicPlan[]
  /** The differences that applying a file cannot remove. */
  readonly conflicts: readonly DeclarationError[]
  /** What the cluster or the registry has rejected, or would. */
  readonly rejections: readonly DeclarationError[]
}

const conflictAdvice = {
  partitions: 'declare that, because partitions cannot be removed',
  replicationFactor:
    'declare that, or first change it with lograft cluster rebalance or lograft cluster reassign',
  start: 'declare that, or delete the topic or the data directory',
}

export async function planDeclaration(
  { client, registry }: ApplyTarget,
  declaration: ClusterDeclaration,
  options: PlanOptions,
): Promise<ApplyPlan> {
  const admin = client.admin()
  const rejections: DeclarationError[] = []
  const conflicts: DeclarationError[] = []
  const reject = (error: unknown): null => {
    if (!(error instanceof DeclarationError)) throw error
    rejections.push(error)
    return null
  }
  const lookups = await readTopicStates(
    admin,
    declaration.topics.map(({ name }) => name),
  )
  const topicDifferences = declaration.topics.flatMap((declared) => {
    const state = lookups.get(declared.name) ?? null
    if (state instanceof KafkaError || isInternalTopic(declared.name))
      return reject(unusable(declared, state)) ?? []
    const conflict = state && sizeConflictOf(declared, state)
    if (conflict)
      conflicts.push(
        new DeclarationError(
          declared.sizeLines[conflict.key],
          `${conflict.reason}; ${conflictAdvice[options.start === undefined ? conflict.key : 'start']}`,
        ),
      )
    const difference = differenceOf(declared, state, options.prunes)
    const warning = options.start === 'later' ? movedKeysWarning(difference) : null
    if (warning !== null) {
      const advice = `To add the partitions, declare ${state?.partitions} for now, and run lograft topic alter ${declared.name} --partitions ${declared.partitions}`
      conflicts.push(new DeclarationError(declared.sizeLines.partitions, `${warning}. ${advice}`))
    }
    return difference
  })
  const differences = await mapConcurrently(topicDifferences, (difference) =>
    withGroupDifference(admin, difference, options.prunes).catch((error: unknown) => {
      if (!(error instanceof KafkaError) || error.retriable) throw error
      return reject(topicError(difference.declared, error)) ?? difference
    }),
  )
  const letterTopics = await deadLetterTopicsOf(admin, differences)
  const completed = await withMissingLetterTopics(admin, differences, letterTopics)
  const topics = await mapConcurrently(completed, async (difference): Promise<TopicPlan> => {
    let isValid = true
    const created = await changeTopic(admin, difference, { ...options, validateOnly: true }).catch(
      (error: Error) => {
        isValid =
          !options.needsRights &&
          error.cause instanceof KafkaError &&
          error.cause.code.endsWith('_AUTHORIZATION_FAILED')
        // A broker that does not respond would cost a timeout for each further topic.
        if (error.cause instanceof KafkaError && error.cause.retriable) throw error.cause
        return isValid ? null : reject(error)
      },
    )
    const known = (key: keyof TopicPlan['size']) =>
      (created?.[key] ?? 0) > 0 ? created?.[key] : difference.declared[key]
    return {
      ...difference,
      size: { partitions: known('partitions'), replicationFactor: known('replicationFactor') },
      risks: isValid && options.start === undefined ? await risksOf(client, difference) : [],
      notes: notesOf(difference, letterTopics),
    }
  })
  const none = { changes: [], versions: [] }
  const schemas = registry === null ? none : await planSchemas(registry, declaration.schemas).catch(reject)
  const checks = [checkNames, checkPartitionLimit, ...(schemas === null ? [] : [checkSeeds])]
  // The brokers validate each topic by itself, and no record.
  if (rejections.length === 0 && topics.some(isChange))
    for (const check of checks) await check({ admin, topics, schemas: schemas ?? none }).catch(reject)
  rejections.sort((a, b) => (a.line ?? 0) - (b.line ?? 0))
  return { options, declaration, schemas: schemas ?? none, topics, conflicts, rejections }
}

function unusable(declared: DeclaredTopic, lookup: TopicLookup): DeclarationError {
  return isInternalTopic(declared.name)
    ? new DeclarationError(declared.at, `topic '${declared.name}' is internal: the broker creates it itself`)
    : topicError(declared, lookup)
}

/**
 * Maps each existing queue to the name of its dead-letter topic. The name is empty if the queue's group names none. A
 * queue has no entry if the file changes that name, or if the user may not read the configs of its group.
 */
type LetterTopics = ReadonlyMap<string, string>

async function deadLetterTopicsOf(
  admin: Admin,
  differences: readonly TopicDifference[],
): Promise<LetterTopics> {
  const names = differences
    .filter(({ group }) => group?.changes.some(({ name }) => name === deadLetterConfig) !== true)
    .flatMap(({ state }) => (state !== null && isQueue(state.configs) ? state.name : []))
  const found = await admin.withCluster(
    (cluster) => configOfEach(cluster, 'group', names, deadLetterConfig),
    'describeConfigs',
  )
  return new Map([...found].map(([name, topic]) => [name, topic ?? '']))
}

/** Leaves out the queues that end, and the dead-letter topics that the file creates itself. */
async function withMissingLetterTopics(
  admin: Admin,
  differences: readonly TopicDifference[],
  letterTopics: LetterTopics,
): Promise<readonly TopicDifference[]> {
  const declared = new Set(differences.map((one) => one.declared.name))
  const undeclared = new Set(letterTopics.values().filter((name) => name !== '' && !declared.has(name)))
  if (undeclared.size === 0) return differences
  const lookups = await readTopicStates(admin, [...undeclared])
  return differences.map((one) => {
    const name = letterTopics.get(one.declared.name) ?? ''
    const staysQueue = isQueue({ ...one.kept, ...one.declared.configs })
    return staysQueue && lookups.get(name) === null ? { ...one, missingDeadLetterTopic: name } : one
  })
}

function notesOf(difference: TopicDifference, letterTopics: LetterTopics): string[] {
  const { declared, state, kept, missingDeadLetterTopic } = difference
  const notes = ineffectiveLimits({ ...kept, ...declared.configs })
  if (state === null) return notes
  if (declared.records.length > 0) notes.push('the topic exists, so its records in the file are not written')
  if (missingDeadLetterTopic !== undefined)
    notes.push(`its dead-letter topic ${missingDeadLetterTopic} is missing, and is created again`)
  if (letterTopics.get(state.name) === '' && declared.groupConfigs?.[deadLetterConfig] === undefined)
    notes.push(`the queue discards failed jobs, until lograft queue create ${state.name} sets up its group`)
  return notes
}

interface Draft {
  readonly admin: Admin
  readonly topics: readonly TopicPlan[]
  readonly schemas: SchemaPlan
}

async function checkNames({ topics }: Draft): Promise<void> {
  const names = new Map<string, string>()
  for (const { at, name } of topics.flatMap(({ declared, state }) => (state === null ? declared : []))) {
    const metricName = name.replaceAll('.', '_')
    const other = names.get(metricName)
    if (other !== undefined)
      throw new DeclarationError(
        at,
        `'${name}' collides with the topic '${other}': metric names treat '.' and '_' as the same character`,
      )
    names.set(metricName, name)
  }
}

async function checkPartitionLimit({ admin, topics }: Draft): Promise<void> {
  const max = await brokerLimit(admin, 'lograft.partitions.max')
  if (max === null) return
  let total = sumOf(await admin.listTopics({ internal: true }), ({ partitions }) => partitions.length)
  for (const { declared, state, size, partitions } of topics) {
    const added =
      state === null ? (size.partitions ?? 1) : (partitions ?? state.partitions) - state.partitions
    // Snapshots have an internal topic with as many partitions.
    total += added * (hasPolicy({ ...state?.configs, ...declared.configs }, 'snapshot') ? 2 : 1)
    if (added > 0 && total > max)
      throw new DeclarationError(
        declared.sizeLines.partitions,
        `with topic '${declared.name}' the cluster would have ${total} partitions; lograft.partitions.max allows ${max}`,
      )
  }
}

async function checkSeeds({ admin, topics, schemas }: Draft): Promise<void> {
  const seeded = topics.filter(({ declared, state }) => state === null && declared.records.length > 0)
  if (seeded.length === 0) return
  const codecs = await seedSchemasOf(schemas, seeded)
  const defaultBytesMax = await brokerLimit(admin, 'message.max.bytes')
  for (const { declared, size } of seeded) {
    const bytesMax = Number(declared.configs['max.message.bytes'] ?? defaultBytesMax ?? Infinity)
    for (const { at, record } of encodedSeedsOf(declared, codecs)) {
      const { partition = 0, key, value } = record
      if (partition >= (size.partitions ?? Infinity))
        throw new DeclarationError(
          at,
          `topic '${declared.name}' has ${count(size.partitions ?? 0, 'partition')}, and none with number ${partition}`,
        )
      if (batchHeaderSize + (key?.length ?? 0) + (value?.length ?? 0) > bytesMax)
        throw new DeclarationError(at, `the record is larger than max.message.bytes, which is ${bytesMax}`)
    }
  }
}

export function encodedSeedsOf(
  { name, records }: DeclaredTopic,
  codecs: readonly SeedSchema[],
): EncodedSeed[] {
  return records.map((seed) => encodeSeed(name, seed, codecs))
}

/** Resolves with null if the brokers lack the setting, or the user may not read it. */
async function brokerLimit(admin: Admin, setting: string): Promise<number | null> {
  const { controllerId } = await admin.describeCluster()
  const read = (cluster: Cluster) =>
    numericConfig(cluster, { type: 'broker', name: `${controllerId}` }, setting)
  return admin.withCluster(read, 'describeConfigs')
}

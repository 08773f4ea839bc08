/** Reads what a declaration file can say about a cluster's topics, with a few requests for many topics. */
import { type Admin, BrokerRefused, type KafkaError, type TopicMetadata } from '../../../client/client.ts'
import { type Cluster, partitionName, refused } from '../../../client/internal.ts'
import { DescribeConfigs } from '../../protocol/apis/describe-configs.ts'
import type { ResponseOf } from '../../protocol/notation.ts'
import type { TopicConfigs } from '../retention/preview.ts'
import type { TopicSize } from './topic-rules.ts'

export interface TopicState extends TopicSize {
  readonly name: string
  /** The values in force. */
  readonly configs: TopicConfigs
  /** The configs that are set on the topic, each with the value that it overrides; null if the broker does not tell. */
  readonly overrides: ReadonlyMap<string, string | null>
}

/** null stands for a topic that does not exist. With an error, even that may be unknown. */
export type TopicLookup = TopicState | KafkaError | null

type DescribedConfigs = ResponseOf<typeof DescribeConfigs>['results'][number]['configs']

/** With their synonyms, the configs of this many topics make a response of about 1 MB. */
const topicsPerRequest = 200
/** Kafka's ConfigResource.Type.TOPIC and ConfigSource.DYNAMIC_TOPIC_CONFIG. */
const [topicResource, topicSource] = [2, 1]

export async function readTopicStates(
  admin: Admin,
  names: readonly string[],
): Promise<Map<string, TopicLookup>> {
  const factors = await factorsAfterMoves(admin)
  const found = new Map<string, TopicLookup>()
  for (let at = 0; at < names.length; at += topicsPerRequest) {
    const some = names.slice(at, at + topicsPerRequest)
    const read = (cluster: Cluster) => cluster.retry('topics', () => lookUp(cluster, some, factors))
    for (const [name, lookup] of await admin.withCluster(read, 'describeTopics')) found.set(name, lookup)
  }
  return found
}

/** A reassignment adds replicas for a while. Without the right to list reassignments, those replicas count too. */
async function factorsAfterMoves(admin: Admin): Promise<Map<string, number>> {
  const moves = await admin.listPartitionReassignments().catch((error: KafkaError) => {
    if (['CLUSTER_AUTHORIZATION_FAILED', 'UNSUPPORTED_VERSION'].includes(error.code)) return []
    throw error
  })
  return new Map(moves.map((move) => [partitionName(move), move.replicas.length - move.removing.length]))
}

async function lookUp(
  cluster: Cluster,
  names: readonly string[],
  factors: ReadonlyMap<string, number>,
): Promise<[string, TopicLookup][]> {
  // The list of all topics omits those that the user may not describe, which would then seem to be missing.
  const { topics, errors } = await cluster.metadata.fetch(names, false)
  const resources = [...topics.keys()].map((resourceName) => ({
    resourceType: topicResource,
    resourceName,
    configurationKeys: null,
  }))
  const { results } = await cluster.request('any', DescribeConfigs, { resources, includeSynonyms: true })
  const described = new Map(results.map((result) => [result.resourceName, result]))
  const lookupOf = (name: string): TopicLookup => {
    const [topic, result] = [topics.get(name), described.get(name)]
    if (topic !== undefined && result?.errorCode === 0) return stateOf(topic, result.configs, factors)
    if (errors.get(name) === 'UNKNOWN_TOPIC_OR_PARTITION') return null
    const error =
      result === undefined
        ? new BrokerRefused(errors.get(name) ?? 'UNKNOWN_SERVER_ERROR', `topic ${name}`)
        : refused(result.errorCode, `configs of topic ${name}`, result.errorMessage)
    if (error.retriable) throw error
    return error
  }
  return names.map((name) => [name, lookupOf(name)])
}

function stateOf(
  { name, partitions }: TopicMetadata,
  configs: DescribedConfigs,
  factors: ReadonlyMap<string, number>,
): TopicState {
  const replicaCounts = partitions.map(
    ({ index, replicas }) => factors.get(partitionName({ topic: name, partition: index })) ?? replicas.length,
  )
  const own = configs.filter(({ configSource }) => configSource === topicSource)
  return {
    name,
    partitions: partitions.length,
    replicationFactors: [...new Set(replicaCounts)].sort((a, b) => a - b),
    configs: Object.fromEntries(
      configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])),
    ),
    overrides: new Map(own.map((config) => [config.name, overriddenValue(config)])),
  }
}

function overriddenValue({ name, synonyms }: DescribedConfigs[number]): string | null {
  const next = synonyms.find(({ source }) => source !== topicSource)
  // Kafka lists log.retention.hours as a synonym of retention.ms, without converting its value.
  const hasOtherUnit = name.endsWith('.ms') && next?.name.endsWith('.ms') === false
  return hasOtherUnit ? null : (next?.value ?? null)
}

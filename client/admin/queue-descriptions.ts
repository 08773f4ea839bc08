/** Lists and describes the queues that `createQueue` has created. */
import type { JobState } from '../../src/protocol/apis/describe-jobs.ts'
import { queueConfig } from '../../src/protocol/queues.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type ConfigResource, configOfEach, describeConfigs } from './admin-configs.ts'
import { listTopics } from './admin-topics.ts'
import { describeGroup } from './group-descriptions.ts'
import { jobCounts } from './job-counts.ts'
import { checkQueueName, deadLetterConfig, noSuchQueue, sizeOf, unless } from './queue-parts.ts'

export interface QueueListing {
  /** The name of the queue, which is also the name of its topic and of its group. */
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
}

export interface QueueDescription extends QueueListing {
  readonly attempts: number
  readonly backoffMs: number
  /** The size limit of each partition; null if there is no limit. */
  readonly bytesMax: number | null
  /** null if failed jobs are discarded. */
  readonly deadLetterTopic: string | null
  /** The number of members in the queue's group. */
  readonly workers: number
  /**
   * The number of jobs in each state. It is null if the queue's group has no stored progress, for example because the
   * group was deleted. In that case all jobs in the topic will run again.
   */
  readonly jobs: QueueJobs | null
}

export interface QueueJobs extends Readonly<Record<JobState, number>> {
  /** The job states whose counts may be too low. */
  readonly incomplete: readonly JobState[]
}

export async function listQueues(cluster: Cluster): Promise<QueueListing[]> {
  const topics = await listTopics(cluster, {})
  const marks = await configOfEach(
    cluster,
    'topic',
    topics.map(({ name }) => name),
    queueConfig,
  )
  return topics
    .filter(({ name }) => marks.get(name) === 'true')
    .map(({ name, partitions }) => ({
      name,
      partitions: partitions.length,
      replicationFactor: partitions[0]?.replicas.length ?? 0,
    }))
}

export async function describeQueue(cluster: Cluster, name: string): Promise<QueueDescription> {
  checkQueueName('describeQueue', name)
  const topic = await unless('UNKNOWN_TOPIC_OR_PARTITION', configsOf(cluster, { type: 'topic', name }))
  if (topic?.get(queueConfig) !== 'true') throw noSuchQueue(name, topic !== null)
  const [size, configs, group, counts] = await Promise.all([
    sizeOf(cluster, name),
    configsOf(cluster, { type: 'group', name }),
    unless('GROUP_ID_NOT_FOUND', describeGroup(cluster, name)),
    unless('GROUP_ID_NOT_FOUND', jobCounts(cluster, name)),
  ])
  const bytesMax = Number(topic.get('retention.bytes'))
  const jobs = counts?.topics.filter((one) => one.topic === name).map(({ topic: _, ...states }) => states)
  return {
    name,
    ...size,
    attempts: Number(configs.get('share.delivery.count.limit')),
    backoffMs: Number(configs.get('lograft.share.backoff.ms')),
    bytesMax: bytesMax < 0 ? null : bytesMax,
    deadLetterTopic: configs.get(deadLetterConfig) || null,
    workers: group?.type === 'share' ? group.members.length : 0,
    jobs: jobs?.[0] ?? null,
  }
}

async function configsOf(cluster: Cluster, resource: ConfigResource): Promise<Map<string, string | null>> {
  return new Map((await describeConfigs(cluster, resource, null)).map(({ name, value }) => [name, value]))
}

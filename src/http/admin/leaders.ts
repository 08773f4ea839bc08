/** Reads from the leaders of partitions, so that one which is lost or has stalled does not hold up the others. */
import type { FastifyRequest } from 'fastify'
import {
  type Admin,
  type Client,
  KafkaError,
  type TopicMetadata,
  type TopicPartition,
} from '../../../client/client.ts'
import { callerOf } from '../access/caller.ts'
import { HttpProblem } from '../problem.ts'

/**
 * The timeout of a read: longer than an election. The client's default, a minute, is longer than proxies and people
 * wait.
 */
const readTimeoutMs = 10_000
/** The shorter timeout for a response that is still useful without the partitions of one leader. */
export const leaderTimeoutMs = 3000

/** The admin client for requests that change nothing. */
export const readerOf = (request: FastifyRequest): Admin =>
  callerOf(request).client.admin({ timeoutMs: readTimeoutMs })

/** @throws KafkaError UNKNOWN_TOPIC_OR_PARTITION */
export async function topicMetadataOf(admin: Admin, name: string): Promise<TopicMetadata> {
  const [topic] = await admin.describeTopics([name])
  if (topic === undefined) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${name}'`)
  return topic
}

/** @throws HttpProblem 409 unless the topic has the id that the request names, if any */
export function checkTopicId(name: string, actual: string, expected = actual): void {
  if (actual === expected) return
  const detail = `topic '${name}' has a different id: it may have been deleted and created again`
  throw new HttpProblem(409, 'Different topic', detail, 'INCONSISTENT_TOPIC_ID')
}

/** The topic that a request is about to change. @throws unless it exists, with the id of the parameter `topicId` */
export async function topicToChange(
  request: FastifyRequest & { params: { topic: string }; query: { topicId?: string } },
): Promise<TopicMetadata> {
  const topic = await topicMetadataOf(readerOf(request), request.params.topic)
  checkTopicId(topic.name, topic.topicId, request.query.topicId)
  return topic
}

export interface LedPartition extends TopicPartition {
  /** -1 for none. */
  readonly leader: number
}

/** All partitions of a topic, or only one. @throws HttpProblem 404 */
export function partitionsWithLeaders({ name, partitions }: TopicMetadata, only?: number): LedPartition[] {
  if (only !== undefined && only >= partitions.length) {
    const detail = `topic '${name}' has ${partitions.length} partitions, and none with number ${only}`
    throw new HttpProblem(404, 'Unknown partition', detail, 'UNKNOWN_TOPIC_OR_PARTITION')
  }
  return partitions
    .filter(({ index }) => only === undefined || index === only)
    .map(({ index, leader }) => ({ topic: name, partition: index, leader }))
}

/** Calls `read` once for each leader, and returns the rows sorted by partition. Unavailable partitions have no row. */
export async function fromLeaders<Row extends TopicPartition>(
  client: Client,
  partitions: readonly LedPartition[],
  read: (admin: Admin, partitions: TopicPartition[]) => Promise<readonly Row[]>,
): Promise<Row[]> {
  const admin = client.admin({ timeoutMs: leaderTimeoutMs })
  const led = partitions.filter(({ leader }) => leader >= 0)
  const lists = [...Map.groupBy(led, ({ leader }) => leader).values()].map((list) =>
    read(
      admin,
      list.map(({ topic, partition }) => ({ topic, partition })),
    ).catch(noneIfUnavailable),
  )
  return (await Promise.all(lists)).flat().sort((a, b) => a.partition - b.partition)
}

/** @throws `error`, unless it says that a broker cannot respond at present */
export function noneIfUnavailable(error: unknown): [] {
  if (error instanceof KafkaError && (error.retriable || error.code === 'REQUEST_TIMED_OUT')) return []
  throw error
}

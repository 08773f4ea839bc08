/** The admin operations on topics and their partitions. */
import { errorCode } from '../../src/base/error-codes.ts'
import { AlterPartitionReassignments } from '../../src/protocol/apis/alter-partition-reassignments.ts'
import { CreatePartitions } from '../../src/protocol/apis/create-partitions.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { DeleteTopics } from '../../src/protocol/apis/delete-topics.ts'
import { ListPartitionReassignments } from '../../src/protocol/apis/list-partition-reassignments.ts'
import { zeroUuid } from '../../src/protocol/notation.ts'
import { awaitLeaders, deleteRecords } from '../admin/admin-topics.ts'
import type { Position } from '../base/offsets.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import {
  checkArray,
  checkConfigEntries,
  checkDistinctTopics,
  checkName,
  checkString,
  type OptionsOf,
  operationMs,
  type ResultOf,
  request,
} from './admin-requests.ts'
import { specialOffsets } from './constants.ts'
import { check, expectSuccess, protocolError, rethrow, toKafkaJSError } from './error-mapping.ts'
import {
  type FailedDeletion,
  KafkaJSAggregateError,
  KafkaJSAlterPartitionReassignmentsError,
  KafkaJSBrokerNotFound,
  KafkaJSCreateTopicError,
  KafkaJSDeleteTopicRecordsError,
  type KafkaJSError,
} from './errors.ts'
import { isUnknownTopic, loadTopics } from './metadata.ts'
import { parseOffset, toPosition } from './offsets.ts'
import { nonRetriable } from './retry.ts'
import type { Session } from './session.ts'
import type { SeekEntry } from './types.ts'

export async function createTopics(session: Session, options: OptionsOf<'createTopics'>): Promise<boolean> {
  const { topics, validateOnly = false, waitForLeaders = true, timeout = operationMs } = options
  checkDistinctTopics(topics, 'topics')
  for (const { configEntries } of topics) checkConfigEntries(configEntries ?? [])
  const body = {
    topics: topics.map(
      ({ topic, numPartitions = -1, replicationFactor = -1, replicaAssignment = [], configEntries }) => ({
        name: topic,
        numPartitions: Number(numPartitions),
        replicationFactor: Number(replicationFactor),
        assignments: replicaAssignment.map(({ partition, replicas }) => ({
          partitionIndex: partition,
          brokerIds: replicas,
        })),
        configs: configEntries ?? [],
      }),
    ),
    timeoutMs: timeout,
    validateOnly,
  }
  const response = await request(session, 'controller', CreateTopics, body, ({ topics }) => topics)
  const failed = response.topics
    .filter((row) => row.errorCode !== 0)
    .sort((a, b) => a.name.localeCompare(b.name))
  if (failed.some((row) => row.errorCode !== errorCode('TOPIC_ALREADY_EXISTS'))) {
    const errors = failed.map(
      (row) =>
        new KafkaJSCreateTopicError(
          protocolError(row.errorCode, `topic ${row.name}`, row.errorMessage),
          row.name,
        ),
    )
    throw new KafkaJSAggregateError('Topic creation errors', errors)
  }
  const created = response.topics.filter((row) => row.errorCode === 0).map(({ name }) => name)
  if (waitForLeaders && !validateOnly && created.length > 0)
    await awaitLeaders(await session.open(), created).catch(rethrow)
  return failed.length === 0
}

export async function createPartitions(
  session: Session,
  options: OptionsOf<'createPartitions'>,
): Promise<boolean> {
  const { topicPartitions, validateOnly = false, timeout = operationMs } = options
  checkDistinctTopics(topicPartitions, 'topic partitions', 1)
  const topics = topicPartitions.map(({ topic, count, assignments }) => ({
    name: topic,
    count: Number(count),
    assignments: assignments?.length ? assignments.map((brokerIds) => ({ brokerIds })) : null,
  }))
  const body = { topics, timeoutMs: timeout, validateOnly }
  const { results } = await request(session, 'controller', CreatePartitions, body, ({ results }) => results)
  for (const row of results) expectSuccess(row, `topic ${row.name}`)
  // kafkajs declares a boolean and resolves with nothing.
  return undefined as unknown as boolean
}

export async function deleteTopics(
  session: Session,
  { topics, timeout: timeoutMs = operationMs }: OptionsOf<'deleteTopics'>,
): Promise<void> {
  checkArray(topics, 'topics')
  for (const topic of topics) checkString(topic, 'topic')
  const body = (version: number) =>
    version >= 6
      ? { topics: topics.map((name) => ({ name, topicId: zeroUuid })), timeoutMs }
      : { topicNames: topics, timeoutMs }
  const { responses } = await request(session, 'controller', DeleteTopics, body, ({ responses }) => responses)
  const failed = responses.find((row) => row.errorCode !== 0)
  if (failed === undefined) return
  const error = protocolError(failed.errorCode, `topic ${failed.name}`, failed.errorMessage)
  // kafkajs reports a missing topic after its retries, and programs expect that error.
  throw isUnknownTopic(error) ? session.policy.exhausted(error) : error
}

export async function partitionsOf(
  session: Session,
  topic: string,
  isFinal = isUnknownTopic,
): Promise<number[]> {
  const [found] = await session.retry((cluster) => loadTopics(cluster, [topic], false), isFinal)
  return found?.partitions.map(({ index }) => index) ?? []
}

/** Retries a missing topic, which may have just been created. */
async function awaitPartitionsOf(session: Session, topic: string): Promise<number[]> {
  return partitionsOf(session, topic, () => false)
}

export async function offsetsAt(
  session: Session,
  topic: string,
  wanted: readonly { partition: number; at: Position }[],
): Promise<SeekEntry[]> {
  const found = await listOffsets(
    await session.open(),
    wanted.map((one) => ({ ...one, topic })),
    // As in kafkajs, the end is the last stable offset.
    { isolation: 'read_committed' },
  ).catch((error: unknown) => Promise.reject(session.finalError(error)))
  return found.map(({ partition, offset }) => ({ partition, offset: String(offset) }))
}

export async function fetchTopicOffsets(
  session: Session,
  topic: string,
): Promise<ResultOf<'fetchTopicOffsets'>> {
  checkName(topic, 'topic')
  const partitions = await awaitPartitionsOf(session, topic)
  const offsets = (at: Position) =>
    offsetsAt(
      session,
      topic,
      partitions.map((partition) => ({ partition, at })),
    )
  const lows = await offsets('beginning')
  const highs = await offsets('end')
  return highs.map(({ partition, offset }, i) => ({
    partition,
    offset,
    high: offset,
    low: lows[i]?.offset ?? offset,
  }))
}

export async function fetchTopicOffsetsByTimestamp(
  session: Session,
  topic: string,
  timestamp?: number,
): Promise<SeekEntry[]> {
  checkName(topic, 'topic')
  const position = toPosition(timestamp == null ? -1 : Math.trunc(Number(timestamp)))
  const at = typeof position === 'number' ? { timestamp: position } : position
  const partitions = await awaitPartitionsOf(session, topic)
  return offsetsAt(
    session,
    topic,
    partitions.map((partition) => ({ partition, at })),
  )
}

export async function deleteTopicRecords(
  session: Session,
  { topic, partitions }: OptionsOf<'deleteTopicRecords'>,
): Promise<void> {
  checkName(topic, 'topic')
  checkArray(partitions, 'partitions', 1)
  const existing = await partitionsOf(session, topic)
  const missing = partitions.filter(({ partition }) => !existing.includes(partition))
  if (missing.length > 0) {
    const error = new KafkaJSBrokerNotFound(`Topic ${topic} has no such partition`, { retriable: false })
    throw new KafkaJSDeleteTopicRecordsError({ partitions: missing.map((one) => ({ ...one, error })) })
  }
  const parsed = partitions.map(({ partition, offset }) => ({
    partition,
    offset,
    before: parseOffset(offset),
  }))
  const cluster = await session.open()
  const failures: FailedDeletion[] = []
  // One call for each partition tells which of them has failed. Their requests are pipelined.
  const deletions = parsed.map(({ partition, offset, before }) =>
    deleteRecords(cluster, [
      { topic, partition, before: before === specialOffsets.LATEST_OFFSET ? 'end' : before },
    ]).catch((error: unknown) => {
      failures.push({ partition, offset, error: toKafkaJSError(error) as KafkaJSError })
    }),
  )
  await Promise.all(deletions)
  if (failures.length === 0) return
  const error = new KafkaJSDeleteTopicRecordsError({ partitions: failures })
  throw error.retriable ? session.policy.exhausted(error) : nonRetriable(error)
}

function checkIndexes(list: readonly number[], what: string): void {
  checkArray(list, what)
  check(
    list.every((index) => typeof index === 'number' && index >= 0),
    `Invalid ${what} ${list}: expected numbers from 0`,
  )
}

export async function alterPartitionReassignments(
  session: Session,
  options: OptionsOf<'alterPartitionReassignments'>,
): Promise<void> {
  checkDistinctTopics(options.topics, 'topics')
  const topics = options.topics.map(({ topic, partitionAssignment }) => {
    checkArray(partitionAssignment, 'partitionAssignment')
    checkIndexes(
      partitionAssignment.map(({ partition }) => partition),
      'partitions',
    )
    for (const { replicas } of partitionAssignment) checkIndexes(replicas, 'replicas')
    return {
      name: topic,
      partitions: partitionAssignment.map(({ partition, replicas }) => ({
        partitionIndex: partition,
        replicas,
      })),
    }
  })
  const body = { topics, timeoutMs: options.timeout ?? operationMs }
  const response = await request(session, 'controller', AlterPartitionReassignments, body, (whole) => [whole])
  if (response.errorCode !== 0)
    throw new KafkaJSAlterPartitionReassignmentsError(
      protocolError(response.errorCode, 'reassignment', response.errorMessage),
    )
  const errors = response.responses.flatMap(({ name, partitions }) =>
    partitions
      .filter((row) => row.errorCode !== 0)
      .map((row) => {
        const error = protocolError(
          row.errorCode,
          `partition ${name}-${row.partitionIndex}`,
          row.errorMessage,
        )
        return new KafkaJSAlterPartitionReassignmentsError(error, name, row.partitionIndex)
      }),
  )
  if (errors.length > 0) throw new KafkaJSAggregateError('Errors altering partition reassignments', errors)
}

export async function listPartitionReassignments(
  session: Session,
  { topics, timeout = operationMs }: OptionsOf<'listPartitionReassignments'> = {},
): Promise<ResultOf<'listPartitionReassignments'>> {
  checkDistinctTopics(topics ?? [], 'topics')
  for (const { partitions } of topics ?? []) checkIndexes(partitions, 'partitions')
  const body = {
    timeoutMs: timeout,
    topics: topics?.map(({ topic, partitions }) => ({ name: topic, partitionIndexes: partitions })) ?? null,
  }
  const response = await request(session, 'controller', ListPartitionReassignments, body, (whole) => [whole])
  expectSuccess(response, 'reassignments')
  // kafkajs declares `topic` and `partitionIndex`, and returns `name` and `partition`.
  return {
    topics: response.topics.map(({ name, partitions }) => ({
      name,
      topic: name,
      partitions: partitions.map(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => ({
        partition: partitionIndex,
        partitionIndex,
        replicas: [...replicas],
        addingReplicas: [...addingReplicas],
        removingReplicas: [...removingReplicas],
      })),
    })),
  }
}

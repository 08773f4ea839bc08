/**
 * Appends finished batches at one leader. Each function sends one request and never repeats it, because only the caller
 * knows whether a retry can store a batch twice. Those that take a connection leave its opening to the caller, who can
 * then tell a failure to connect, which has appended nothing, from a lost response.
 */
import { errorName, isRetriable } from '../../src/base/error-codes.ts'
import { ConditionalProduce } from '../../src/protocol/apis/conditional-produce.ts'
import { ImportRecords } from '../../src/protocol/apis/import-records.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import type { HiddenRange } from '../../src/records/gaps.ts'
import { expectNoError, KafkaError, refused } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import type { RequestOptions } from '../connection/cluster.ts'
import type { Connection } from '../connection/connection.ts'
import type { Query } from './leader-queue.ts'
import type { Brokers } from './leader-reads.ts'
import { byTopic, rowFinder } from './topic-lists.ts'

export interface BatchQuery extends Query {
  readonly batch: Buffer
}

export interface Appended {
  readonly baseOffset: number
  /** -1 unless the topic's timestamps are the broker's. */
  readonly logAppendTimeMs: number
}

interface Timeouts {
  /** How long the broker waits for the commit. */
  readonly commitMs: number
  /** Let the broker's timeout expire first, because this one closes the connection. */
  readonly responseMs: number
}

/** This version names the topic by its id, so that a retry never reaches a later topic with the same name. */
const produceVersion = 13

/** Returns an outcome for each query, once its batch is committed or refused. @throws KafkaError */
export async function produceAtLeader(
  connection: Connection,
  queries: readonly BatchQuery[],
  { commitMs, responseMs }: Timeouts,
): Promise<(Appended | KafkaError)[]> {
  const topics = byTopic(queries, ({ route, batch }) => ({ index: route.partition, records: [batch] }))
  const topicData = topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitionData: partitions,
  }))
  const request = { acks: -1, timeoutMs: commitMs, topicData }
  const { responses } = await connection.send(Produce, request, produceVersion, responseMs)
  const rowOf = rowFinder(
    responses.map((one) => ({ topicId: one.topicId, partitions: one.partitionResponses })),
  )
  return queries.map(({ route }) => {
    const row = rowOf(route)
    return row?.errorCode === 0 ? row : refused(row?.errorCode ?? -1, partitionName(route), row?.errorMessage)
  })
}

/**
 * Appends the batch only if the partition ends at `expectedEnd`.
 * @throws KafkaError OFFSET_OUT_OF_RANGE when it ends elsewhere; REQUEST_TIMED_OUT when the outcome is unknown
 */
export async function produceIfAtLeader(
  connection: Connection,
  { route, batch, expectedEnd }: BatchQuery & { readonly expectedEnd: number },
  { commitMs, responseMs }: Timeouts,
): Promise<Appended> {
  const { topicId, partition: index } = route
  const { errorCode, errorMessage, logAppendTimeMs } = await connection
    .request(
      ConditionalProduce,
      { topicId, index, expectedEnd, timeoutMs: commitMs, records: batch },
      responseMs,
    )
    .catch((cause: unknown) => {
      if (!(cause instanceof KafkaError) || cause.code !== 'NETWORK_EXCEPTION') throw cause
      const message = `${cause.message}; the records may have been appended to ${partitionName(route)}`
      throw new KafkaError('REQUEST_TIMED_OUT', message, { retriable: true })
    })
  if (errorCode === 0) return { baseOffset: expectedEnd, logAppendTimeMs }
  const code = errorName(errorCode)
  throw new KafkaError(code, errorMessage ?? '', { retriable: isRetriable(code) })
}

/** The data for one partition in an ImportRecords request. protocol/apis/import-records.ts describes the fields. */
export interface Import {
  readonly expectedEnd: number
  readonly endOffset: number
  readonly logStartOffset: number
  readonly records: readonly Buffer[]
  readonly hidden?: readonly HiddenRange[]
}

export interface ImportQuery extends Query {
  readonly part: Import
}

/** Appends batches at their own offsets, and returns an outcome for each query. @throws KafkaError */
export async function importAtLeader(
  brokers: Brokers,
  leader: number,
  queries: readonly ImportQuery[],
  { commitMs, ...options }: Pick<Timeouts, 'commitMs'> & RequestOptions,
): Promise<(true | KafkaError)[]> {
  const topics = byTopic(queries, ({ route, part }) => ({ ...part, index: route.partition }))
  const response = await brokers.request(leader, ImportRecords, { timeoutMs: commitMs, topics }, options)
  expectNoError(response.errorCode, 'import', response.errorMessage)
  const rowOf = rowFinder(response.topics)
  return queries.map(({ route, part }) => {
    const row = rowOf(route)
    const what = `import at ${part.expectedEnd}`
    return row?.errorCode === 0 || refused(row?.errorCode ?? -1, what, row?.errorMessage)
  })
}

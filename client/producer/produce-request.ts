/** Encodes batches as a Produce request, and finds each batch in the response. */
import { errorName } from '../../src/base/error-codes.ts'
import type { Produce } from '../../src/protocol/apis/produce.ts'
import type { RequestInput, ResponseOf } from '../../src/protocol/notation.ts'
import { type ErrorCode, type KafkaError, refused } from '../base/errors.ts'
import type { ProducerBatch } from './partition-queue.ts'
import type { Failure } from './sequencer.ts'

export type PartitionProduceResponse = ResponseOf<
  typeof Produce
>['responses'][number]['partitionResponses'][number]

const failureKinds: { readonly [Code in ErrorCode]?: Failure['kind'] } = {
  MESSAGE_TOO_LARGE: 'tooLarge',
  OUT_OF_ORDER_SEQUENCE_NUMBER: 'gap',
  UNKNOWN_PRODUCER_ID: 'epoch',
  INVALID_PRODUCER_EPOCH: 'epoch',
}

/** An upper bound of the bytes of a request without its batches. */
export function requestOverheadBytes(clientId: string, transactionalId: string | null): number {
  return 40 + Buffer.byteLength(clientId) + Buffer.byteLength(transactionalId ?? '')
}

/**
 * An upper bound of the bytes that a batch adds to a request, beyond its size before compression: the name of its topic,
 * which is ASCII, lengths, and what a codec adds to incompressible data.
 */
export function batchOverheadBytes(topic: string, batchBytes: number): number {
  return topic.length + 80 + Math.ceil(batchBytes / 128)
}

/** Brokers accept at most one batch for each partition. */
export function produceRequest(
  batches: readonly ProducerBatch[],
  options: { acks: number; timeoutMs: number; transactionalId: string | null },
): RequestInput<typeof Produce> {
  const topics = new Map<string, { index: number; records: Buffer[] }[]>()
  for (const batch of batches) {
    const { topic, index } = batch.partition
    topics.getOrInsert(topic, []).push({ index, records: [batch.build()] })
  }
  const topicData = [...topics].map(([name, partitionData]) => ({ name, partitionData }))
  return { ...options, topicData }
}

/** Returns undefined when the response lacks the partition. */
export function produceResponseOf(
  batch: ProducerBatch,
  response: ResponseOf<typeof Produce>,
): PartitionProduceResponse | undefined {
  const { topic, index } = batch.partition
  return response.responses
    .find((row) => row.name === topic)
    ?.partitionResponses.find((row) => row.index === index)
}

/**
 * Returns a function from the index of a record to its error. Brokers may blame single records of a batch
 * (KIP-467).
 */
export function recordErrorsOf(
  batch: ProducerBatch,
  response: PartitionProduceResponse,
): (recordIndex: number) => KafkaError {
  const what = batch.partition.name
  const error = refused(response.errorCode, what, response.errorMessage)
  if (response.recordErrors.length === 0) return () => error
  const reasons = new Map(response.recordErrors.map((row) => [row.batchIndex, row.batchIndexErrorMessage]))
  return (i) =>
    refused(
      response.errorCode,
      what,
      reasons.has(i) ? reasons.get(i) : 'another record of its batch was rejected',
    )
}

/** Whether the broker has rejected the batch because some of its records are invalid. */
export function blamesRecords({ errorCode, recordErrors }: PartitionProduceResponse): boolean {
  const code = errorName(errorCode)
  return recordErrors.length > 0 || code === 'INVALID_TIMESTAMP' || code === 'INVALID_RECORD'
}

export function failureOf({ code, retriable, mayHaveSucceeded }: KafkaError): Failure {
  return { kind: failureKinds[code] ?? (retriable ? 'retriable' : 'final'), mayBeStored: mayHaveSucceeded }
}

/** The broker cannot place the batch among those of its producer (KIP-98). */
export function isSequenceGap({ code }: KafkaError): boolean {
  return failureKinds[code] === 'gap' || failureKinds[code] === 'epoch'
}

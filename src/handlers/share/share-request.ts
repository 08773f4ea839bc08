/** What ShareFetch and ShareAcknowledge have in common: the member, its partitions, and acknowledgements. */

import { errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { sumOf } from '../../base/sum.ts'
import type { PartitionId } from '../../broker/cluster/peer-calls.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { type AcknowledgementBatch, parseAcknowledgements } from '../../broker/share/acknowledgements.ts'
import { type Delivery, noLocks } from '../../broker/share/delivery.ts'
import { partitionKey, type SessionKey } from '../../broker/share/share-session.ts'
import { onTopic } from '../../protocol/acl.ts'
import type { ShareAcknowledge } from '../../protocol/apis/share-acknowledge.ts'
import { standbyRefusal } from '../../protocol/migrations.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { findPartitionOf } from '../find-partition.ts'
import type { RequestContext } from '../handler.ts'
import type { LeaderHints } from '../records/leader-hints.ts'
import { checkCount, type ErrorFields, errorFields, noError } from '../request-parts.ts'

type ShareRequest = RequestOf<typeof ShareAcknowledge>

export interface RequestedPartition extends PartitionId {
  readonly batches: readonly AcknowledgementBatch[]
  /** The offsets whose leases the member claims; null without a claim. */
  readonly claimed: readonly number[] | null
}

export interface AcknowledgeResult extends PartitionId {
  readonly error: ErrorFields
  /** The delivery whose state this request has written, which proves that no other leader had taken it over. */
  readonly written: Delivery | null
}

/** Kafka's limit, the length of a uuid. */
const memberIdLengthMax = 36
/**
 * A request may list at most this many leases or acknowledgements per partition. A real consumer stays far below the
 * limit. It holds at most 10,000 records (share.partition.max.record.locks), or twice that to complete a batch.
 */
const heldRecordsMax = 50_000

/** @throws Refused INVALID_REQUEST */
export function sessionKeyOf({ groupId, memberId }: ShareRequest): SessionKey {
  if (groupId === null) throw new Refused('INVALID_REQUEST', 'the group id is null')
  if (memberId === null || memberId === '' || memberId.length > memberIdLengthMax)
    throw new Refused('INVALID_REQUEST', `the member id must have 1 to ${memberIdLengthMax} characters`)
  return { groupId, memberId }
}

/**
 * Returns each partition of the request once, with all of its acknowledgements.
 * @throws Refused INVALID_REQUEST if the request lists more partitions or records than one consumer can hold
 */
export function requestedPartitions(
  { topics }: ShareRequest,
  { broker }: RequestContext,
): RequestedPartition[] {
  const partitionCount = sumOf(topics, ({ partitions }) => partitions.length)
  checkCount(partitionCount, 'partitions', broker.shareGroups.sessionPartitionsMax)
  const byKey = new Map<string, RequestedPartition & { batches: AcknowledgementBatch[] }>()
  for (const { topicId, partitions } of topics) {
    for (const { partitionIndex: index, acknowledgementBatches, claimed } of partitions) {
      const key = partitionKey({ topicId, index })
      const requested = byKey.get(key) ?? { topicId, index, batches: [], claimed }
      for (const batch of acknowledgementBatches) requested.batches.push(batch)
      byKey.set(key, requested)
    }
  }
  for (const { batches, claimed } of byKey.values()) {
    checkCount(claimed?.length ?? 0, 'claimed leases in one partition', heldRecordsMax)
    const acknowledgements = sumOf(batches, ({ acknowledgeTypes }) => Math.max(1, acknowledgeTypes.length))
    checkCount(acknowledgements, 'acknowledgements in one partition', heldRecordsMax)
  }
  return [...byKey.values()]
}

/**
 * Finds a partition that this broker leads and the client may read. Topics are authorized here and not by a guard,
 * because a ShareFetch also covers the partitions of its session, which it does not name.
 * @throws Refused
 */
export function ledPartition(
  { topicId, index }: PartitionId,
  { broker, permissions }: RequestContext,
): Partition {
  const topic = broker.image.topics.byId(topicId)
  if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_ID')
  if (permissions?.check(onTopic('Read', topic.name)) === false)
    throw new Refused(
      'TOPIC_AUTHORIZATION_FAILED',
      'authorization failed: the operation Read on this topic is not allowed',
    )
  if (broker.image.copies.states.get(topic.name) === 'standby')
    throw new Refused('POLICY_VIOLATION', standbyRefusal)
  const partition = findPartitionOf(broker, topic, index)
  if (typeof partition === 'string') throw new Refused(partition)
  const refusal = partition.refusal(-1)
  if (refusal !== null) throw new Refused(refusal)
  return partition
}

/**
 * Applies the acknowledgements, and returns a function that resolves when they are durable or have failed. The caller
 * has to call it. What it changes before that shares their write.
 */
export function acknowledgeAll(
  requested: readonly RequestedPartition[],
  { groupId, memberId }: SessionKey,
  isRenewAck: boolean,
  context: RequestContext,
): () => Promise<AcknowledgeResult[]> {
  const applied = requested.map(({ topicId, index, batches }): AcknowledgeResult => {
    const id = { topicId, index }
    try {
      const partition = ledPartition(id, context)
      const acknowledgements = parseAcknowledgements(batches, isRenewAck)
      if (acknowledgements.length === 0) return { ...id, error: noError, written: null }
      const delivery = context.broker.shareGroups.find(groupId, partition)
      if (delivery === undefined) throw noLocks()
      return {
        ...id,
        error: noError,
        written: delivery.acknowledge(memberId, acknowledgements) ? delivery : null,
      }
    } catch (error) {
      return failed(id, error)
    }
  })
  const commit = async (result: AcknowledgeResult): Promise<AcknowledgeResult> => {
    try {
      await result.written?.commit()
      return result
    } catch (error) {
      return failed(result, error)
    }
  }
  let committed: Promise<AcknowledgeResult[]> | undefined
  return () => {
    committed ??= Promise.all(applied.map(commit))
    return committed
  }
}

function failed({ topicId, index }: PartitionId, error: unknown): AcknowledgeResult {
  if (!(error instanceof Refused)) throw error
  return { topicId, index, error: errorFields(error), written: null }
}

/** Whether one of a partition's errors sends the client to another broker. */
export function isMisdirected(...codes: number[]): boolean {
  return codes.includes(errorCode('NOT_LEADER_OR_FOLLOWER'))
}

/** The value of `currentLeader` for a partition with these errors. */
export function leaderHint(hints: LeaderHints, { topicId, index }: PartitionId, ...codes: number[]) {
  if (!isMisdirected(...codes)) return undefined
  return hints.of({ id: topicId }, index) ?? { leaderId: -1, leaderEpoch: -1 }
}

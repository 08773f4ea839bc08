/** The access that the APIs for records require. @source Kafka's KafkaApis */

import { errorCode } from '../../base/error-codes.ts'
import { onCluster, onTopic, onTransactionalId } from '../../protocol/acl.ts'
import { AlterSnapshots, snapshotActions } from '../../protocol/apis/alter-snapshots.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import { DeleteRecords } from '../../protocol/apis/delete-records.ts'
import { DescribeProducers } from '../../protocol/apis/describe-producers.ts'
import { DescribeRetention } from '../../protocol/apis/describe-retention.ts'
import { DescribeSnapshots } from '../../protocol/apis/describe-snapshots.ts'
import { DiscardSnapshot } from '../../protocol/apis/discard-snapshot.ts'
import { Fetch } from '../../protocol/apis/fetch.ts'
import { ImportRecords } from '../../protocol/apis/import-records.ts'
import { ListOffsets } from '../../protocol/apis/list-offsets.ts'
import { OffsetForLeaderEpoch } from '../../protocol/apis/offset-for-leader-epoch.ts'
import { Produce } from '../../protocol/apis/produce.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { batchHeaderSize, isTransactional } from '../../records/batch.ts'
import { accessTo, denialOf, onRequestedTopic, type Requirement, refusalOf } from '../access.ts'
import type { RequestContext } from '../handler.ts'
import type { ErrorFields } from '../request-parts.ts'

/** The first version with topic ids, in both Produce and Fetch. */
const topicIdsSince = 13

function isTransactionalBatch(records: Buffer | undefined): boolean {
  return records !== undefined && records.length >= batchHeaderSize && isTransactional(records, 0)
}

function refusedProduce(
  error: ErrorFields,
  topic: { name: string; topicId: string; partitionData: readonly { index: number }[] },
) {
  const partitionResponses = topic.partitionData.map(({ index }) => ({ index, ...error, baseOffset: -1 }))
  return { name: topic.name, topicId: topic.topicId, partitionResponses }
}

export const produceAccess = accessTo(Produce)
  .whole(
    ({ transactionalId, topicData }) => {
      const isInTransaction = topicData.some(({ partitionData }) =>
        partitionData.some(({ records }) => isTransactionalBatch(records?.[0])),
      )
      if (!isInTransaction) return null
      return transactionalId === null
        ? 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
        : onTransactionalId('Write', transactionalId)
    },
    (error, { acks, topicData }) => {
      if (acks === 0) throw refusalOf(error)
      return { responses: topicData.map((topic) => refusedProduce(error, topic)) }
    },
  )
  .each(
    'topicData',
    'responses',
    (topic, context) => onRequestedTopic('Write', topic, context, topicIdsSince),
    refusedProduce,
  )

export const conditionalProduceAccess = accessTo(ConditionalProduce).whole(
  ({ topicId, records }, context) =>
    isTransactionalBatch(records)
      ? 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
      : onRequestedTopic('Write', { name: '', topicId }, context, 0),
  (error) => ({ ...error, logAppendTimeMs: -1 }),
)

export const discardSnapshotAccess = accessTo(DiscardSnapshot).whole(
  ({ topicId }, context) => onRequestedTopic('Delete', { name: '', topicId }, context, 0),
  (error) => error,
)

export const describeSnapshotsAccess = accessTo(DescribeSnapshots).whole(
  ({ topicId }, context) => onRequestedTopic('Read', { name: '', topicId }, context, 0),
  (error) => ({ ...error, indexedVersion: -1, series: [] }),
)

/** A series decides which records are deleted, so only a reader of the topic may hold one or save to it. */
export const alterSnapshotsAccess = accessTo(AlterSnapshots)
  .whole(
    ({ topicId, action }, context) => {
      const removes = action === snapshotActions.replace || action === snapshotActions.retire
      return onRequestedTopic(removes ? 'Delete' : 'Write', { name: '', topicId }, context, 0)
    },
    (error) => error,
  )
  .whole(
    ({ topicId, action }, context) =>
      action === snapshotActions.retire ? null : onRequestedTopic('Read', { name: '', topicId }, context, 0),
    (error) => error,
  )

function refusedImport(error: ErrorFields, topic: RequestOf<typeof ImportRecords>['topics'][number]) {
  return { topicId: topic.topicId, partitions: topic.partitions.map(({ index }) => ({ index, ...error })) }
}

/**
 * An import skips offsets and bypasses the topic's validation, so it needs ClusterAction, like replication in Kafka. An
 * import that sets the log start offset also needs the permission for DeleteRecords.
 */
export const importRecordsAccess = accessTo(ImportRecords)
  .whole(
    () => onCluster('ClusterAction'),
    (error) => ({ ...error, topics: [] }),
  )
  .each(
    'topics',
    'topics',
    ({ topicId }, context) => onRequestedTopic('Write', { name: '', topicId }, context, 0),
    refusedImport,
  )
  .each(
    'topics',
    'topics',
    ({ topicId, partitions }, context) =>
      partitions.some(({ logStartOffset }) => logStartOffset > 0)
        ? onRequestedTopic('Delete', { name: '', topicId }, context, 0)
        : null,
    refusedImport,
  )

type FetchedTopic = ResponseInput<typeof Fetch>['responses'][number]

/** What a fetch requires for one of its topics. */
export function fetchRequirement(
  { topic = '', topicId = '' }: Omit<FetchedTopic, 'partitions'>,
  context: RequestContext,
): Requirement {
  return onRequestedTopic('Read', { name: topic, topicId }, context, topicIdsSince)
}

function refusedFetch(
  { errorCode }: ErrorFields,
  partitionIndex: number,
): FetchedTopic['partitions'][number] {
  return { partitionIndex, errorCode, highWatermark: -1, abortedTransactions: null, records: [] }
}

/**
 * Fetch is authorized for each topic by the handler (`findReadableTopic`), and again in the response by this guard. A
 * guard on the request would not do: a session has topics that its requests do not list, including denied ones.
 * Checking the response also covers a permission that is revoked during the wait, whose length the client chooses.
 */
export const fetchAccess = accessTo(Fetch).redact((response, context) => ({
  ...response,
  responses: response.responses.map((topic) => {
    const isDenied = topic.partitions.every(
      (row) => row.errorCode === errorCode('TOPIC_AUTHORIZATION_FAILED'),
    )
    const error = isDenied ? null : denialOf(fetchRequirement(topic, context), context)
    if (error === null) return topic
    return {
      ...topic,
      partitions: topic.partitions.map(({ partitionIndex }) => refusedFetch(error, partitionIndex)),
    }
  }),
}))

export const listOffsetsAccess = accessTo(ListOffsets).each(
  'topics',
  'topics',
  ({ name }) => onTopic('Describe', name),
  ({ errorCode }, { name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({
      partitionIndex,
      errorCode,
      timestamp: -1,
      offset: -1,
    })),
  }),
)

export const offsetForLeaderEpochAccess = accessTo(OffsetForLeaderEpoch).each(
  'topics',
  'topics',
  ({ topic }) => ({ ...onTopic('Describe', topic), or: onCluster('ClusterAction') }),
  ({ errorCode }, { topic, partitions }) => ({
    topic,
    partitions: partitions.map(({ partition }) => ({ partition, errorCode })),
  }),
)

export const deleteRecordsAccess = accessTo(DeleteRecords).each(
  'topics',
  'topics',
  ({ name }) => onTopic('Delete', name),
  ({ errorCode }, { name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode, lowWatermark: -1 })),
  }),
)

export const describeProducersAccess = accessTo(DescribeProducers).each(
  'topics',
  'topics',
  ({ name }) => onTopic('Read', name),
  (error, { name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...error, activeProducers: [] })),
  }),
)

/** Needs both Describe and DescribeConfigs, because the response reveals offsets and the topic's settings. */
export const describeRetentionAccess = accessTo(DescribeRetention)
  .each('topics', 'topics', ({ name }) => onTopic('Describe', name), refusedRetention)
  .each('topics', 'topics', ({ name }) => onTopic('DescribeConfigs', name), refusedRetention)

function refusedRetention(error: ErrorFields, { name, partitions }: { name: string; partitions: number[] }) {
  return { name, partitions: partitions.map((partitionIndex) => ({ partitionIndex, ...error })) }
}

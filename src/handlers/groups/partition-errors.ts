/** The error codes of partitions, in the form that the responses of OffsetCommit and OffsetDelete share. */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import type { PartitionErrors } from '../../machines/groups/commands.ts'

interface RequestedTopic {
  readonly name: string
  readonly topicId?: string
  /** The error of a partition that does not exist. */
  readonly unknown?: ErrorName
  readonly partitions: readonly { readonly partitionIndex: number }[]
}

/** Returns the errors in the order of the request. A partition without a result is reported as unknown. */
export function partitionErrors(requested: readonly RequestedTopic[], { topics }: PartitionErrors) {
  const codes = new Map<string, Map<number, number>>()
  for (const { name, partitions } of topics) {
    const ofTopic = codes.get(name) ?? new Map<number, number>()
    for (const { index, error } of partitions) ofTopic.set(index, errorCode(error))
    codes.set(name, ofTopic)
  }
  return requested.map(({ name, topicId, unknown = 'UNKNOWN_TOPIC_OR_PARTITION', partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({
      partitionIndex,
      errorCode: codes.get(name)?.get(partitionIndex) ?? errorCode(unknown),
    })),
  }))
}

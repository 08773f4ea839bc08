/**
 * Keeps a consumer's states from splitting a key. A state belongs to one partition, so a key that moves would start
 * again from nothing in another state.
 */
import { describeConfigs } from '../admin/admin-configs.ts'
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument, KafkaError } from '../base/errors.ts'
import { checkBoolean, checkFunction } from '../base/options.ts'
import { partitionName } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { RecordGuard } from '../consumer/restored-state.ts'
import type { SnapshottedTopic } from './snapshotted-topic.ts'

/** What a consumer's states assume about the partitions of keys. */
export interface KeyOptions {
  /**
   * false declares that the states are right whichever partition a key is in, as a count of all records is. By default
   * the consumer fails once partitions were added to a topic, unless it has `partitionOf`.
   */
  readonly keyed?: boolean
  /**
   * Returns the partition in which the producers keep a key's bytes. A record in any other partition fails the consumer.
   * `partitionCount` is the number of partitions before any were added.
   */
  readonly partitionOf?: (key: Buffer, partitionCount: number) => number
  /**
   * Called with a record that is not in the partition that `partitionOf` returns. Unless it returns true, the record fails
   * the consumer. All instances must skip the same records.
   */
  readonly skip?: (record: ConsumerRecord, error: unknown) => boolean
}

export const initialPartitionsConfig = 'lograft.initial.partitions'
const guide = 'see "Added partitions" in docs/state.md'

/** The rule that tables, groups and their producers need after partitions were added to `count`. */
export function describeKeptRule(count: number): string {
  return `the rule for ${count} partitions, by default (key) => partitionOfKey(key, ${count}), which a producer takes as partitioner: ({ key }) => key && partitionOfKey(key, ${count})`
}

/** @throws InvalidArgument */
export function checkKeyOptions({ keyed = true, partitionOf, skip }: KeyOptions): void {
  checkBoolean('keyed', keyed)
  for (const [name, value] of Object.entries({ partitionOf, skip }))
    if (value !== undefined) checkFunction(name, value)
  if (!keyed && partitionOf !== undefined)
    throw new InvalidArgument('partitionOf has no effect with keyed: false; pass one of them')
  if (skip !== undefined && partitionOf === undefined)
    throw new InvalidArgument(
      'skip needs partitionOf, because it gets only records in a wrong partition; the loop or the handler leaves out any other record',
    )
}

/** @throws KafkaError INVALID_PARTITIONS */
export async function guardKeys(
  cluster: Cluster,
  topic: SnapshottedTopic,
  { keyed = true, partitionOf, skip }: KeyOptions,
): Promise<RecordGuard> {
  if (!keyed) return {}
  const count = (await initialPartitionsOf(cluster, topic.name)) || topic.partitions
  if (partitionOf !== undefined)
    return { accepts: (record) => isInPlace(record, (key) => partitionOf(key, count), skip) }
  checkNoneAdded(topic.name, count, topic.partitions)
  return {
    // The producers' rule is unknown, so no record shows that it has moved, and a producer may learn of partitions first.
    async confirm(within) {
      const found = (await within.metadata.fetch([topic.name], false)).topics.get(topic.name)
      if (found?.topicId === topic.topicId) checkNoneAdded(topic.name, count, found.partitions.length)
    },
  }
}

/** Resolves with 0 if no partitions are known to have been added. */
async function initialPartitionsOf(cluster: Cluster, name: string): Promise<number> {
  const [config] = await cluster.retryUntilTopicExists(`configs of topic ${name}`, () =>
    describeConfigs(cluster, { type: 'topic', name }, [initialPartitionsConfig]),
  )
  return Number(config?.value ?? 0)
}

function checkNoneAdded(topic: string, before: number, present: number): void {
  if (present <= before) return
  throw new KafkaError(
    'INVALID_PARTITIONS',
    `topic ${topic} has grown from ${before} to ${present} partitions, so a key that has moved would start again from an empty state. ` +
      `Give every producer and this consumer's partitionOf ${describeKeptRule(before)}, ` +
      'or pass keyed: false if the states are not divided by key',
    { advice: guide },
  )
}

function isInPlace(record: ConsumerRecord, rule: (key: Buffer) => number, skip: KeyOptions['skip']): boolean {
  const expected = record.key === null ? record.partition : rule(record.key)
  if (expected === record.partition) return true
  if (!Number.isInteger(expected) || expected < 0)
    throw new InvalidArgument(`partitionOf must return a partition's number, not ${describeValue(expected)}`)
  const error = new KafkaError(
    'INVALID_PARTITIONS',
    `the key of the record at offset ${record.offset} of ${partitionName(record)} belongs in partition ${expected}. ` +
      'Give every producer the rule of partitionOf, copy such records to their partitions, and then leave them out with the option skip',
    { advice: guide },
  )
  if (skip?.(record, error) === true) return false
  throw error
}

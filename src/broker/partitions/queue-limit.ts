/**
 * A declared queue is a topic with `lograft.queue=true`. Retention spares the jobs that the share group of the same name
 * has not finished, so `retention.bytes` has to be enforced against producers. See share/queue-holds.ts.
 */
import { Refused } from '../../base/errors.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { queueConfig } from '../../protocol/queues.ts'
import type { Replica } from '../../replica/replica.ts'

/** The offset of the oldest unfinished job or pending dead letter in one partition, as a leader has learned it in one epoch. */
export interface QueueStart {
  readonly leaderEpoch: number
  readonly offset: number
}

export interface QueuePartition {
  readonly name: string
  readonly replica: Replica
  readonly settings: TopicSettings
  readonly queueStart: QueueStart | null
  readonly uncommittedBytes: number
  bytesFrom(offset: number, isolation: 'read_uncommitted'): number
}

export function isQueueOf({ name, configs }: Topic, groupId: string): boolean {
  return name === groupId && configs.get(queueConfig) === 'true'
}

export function knowsQueueStart({ queueStart, replica }: QueuePartition): boolean {
  return queueStart?.leaderEpoch === replica.epoch
}

/** Whether retention spares the topic's unfinished jobs or its pending dead letters. */
export function hasHold({ isQueue, keepsDeadLetters }: TopicSettings): boolean {
  return isQueue || keepsDeadLetters
}

/** The offset from which retention must keep all records. A hold covers the whole log while its start is unknown. */
export function unfinishedFrom(partition: QueuePartition, settings = partition.settings): number {
  if (!hasHold(settings)) return Infinity
  return knowsQueueStart(partition) ? (partition.queueStart?.offset ?? 0) : 0
}

/** Whether the records from the oldest unfinished job on have reached `retention.bytes`. */
export function isAtQueueLimit(partition: QueuePartition): boolean {
  const { isQueue, retentionBytes } = partition.settings
  if (!isQueue || retentionBytes === Infinity) return false
  const bytes =
    partition.bytesFrom(unfinishedFrom(partition), 'read_uncommitted') + partition.uncommittedBytes
  return bytes > 0 && bytes >= retentionBytes
}

export function queueLimitRefusal(partition: QueuePartition): Refused | null {
  if (!isAtQueueLimit(partition)) return null
  const { name, settings } = partition
  // Finished jobs alone can fill a partition, so producers retry until a new leader knows better.
  if (!knowsQueueStart(partition))
    return new Refused('LEADER_NOT_AVAILABLE', `the leader of ${name} is asking which jobs are finished`)
  return new Refused(
    'POLICY_VIOLATION',
    `the queue is full: ${name} holds ${settings.retentionBytes} bytes (retention.bytes) from its oldest unfinished ` +
      'job on. Send the job again when workers have caught up, or raise the limit',
  )
}

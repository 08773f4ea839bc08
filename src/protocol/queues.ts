/** What brokers and clients agree on about declared queues (docs/queues.md). */

/** The topic config that makes a topic the queue of the share group with the same name. */
export const queueConfig = 'lograft.queue'

/**
 * A read-only topic config that is true if a Metadata request auto-created the topic. DescribeConfigs returns it only
 * when asked for it by name, so that tools that copy all of a topic's configs do not try to set it.
 */
export const autoCreatedConfig = 'lograft.auto.created'

/** The topic config that decides whether retention spares pending dead letters. */
export const keepPendingConfig = 'lograft.dead.letters.keep'

/** The topic configs that decide whether dead letters fit and stay. Whoever may write to the topic may describe them. */
export const letterStorageConfigs: readonly string[] = [
  keepPendingConfig,
  queueConfig,
  'errors.deadletterqueue.group.enable',
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'max.message.bytes',
]

export const defaultDeadLetterTopic = (queue: string): string => `dlq.${queue}`

/** What brokers and clients agree on about declared queues (docs/queues.md). */

/** The topic config that makes a topic the queue of the share group with the same name. */
export const queueConfig = 'lograft.queue'

/**
 * A read-only topic config that is true if a Metadata request auto-created the topic. DescribeConfigs returns it only
 * when asked for it by name, so that tools that copy all of a topic's configs do not try to set it.
 */
export const autoCreatedConfig = 'lograft.auto.created'

/** The topic config that decides whether retention spares pending dead letters, and the level that has it. */
export const keepPendingConfig = 'lograft.dead.letters.keep'
export const keepPendingSinceLevel = 10

export const defaultDeadLetterTopic = (queue: string): string => `dlq.${queue}`

/** Why a share consumer does not start. A broker and the client can both find that out. */
export const noDeadLetterTopic =
  'it has no dead-letter topic, so failed jobs would be lost. Declare a queue with createQueue, or give the share ' +
  'consumer the option deadLetter; to accept the loss, pass discardFailed: true'

/** The level of the feature `lograft.version` that has declared queues and the start positions of subscriptions. */
export const queuesSinceLevel = 6

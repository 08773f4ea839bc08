/** What brokers and clients agree on about declared queues (docs/queues.md). */

/** The topic config that makes a topic the queue of the share group with the same name. */
export const queueConfig = 'lograft.queue'

/** The level of the feature `lograft.version` that has declared queues and the start positions of subscriptions. */
export const queuesSinceLevel = 6

/** What brokers and clients agree on about declared queues (docs/queues.md). */

/** The topic config that makes a topic the queue of the share group with the same name. */
export const queueConfig = 'lograft.queue'

/**
 * A read-only entry of DescribeConfigs that is true if a Metadata request auto-created the topic. The entry is returned
 * only if a request names it, because tools copy and reconcile all other entries.
 */
export const autoCreatedConfig = 'lograft.auto.created'

/** The level of the feature `lograft.version` that has declared queues and the start positions of subscriptions. */
export const queuesSinceLevel = 6

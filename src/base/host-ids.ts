/** What `lograft start --brokers` derives from the id of a host's first broker. */

/** The id of a host's first broker must be lower, so that no two hosts derive the same id for a further one. */
export const idStride = 1000

/** The name of a host without `lograft.host`. */
export const defaultHostName = (firstId: number): string => `host-${firstId}`

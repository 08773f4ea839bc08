/** What handlers have to do for quotas. Everything else happens in src/server/quotas. */

/**
 * What happens to a mutation beyond the quota. 'mute' carries it out, for clients that do not know
 * THROTTLING_QUOTA_EXCEEDED. 'reject' does not mute, for connections that also carry records.
 */
export type WhenExceeded = 'mute' | 'reject' | 'rejectAndMute'

export interface RequestQuota {
  /** The bytes that a fetch may return, or null when it is throttled and must return nothing. */
  admitFetch(): number | null
  /**
   * Runs `act`, which creates or deletes this many partitions, and charges them unless it is refused.
   * @throws Refused THROTTLING_QUOTA_EXCEEDED
   * @source KIP-599
   */
  mutate<T>(partitions: number, whenExceeded: WhenExceeded, act: () => Promise<T>): Promise<T>
}

export const noQuota: RequestQuota = {
  admitFetch: () => Infinity,
  mutate: (_partitions, _whenExceeded, act) => act(),
}

/** @param since the first version of the API whose clients know THROTTLING_QUOTA_EXCEEDED */
export function rejectSince(since: number, version: number): WhenExceeded {
  return version >= since ? 'rejectAndMute' : 'mute'
}

/** The followers that leaders have told a consumer to fetch from (KIP-392). */
import type { Clock } from '../base/transport.ts'
import type { PartitionReader } from './partition-reader.ts'

interface Preference {
  readonly nodeId: number
  readonly leaderEpoch: number
  /** Monotonic milliseconds, after which the leader is asked again. */
  readonly expiresAt: number
}

interface Fallback {
  /** Consecutive failures of a follower. */
  readonly failures: number
  /** Monotonic milliseconds. */
  readonly endsAt: number
}

/** The leader is read for this long after a follower has failed, and twice as long after each further failure. */
const firstFallbackMs = 5000

export class ReadReplicas {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #maxAgeMs: number
  readonly #preferences = new WeakMap<PartitionReader, Preference>()
  readonly #fallbacks = new WeakMap<PartitionReader, Fallback>()

  constructor(clock: Pick<Clock, 'monotonic'>, maxAgeMs: number) {
    this.#clock = clock
    this.#maxAgeMs = maxAgeMs
  }

  /** The follower to fetch from; undefined for the leader, which alone can validate a new position or epoch. */
  choose(reader: PartitionReader, leaderEpoch: number, now: number): number | undefined {
    const preference = this.#preferences.get(reader)
    if (preference === undefined) return undefined
    const isValidated = preference.leaderEpoch === leaderEpoch && reader.checkedEpoch === leaderEpoch
    if (isValidated && now < preference.expiresAt) return preference.nodeId
    this.#preferences.delete(reader)
    return undefined
  }

  prefer(reader: PartitionReader, nodeId: number): void {
    // However short the lifetime of metadata is, a consumer must get to fetch between two redirections.
    const expiresAt = this.#clock.monotonic() + Math.max(this.#maxAgeMs, firstFallbackMs)
    this.#preferences.set(reader, { nodeId, leaderEpoch: reader.checkedEpoch, expiresAt })
  }

  /** A follower has responded without an error, so the next fallback is short again. */
  served(reader: PartitionReader): void {
    this.#fallbacks.delete(reader)
  }

  forget(reader: PartitionReader): void {
    this.#preferences.delete(reader)
  }

  /** Falls back to the leader for a while: it may not see the follower's failure, and would name it again at once. */
  failed(reader: PartitionReader): void {
    const failures = this.#fallbacks.get(reader)?.failures ?? 0
    const fallbackMs = Math.min(firstFallbackMs * 2 ** failures, Math.max(this.#maxAgeMs, firstFallbackMs))
    this.#fallbacks.set(reader, { failures: failures + 1, endsAt: this.#clock.monotonic() + fallbackMs })
    this.forget(reader)
  }

  /** Whether a request to the leader of these partitions must leave out the rack, so that it serves them itself. */
  needLeader(readers: readonly PartitionReader[]): boolean {
    const now = this.#clock.monotonic()
    return readers.some((reader) => now < (this.#fallbacks.get(reader)?.endsAt ?? -Infinity))
  }
}

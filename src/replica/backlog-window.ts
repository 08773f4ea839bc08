/**
 * Bounds the backlog that all partitions of this broker have in flight to one other broker. Raft's own window is per
 * partition, so a broker that catches up on many would get more than its connection's queue holds, and its clients and
 * in-sync replicas would wait behind all of it. The partitions take turns, one read each.
 */
import type { Clock } from '../io/world.ts'

/** A claim lapses after this time, so that a lost append or a stuck replica cannot stop the other partitions. */
export const claimMs = 2000

/** One read of a backlog, from its request until the follower has stored it. */
export interface Claim {
  /** Called when the claim's turn has come. Returns false if its replica has closed in the meantime. */
  wake(): boolean
}

interface Grant {
  bytes: number
  readonly endMs: number
}

export class BacklogWindow {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** The waiting claims with their sizes, and the granted ones. Both are oldest first. */
  readonly #line = new Map<Claim, number>()
  readonly #grants = new Map<Claim, Grant>()
  #freeBytes: number

  constructor(bytes: number, clock: Pick<Clock, 'monotonic'>) {
    this.#freeBytes = bytes
    this.#clock = clock
  }

  /** Returns whether the read may start. If not, the caller asks again when it is woken, or after `claimMs`. */
  acquire(claim: Claim, bytes: number): boolean {
    if (this.#grants.has(claim)) return true
    this.#line.set(claim, bytes)
    this.#advance(claim)
    return this.#grants.has(claim)
  }

  /** Whether the claim is waiting, or is granted and has not lapsed. */
  has(claim: Claim): boolean {
    return this.#line.has(claim) || this.#grants.has(claim)
  }

  /** Replaces the estimated size with that of the completed read. */
  resize(claim: Claim, bytes: number): void {
    const grant = this.#grants.get(claim)
    if (grant === undefined) return
    this.#freeBytes += grant.bytes - bytes
    grant.bytes = bytes
    this.#advance()
  }

  release(claim: Claim): void {
    this.#line.delete(claim)
    this.#revoke(claim)
    this.#advance()
  }

  #revoke(claim: Claim): void {
    this.#freeBytes += this.#grants.get(claim)?.bytes ?? 0
    this.#grants.delete(claim)
  }

  /** @param asking is not woken, or a read that fails at once would be repeated in every turn of the event loop */
  #advance(asking?: Claim): void {
    const nowMs = this.#clock.monotonic()
    for (const [claim, { endMs }] of this.#grants) {
      if (endMs > nowMs) break
      this.#revoke(claim)
    }
    for (const [claim, bytes] of this.#line) {
      if (this.#freeBytes <= 0) break
      this.#line.delete(claim)
      if (claim !== asking && !claim.wake()) continue
      this.#freeBytes -= bytes
      this.#grants.set(claim, { bytes, endMs: nowMs + claimMs })
    }
  }
}

/**
 * Which brokers are fenced. A broker whose disk hangs cannot store metadata, so it would serve outdated topics, users and
 * ACLs. It therefore fences itself (hung-disk.ts): to clients it is a stopped broker, while it stays connected to its peers.
 *
 * An announcement expires unless it is repeated, so no lost message or crash leaves a broker fenced.
 */
import { Refused } from '../../base/errors.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Absence } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'

export interface FencedBrokersOptions {
  readonly nodeId: number
  readonly clock: Pick<Clock, 'monotonic'>
  readonly image: Readonly<ClusterState>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

const expiryMs = 3000

export class FencedBrokers {
  readonly #options: FencedBrokersOptions
  readonly #fences = new Map<number, { readonly sinceMs: number; readonly untilMs: number }>()

  constructor(options: FencedBrokersOptions) {
    this.#options = options
    options.calls.serve(peerCalls.fenced, ({ isFenced }, from) => this.#set(from, isFenced, expiryMs))
  }

  /** Whether broker `id`, which may be this one, is fenced. */
  has(id: number): boolean {
    return this.absence(id) !== undefined
  }

  /** Returns undefined for a broker that is not fenced. */
  absence(id: number): Absence | undefined {
    const fence = this.#fences.get(id)
    if (fence === undefined) return undefined
    const nowMs = this.#options.clock.monotonic()
    return nowMs < fence.untilMs ? { durationMs: nowMs - fence.sinceMs, isAnnounced: true } : undefined
  }

  /** Sets the state of this broker, and tells all others. */
  announce(isFenced: boolean): void {
    const { nodeId, image, calls } = this.#options
    this.#set(nodeId, isFenced, Infinity)
    for (const id of image.brokers.keys()) {
      if (id === nodeId) continue
      void calls.call(id, peerCalls.fenced, { isFenced }).catch((error: unknown) => {
        // A broker that is unreachable keeps listing this one.
        if (!(error instanceof Refused)) throw error
      })
    }
  }

  #set(id: number, isFenced: boolean, forMs: number): void {
    const nowMs = this.#options.clock.monotonic()
    const sinceMs = nowMs - (this.absence(id)?.durationMs ?? 0)
    if (isFenced) this.#fences.set(id, { sinceMs, untilMs: nowMs + forMs })
    else this.#fences.delete(id)
  }
}

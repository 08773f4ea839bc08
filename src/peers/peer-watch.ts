/**
 * Decides which peers are pinged at each check, so that an idle broker pays for its *neighbors* alone: the brokers with
 * which it shares a quorum. The connections to all others are *quiet*. They are pinged after they have carried
 * something, while a call or a forwarded connection depends on them, and otherwise once in `quietMs`, which keeps them
 * open through firewalls.
 *
 * A machine that loses power closes no connection. So a broker whose neighbor leaves a ping unanswered, or resets the
 * connection, tells all others, and they ping it too. That is only a hint: each broker still decides by its own
 * connection who is alive. Every broker is the neighbor of someone, because it shares the metadata log with the active
 * controller. While there is none, a broker without partitions would be watched by nobody, so all watch all.
 *
 * @source SWIM (Das, Gupta and Motivala, 2002): failure detection apart from the dissemination of suspicions
 */
import { Refused } from '../base/errors.ts'
import { peerCalls } from '../protocol/peer/call-kinds.ts'
import type { PeerRequestHandler } from './inbound-connection.ts'
import type { PeerConnections } from './peer-connections.ts'

export interface PeerWatchOptions {
  readonly network: {
    handle(kind: number, handler: PeerRequestHandler): void
    call(to: number, kind: number, payload: Buffer, timeoutMs: number): Promise<Buffer>
  }
  readonly connections: ReadonlyMap<number, PeerConnections>
  readonly neighbors: () => ReadonlySet<number>
  readonly hasController: () => boolean
}

const { suspects } = peerCalls

export class PeerWatch {
  readonly #options: PeerWatchOptions
  /** The watched peers that were disconnected, or had left a ping unanswered, at the last check. */
  #suspects: readonly number[] = []

  constructor(options: PeerWatchOptions) {
    this.#options = options
    options.network.handle(suspects.kind, (_from, payload) => {
      for (const id of suspects.decodeRequest(payload).ids) options.connections.get(id)?.probe()
      return Promise.resolve(Buffer.alloc(0))
    })
  }

  /** To be called before the connections send their pings. */
  check(): void {
    const { connections, neighbors, hasController } = this.#options
    const watched = [...(hasController() ? neighbors() : connections.keys())]
    for (const id of watched) connections.get(id)?.probe()
    const known = new Set(this.#suspects)
    this.#suspects = watched.filter((id) => connections.get(id)?.isSuspect === true)
    const ids = this.#suspects.filter((id) => !known.has(id))
    if (ids.length > 0) this.#announce(suspects.encodeRequest({ ids }))
  }

  #announce(request: Buffer): void {
    const { network, connections } = this.#options
    for (const to of connections.keys()) {
      network.call(to, suspects.kind, request, suspects.timeoutMs).catch((error: unknown) => {
        // A peer that misses this hears it from another neighbor, or finds out with its next ping.
        if (!(error instanceof Refused)) throw error
      })
    }
  }
}

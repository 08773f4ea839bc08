/**
 * The sockets of the HTTP port. Per-address limits apply only from a connection's first request that is not a probe.
 * When the port is full, an idle connection is closed, or else the oldest without such a request, so that neither kind
 * can block others.
 */
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import type { Clock } from '../io/world.ts'

const socketsMax = 1000

/** A connection that was used more recently is never evicted, because its next request may be on the way. */
const evictableAfterMs = 5000

/** A connection's share of the broker's limits. */
interface Slot {
  readonly address: string
  readonly release: () => void
}

/** Identifies a connection. A TLS socket and the TCP socket below it have the same key. */
const keyOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`

export class OpenSockets {
  readonly #clock: Pick<Clock, 'monotonic'>
  /** All sockets, to close them: Node's `closeAllConnections` misses those that are in their TLS handshake. */
  readonly #all = new Set<Socket>()
  /** The connections that have not been admitted yet, the oldest first. */
  readonly #unadmitted = new Map<string, Socket>()
  readonly #slots = new WeakMap<Duplex, Slot>()
  /** The admitted connections that are between requests, the longest idle first. */
  readonly #idle = new Map<Duplex, { readonly slot: Slot; readonly sinceMs: number }>()

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  /** Tracks a socket, or closes it if the port is full and no other can be evicted. */
  add(socket: Socket): void {
    const key = keyOf(socket)
    this.#all.add(socket)
    this.#unadmitted.set(key, socket)
    socket.once('close', () => this.#remove(key, socket))
    if (this.#all.size > socketsMax && !this.evictIdle()) this.#evictUnadmitted()
  }

  /** From now on the connection counts against the limits of its address, and is evicted only while it is idle. */
  markAdmitted(socket: Socket, slot: Slot): void {
    this.#unadmitted.delete(keyOf(socket))
    this.#slots.set(socket, slot)
  }

  /** To be called when a request begins or ends, and when the socket has closed. */
  markUsed(socket: Duplex, hasRequests: boolean): void {
    const slot = this.#slots.get(socket)
    this.#idle.delete(socket)
    if (slot !== undefined && !hasRequests && !socket.destroyed)
      this.#idle.set(socket, { slot, sinceMs: this.#clock.monotonic() })
  }

  /** Closes the connection that is idle longest, of one address or of any. Returns whether there was one. */
  evictIdle(address?: string): boolean {
    const latestMs = this.#clock.monotonic() - evictableAfterMs
    for (const [socket, { slot, sinceMs }] of this.#idle) {
      if (sinceMs > latestMs) break
      if (address !== undefined && address !== slot.address) continue
      this.#idle.delete(socket.destroy())
      slot.release()
      return true
    }
    return false
  }

  destroyAll(): void {
    for (const socket of this.#all) socket.destroy()
  }

  #evictUnadmitted(): void {
    const [oldest] = this.#unadmitted
    if (oldest === undefined) return
    const [key, socket] = oldest
    this.#remove(key, socket.destroy())
  }

  #remove(key: string, socket: Socket): void {
    this.#all.delete(socket)
    if (this.#unadmitted.get(key) === socket) this.#unadmitted.delete(key)
  }
}

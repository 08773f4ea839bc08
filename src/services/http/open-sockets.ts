/**
 * The sockets of the HTTP port. Per-address limits apply only from a connection's first request that is not a probe.
 * When the port is full, the oldest connection without such a request is closed, so that these cannot block others.
 */
import type { Socket } from 'node:net'

export const socketsMax = 1000

/** Identifies a connection. A TLS socket and the TCP socket below it have the same key. */
const keyOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`

export class OpenSockets {
  /** All sockets, to close them: Node's `closeAllConnections` misses those that are in their TLS handshake. */
  readonly #all = new Set<Socket>()
  /** The connections that have not been admitted yet, the oldest first. */
  readonly #unadmitted = new Map<string, Socket>()

  /** Tracks a socket, and keeps one slot free: the server drops connections beyond `socketsMax` before this runs. */
  add(socket: Socket): void {
    const key = keyOf(socket)
    this.#all.add(socket)
    if (this.#all.size >= socketsMax) this.#evictOldest()
    this.#unadmitted.set(key, socket)
    socket.once('close', () => this.#remove(key, socket))
  }

  /** From now on the connection counts against the limits of its address, and is never evicted. */
  markAdmitted(socket: Socket): void {
    this.#unadmitted.delete(keyOf(socket))
  }

  get isCrowded(): boolean {
    return this.#all.size > socketsMax * 0.75
  }

  destroyAll(): void {
    for (const socket of this.#all) socket.destroy()
  }

  #evictOldest(): void {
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

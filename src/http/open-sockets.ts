/**
 * The sockets of the HTTP port. The limits of an address apply only from a connection's first request, because probes
 * are exempt. So that connections without such a request cannot fill the port, the oldest of them yields to a new one.
 */
import type { Socket } from 'node:net'

export const socketsMax = 1000

/** The same for a TLS socket and the TCP socket below it. */
const keyOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`

export class OpenSockets {
  /** `closeAllConnections` misses those that are in their TLS handshake. */
  readonly #all = new Set<Socket>()
  /** The oldest first. */
  readonly #unadmitted = new Map<string, Socket>()

  /** Keeps one place free, because the server drops a connection beyond `socketsMax` before it gets here. */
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

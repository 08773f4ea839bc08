/**
 * A clock that the test moves, and a net inside the process in which each chunk arrives as it was written, in
 * a later turn.
 */
import { Faulted } from '../../src/base/errors.ts'
import type { Connection, ListeningPort, Net } from '../../src/io/world.ts'
import { ReceiveBuffer } from '../../src/testkit/world/receive-buffer.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'

export class ManualClock extends VirtualClock {
  /** Turns are those of the real event loop. */
  override soon(callback: () => void): void {
    setImmediate(callback)
  }
  override async advance(ms: number): Promise<void> {
    await super.advance(ms)
    await turns()
  }
}

/** Lets the event loop finish what is in progress. */
export async function turns(count = 20): Promise<void> {
  for (let i = 0; i < count; i++) await new Promise((resolve) => setImmediate(resolve))
}

/** With more pending bytes `write` returns false. */
const highWater = 64 * 1024

/** A side that does not read (`pause`) keeps the bytes that were written to it. */
export class MemoryNet implements Net {
  readonly #listeners = new Map<number, (connection: Connection) => void>()
  #nextPort = 40_000

  listen(
    options: { host: string; port: number },
    onConnection: (connection: Connection) => void,
  ): Promise<ListeningPort> {
    const port = options.port === 0 ? this.#nextPort++ : options.port
    this.#listeners.set(port, onConnection)
    return Promise.resolve({
      host: options.host,
      port,
      close: () => {
        this.#listeners.delete(port)
        return Promise.resolve()
      },
    })
  }

  connect({ host, port }: { host: string; port: number }): Promise<MemoryConnection> {
    const onConnection = this.#listeners.get(port)
    if (onConnection === undefined) return Promise.reject(new Faulted('net', `connect to ${host}:${port}`))
    const [near, far] = [
      new MemoryConnection(`${host}:${port}`),
      new MemoryConnection(`10.0.0.1:${this.#nextPort++}`),
    ]
    near.peer = far
    far.peer = near
    onConnection(far)
    return Promise.resolve(near)
  }
}

export class MemoryConnection implements Connection {
  readonly remote: string
  onData: (chunk: Buffer) => void = () => {}
  readInto: () => Buffer | null = () => null
  onClose: (fault: Faulted | null) => void = () => {}
  onDrain: () => void = () => {}
  peer: MemoryConnection | undefined
  readonly #inbox = new ReceiveBuffer()
  #isPaused = false
  #isDelivering = false
  #needsDrain = false
  /** The other side has ended the connection. */
  #hasEnded = false
  #isClosed = false

  constructor(remote: string) {
    this.remote = remote
  }

  get isPaused(): boolean {
    return this.#isPaused
  }
  get pendingBytes(): number {
    return this.peer === undefined ? 0 : this.peer.#inbox.bytes
  }

  write(buffers: readonly Buffer[]): boolean {
    if (this.peer === undefined || this.#isClosed) return false
    this.peer.#inbox.push(...buffers)
    this.peer.#deliverSoon()
    if (this.pendingBytes > highWater) this.#needsDrain = true
    return !this.#needsDrain
  }
  pause(): void {
    this.#isPaused = true
  }
  resume(): void {
    this.#isPaused = false
    this.#deliverSoon()
  }
  end(): void {
    const { peer } = this
    if (peer === undefined) return
    peer.#hasEnded = true
    peer.#deliverSoon()
  }
  destroy(): void {
    const { peer } = this
    if (peer !== undefined) peer.#inbox.clear()
    this.end()
    this.#close()
  }

  #deliverSoon(): void {
    if (this.#isDelivering) return
    this.#isDelivering = true
    setImmediate(() => this.#deliver())
  }

  #deliver(): void {
    this.#isDelivering = false
    while (!this.#isPaused && !this.#isClosed) {
      const chunk = this.#inbox.next()
      if (chunk === null) break
      this.onData(chunk)
      this.#inbox.target = this.readInto()
    }
    const writer = this.peer
    if (writer !== undefined && this.#inbox.isEmpty && writer.#needsDrain) {
      writer.#needsDrain = false
      writer.onDrain()
    }
    // As with sockets, a side that does not read does not notice the end.
    if (this.#hasEnded && this.#inbox.isEmpty && !this.#isPaused && !this.#isClosed) {
      this.#close()
      this.end()
    }
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    setImmediate(() => this.onClose(null))
  }
}

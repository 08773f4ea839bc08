/** Clients that send one request or read one response, and only as fast as the caller lets them. */
import { once } from 'node:events'
import { connect as connectPlain, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'

/** A TLS record, and the most that a paused socket should read ahead. */
const highWaterMark = 16 * 1024

export class SlowClient {
  /** Resolves with the size of the response, or with 0 if the connection closes first. */
  readonly completed: Promise<number>
  readonly #socket: Socket
  #unsent: Buffer
  #receivedBytes = 0
  #allowedBytes = 0

  /** @param ca the authority to trust; undefined for plaintext */
  static async connect(port: number, ca: string | undefined, request: Buffer): Promise<SlowClient> {
    const options = { host: '127.0.0.1', port, highWaterMark }
    const socket = ca === undefined ? connectPlain(options) : connectTls({ ...options, ca })
    await once(socket, ca === undefined ? 'connect' : 'secureConnect')
    return new SlowClient(socket, request)
  }

  private constructor(socket: Socket, request: Buffer) {
    this.#socket = socket
    this.#unsent = request
    this.completed = new Promise((resolve) => {
      let prefix = Buffer.alloc(0)
      socket.on('error', () => {}).on('close', () => resolve(0))
      socket.on('data', (chunk: Buffer) => {
        if (prefix.length < 4) prefix = Buffer.concat([prefix, chunk.subarray(0, 4)])
        this.#receivedBytes += chunk.length
        if (prefix.length >= 4 && this.#receivedBytes === 4 + prefix.readInt32BE(0))
          resolve(this.#receivedBytes)
        else if (this.#receivedBytes >= this.#allowedBytes) socket.pause()
      })
    })
  }

  /** Lets `bytes` more pass in each direction. */
  advance(bytes: number): void {
    if (this.#unsent.length > 0) this.#socket.write(this.#unsent.subarray(0, bytes))
    this.#unsent = this.#unsent.subarray(bytes)
    this.#allowedBytes = Math.min(this.#allowedBytes, this.#receivedBytes) + bytes
    if (this.#receivedBytes < this.#allowedBytes) this.#socket.resume()
  }

  get hasReceivedRecords(): boolean {
    return this.#receivedBytes > 1024 || this.#socket.destroyed
  }

  close(): void {
    this.#socket.destroy()
  }
}

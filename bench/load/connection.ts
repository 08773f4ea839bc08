/**
 * A connection for load: frames are made beforehand and answers only counted, so that what is measured is the broker. Speaks
 * to any Kafka.
 */
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Reader } from '../../src/base/bytes.ts'
import { Writer } from '../../src/base/writer.ts'
import { decodeResponseHeader, encodeRequestHeader } from '../../src/protocol/header.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../src/protocol/notation.ts'
import { dial } from './dial.ts'

/** What stands at the beginning of an answer is all that a load looks at; it is valid until this returns. */
export type OnAnswer = (head: Buffer, size: number) => void

/** A whole request frame, its size first; correlation ids are not needed, for answers come in order. */
export function frameOf<A extends AnyApi>(api: A, version: number, body: RequestInput<A>): Buffer {
  const writer = new Writer()
  const header = { apiKey: api.key, apiVersion: version, correlationId: 0, clientId: 'lograft-bench' }
  encodeRequestHeader(writer, header, api.requestHeaderVersion(version))
  api.encodeRequest(writer, body as never, version)
  const payload = writer.toBuffer()
  const frame = Buffer.allocUnsafe(4 + payload.length)
  frame.writeInt32BE(payload.length, 0)
  payload.copy(frame, 4)
  return frame
}

const headBytesMax = 512

export class LoadConnection {
  readonly #socket: Socket
  readonly #waiting: OnAnswer[] = []
  #waitingAt = 0
  #whole: ((answer: Buffer) => void) | null = null
  /** Of the answer that comes: its size, and how many of the four bytes that say it have come. */
  #size = 0
  #sizeBytes = 0
  /** Bytes of it that are still to come. */
  #left = 0
  readonly #head = Buffer.alloc(headBytesMax)
  #headBytes = 0
  #pieces: Buffer[] = []
  onFault: (error: Error) => void = (error) => {
    throw error
  }

  private constructor(socket: Socket) {
    this.#socket = socket
    socket.on('error', (error) => this.onFault(error))
    socket.on('close', () => {
      if (this.#waitingAt < this.#waiting.length) this.onFault(new Error('the broker closed the connection'))
    })
  }

  static async open(bootstrap: string): Promise<LoadConnection> {
    const colon = bootstrap.lastIndexOf(':')
    const port = Number(bootstrap.slice(colon + 1))
    const socket = await dial(bootstrap.slice(0, colon), port, (chunk) => connection.#receive(chunk))
    const connection = new LoadConnection(socket)
    return connection
  }

  /** Sends a frame as it is. The buffer is not copied: it may be sent again and again. */
  send(frame: Buffer, onAnswer: OnAnswer): void {
    // (A socket that has ended takes what it gets, and says nothing.)
    if (this.#socket.destroyed) this.onFault(new Error('the broker closed the connection'))
    this.#waiting.push(onAnswer)
    this.#socket.write(frame)
  }

  /** Sends what nobody answers. False: wait until it has `drained` before sending more. */
  sendUnanswered(frame: Buffer): boolean {
    return this.#socket.write(frame)
  }

  async drained(): Promise<void> {
    await once(this.#socket, 'drain')
  }

  /** One request with its decoded answer: for what is not load. */
  async ask<A extends AnyApi>(api: A, version: number, body: RequestInput<A>): Promise<ResponseOf<A>> {
    const answer = await new Promise<Buffer>((resolve) => {
      this.#whole = resolve
      this.send(frameOf(api, version, body), () => {})
    })
    const reader = new Reader(answer)
    decodeResponseHeader(reader, api.responseHeaderVersion(version))
    return api.decodeResponse(reader, version) as ResponseOf<A>
  }

  close(): void {
    this.#socket.destroy()
  }

  #receive(chunk: Buffer): void {
    let at = 0
    while (at < chunk.length) {
      if (this.#sizeBytes < 4) {
        this.#size = (this.#size << 8) | (chunk[at++] ?? 0)
        if (++this.#sizeBytes === 4) this.#left = this.#size
        continue
      }
      const end = Math.min(chunk.length, at + this.#left)
      if (this.#headBytes < headBytesMax) this.#headBytes += chunk.copy(this.#head, this.#headBytes, at, end)
      if (this.#whole !== null) this.#pieces.push(Buffer.from(chunk.subarray(at, end)))
      this.#left -= end - at
      at = end
      if (this.#left === 0) this.#answered()
    }
  }

  #answered(): void {
    const size = this.#size
    this.#size = 0
    this.#sizeBytes = 0
    this.#headBytes = 0
    const onAnswer = this.#waiting[this.#waitingAt]
    this.#waitingAt++
    if (this.#waitingAt > 4096) {
      this.#waiting.splice(0, this.#waitingAt)
      this.#waitingAt = 0
    }
    const whole = this.#whole
    if (whole !== null) {
      this.#whole = null
      const answer = Buffer.concat(this.#pieces)
      this.#pieces = []
      whole(answer)
    }
    onAnswer?.(this.#head, size)
  }
}

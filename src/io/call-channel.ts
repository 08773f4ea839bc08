/** The shared memory through which the event loop hands one call at a time to call-thread.ts. */

export const channelStates = { unavailable: 0, idle: 1, calling: 2 } as const

/** What a call has returned, or the fields of the error that it has thrown. */
export interface CallOutcome {
  readonly value?: unknown
  readonly error?: Partial<NodeJS.ErrnoException>
}

const headerBytes = 8
const dataBytes = 2 * 1024 * 1024
/** This fits the names of half a million files. Pages that are never touched take no memory. */
const textBytes = 32 * 1024 * 1024

export class CallChannel {
  readonly memory: SharedArrayBuffer
  /** The bytes of a read or a write. They are copied, so an overdue call never touches its caller's buffers. */
  readonly data: Buffer
  /** The state, and the length of the text. */
  readonly #header: Int32Array
  readonly #text: Buffer

  constructor(memory = new SharedArrayBuffer(headerBytes + dataBytes + textBytes)) {
    this.memory = memory
    this.#header = new Int32Array(memory, 0, 2)
    this.data = Buffer.from(memory, headerBytes, dataBytes)
    this.#text = Buffer.from(memory, headerBytes + dataBytes)
  }

  get state(): number {
    return Atomics.load(this.#header, 0)
  }

  /** Passes a message to the other thread, and wakes it. */
  send(state: number, message: unknown): void {
    this.#header[1] = this.#text.write(JSON.stringify(message))
    Atomics.store(this.#header, 0, state)
    Atomics.notify(this.#header, 0)
  }

  receive(): unknown {
    return JSON.parse(this.#text.toString('utf8', 0, this.#header[1]))
  }

  /** Blocks while the channel is in `state`, and returns whether it has left that state. */
  waitWhile(state: number, timeoutMs = Infinity): boolean {
    // The notification for the previous message may arrive late, so waking up proves nothing.
    while (Atomics.wait(this.#header, 0, state, timeoutMs) === 'ok');
    return this.state !== state
  }
}

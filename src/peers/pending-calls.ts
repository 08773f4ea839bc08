import type { Reader } from '../base/bytes.ts'
import { errorName } from '../base/error-codes.ts'
import { Refused } from '../base/errors.ts'
import type { Clock, Timer } from '../io/world.ts'
import * as wire from '../protocol/peer/calls.ts'
import { frameKinds } from '../protocol/peer/frame.ts'
import { beginFrame, endFrame, type Frame } from './frames.ts'
import { UnsupportedCall } from './unsupported-call.ts'

export interface CallRequest {
  readonly kind: number
  readonly payload: Buffer
  readonly timeoutMs: number
  readonly version: number
}

interface PendingCall {
  readonly kind: number
  readonly resolve: (answer: Buffer) => void
  readonly reject: (refused: Refused) => void
  readonly timer: Timer
}

const idMax = 2 ** 31 - 1

/** The requests that were sent on one connection and are not answered yet. */
export class PendingCalls {
  readonly #clock: Clock
  readonly #calls = new Map<number, PendingCall>()
  #nextId = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get size(): number {
    return this.#calls.size
  }

  /**
   * Returns the request as a frame, and its answer. The answer rejects with the error of the other broker, or
   * with REQUEST_TIMED_OUT when the outcome is unknown.
   */
  add({ kind, payload, timeoutMs, version }: CallRequest): { frame: Frame; answer: Promise<Buffer> } {
    const id = this.#nextId
    this.#nextId = id === idMax ? 0 : id + 1
    const answer = new Promise<Buffer>((resolve, reject) => {
      const timer = this.#clock.setTimer(timeoutMs, () => {
        this.#calls.delete(id)
        reject(new Refused('REQUEST_TIMED_OUT', `no response within ${timeoutMs} ms`))
      })
      this.#calls.set(id, { kind, resolve, reject, timer })
    })
    const writer = beginFrame(frameKinds.request)
    wire.request.encode(writer, { id, kind, payload }, version)
    return { frame: endFrame(writer), answer }
  }

  /** Ignores an answer that comes after the time-out. @throws Malformed */
  answered(reader: Reader, version: number): void {
    const { id, error, detail, payload } = wire.response.decode(reader, version)
    reader.expectEnd('response')
    const call = this.#calls.get(id)
    if (call === undefined) return
    this.#calls.delete(id)
    call.timer.cancel()
    if (error === 0) call.resolve(payload)
    else call.reject(refusalOf(call.kind, error, detail))
  }

  /** The connection has closed, and no more answers come. */
  rejectAll(): void {
    const calls = [...this.#calls.values()]
    this.#calls.clear()
    for (const { timer, reject } of calls) {
      timer.cancel()
      reject(new Refused('REQUEST_TIMED_OUT', 'the connection was lost before the response arrived'))
    }
  }
}

function refusalOf(kind: number, error: number, detail: string): Refused {
  const unsupported = new UnsupportedCall(kind)
  const code = errorName(error)
  return code === unsupported.code && detail === unsupported.detail ? unsupported : new Refused(code, detail)
}

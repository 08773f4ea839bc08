/** Asks any broker for admission to the cluster, on a temporary connection: a handshake, a request, a response. */
import { Malformed, Reader } from '../base/bytes.ts'
import { errorName } from '../base/error-codes.ts'
import { Faulted, Refused } from '../base/errors.ts'
import type { Connection, World } from '../io/world.ts'
import { peerCalls } from '../protocol/peer/call-kinds.ts'
import * as wire from '../protocol/peer/calls.ts'
import { frameKinds } from '../protocol/peer/frame.ts'
import { anyNode } from '../protocol/peer/handshake.ts'
import { Channel, type ChannelOwner } from './channel.ts'
import { beginFrame, endFrame, type ReceivedFrame } from './frames.ts'
import { Dialer } from './handshake.ts'
import type { LocalPeer } from './local-peer.ts'

export interface AdmissionCallOptions {
  readonly world: Pick<World, 'clock'>
  readonly local: LocalPeer
  readonly kind: number
  readonly payload: Buffer
  readonly signal: AbortSignal
}

/** Makes the call and closes the connection. @throws Refused with the error of the other broker; Faulted('net') */
export async function callForAdmission(
  connection: Connection,
  options: AdmissionCallOptions,
): Promise<Buffer> {
  const { world, signal } = options
  const call = new AdmissionCall(connection, options)
  const abort = (): void => call.channel.destroy('this broker is closing')
  const timer = world.clock.setTimer(peerCalls.admit.timeoutMs, () =>
    call.channel.destroy('there was no response'),
  )
  if (signal.aborted) abort()
  signal.addEventListener('abort', abort)
  const outcome = await call.outcome
  signal.removeEventListener('abort', abort)
  timer.cancel()
  if (Buffer.isBuffer(outcome)) return outcome
  throw outcome
}

class AdmissionCall implements ChannelOwner {
  readonly channel: Channel
  /** Resolves when the connection is closed. */
  readonly outcome: Promise<Buffer | Refused | Faulted>
  readonly #options: AdmissionCallOptions
  readonly #dialer: Dialer
  #resolve: (outcome: Buffer | Refused | Faulted) => void = () => {}
  /** The agreed protocol version; null until the handshake is complete. */
  #version: number | null = null
  #response: Buffer | Refused | null = null

  constructor(connection: Connection, options: AdmissionCallOptions) {
    this.#options = options
    this.outcome = new Promise((resolve) => (this.#resolve = resolve))
    this.#dialer = new Dialer(options.local, anyNode, 'admission', connection.sessionKey)
    this.channel = new Channel(connection, { owner: this, clock: options.world.clock, queueBytesMax: 0 })
    this.channel.send(this.#dialer.hello())
  }

  frameReceived({ head }: ReceivedFrame): void {
    if (this.#version === null) this.#continueHandshake(head)
    else this.#responseReceived(new Reader(head), this.#version)
  }

  channelClosed(reason: string, fault: Faulted | null): void {
    this.#resolve(this.#response ?? fault ?? new Faulted('net', reason))
  }

  #continueHandshake(head: Buffer): void {
    const { local, kind, payload } = this.#options
    const { send, result } = this.#dialer.receive(head)
    for (const frame of send) this.channel.send(frame)
    if (result === null) return
    this.#version = result.version
    this.channel.frameBytesMax = local.frameBytesMax
    const writer = beginFrame(frameKinds.request)
    wire.request.encode(writer, { id: 0, kind, payload }, result.version)
    this.channel.send(endFrame(writer))
  }

  #responseReceived(reader: Reader, version: number): void {
    const kind = reader.int8('kind of frame')
    if (kind !== frameKinds.response) throw new Malformed(`frame ${kind} where a response was expected`)
    const { error, detail, payload } = wire.response.decode(reader, version)
    this.#response = error === 0 ? Buffer.from(payload) : new Refused(errorName(error), detail)
    this.channel.destroy('the response has arrived')
  }
}

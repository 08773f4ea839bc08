/**
 * Applies the limits of the Kafka listeners to HTTP connections, which bounds the guessing of passwords: a
 * connection must be admitted, and ends with its first wrong credential.
 */
import type { Socket } from 'node:net'
import type { FastifyReply } from 'fastify'
import type { HttpContext } from '../context.ts'
import type { OpenSockets } from '../open-sockets.ts'
import { HttpProblem } from '../problem.ts'

interface ConnectionState {
  /** Settles when the credentials of all earlier requests have been verified. */
  turn: Promise<unknown>
  /** The response to all further requests, once the connection is ending. */
  refusal: HttpProblem | null
}

/**
 * How long to keep reading before a close. Closing a socket with unread data resets it, and a client that is still
 * sending would lose the response.
 */
const lingerMs = 2000

export class HttpConnections {
  readonly #context: Pick<HttpContext, 'admitConnection' | 'clock'>
  readonly #sockets: OpenSockets
  readonly #states = new WeakMap<Socket, ConnectionState>()

  constructor(context: Pick<HttpContext, 'admitConnection' | 'clock'>, sockets: OpenSockets) {
    this.#context = context
    this.#sockets = sockets
  }

  /**
   * Admits the connection with its first request, so that one that only probes the broker's health is never refused.
   * @throws HttpProblem 403 or 429; 401 after wrong credentials
   */
  admit(reply: FastifyReply): void {
    const { refusal } = this.#stateOf(reply.request.socket)
    if (refusal !== null) throw this.#end(reply, refusal)
  }

  /** Verifies pipelined requests one after the other. @throws what `identify` throws, or as `admit` */
  inTurn<Identity>(reply: FastifyReply, identify: () => Promise<Identity>): Promise<Identity> {
    const { socket, headers } = reply.request
    const state = this.#stateOf(socket)
    const identity = state.turn.then(async () => {
      this.admit(reply)
      try {
        return await identify()
      } catch (error) {
        const isWrong = error instanceof HttpProblem && error.status === 401 && Boolean(headers.authorization)
        throw isWrong ? this.#end(reply, error) : error
      }
    })
    state.turn = identity.catch(() => {})
    return identity
  }

  #stateOf(socket: Socket): ConnectionState {
    const state = this.#states.get(socket) ?? { turn: Promise.resolve(), refusal: this.#open(socket) }
    this.#states.set(socket, state)
    return state
  }

  #open(socket: Socket): HttpProblem | null {
    const address = remoteAddressOf(socket)
    const admission = this.#context.admitConnection(address, this.#sockets)
    if (admission.outcome === 'kept out') return new HttpProblem(403, 'Forbidden', admission.reason)
    if (admission.outcome !== 'admitted') return new HttpProblem(429, 'Too many requests', admission.reason)
    this.#sockets.markAdmitted(socket, { address, release: admission.release })
    // Release the connection's share of the limits as soon as it ends, because the client may reconnect before the
    // socket has closed.
    for (const event of ['finish', 'close']) socket.once(event, admission.release)
    if (socket.destroyed || socket.writableFinished) admission.release()
    return null
  }

  #end(reply: FastifyReply, refusal: HttpProblem): HttpProblem {
    const { socket } = reply.request
    this.#stateOf(socket).refusal = refusal
    reply.header('connection', 'close')
    // Node's server calls `destroySoon` after the last response. Replace it with a close that lingers.
    socket.destroySoon = () => {
      const timer = this.#context.clock.setTimer(lingerMs, () => socket.destroy())
      socket.end().once('close', () => timer.cancel())
    }
    return refusal
  }
}

/** Returns the socket's peer address, never X-Forwarded-For, which any client can forge. @throws HttpProblem 400 */
export function remoteAddressOf({ remoteAddress }: Socket): string {
  if (remoteAddress === undefined)
    throw new HttpProblem(400, 'Connection closed', 'the client has disconnected')
  return remoteAddress.replace(/^::ffff:(?=\d+\.)/, '')
}

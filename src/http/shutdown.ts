/** Gives every request that is open at a shutdown a response, instead of a closed connection. */
import type { FastifyInstance, FastifyReply } from 'fastify'
import { KafkaError } from '../../client/client.ts'
import { CancellationScope } from '../../client/internal.ts'
import type { Clock } from '../io/world.ts'
import { onResponseEnd } from './response-end.ts'

export class HttpShutdown {
  /** Cancelled when the shutdown begins. For responses that would never end by themselves. */
  readonly scope: CancellationScope
  readonly #pending = new Set<FastifyReply>()

  constructor(app: FastifyInstance, clock: Clock) {
    this.scope = new CancellationScope(clock)
    app.addHook('preHandler', (_, reply, done) => {
      this.#pending.add(reply)
      onResponseEnd(reply.raw, () => this.#pending.delete(reply))
      done()
    })
  }

  begin(): void {
    this.scope.cancel(new KafkaError('BROKER_NOT_AVAILABLE', 'this broker is shutting down: connect again'))
  }

  /** Responds with an error to the requests that still wait. */
  failPending(): void {
    const message = 'this broker is shutting down; a change that was requested may or may not have been made'
    for (const reply of this.#pending) {
      if (!reply.sent && !reply.raw.headersSent) void reply.send(new KafkaError('REQUEST_TIMED_OUT', message))
    }
  }
}

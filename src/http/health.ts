/** Probes for process supervisors: live means that the event loop answers, ready that the broker serves. */
import type { FastifyInstance } from 'fastify'
import type { HttpContext } from './context.ts'

export function healthRoutes(app: FastifyInstance, { status }: HttpContext): void {
  app.get('/health/live', { schema: { tags: ['health'] } }, async () => ({ status: 'live' }))
  app.get('/health/ready', { schema: { tags: ['health'] } }, async (_, reply) => {
    const isReady = status.controllerId() !== -1
    return reply
      .code(isReady ? 200 : 503)
      .send({ status: isReady ? 'ready' : 'the cluster has no controller' })
  })
}

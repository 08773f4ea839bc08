/** Probes for process supervisors: live means that the event loop answers, ready that the broker serves. */
import type { FastifyInstance } from 'fastify'
import type { HttpContext } from './context.ts'

const options = { config: { access: 'probe' }, schema: { tags: ['health'] } } as const

export function healthRoutes(app: FastifyInstance, { status, authorizer }: HttpContext): void {
  app.get('/health/live', options, async () => ({ status: 'live' }))
  app.get('/health/ready', options, async (_, reply) => {
    if (authorizer?.isLoaded === false) return reply.code(503).send({ status: 'the ACLs are not loaded yet' })
    const isReady = status.controllerId() !== -1
    return reply
      .code(isReady ? 200 : 503)
      .send({ status: isReady ? 'ready' : 'the cluster has no controller' })
  })
}

/** Probes for process supervisors: live means that the event loop responds, ready that the broker serves. */
import type { FastifyInstance } from 'fastify'
import type { HttpContext } from './context.ts'
import { monitoringApi } from './operations/monitoring.ts'
import { serve } from './serve.ts'

export function healthRoutes(app: FastifyInstance, { status, authorizer }: HttpContext): void {
  serve(app, monitoringApi['GET /health/live'], 'probe', async () => ({ status: 'live' }))
  serve(app, monitoringApi['GET /health/ready'], 'probe', async (_, reply) => {
    if (authorizer?.isLoaded === false) return reply.code(503).send({ status: 'the ACLs are not loaded yet' })
    const isReady = status.controllerId() !== -1
    return reply
      .code(isReady ? 200 : 503)
      .send({ status: isReady ? 'ready' : 'the cluster has no controller' })
  })
}

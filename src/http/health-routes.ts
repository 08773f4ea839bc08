/**
 * The probes as routes, for the OpenAPI document. The port responds to them itself (health.ts), except when the path
 * is percent-encoded or the host name is unknown.
 */
import type { FastifyInstance } from 'fastify'
import type { HttpContext } from './context.ts'
import { readinessOf } from './health.ts'
import { monitoringApi } from './operations/monitoring.ts'
import { serve } from './serve.ts'

export function healthRoutes(app: FastifyInstance, context: HttpContext): void {
  serve(app, monitoringApi['GET /health/live'], 'probe', async () => ({ status: 'live' }))
  serve(app, monitoringApi['GET /health/ready'], 'probe', async (_, reply) => {
    const { isReady, status } = readinessOf(context)
    return reply.code(isReady ? 200 : 503).send({ status })
  })
}

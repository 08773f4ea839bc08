/** Passes the requests that name a migration through the broker's fence, like that migration's Kafka requests. */
import type { FastifyInstance } from 'fastify'
import { Refused } from '../../base/errors.ts'
import { migrationParameter } from '../../protocol/migrations.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'

export function fenceMigrationWrites(app: FastifyInstance, fence: HttpContext['migrationFence']): void {
  app.addHook('onRoute', (route) => {
    if (route.method === 'GET' || route.method === 'HEAD') return
    const { handler } = route
    route.handler = function (request, reply) {
      const id = new URLSearchParams(request.url.split('?')[1]).get(migrationParameter)
      if (id === null) return handler.call(this, request, reply)
      const write = (): unknown => {
        if (fence.isCopying(id)) return handler.call(this, request, reply)
        throw new HttpProblem(409, 'Migration has ended', 'this migration may no longer change schemas')
      }
      return fence.admit(write).catch((error: unknown) => {
        throw error instanceof Refused ? new HttpProblem(503, 'Unavailable', error.message) : error
      })
    }
  })
}

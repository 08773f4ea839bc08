/** /api/session: who the caller is, and signing in and out of the console. */
import type { FastifyInstance } from 'fastify'
import { HttpProblem } from '../problem.ts'
import { sessionApi } from '../routes/session.ts'
import { serve } from '../serve.ts'
import { callerOf } from './caller.ts'
import { parseAuthorization } from './credentials.ts'
import type { HttpPolicy } from './policy.ts'
import type { ConsoleSessions } from './sessions.ts'

export function sessionRoutes(
  app: FastifyInstance,
  { methods }: HttpPolicy,
  sessions: ConsoleSessions,
): void {
  serve(app, sessionApi['GET /api/session/methods'], 'public', async () => ({ methods }))

  serve(app, sessionApi['GET /api/session'], 'authenticated', async (request) => callerOf(request).identity)

  serve(app, sessionApi['POST /api/session'], 'authenticated', async (request, reply) => {
    const credential = parseAuthorization(request.headers.authorization)
    if (credential?.kind !== 'password' || callerOf(request).identity.method !== 'password')
      throw new HttpProblem(400, 'Invalid request', 'a session is opened with Basic authentication')
    return reply.code(201).send(sessions.open(credential))
  })

  serve(app, sessionApi['DELETE /api/session'], 'authenticated', async ({ headers }, reply) => {
    const credential = parseAuthorization(headers.authorization)
    if (credential?.kind === 'token') sessions.close(credential.token)
    return reply.code(204).send()
  })
}

/** /api/session: who the caller is, and signing in and out of the console. */
import { Type } from '@sinclair/typebox'
import type { FastifyInstance } from 'fastify'
import { IntegerOrNull } from '../admin/schemas.ts'
import { HttpProblem } from '../problem.ts'
import { callerOf } from './caller.ts'
import { parseAuthorization } from './credentials.ts'
import type { HttpPolicy } from './policy.ts'
import type { ConsoleSessions } from './sessions.ts'

const tags = ['session']
const config = { access: 'authenticated' } as const

const Methods = Type.Object({
  methods: Type.Array(Type.String(), { description: "of 'password', 'token' and 'certificate'" }),
})
const Identity = Type.Object({
  principal: Type.String(),
  method: Type.String({ description: "'password', 'token', 'certificate' or 'anonymous'" }),
  expiresAtMs: { ...IntegerOrNull, description: 'milliseconds since 1970; null: never' },
})
const NewSession = Type.Object({
  token: Type.String({ description: 'a Bearer token that only this broker accepts' }),
  expiresAtMs: Type.Integer(),
})

export function sessionRoutes(
  app: FastifyInstance,
  { methods }: HttpPolicy,
  sessions: ConsoleSessions,
): void {
  app.get(
    '/api/session/methods',
    { config: { access: 'public' }, schema: { tags, response: { 200: Methods } } },
    async () => ({ methods }),
  )

  app.get(
    '/api/session',
    { config, schema: { tags, response: { 200: Identity } } },
    async (request) => callerOf(request).identity,
  )

  app.post(
    '/api/session',
    { config, schema: { tags, response: { 201: NewSession } } },
    async (request, reply) => {
      const credential = parseAuthorization(request.headers.authorization)
      if (credential?.kind !== 'password' || callerOf(request).identity.method !== 'password')
        throw new HttpProblem(400, 'Invalid request', 'a session is opened with Basic authentication')
      return reply.code(201).send(sessions.open(credential))
    },
  )

  app.delete('/api/session', { config, schema: { tags } }, async ({ headers }, reply) => {
    const credential = parseAuthorization(headers.authorization)
    if (credential?.kind === 'token') sessions.close(credential.token)
    return reply.code(204).send()
  })
}

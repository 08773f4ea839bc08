/** /api/users: SCRAM users. Kafka has a credential for each mechanism; these routes give them all one password. */
import type { FastifyInstance } from 'fastify'
import type { Admin, ScramUser } from '../../../client/client.ts'
import { describeUser, setPassword } from '../../operations/users.ts'
import { callerOf } from '../access/caller.ts'
import { needsAdministrator } from '../access/route-access.ts'
import { HttpProblem } from '../problem.ts'
import { securityApi } from '../routes/security.ts'
import { serve } from '../serve.ts'
import { readerOf } from './leaders.ts'
import { pageByText } from './paging.ts'

export function userRoutes(app: FastifyInstance): void {
  serve(app, securityApi['GET /api/users'], needsAdministrator('Describe'), async (request) =>
    pageByText(await readerOf(request).describeUserScramCredentials(), ({ user }) => user, request.query),
  )

  serve(app, securityApi['POST /api/users'], needsAdministrator('Alter'), async (request, reply) => {
    const { user, ...change } = request.body
    const admin = callerOf(request).client.admin()
    const found = await describeUser(admin, user)
    if (found.credentials.length > 0)
      throw new HttpProblem(409, 'User exists', `user '${user}' already exists`, 'DUPLICATE_RESOURCE')
    await setPassword(admin, found, change)
    return reply.code(204).send()
  })

  serve(app, securityApi['PUT /api/users/:user'], needsAdministrator('Alter'), async (request, reply) => {
    const admin = callerOf(request).client.admin()
    await setPassword(admin, await existingUser(admin, request.params.user), request.body)
    return reply.code(204).send()
  })

  serve(app, securityApi['DELETE /api/users/:user'], needsAdministrator('Alter'), async (request, reply) => {
    const admin = callerOf(request).client.admin()
    const { user, credentials } = await existingUser(admin, request.params.user)
    for (const { mechanism } of credentials) await admin.deleteScramCredential({ user, mechanism })
    return reply.code(204).send()
  })
}

async function existingUser(admin: Admin, name: string): Promise<ScramUser> {
  const user = await describeUser(admin, name)
  if (user.credentials.length > 0) return user
  throw new HttpProblem(404, 'Unknown user', `there is no SCRAM user '${name}'`, 'RESOURCE_NOT_FOUND')
}

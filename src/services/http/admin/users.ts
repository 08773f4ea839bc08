/** /api/users: SCRAM users. Kafka has a credential for each mechanism; these routes give them all one password. */
import type { FastifyInstance } from 'fastify'
import { type Admin, KafkaError, type ScramUser } from '../../../../client/client.ts'
import { scramMechanismNames } from '../../../protocol/scram.ts'
import { callerOf } from '../access/caller.ts'
import { needsAdministrator } from '../access/route-access.ts'
import type { RequestTo } from '../operations/all.ts'
import { securityApi } from '../operations/security.ts'
import { HttpProblem } from '../problem.ts'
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
    if ((await findUser(admin, user)) !== undefined)
      throw new HttpProblem(409, 'User exists', `user '${user}' already exists`, 'DUPLICATE_RESOURCE')
    await replaceCredentials(
      admin,
      { user, credentials: [] },
      { mechanisms: [...scramMechanismNames], ...change },
    )
    return reply.code(204).send()
  })

  serve(app, securityApi['PUT /api/users/:user'], needsAdministrator('Alter'), async (request, reply) => {
    const admin = callerOf(request).client.admin()
    await replaceCredentials(admin, await existingUser(admin, request.params.user), request.body)
    return reply.code(204).send()
  })

  serve(app, securityApi['DELETE /api/users/:user'], needsAdministrator('Alter'), async (request, reply) => {
    const admin = callerOf(request).client.admin()
    const { user, credentials } = await existingUser(admin, request.params.user)
    for (const { mechanism } of credentials) await admin.deleteScramCredential({ user, mechanism })
    return reply.code(204).send()
  })
}

async function findUser(admin: Admin, name: string): Promise<ScramUser | undefined> {
  try {
    return (await admin.describeUserScramCredentials([name]))[0]
  } catch (error) {
    if (error instanceof KafkaError && error.code === 'RESOURCE_NOT_FOUND') return undefined
    throw error
  }
}

async function existingUser(admin: Admin, name: string): Promise<ScramUser> {
  const user = await findUser(admin, name)
  if (user !== undefined) return user
  throw new HttpProblem(404, 'Unknown user', `there is no SCRAM user '${name}'`, 'RESOURCE_NOT_FOUND')
}

/** Kafka changes one credential of a user at a time. Deletions come last, so that a failure locks nobody out. */
async function replaceCredentials(
  admin: Admin,
  { user, credentials }: ScramUser,
  change: RequestTo<'PUT /api/users/:user'>['body'],
): Promise<void> {
  const before = new Map(credentials.map(({ mechanism, iterations }) => [mechanism, iterations]))
  const { password, mechanisms = [...before.keys()] } = change
  for (const mechanism of mechanisms) {
    const iterations = change.iterations ?? before.get(mechanism)
    await admin.setScramCredential({ user, mechanism, password, iterations })
  }
  for (const mechanism of before.keys())
    if (!mechanisms.includes(mechanism)) await admin.deleteScramCredential({ user, mechanism })
}

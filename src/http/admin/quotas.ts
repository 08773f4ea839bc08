/** /api/quotas: the quotas of users, client ids and IP addresses. */
import type { FastifyInstance } from 'fastify'
import type { EntityQuotas } from '../../../client/client.ts'
import { callerOf } from '../access/caller.ts'
import { needsAdministrator } from '../access/route-access.ts'
import { securityApi } from '../routes/security.ts'
import { serve } from '../serve.ts'
import { readerOf } from './leaders.ts'
import { pageByText } from './paging.ts'

const namesOf = ({ entity }: EntityQuotas): string => Object.values(entity).join(' ')

export function quotaRoutes(app: FastifyInstance): void {
  serve(app, securityApi['GET /api/quotas'], needsAdministrator('DescribeConfigs'), async (request) =>
    pageByText(await readerOf(request).describeClientQuotas(), namesOf, request.query),
  )

  serve(app, securityApi['PATCH /api/quotas'], needsAdministrator('AlterConfigs'), async (request, reply) => {
    const { entity, quotas } = request.body
    await callerOf(request).client.admin().alterClientQuotas(entity, quotas)
    return reply.code(204).send()
  })
}

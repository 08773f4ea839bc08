/** /api/acls: access control lists. */
import type { FastifyInstance } from 'fastify'
import { addAcls } from '../../operations/add-acls.ts'
import type { Acl } from '../../protocol/acl.ts'
import { callerOf } from '../access/caller.ts'
import { needsAdministrator } from '../access/route-access.ts'
import { HttpProblem } from '../problem.ts'
import { securityApi } from '../routes/security.ts'
import { serve } from '../serve.ts'
import { readerOf } from './leaders.ts'
import { pageByText } from './paging.ts'

const textOf = (acl: Acl): string =>
  `${acl.principal} ${acl.resourceType} ${acl.resourceName} ${acl.patternType} ${acl.permissionType} ${acl.operation} ${acl.host}`

export function aclRoutes(app: FastifyInstance): void {
  serve(app, securityApi['GET /api/acls'], needsAdministrator('Describe'), async (request) =>
    pageByText(await readerOf(request).describeAcls(), textOf, request.query),
  )

  serve(app, securityApi['POST /api/acls'], needsAdministrator('Alter'), async (request, reply) => {
    await addAcls(callerOf(request).client.admin(), request.body)
    return reply.code(204).send()
  })

  serve(app, securityApi['DELETE /api/acls'], needsAdministrator('Alter'), async (request, reply) => {
    const acl = { ...request.query }
    const admin = callerOf(request).client.admin()
    // DeleteAcls takes a filter. Even one with all fields matches every spelling of its host.
    const hosts = (await admin.describeAcls(acl)).map(({ host }) => host)
    if (!hosts.includes(acl.host))
      throw new HttpProblem(404, 'Unknown ACL', 'no ACL has exactly these fields')
    if (hosts.length > 1) {
      const detail = `this ACL exists for ${hosts.join(' and ')}, which are one address: delete them together with 'lograft acl remove'`
      throw new HttpProblem(409, 'Ambiguous ACL', detail)
    }
    await admin.deleteAcls([acl])
    return reply.code(204).send()
  })
}

/** Tells a caller which routes would refuse it, by the access that they declare and the authorizer that enforces it. */
import type { FastifyInstance, RouteOptions } from 'fastify'
import { onCluster } from '../../protocol/acl.ts'
import type { HttpRoute } from '../routes/all.ts'
import { sessionApi } from '../routes/session.ts'
import { serve } from '../serve.ts'
import { mayAdminister } from './administrators.ts'
import { callerOf, type HttpCaller } from './caller.ts'
import { type PathParams, permissionText, type RouteAccess } from './route-access.ts'
import type { HttpExposure } from './security.ts'

const resourceParams = ['topic', 'group', 'queue', 'subject'] as const

/** To be called before any route that needs a permission is added. */
export function rightsRoute(app: FastifyInstance, exposure: HttpExposure): void {
  const routes: Pick<RouteOptions, 'method' | 'url' | 'config'>[] = []
  app.addHook('onRoute', (route) => void routes.push(route))

  serve(app, sessionApi['GET /api/session/rights'], 'authenticated', async (request) => {
    const caller = callerOf(request)
    const { query } = request
    const unnamed = resourceParams.filter((name) => query[name] === undefined)
    const denied: Record<string, string> = deniedCreations(caller)
    for (const { method, url, config } of routes) {
      if (method === 'HEAD' || unnamed.some((name) => url.includes(`:${name}`))) continue
      const needed = missingFor(caller, config?.access, query)
      if (needed !== null) denied[`${String(method)} ${url}`] = needed
    }
    return { hasAuthorizer: caller.isSubjectToAcls, denied }
  })

  function missingFor(
    caller: HttpCaller,
    access: RouteAccess | undefined,
    params: PathParams,
  ): string | null {
    if (access === undefined || typeof access === 'string') return null
    const permission = typeof access === 'function' ? access(params) : access.administrator
    if (!caller.may(permission)) return permissionText(permission)
    return typeof access === 'function' || mayAdminister(caller.identity, exposure)
      ? null
      : 'the credentials of a user of a Kafka listener'
  }
}

/** A new topic or subject has no name yet, so its creation is denied only if no name would be allowed. */
function deniedCreations(caller: HttpCaller): Partial<Record<HttpRoute, string>> {
  const mayCreateTopic = caller.may(onCluster('Create')) || caller.mayOnSomeTopic('Create')
  return {
    ...(!mayCreateTopic && {
      'POST /api/topics': 'Create on a topic or on the cluster',
      'POST /api/queues': 'Create on a topic or on the cluster',
    }),
    ...(!caller.mayOnSomeTopic('Write') && { 'POST /subjects/:subject/versions': 'Write on a topic' }),
  }
}

/** Checks every request against the access that its route declares, before its body is read. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { HttpProblem } from '../problem.ts'
import { requireAdministrator } from './administrators.ts'
import { type CallerEnvironment, HttpCaller, refuseWhileFenced, setCaller } from './caller.ts'
import { type HttpConnections, remoteAddressOf } from './connections.ts'
import { protectiveHeaders, refuseCrossSite } from './cross-site.ts'
import type { HttpPolicy } from './policy.ts'
import type { PathParams } from './route-access.ts'
import type { HttpSecurity } from './security.ts'

/** To be called before any route is added. */
export function guard(
  app: FastifyInstance,
  { policy, exposure }: Pick<HttpSecurity, 'policy' | 'exposure'>,
  environment: CallerEnvironment,
  connections: HttpConnections,
): void {
  // Check that all routes declare their access only at `onReady`, because a plugin's routes get it from a later hook.
  const routes: { url: string; config?: { access?: unknown } }[] = []
  app.addHook('onRoute', (route) => void routes.push(route))
  app.addHook('onReady', async () => {
    const undeclared = routes.splice(0).find(({ config }) => config?.access === undefined)
    if (undeclared !== undefined) throw new Error(`the route ${undeclared.url} does not declare its access`)
  })

  app.addHook('onRequest', async (request, reply) => {
    reply.headers(protectiveHeaders)
    refuseForeignHost(request, policy)
    // The default applies only to unknown paths, because every route declares its access.
    const { access = 'authenticated' } = request.routeOptions.config
    if (access === 'probe') return
    connections.admit(reply)
    if (policy.closedBecause !== null) {
      const detail = `only the health probes are served: ${policy.closedBecause}`
      throw new HttpProblem(403, 'HTTP access is not configured', detail)
    }
    refuseCrossSite(request)
    // Operators need the metrics to diagnose a fenced broker.
    if (request.routeOptions.url !== '/metrics') refuseWhileFenced(environment)
    if (access === 'public') return
    const caller = await authenticate(request, reply)
    setCaller(request, caller)
    if (environment.authorizer()?.isLoaded === false)
      throw new HttpProblem(503, 'Starting', 'this broker has not loaded the ACLs yet: try again')
    if (typeof access === 'function') caller.require(access(request.params as PathParams))
    if (typeof access === 'object') {
      caller.require(access.administrator)
      requireAdministrator(caller.identity, exposure)
    }
  })

  async function authenticate(request: FastifyRequest, reply: FastifyReply): Promise<HttpCaller> {
    const address = remoteAddressOf(request.socket)
    try {
      const identify = () => environment.authentication.identify(request.raw, address)
      return new HttpCaller(environment, reply, await connections.inTurn(reply, identify), address)
    } catch (error) {
      if (error instanceof HttpProblem && error.status === 401)
        reply.header('www-authenticate', challengesOf(request, policy))
      throw error
    }
  }
}

function refuseForeignHost({ headers: { host } }: FastifyRequest, { hostNames }: HttpPolicy): void {
  if (hostNames === null || hostNames.accepts(host)) return
  throw new HttpProblem(
    403,
    'Unknown host name',
    `without authentication, this broker does not respond to the host name '${host}': add it to lograft.http.allowed.hosts`,
  )
}

/** Returns the challenges of a 401, at least one. The console gets no Basic, which would open the browser's dialog. */
function challengesOf({ headers }: FastifyRequest, { methods }: HttpPolicy): string[] {
  const offersBasic = methods.includes('password') && headers['x-requested-with'] === undefined
  return [
    ...(offersBasic ? ['Basic realm="lograft", charset="UTF-8"'] : []),
    ...(methods.includes('token') || !offersBasic ? ['Bearer realm="lograft"'] : []),
  ]
}

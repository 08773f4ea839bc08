/** Everything that the HTTP port serves. Loaded with the first request, see http-port.ts. */
import type { RequestListener } from 'node:http'
import swagger from '@fastify/swagger'
import fastify from 'fastify'
import { brokerPrincipal, type RequestOrigin } from '../base/request-origin.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { GatewayClient } from '../gateway/gateway-client.ts'
import { nextTurn } from '../io/waiting.ts'
import { HttpAuthentication } from './access/authentication.ts'
import { HttpConnections } from './access/connections.ts'
import { guard } from './access/guard.ts'
import { needsCluster } from './access/route-access.ts'
import type { HttpSecurity } from './access/security.ts'
import { sessionRoutes } from './access/session-routes.ts'
import { clusterRoutes } from './admin/cluster.ts'
import { groupRoutes } from './admin/groups.ts'
import { retentionRoutes } from './admin/retention.ts'
import { statsRoutes } from './admin/stats.ts'
import { topicRoutes } from './admin/topics.ts'
import { CallerClients } from './caller-clients.ts'
import { consoleRoutes } from './console.ts'
import type { HttpContext } from './context.ts'
import { healthRoutes } from './health-routes.ts'
import { parseJsonBodies } from './json-body.ts'
import { metricsScraper } from './metrics/metrics.ts'
import type { OpenSockets } from './open-sockets.ts'
import { openApiOptions } from './openapi.ts'
import { monitoringApi } from './operations/monitoring.ts'
import { pathParameterLengthMax } from './operations/schemas.ts'
import { answerWithProblems, problemOf, sendProblem } from './problem.ts'
import { produceRoute } from './records/produce-route.ts'
import { readRoutes } from './records/read-routes.ts'
import { withoutContextPath } from './registry/context-paths.ts'
import { registryRoutes } from './registry/routes.ts'
import { routeCompilers } from './route-compilers.ts'
import { serve } from './serve.ts'
import { HttpShutdown } from './shutdown.ts'
import { validationError } from './validation-errors.ts'

const bodyBytesMax = 16 * 1024 * 1024

/** Confluent's Java client ends some paths with a slash. The console's files are served by their exact paths. */
const withoutTrailingSlash = (url: string): string =>
  url.startsWith('/console/') ? url : url.replace(/^([^?]+)\/(?=\?|$)/, '$1')

/** A base URL that ends with a slash doubles the first one of every path. */
const withOneLeadingSlash = (url: string): string => url.replace(/^\/+/, '/')

export interface HttpApplication {
  readonly listener: RequestListener
  readonly shutdown: HttpShutdown
  close(): Promise<void>
}

export async function httpApplication(
  context: HttpContext,
  security: HttpSecurity,
  gateway: Gateway,
  sockets: OpenSockets,
): Promise<HttpApplication> {
  const app = fastify({
    bodyLimit: bodyBytesMax,
    routerOptions: { maxParamLength: pathParameterLengthMax },
    rewriteUrl: ({ url = '/' }) => withoutContextPath(withoutTrailingSlash(withOneLeadingSlash(url))),
    frameworkErrors: (error, _, reply) => void sendProblem(reply, problemOf(error)),
    // Fastify's default removes unknown fields in silence, and turns null into 0: see scalar-conversion.ts.
    ajv: { customOptions: { removeAdditional: false, coerceTypes: false, verbose: true } },
    schemaErrorFormatter: validationError,
    schemaController: { compilersFactory: routeCompilers },
  })
  const { clock, authorizer, onEvent } = context
  const { policy } = security
  const newClient = (origin: RequestOrigin): GatewayClient =>
    new GatewayClient(gateway, { origin, clientId: 'lograft-http', event: 'http.client', onEvent })
  const clients = new CallerClients(clock, newClient)
  // Metrics and totals cover all topics, whichever of them their reader may describe.
  const brokerClient = newClient({
    listener: 'HTTP',
    principal: brokerPrincipal(gateway.nodeId),
    address: '127.0.0.1',
  })
  const authentication = new HttpAuthentication(context, security)
  guard(app, policy, { clock, authorizer, authentication, clients }, new HttpConnections(context, sockets))
  await app.register(swagger, openApiOptions(policy))
  await nextTurn(clock)
  parseJsonBodies(app)
  answerWithProblems(app, onEvent)
  const shutdown = new HttpShutdown(app, clock)
  serve(app, monitoringApi['GET /api/openapi.json'], 'authenticated', async () => app.swagger())
  healthRoutes(app, context)
  sessionRoutes(app, policy, authentication.sessions)
  const scrape = metricsScraper(context, brokerClient)
  serve(app, monitoringApi['GET /metrics'], needsCluster('Describe'), async (_, reply) =>
    reply.type('text/plain; version=0.0.4; charset=utf-8').send(await scrape()),
  )
  clusterRoutes(app, context)
  statsRoutes(app, context, brokerClient)
  topicRoutes(app, context)
  retentionRoutes(app, context, brokerClient)
  readRoutes(app, context, shutdown.scope)
  await produceRoute(app, context, gateway.topics)
  groupRoutes(app, context)
  registryRoutes(app, context)
  await nextTurn(clock)
  await consoleRoutes(app)
  await nextTurn(clock)
  await app.ready()
  return {
    listener: (request, response) => app.routing(request, response),
    shutdown,
    close: async () => {
      await app.close()
      await Promise.all([clients.close(), brokerClient.close()])
    },
  }
}

/** Everything that the HTTP port serves. Loaded with the first request, see http-port.ts. */

import type { RequestListener } from 'node:http'
import swagger from '@fastify/swagger'
import type { FastifyInstance } from 'fastify'
import fastify from 'fastify'
import { messageOf } from '../base/errors.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { decodeText } from '../io/text-encoding.ts'
import { HttpAuthentication } from './access/authentication.ts'
import { HttpConnections } from './access/connections.ts'
import { guard } from './access/guard.ts'
import { rightsRoute } from './access/rights-route.ts'
import { needsCluster } from './access/route-access.ts'
import type { HttpSecurity } from './access/security.ts'
import { sessionRoutes } from './access/session-routes.ts'
import { aclRoutes } from './admin/acls.ts'
import { brokerRoutes } from './admin/brokers.ts'
import { clusterRoutes } from './admin/cluster.ts'
import { groupRoutes } from './admin/groups.ts'
import { queueRoutes } from './admin/queues.ts'
import { quotaRoutes } from './admin/quotas.ts'
import { retentionRoutes } from './admin/retention.ts'
import { snapshotRoutes } from './admin/snapshots.ts'
import { statsRoutes } from './admin/stats.ts'
import { topicRoutes } from './admin/topics.ts'
import { userRoutes } from './admin/users.ts'
import { newBrokerClient, newHttpClient } from './broker-client.ts'
import { CallerClients } from './caller-clients.ts'
import { consoleRoutes } from './console.ts'
import type { HttpContext } from './context.ts'
import { readinessOf } from './health.ts'
import { loadingPauses } from './loading-pauses.ts'
import { hostExposition } from './metrics/host-metrics.ts'
import { metricsScraper } from './metrics/metrics.ts'
import type { OpenSockets } from './open-sockets.ts'
import { openApiOptions } from './openapi.ts'
import { HttpProblem, problemOf, respondWithProblems, sendProblem } from './problem.ts'
import { produceRoute } from './records/produce-route.ts'
import { readRoutes } from './records/read-routes.ts'
import { withoutContextPath } from './registry/context-paths.ts'
import { registryRoutes } from './registry/routes.ts'
import { logHttpRequest } from './request-log.ts'
import { routeCompilers, validationError } from './route-compilers.ts'
import { monitoringApi } from './routes/monitoring.ts'
import { pathParameterLengthMax } from './routes/schemas.ts'
import { serve } from './serve.ts'
import { HttpShutdown } from './shutdown.ts'

const bodyBytesMax = 16 * 1024 * 1024

/** Confluent's Java client ends some paths with a slash. The console's files are served by their exact paths. */
const withoutTrailingSlash = (url: string): string =>
  url.startsWith('/console/') ? url : url.replace(/^([^?]+)\/(?=\?|$)/, '$1')

/** Removes the doubled first slash that a client sends when its base URL ends with one. */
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
  const pause = loadingPauses(context.clock)
  const app = fastify({
    bodyLimit: bodyBytesMax,
    routerOptions: { maxParamLength: pathParameterLengthMax },
    rewriteUrl: ({ url = '/' }) => withoutContextPath(withoutTrailingSlash(withOneLeadingSlash(url))),
    frameworkErrors: (error, _, reply) => void sendProblem(reply, problemOf(error)),
    // Turn off Fastify's defaults, which drop unknown fields silently and turn null into 0 (scalar-conversion.ts).
    ajv: {
      customOptions: {
        removeAdditional: false,
        coerceTypes: false,
        verbose: true,
        keywords: ['x-unit'],
        // The schemas are constants, and compiling the meta-schema to check them would stall the event loop.
        validateSchema: false,
        // This pass lengthens the turn that compiles a route, and V8 optimizes the code anyway.
        code: { optimize: false },
      },
    },
    schemaErrorFormatter: validationError,
    schemaController: { compilersFactory: routeCompilers(context.clock) },
  })
  const { clock, status, onEvent } = context
  const { policy } = security
  const clients = new CallerClients(clock, (origin) => newHttpClient(gateway, context, origin))
  const brokerClient = newBrokerClient(gateway, context)
  const authentication = new HttpAuthentication(context, security)
  guard(
    app,
    security,
    { clock, authorizer: () => context.authorizer, status, authentication, clients },
    new HttpConnections(context, sockets),
  )
  await pause()
  await app.register(swagger, openApiOptions(policy))
  await pause()
  parseJsonBodies(app)
  respondWithProblems(app, onEvent)
  const shutdown = new HttpShutdown(app, clock)
  serve(app, monitoringApi['GET /api/openapi.json'], 'authenticated', async () => app.swagger())
  healthRoutes(app, context)
  sessionRoutes(app, policy, authentication.sessions)
  rightsRoute(app, security.exposure)
  const { host } = context
  const scrape = host
    ? async () => hostExposition(await host.scrape())
    : metricsScraper(context, brokerClient)
  serve(app, monitoringApi['GET /metrics'], needsCluster('Describe'), async (_, reply) =>
    reply.type('text/plain; version=0.0.4; charset=utf-8').send(await scrape()),
  )
  clusterRoutes(app, context)
  brokerRoutes(app, context)
  statsRoutes(app, context, brokerClient)
  topicRoutes(app, context)
  retentionRoutes(app, context, brokerClient)
  snapshotRoutes(app)
  readRoutes(app, context, shutdown.scope)
  await produceRoute(app, context, gateway.topics)
  groupRoutes(app, context)
  queueRoutes(app)
  userRoutes(app)
  aclRoutes(app)
  quotaRoutes(app)
  registryRoutes(app, context)
  await pause()
  consoleRoutes(app)
  await app.ready()
  await pause()
  return {
    listener: (request, response) => {
      if (security.exposure.settings.get('lograft.http.request.log'))
        logHttpRequest(context, request, response)
      app.routing(request, response)
    },
    shutdown,
    close: async () => {
      await app.close()
      await Promise.all([clients.close(), brokerClient.close()])
    },
  }
}

/**
 * The probes as routes, for the OpenAPI document. The port responds to them itself (health.ts), except when the path
 * is percent-encoded or the host name is unknown.
 */
function healthRoutes(app: FastifyInstance, context: HttpContext): void {
  serve(app, monitoringApi['GET /health/live'], 'probe', async () => ({ status: 'live' }))
  serve(app, monitoringApi['GET /health/ready'], 'probe', async (_, reply) => {
    const { isReady, status } = readinessOf(context)
    return reply.code(isReady ? 200 : 503).send({ status })
  })
}

/** Clients of schema registries have a JSON type of their own. Java's names it even where it sends no body. */
const mediaTypes = ['application/json', /^application\/[\w.-]+\+json/]

/** Parses JSON bodies as people and clients send them. */
function parseJsonBodies(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'ignore')
  for (const type of mediaTypes) {
    app.addContentTypeParser(type, { parseAs: 'buffer' }, (request, body: Buffer, done) => {
      let text: string
      try {
        text = decodeText(body)
      } catch (error) {
        return done(new HttpProblem(400, 'Invalid request', `the body cannot be read: ${messageOf(error)}`))
      }
      if (text === '') done(null)
      else void parse(request, text, done)
    })
  }
}

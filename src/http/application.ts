/** Everything that the HTTP port serves. Loaded with the first request, see http-port.ts. */
import type { RequestListener } from 'node:http'
import swagger from '@fastify/swagger'
import fastify from 'fastify'
import { nextTurn } from '../io/waiting.ts'
import { markNumbers } from '../registry/json-text.ts'
import { RegisteredValues } from '../registry/registered-values.ts'
import { guard } from './access.ts'
import { clusterRoutes } from './admin/cluster.ts'
import { groupRoutes } from './admin/groups.ts'
import { hasJsonValues } from './admin/record-json.ts'
import { recordRoutes } from './admin/records.ts'
import { retentionRoutes } from './admin/retention.ts'
import { topicRoutes } from './admin/topics.ts'
import { consoleRoutes } from './console.ts'
import type { HttpContext } from './context.ts'
import { healthRoutes } from './health.ts'
import { metricsText } from './metrics/metrics.ts'
import { answerWithProblems } from './problem.ts'
import { registryRoutes } from './registry/routes.ts'
import { routeCompilers } from './route-compilers.ts'
import { HttpShutdown } from './shutdown.ts'

const bodyBytesMax = 16 * 1024 * 1024

export interface HttpApplication {
  readonly listener: RequestListener
  readonly shutdown: HttpShutdown
  close(): Promise<void>
}

/** `token`: what clients must send; null where none is needed. */
export async function httpApplication(context: HttpContext, token: string | null): Promise<HttpApplication> {
  const app = fastify({
    bodyLimit: bodyBytesMax,
    routerOptions: { maxParamLength: 1000 },
    // Fastify's default removes unknown fields in silence.
    ajv: { customOptions: { removeAdditional: false, coerceTypes: true } },
    schemaController: { compilersFactory: routeCompilers },
  })
  // OpenAPI 3.1, made from the schemas of the routes.
  await app.register(swagger, {
    openapi: { openapi: '3.1.0', info: { title: 'lograft', version: '1' } },
  })
  const { clock, schemas } = context
  await nextTurn(clock)
  // Clients of schema registries have a JSON type of their own. Java's names it even where it sends no body.
  const parse = app.getDefaultJsonParser('error', 'ignore')
  for (const type of ['application/json', /^application\/[\w.-]+\+json/]) {
    app.addContentTypeParser(type, { parseAs: 'string' }, (request, body: string, done) =>
      body === '' ? done(null) : parse(request, hasJsonValues(request) ? markNumbers(body) : body, done),
    )
  }
  answerWithProblems(app, context.onEvent)
  guard(app, token)
  const shutdown = new HttpShutdown(app, clock)
  app.get('/api/openapi.json', { schema: { hide: true } }, async () => app.swagger())
  healthRoutes(app, context)
  app.get('/metrics', { schema: { hide: true } }, async (_, reply) =>
    reply.type('text/plain; version=0.0.4; charset=utf-8').send(await metricsText(context)),
  )
  clusterRoutes(app, context)
  topicRoutes(app, context)
  retentionRoutes(app, context)
  recordRoutes(app, context, new RegisteredValues(schemas), shutdown.scope)
  groupRoutes(app, context)
  registryRoutes(app, schemas)
  await nextTurn(clock)
  await consoleRoutes(app)
  await nextTurn(clock)
  await app.ready()
  return {
    listener: (request, response) => app.routing(request, response),
    shutdown,
    close: () => app.close(),
  }
}

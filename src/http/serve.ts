/** Serves a declared route. */
import type { FastifyInstance, FastifyReply, FastifyRequest, RouteHandlerMethod } from 'fastify'
import type { RouteAccess } from './access/route-access.ts'
import { HttpProblem } from './problem.ts'
import type { DeclaredRoute, RequestPart, ResponseBody } from './routes/route.ts'
import { strict } from './routes/schemas.ts'
import { tolerate } from './tolerance.ts'

declare module 'fastify' {
  interface FastifyContextConfig {
    operation?: DeclaredRoute
  }
}

export type RouteRequest<Declared extends DeclaredRoute> = FastifyRequest<{
  Params: RequestPart<Declared, 'params'>
  Querystring: RequestPart<Declared, 'query'>
  Headers: RequestPart<Declared, 'headers'>
  Body: RequestPart<Declared, 'body'>
}>

type Immutable<T> = unknown extends T ? T : { readonly [Key in keyof T]: Immutable<T[Key]> }

/** A handler that writes the response itself returns the reply. */
type Result<Declared extends DeclaredRoute> = Immutable<ResponseBody<Declared>> | FastifyReply

const noQuery = strict({})
const unexpectedBodyBytesMax = 64 * 1024

export function serve<Declared extends DeclaredRoute>(
  app: FastifyInstance,
  operation: Declared,
  access: RouteAccess,
  handler: (request: RouteRequest<Declared>, reply: FastifyReply) => Promise<Result<Declared>>,
): void {
  const { method, path, params, query = noQuery, headers, body, responses } = operation
  const withBody = Object.entries(responses).filter(([, schema]) => schema !== null)
  app.route({
    method,
    url: path,
    config: { access, operation },
    schema: {
      querystring: query,
      ...(params && { params }),
      ...(headers && { headers }),
      ...(body && !operation.isBodyRaw && { body }),
      response: Object.fromEntries(withBody),
    },
    ...(operation.bodyBytesMax !== undefined && { bodyLimit: operation.bodyBytesMax }),
    ...(body === undefined && { preValidation: rejectBody, bodyLimit: unexpectedBodyBytesMax }),
    ...(operation.isTolerant && {
      preValidation: async (request: FastifyRequest) => tolerate(operation, request),
    }),
    handler: handler as RouteHandlerMethod,
  })
}

/**
 * Rejects a body, so that `{"dryRun":true}` on a DELETE is not ignored. An empty object passes: some clients always
 * send one.
 */
async function rejectBody({ body, method, routeOptions }: FastifyRequest): Promise<void> {
  if (Object.keys(body ?? {}).length === 0) return
  throw new HttpProblem(400, 'Invalid request', `${method} ${routeOptions.url} does not accept a body`)
}

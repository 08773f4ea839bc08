/** The OpenAPI 3.1 document, built from the declared operations and their access. */
import { STATUS_CODES } from 'node:http'
import type { SwaggerOptions } from '@fastify/swagger'
import type { FastifySchema } from 'fastify'
import { type TSchema, type TSchemaOptions, Type } from 'typebox'
import type { HttpPolicy } from './access/policy.ts'
import { permissionText, type RouteAccess } from './access/route-access.ts'
import type { DeclaredRoute } from './routes/route.ts'
import { ProblemDocument } from './routes/schemas.ts'

const securitySchemes = {
  password: { type: 'http', scheme: 'basic', description: 'A user of SASL/PLAIN or SCRAM.' },
  token: {
    type: 'http',
    scheme: 'bearer',
    description: 'An OAUTHBEARER token, the token in lograft.http.token.file, or that of POST /api/session.',
  },
  certificate: {
    type: 'mutualTLS',
    description: 'A client certificate, where ssl.client.auth asks for one.',
  },
} as const

/** The subject must not end in `-value`, which its access declaration would remove. */
const placeholders = {
  topic: '{topic}',
  queue: '{queue}',
  group: '{group}',
  subject: '{subject} without its -key or -value suffix',
}

export function openApiOptions({ methods, allowsAnonymous }: HttpPolicy): SwaggerOptions {
  const security = [...methods.map((method) => ({ [method]: [] })), ...(allowsAnonymous ? [{}] : [])]
  return {
    openapi: {
      openapi: '3.1.0',
      info: { title: 'lograft', version: '1' },
      // The plugin's types lack mutualTLS, which came with OpenAPI 3.1.
      components: {
        securitySchemes: securitySchemes as never,
        schemas: { Problem: ProblemDocument as object },
      },
      security,
    },
    transform: ({ schema, url, route: { config } }) => ({
      url,
      schema: config?.operation === undefined ? schema : documented(config.operation, config.access),
    }),
  }
}

function documented(operation: DeclaredRoute, access: RouteAccess | undefined): FastifySchema {
  const { id, summary, tag, params, query, headers, body, alsoAccepts } = operation
  const description = [operation.description, accessText(access)].filter(Boolean).join(' ')
  return {
    operationId: id,
    summary,
    tags: [tag],
    ...(description !== '' && { description }),
    ...((access === 'probe' || access === 'public') && { security: [] }),
    ...(params && { params }),
    ...(query && { querystring: withOptionalDefaults(query) }),
    ...(headers && { headers }),
    ...(body && { body: contentOf({ 'application/json': withOptionalDefaults(body), ...alsoAccepts }) }),
    response: { ...errorResponses(operation, access), ...declaredResponses(operation) },
  }
}

function accessText(access: RouteAccess | undefined): string {
  if (access === 'per resource') return 'Each resource is authorized by its own ACLs.'
  if (typeof access === 'object')
    return `Needs ${permissionText(access.administrator)}, and is restricted for callers whom only HTTP admits.`
  return typeof access === 'function' ? `Needs ${permissionText(access(placeholders))}.` : ''
}

/** Documents fields with a default as optional. They are declared as required, because a handler always sees them. */
function withOptionalDefaults(schema: TSchema): TSchema {
  const { required, properties } = schema as {
    required?: string[]
    properties?: Record<string, TSchemaOptions>
  }
  if (required === undefined) return schema
  return { ...schema, required: required.filter((name) => properties?.[name]?.default === undefined) }
}

const contentOf = (schemas: Readonly<Record<string, TSchema>>) => ({
  content: Object.fromEntries(Object.entries(schemas).map(([mediaType, schema]) => [mediaType, { schema }])),
})

function responseOf(status: number, schemas: Readonly<Record<string, TSchema>>): [number, object] {
  const body = Object.keys(schemas).length === 0 ? { type: 'null' } : contentOf(schemas)
  return [status, { description: STATUS_CODES[status], ...body }]
}

function declaredResponses({ responses, alsoProduces }: DeclaredRoute): object {
  const entries = Object.entries(responses).map(([status, schema]) =>
    responseOf(Number(status), {
      ...(schema && { 'application/json': schema }),
      ...(status === '200' && alsoProduces),
    }),
  )
  return Object.fromEntries(entries)
}

function errorResponses(
  { method, params, errors = [], errorBody }: DeclaredRoute,
  access: RouteAccess | undefined,
): object {
  const statuses = [
    // Validation, the check of the Host header, the limit on headers, and a bug.
    ...[400, 403, 431, 500],
    ...(params === undefined ? [] : [414]),
    ...(method === 'GET' ? [] : [413, 415]),
    // Authentication, quotas, and brokers that are unavailable or time out.
    ...(access === 'probe' || access === 'public' ? [] : [401, 429, 503, 504]),
    ...errors,
  ]
  // The port rejects a malformed path before it knows the operation, so a problem document is always possible.
  const bodies = {
    ...(errorBody && { 'application/json': errorBody, 'application/vnd.schemaregistry.v1+json': errorBody }),
    'application/problem+json': Type.Ref('#/components/schemas/Problem'),
  }
  return Object.fromEntries(statuses.map((status) => responseOf(status, bodies)))
}

/** The OpenAPI 3.1 document, built from the schemas and the declared access of the routes. */
import type { SwaggerOptions } from '@fastify/swagger'
import type { FastifySchema } from 'fastify'
import type { HttpPolicy } from './access/policy.ts'
import { permissionText, type RouteAccess } from './access/route-access.ts'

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

const placeholders = { topic: '{topic}', group: '{group}', subject: '{subject} without -key or -value' }

export function openApiOptions({ methods, allowsAnonymous }: HttpPolicy): SwaggerOptions {
  const security = [...methods.map((method) => ({ [method]: [] })), ...(allowsAnonymous ? [{}] : [])]
  return {
    openapi: {
      openapi: '3.1.0',
      info: { title: 'lograft', version: '1' },
      // The plugin's types lack mutualTLS, which came with OpenAPI 3.1.
      components: { securitySchemes: securitySchemes as never },
      security,
    },
    transform: ({ schema, url, route }) => ({
      url,
      schema: { ...schema, ...described(route.config?.access) },
    }),
  }
}

function described(access: RouteAccess | undefined): FastifySchema {
  if (access === 'probe' || access === 'public') return { security: [] }
  if (access === 'per resource') return { description: 'Each resource is authorized by its own ACLs.' }
  if (typeof access !== 'function') return {}
  return { description: `Needs ${permissionText(access(placeholders))}.` }
}

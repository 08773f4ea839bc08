/**
 * The REST API of Confluent's schema registry.
 * @source https://docs.confluent.io/platform/current/schema-registry/develop/api.html
 */

import type { FastifyInstance } from 'fastify'
import { RegistryError } from '../../registry/errors.ts'
import { registryMediaType } from '../routes/registry-schemas.ts'
import { omitFieldsForEarlierJavaClients } from './earlier-java-clients.ts'
import { registryErrorOf, sendRegistryError } from './error-response.ts'
import { fenceMigrationWrites } from './migration-writes.ts'
import type { RegistryContext } from './registry-call.ts'
import { schemaRoutes } from './schema-routes.ts'
import { settingRoutes } from './setting-routes.ts'
import { subjectRoutes } from './subject-routes.ts'

/** The limit on a body: it fits the largest schema fully escaped, and can still be parsed on the event loop. */
const bodyBytesMax = 4 * 1024 * 1024

export function registryRoutes(root: FastifyInstance, context: RegistryContext): void {
  // Register the routes in a Fastify scope of their own, so that only their errors get the registry's format.
  void root.register(async (app) => {
    app.setErrorHandler((error, _, reply) => {
      const known = registryErrorOf(error)
      if (known === null) throw error
      return sendRegistryError(reply, known)
    })
    app.addHook('onRoute', (route) => {
      route.bodyLimit = bodyBytesMax
    })
    app.addHook('preHandler', async (_, reply) => void reply.type(registryMediaType))
    omitFieldsForEarlierJavaClients(app)
    fenceMigrationWrites(app, context.migrationFence)
    subjectRoutes(app, context)
    schemaRoutes(app, context)
    settingRoutes(app, context)
    // Reject requests for encryption keys. A serializer with an encryption rule shows this message and writes nothing.
    app.all('/dek-registry/*', { config: { access: 'authenticated' }, schema: { hide: true } }, () => {
      throw new RegistryError(
        404,
        'This registry stores no encryption keys: the DEK Registry API is not supported',
      )
    })
  })
}

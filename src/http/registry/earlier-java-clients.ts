/**
 * Java clients such as Confluent's 5.5 fail on a field that they do not know. Confluent's registry sends newer fields
 * only to clients that ask for them with a header. lograft sends them to all others too.
 */
import type { FastifyInstance, FastifyRequest } from 'fastify'

const versionFields = ['guid', 'ts', 'deleted']

const newerFields: Readonly<Record<string, readonly string[]>> = {
  'POST /subjects/:subject/versions': ['version', 'guid'],
  'POST /subjects/:subject': versionFields,
  'GET /subjects/:subject/versions/:version': versionFields,
  'GET /schemas/ids/:id': [...versionFields, 'subject', 'version', 'id'],
}

/**
 * Recognizes these clients, which send no name of their own, by `Pragma`: unlike most users of HttpURLConnection, they
 * turn its cache off, which adds that header.
 */
const isEarlierJavaClient = ({ headers }: FastifyRequest): boolean =>
  headers['user-agent']?.startsWith('Java/') === true &&
  headers.pragma === 'no-cache' &&
  headers['content-type']?.startsWith('application/vnd.schemaregistry') === true &&
  headers['confluent-accept-unknown-properties'] !== 'true'

export function omitFieldsForEarlierJavaClients(app: FastifyInstance): void {
  app.addHook('preSerialization', async (request, reply, body: object) => {
    const { method, path } = request.routeOptions.config.operation ?? {}
    const omitted = newerFields[`${method} ${path}`]
    // Keep all fields when a registration has added metadata or rules: clients that support those need the version.
    const isCompleted = method === 'POST' && 'schema' in body && !('subject' in body)
    if (omitted !== undefined && !isCompleted && isEarlierJavaClient(request)) {
      const known = Object.entries(body).filter(([name]) => !omitted.includes(name))
      void reply.serializer(() => JSON.stringify(Object.fromEntries(known)))
    }
    return body
  })
}

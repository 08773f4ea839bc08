/**
 * The paths of Confluent's schema registry, at the root, where its clients expect them.
 * @source https://docs.confluent.io/platform/current/schema-registry/develop/api.html
 */
import { type Static, type TSchema, Type } from '@sinclair/typebox'
import type { FastifyInstance, FastifyRequest, RouteHandlerMethod } from 'fastify'
import { KafkaError } from '../../../client/client.ts'
import { RegistryError, schemaNotFound, storeFailed, subjectNotFound } from '../../registry/errors.ts'
import * as registry from '../../registry/registry.ts'
import { loadSchemaType, schemaTypes } from '../../registry/schema-type.ts'
import type { RegistryState, StoredSchema } from '../../registry/state.ts'
import type { SchemaStore } from '../../registry/store.ts'
import { IntegerOrNull, StringOrNull } from '../admin/schemas.ts'
import { HttpProblem } from '../problem.ts'
import { sendRegistryError } from './error-response.ts'
import { configRoutes, modeRoutes } from './setting-routes.ts'

const Reference = Type.Object({ name: Type.String(), subject: Type.String(), version: Type.Integer() })
/**
 * What a record of the registry's topic can hold. Larger ones would also hold up the broker while they are
 * read.
 */
const schemaCharactersMax = 1_000_000

const SchemaRequest = Type.Object({
  schema: Type.String({ maxLength: schemaCharactersMax }),
  schemaType: Type.Optional(StringOrNull),
  references: Type.Optional(Type.Union([Type.Array(Reference), Type.Null()])),
  id: Type.Optional(IntegerOrNull),
  version: Type.Optional(IntegerOrNull),
})
const Flags = Type.Object({
  deleted: Type.Boolean({ default: false }),
  permanent: Type.Boolean({ default: false }),
  verbose: Type.Boolean({ default: false }),
  normalize: Type.Boolean({ default: false }),
  defaultToGlobal: Type.Boolean({ default: false }),
  subjectPrefix: Type.String({ default: '' }),
  latestOnly: Type.Boolean({ default: false }),
  offset: Type.Integer({ minimum: 0, default: 0 }),
  limit: Type.Integer({ default: -1, description: 'negative: all' }),
  format: Type.String({ default: '' }),
})
type Flags = Static<typeof Flags>
const Params = Type.Object({
  subject: Type.Optional(Type.String({ minLength: 1 })),
  version: Type.Optional(Type.String()),
  id: Type.Optional(Type.String()),
})

interface Asked {
  readonly subject: string
  readonly version: string
  readonly id: number
  readonly flags: Flags
  readonly body: never
}

const schemaTags = ['schema registry']

export function registryRoutes(
  root: FastifyInstance,
  store: Pick<SchemaStore, 'read' | 'readForId' | 'write'>,
): void {
  // A scope of its own: errors have the registry's form here.
  void root.register(async (app) => {
    app.setErrorHandler((error, _, reply) => {
      if (error instanceof RegistryError) return sendRegistryError(reply, error)
      // Clients take 409 for an incompatible schema, and other codes below 500 for their own mistake.
      if (error instanceof KafkaError) return sendRegistryError(reply, storeFailed(error, error.message))
      const { statusCode = 500, message } = error as { statusCode?: number; message: string }
      if (error instanceof HttpProblem || statusCode >= 500) throw error
      return sendRegistryError(reply, new RegistryError(statusCode === 400 ? 42201 : statusCode, message))
    })

    // Java takes booleans in any case, and Python's client sends `True`.
    app.addHook('preValidation', async ({ query }) => {
      const given = query as Record<string, unknown>
      for (const [name, { type }] of Object.entries(Flags.properties)) {
        const value = given[name]
        if (type === 'boolean' && typeof value === 'string') given[name] = value.toLowerCase()
      }
    })

    type Method = 'GET' | 'POST' | 'PUT' | 'DELETE'
    const route = (
      method: Method,
      url: string,
      body: TSchema | null,
      answer: (asked: Asked) => unknown,
      write: (answer: unknown) => string = JSON.stringify,
    ): void => {
      const schema = {
        tags: schemaTags,
        params: Params,
        querystring: Flags,
        ...(body === null ? {} : { body }),
      }
      const handler: RouteHandlerMethod = async (request, reply) => {
        reply.type('application/vnd.schemaregistry.v1+json')
        return write(await answer(askedOf(request)))
      }
      app.route({ method, url, schema, handler })
    }

    route('GET', '/subjects', null, async ({ flags }) => page(subjectsOf(await store.read(), flags), flags))
    route('POST', '/subjects/:subject', SchemaRequest, async ({ subject, body, flags }) => {
      const request = requestOf(body, flags)
      const type = await loadSchemaType(request.schemaType)
      return described(registry.lookUp(await store.read(), type, subject, request, flags.deleted))
    })
    route('DELETE', '/subjects/:subject', null, ({ subject, flags }) =>
      store.write((state) => registry.deleteSubject(state, subject, flags.permanent)),
    )
    route('GET', '/subjects/:subject/versions', null, async ({ subject, flags }) => {
      const versions = (await store.read()).versions(subject, flags.deleted)
      if (versions.length === 0) throw subjectNotFound(subject)
      return page(versions, flags).map(({ version }) => version)
    })
    route('POST', '/subjects/:subject/versions', SchemaRequest, async ({ subject, body, flags }) => {
      const request = requestOf(body, flags)
      const type = await loadSchemaType(request.schemaType)
      return store.write((state) => registry.register(state, type, subject, request))
    })
    const version = '/subjects/:subject/versions/:version'
    const inFormat = async (state: RegistryState, stored: StoredSchema, format: string) => {
      const type = await loadSchemaType(stored.schemaType)
      return { ...stored, schema: registry.schemaText(state, type, stored, format) }
    }
    route('GET', version, null, async ({ subject, version, flags }) => {
      const state = await store.read()
      const stored = registry.versionOf(state, subject, version, flags.deleted)
      return described(await inFormat(state, stored, flags.format))
    })
    const schemaOfVersion = async ({ subject, version }: Asked) =>
      registry.versionOf(await store.read(), subject, version).schema
    route('GET', `${version}/schema`, null, schemaOfVersion, String)
    route('GET', `${version}/referencedby`, null, async ({ subject, version }) => {
      const state = await store.read()
      return registry.referencesTo(state, registry.versionOf(state, subject, version)).map(({ id }) => id)
    })
    route('DELETE', version, null, ({ subject, version, flags }) =>
      store.write((state) => registry.deleteVersion(state, subject, version, flags.permanent)),
    )

    route('GET', '/schemas', null, async ({ flags }) => {
      const state = await store.read()
      const versions = subjectsOf(state, flags).map((subject) => state.versions(subject, flags.deleted))
      return page(
        versions.flatMap((all) => (flags.latestOnly ? all.slice(-1) : all)),
        flags,
      ).map(described)
    })
    route('GET', '/schemas/types', null, () => schemaTypes)
    route('GET', '/schemas/ids/:id', null, async ({ id, flags }) => {
      const state = await store.readForId(id)
      const { schema, schemaType, references } = await inFormat(state, byId(state, id), flags.format)
      return { schema, ...optional({ schemaType, references }) }
    })
    route(
      'GET',
      '/schemas/ids/:id/schema',
      null,
      async ({ id }) => byId(await store.readForId(id), id).schema,
      String,
    )
    route('GET', '/schemas/ids/:id/subjects', null, async ({ id, flags }) =>
      users(await store.read(), id, flags).map(({ subject }) => subject),
    )
    route('GET', '/schemas/ids/:id/versions', null, async ({ id, flags }) =>
      users(await store.read(), id, flags).map(({ subject, version }) => ({ subject, version })),
    )
    // Confluent's clients ask for no context by default: their context.name.strategy is NullContextNameStrategy.
    route('GET', '/contexts', null, () => ['.'])
    app.all('/contexts/*', { schema: { hide: true } }, () => {
      throw new RegistryError(
        404,
        'Schema contexts are not supported: use the address without /contexts/NAME',
      )
    })

    configRoutes(route, store)
    modeRoutes(route, store)

    const test = async ({ subject, body, flags }: Asked, against: 'all' | string): Promise<unknown> => {
      const state = await store.read()
      // Pipelines ask before the first version is registered, too.
      const isFirst = against === 'latest' && state.versions(subject).length === 0
      const versions =
        against === 'all' || isFirst ? state.versions(subject) : [registry.versionOf(state, subject, against)]
      const request = requestOf(body, flags)
      const type = await loadSchemaType(request.schemaType)
      const messages = registry.compatibilityProblems(state, type, subject, request, versions)
      return { is_compatible: messages.length === 0, ...(flags.verbose ? { messages } : {}) }
    }
    route('POST', '/compatibility/subjects/:subject/versions', SchemaRequest, (asked) => test(asked, 'all'))
    route('POST', '/compatibility/subjects/:subject/versions/:version', SchemaRequest, (asked) =>
      test(asked, asked.version),
    )
  })
}

function askedOf({ params, query, body }: FastifyRequest): Asked {
  const { subject = '', version = '', id = '0' } = params as Static<typeof Params>
  return { subject, version, id: Number(id), flags: query as Flags, body: body as never }
}

/** Some clients send null where others send nothing. */
function requestOf(
  { schema, schemaType, references, id, version }: Static<typeof SchemaRequest>,
  { normalize }: Flags,
): registry.SchemaRequest {
  return {
    schema,
    schemaType: schemaType?.toUpperCase() ?? 'AVRO',
    references: references ?? [],
    normalize,
    imported: typeof id === 'number' && id >= 0 ? { id, version: version ?? 0 } : null,
  }
}

function byId(state: RegistryState, id: number): StoredSchema {
  const found = state.byId(id)
  if (found === undefined) throw schemaNotFound(id)
  return found
}

function users(state: RegistryState, id: number, flags: Flags): StoredSchema[] {
  byId(state, id)
  const all = state.all().filter((schema) => schema.id === id && (flags.deleted || !schema.deleted))
  return page(all, flags)
}

const page = <Item>(items: readonly Item[], { offset, limit }: Flags): Item[] =>
  items.slice(offset, limit < 0 ? undefined : offset + limit)

/** The prefix `:*:`, with which Confluent's command line asks, stands for subjects of all contexts. */
function subjectsOf(state: RegistryState, { deleted, subjectPrefix }: Flags): string[] {
  const isAnywhere = subjectPrefix.startsWith(':*:')
  const prefix = isAnywhere ? subjectPrefix.slice(3) : subjectPrefix
  return state
    .subjects(deleted)
    .filter((subject) => (isAnywhere ? subject.replace(/^:\.[^:]*:/, '') : subject).startsWith(prefix))
}

function described({ subject, version, id, schema, schemaType, references }: StoredSchema) {
  return { subject, version, id, ...optional({ schemaType, references }), schema }
}

/** What says nothing is left out, as older clients expect. */
function optional({ schemaType, references }: Pick<StoredSchema, 'schemaType' | 'references'>) {
  return {
    ...(schemaType === 'AVRO' ? {} : { schemaType }),
    ...(references.length === 0 ? {} : { references }),
  }
}

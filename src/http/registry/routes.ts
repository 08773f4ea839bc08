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
import type { RegistryRecord, RegistryState, StoredSchema } from '../../registry/state.ts'
import type { SchemaStore } from '../../registry/store.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import type { RouteAccess } from '../access/route-access.ts'
import { IntegerOrNull, StringOrNull } from '../operations/schemas.ts'
import { HttpProblem } from '../problem.ts'
import { sendRegistryError } from './error-response.ts'
import { configRoutes, modeRoutes } from './setting-routes.ts'
import {
  mayDescribeSubject,
  mayReadSubject,
  needsSchemaRead,
  needsSubject,
  requireReferences,
  requireSchemaId,
} from './subject-access.ts'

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
  readonly caller: HttpCaller
  /** As `SchemaStore.write`, and audits a change under the caller's principal. */
  readonly write: SchemaStore['write']
  readonly subject: string
  readonly version: string
  readonly id: number
  readonly flags: Flags
  readonly body: never
}

/** Their error codes are 40101, 40301 and 42901, as with Confluent. */
const accessStatuses = [401, 403, 429]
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
      if (error instanceof HttpProblem && accessStatuses.includes(error.status))
        return sendRegistryError(reply, new RegistryError(error.status * 100 + 1, error.detail))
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
      access: RouteAccess,
      body: TSchema | null,
      answer: (asked: Asked) => unknown,
      serialize: (answer: unknown) => string = JSON.stringify,
    ): void => {
      const schema = {
        tags: schemaTags,
        params: Params,
        querystring: Flags,
        ...(body === null ? {} : { body }),
      }
      const handler: RouteHandlerMethod = async (request, reply) => {
        reply.type('application/vnd.schemaregistry.v1+json')
        return serialize(await answer(askedOf(request, store)))
      }
      app.route({ method, url, config: { access }, schema, handler })
    }

    route('GET', '/subjects', 'per resource', null, async ({ caller, flags }) => {
      const subjects = subjectsOf(await store.read(), flags)
      return page(
        subjects.filter((subject) => mayDescribeSubject(caller, subject)),
        flags,
      )
    })
    route(
      'POST',
      '/subjects/:subject',
      needsSchemaRead,
      SchemaRequest,
      async ({ caller, subject, body, flags }) => {
        const request = requestOf(body, flags)
        const type = await loadSchemaType(request.schemaType)
        const state = await store.read()
        requireReferences(caller, state, request.references)
        return described(registry.lookUp(state, type, subject, request, flags.deleted))
      },
    )
    route('DELETE', '/subjects/:subject', needsSubject('Delete'), null, ({ caller, write, subject, flags }) =>
      write((state) =>
        registry.deleteSubject(state, subject, flags.permanent, (by) => mayDescribeSubject(caller, by)),
      ),
    )
    const versions = '/subjects/:subject/versions'
    route('GET', versions, needsSubject('Describe'), null, async ({ subject, flags }) => {
      const found = (await store.read()).versions(subject, flags.deleted)
      if (found.length === 0) throw subjectNotFound(subject)
      return page(found, flags).map(({ version }) => version)
    })
    route(
      'POST',
      versions,
      needsSubject('Write'),
      SchemaRequest,
      async ({ caller, write, subject, body, flags }) => {
        const request = requestOf(body, flags)
        const type = await loadSchemaType(request.schemaType)
        return write((state) => {
          requireReferences(caller, state, request.references)
          return registry.register(state, type, subject, request)
        })
      },
    )
    const version = `${versions}/:version`
    const inFormat = async (state: RegistryState, stored: StoredSchema, format: string) => {
      const type = await loadSchemaType(stored.schemaType)
      return { ...stored, schema: registry.schemaText(state, type, stored, format) }
    }
    route('GET', version, needsSchemaRead, null, async ({ subject, version, flags }) => {
      const state = await store.read()
      const stored = registry.versionOf(state, subject, version, flags.deleted)
      return described(await inFormat(state, stored, flags.format))
    })
    const schemaOfVersion = async ({ subject, version }: Asked) =>
      registry.versionOf(await store.read(), subject, version).schema
    route('GET', `${version}/schema`, needsSchemaRead, null, schemaOfVersion, String)
    route(
      'GET',
      `${version}/referencedby`,
      needsSubject('Describe'),
      null,
      async ({ caller, subject, version }) => {
        const state = await store.read()
        return registry
          .referencesTo(state, registry.versionOf(state, subject, version))
          .filter((by) => mayDescribeSubject(caller, by.subject))
          .map(({ id }) => id)
      },
    )
    route('DELETE', version, needsSubject('Delete'), null, ({ caller, write, subject, version, flags }) =>
      write((state) =>
        registry.deleteVersion(state, subject, version, flags.permanent, (by) =>
          mayDescribeSubject(caller, by),
        ),
      ),
    )

    route('GET', '/schemas', 'per resource', null, async ({ caller, flags }) => {
      const state = await store.read()
      const readable = subjectsOf(state, flags)
        .filter((subject) => mayReadSubject(caller, subject))
        .map((subject) => state.versions(subject, flags.deleted))
      return page(
        readable.flatMap((all) => (flags.latestOnly ? all.slice(-1) : all)),
        flags,
      ).map(described)
    })
    route('GET', '/schemas/types', 'authenticated', null, () => schemaTypes)
    const readById = async (asked: Asked): Promise<RegistryState> => {
      const state = await store.readForId(asked.id)
      // The subject through which the caller may read a known id may be newer than this broker's last read.
      return state.withId(asked.id).some(({ subject }) => mayReadSubject(asked.caller, subject))
        ? state
        : await store.read()
    }
    route('GET', '/schemas/ids/:id', 'per resource', null, async (asked) => {
      const state = await readById(asked)
      const { schema, schemaType, references } = await inFormat(state, byId(state, asked), asked.flags.format)
      return { schema, ...optional({ schemaType, references }) }
    })
    const schemaOfId = async (asked: Asked) => byId(await readById(asked), asked).schema
    route('GET', '/schemas/ids/:id/schema', 'per resource', null, schemaOfId, String)
    route('GET', '/schemas/ids/:id/subjects', 'per resource', null, async (asked) =>
      users(await store.read(), asked).map(({ subject }) => subject),
    )
    route('GET', '/schemas/ids/:id/versions', 'per resource', null, async (asked) =>
      users(await store.read(), asked).map(({ subject, version }) => ({ subject, version })),
    )
    // Confluent's clients ask for no context by default: their context.name.strategy is NullContextNameStrategy.
    route('GET', '/contexts', 'authenticated', null, () => ['.'])
    app.all('/contexts/*', { config: { access: 'authenticated' }, schema: { hide: true } }, () => {
      throw new RegistryError(
        404,
        'Schema contexts are not supported: use the address without /contexts/NAME',
      )
    })

    configRoutes(route, store)
    modeRoutes(route, store)

    const test = async (
      { caller, subject, body, flags }: Asked,
      against: 'all' | string,
    ): Promise<unknown> => {
      const state = await store.read()
      // Pipelines ask before the first version is registered, too.
      const isFirst = against === 'latest' && state.versions(subject).length === 0
      const compared =
        against === 'all' || isFirst ? state.versions(subject) : [registry.versionOf(state, subject, against)]
      const request = requestOf(body, flags)
      const type = await loadSchemaType(request.schemaType)
      requireReferences(caller, state, request.references)
      const messages = registry.compatibilityProblems(state, type, subject, request, compared)
      return { is_compatible: messages.length === 0, ...(flags.verbose ? { messages } : {}) }
    }
    route('POST', `/compatibility${versions}`, needsSchemaRead, SchemaRequest, (asked) => test(asked, 'all'))
    route('POST', `/compatibility${version}`, needsSchemaRead, SchemaRequest, (asked) =>
      test(asked, asked.version),
    )
  })
}

function askedOf(request: FastifyRequest, store: Pick<SchemaStore, 'write'>): Asked {
  const { params, query, body } = request
  const { subject = '', version = '', id = '0' } = params as Static<typeof Params>
  const caller = callerOf(request)
  const write: SchemaStore['write'] = async (decide) => {
    const { records, reply } = await store.write((state) => {
      const decision = decide(state)
      return { ...decision, reply: decision }
    })
    if (records.length > 0) caller.audit({ records: records.map(auditedPartOf) })
    return reply
  }
  return { caller, write, subject, version, id: Number(id), flags: query as Flags, body: body as never }
}

/** The text of a schema may have a megabyte, and its id identifies it. */
const auditedPartOf = ({ key, value }: RegistryRecord) => ({
  ...key,
  value: value === null ? null : { ...value, schema: undefined },
})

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

function byId(state: RegistryState, { caller, id }: Asked): StoredSchema {
  requireSchemaId(caller, state, id)
  const found = state.byId(id)
  if (found === undefined) throw schemaNotFound(id)
  return found
}

function users(state: RegistryState, asked: Asked): StoredSchema[] {
  const { caller, id, flags } = asked
  byId(state, asked)
  const all = state.withId(id).filter(({ deleted }) => flags.deleted || !deleted)
  return page(
    all.filter(({ subject }) => mayDescribeSubject(caller, subject)),
    flags,
  )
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

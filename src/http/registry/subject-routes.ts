/** /subjects and /compatibility. */
import type { FastifyInstance } from 'fastify'
import { testCompatibility } from '../../registry/compatibility.ts'
import { contractText } from '../../registry/contract.ts'
import { deleteSubject, deleteVersion } from '../../registry/deletion.ts'
import { RegistryError, schemaNotFound, subjectNotFound } from '../../registry/errors.ts'
import {
  type DeletionFilter,
  isListed,
  listSubjects,
  versionInAnyContext,
  versionOf,
} from '../../registry/queries.ts'
import { register } from '../../registry/registration.ts'
import { lookUp } from '../../registry/schema-request.ts'
import { subjectApi as api } from '../routes/registry.ts'
import { type RouteRequest, serve } from '../serve.ts'
import { RegistryCall, type RegistryContext } from './registry-call.ts'
import {
  contentJson,
  paged,
  registrationOf,
  schemaRequestOf,
  sendText,
  versionJson,
  wantsQualified,
} from './schema-json.ts'
import { mayDescribeSubject, needsSchemaRead, needsSubject, requireForNamesake } from './subject-access.ts'

const filterOf = (query: DeletionFilter & { deleted_only: boolean }): DeletionFilter => ({
  deleted: query.deleted,
  deletedOnly: query.deletedOnly || query.deleted_only,
})

export function subjectRoutes(app: FastifyInstance, context: RegistryContext): void {
  listingRoutes(app, context)
  versionRoutes(app, context)
  changeRoutes(app, context)
  compatibilityRoutes(app, context)
}

function listingRoutes(app: FastifyInstance, context: RegistryContext): void {
  serve(app, api['GET /subjects'], 'per resource', (request) => {
    const [call, { query }] = [new RegistryCall(context, request), request]
    return call.read(({ state }) => {
      const subjects = listSubjects(state, query.subjectPrefix, filterOf(query))
      return paged(
        subjects.filter((subject) => mayDescribeSubject(call.caller, subject)),
        query,
      )
    })
  })

  serve(app, api['GET /subjects/:subject/versions'], needsSubject('Describe'), (request) => {
    const [call, filter] = [new RegistryCall(context, request), filterOf(request.query)]
    return call.read(({ state }) => {
      const subject = call.subject(state)
      const all = state.versions(subject, filter.deleted || filter.deletedOnly)
      if (all.length === 0) throw subjectNotFound(subject)
      const listed = request.query.deletedAsNegative
        ? state.versions(subject, true).map(({ version, deleted }) => (deleted ? -version : version))
        : all.filter(({ deleted }) => isListed(deleted, filter)).map(({ version }) => version)
      return paged(listed, request.query)
    })
  })

  serve(
    app,
    api['GET /subjects/:subject/versions/:version/referencedby'],
    needsSubject('Describe'),
    (request) => {
      const [call, { query, params }] = [new RegistryCall(context, request), request]
      return call.read(({ state, access }) => {
        const ids = state
          .referrersOf(
            versionOf(
              state,
              call.subject(state),
              params.version,
              query.deleted || /^\d/.test(params.version),
            ),
          )
          .filter(({ subject, deleted }) => (query.deleted || !deleted) && access.mayDescribe(subject))
          .map(({ id }) => id)
        return paged(
          [...new Set(ids)].sort((a, b) => a - b),
          query,
        )
      })
    },
  )
}

function versionRoutes(app: FastifyInstance, context: RegistryContext): void {
  serve(app, api['GET /subjects/:subject/versions/:version'], needsSchemaRead, async (request) => {
    const [call, { query, params }] = [new RegistryCall(context, request), request]
    const state = await context.schemas.read()
    const stored = versionInAnyContext(state, call.subject(state), params.version, query.deleted)
    return {
      ...versionJson(stored, wantsQualified(query)),
      schema: await call.textOf(state, stored, query.format),
    }
  })

  serve(
    app,
    api['GET /subjects/:subject/versions/:version/schema'],
    needsSchemaRead,
    async (request, reply) => {
      const [call, { query, params }] = [new RegistryCall(context, request), request]
      const state = await context.schemas.read()
      const stored = versionInAnyContext(state, call.subject(state), params.version, query.deleted)
      return sendText(reply, stored, await call.textOf(state, stored, query.format))
    },
  )

  serve(app, api['GET /subjects/:subject/metadata'], needsSchemaRead, async (request) => {
    const [call, { query }] = [new RegistryCall(context, request), request]
    const { key: keys = [], value: values = [] } = query
    if (keys.length !== values.length) throw new RegistryError(42201, 'Each key needs one value')
    const state = await context.schemas.read()
    const subject = call.subject(state)
    const versions = state.versions(subject, query.deleted)
    const stored = versions.findLast(({ metadata }) =>
      keys.every((key, at) => metadata?.properties?.[key] === values[at]),
    )
    if (stored === undefined) throw versions.length === 0 ? subjectNotFound(subject) : schemaNotFound()
    return {
      ...versionJson(stored, wantsQualified(query)),
      schema: await call.textOf(state, stored, query.format),
    }
  })

  serve(app, api['POST /subjects/:subject'], needsSchemaRead, async (request) => {
    const [call, { query }] = [new RegistryCall(context, request), request]
    const wanted = schemaRequestOf(request.body, query.normalize)
    const { state, stored } = await call.read((view) => ({
      state: view.state,
      stored: lookUp(view, call.subject(view.state), wanted, query.deleted),
    }))
    return { ...versionJson(stored), schema: await call.textOf(state, stored, query.format) }
  })
}

function changeRoutes(app: FastifyInstance, context: RegistryContext): void {
  serve(app, api['POST /subjects/:subject/versions'], needsSubject('Write'), async (request) => {
    const [call, { query }] = [new RegistryCall(context, request), request]
    const wanted = registrationOf(request.body, query, context.clock.now())
    const { state, stored } = await call.write((view) => {
      // Forcing needs the permission to change the config, because it has the effect of the compatibility level NONE.
      if (query.force) call.resolve(view.state, call.named(view.state), needsSubject('AlterConfigs'))
      const subject = call.subject(view.state)
      requireForNamesake(call.caller, view.state, subject)
      const { records, reply } = register(view, subject, wanted)
      return { records, reply: { state: view.state, stored: reply } }
    })
    const { id, version, guid } = stored
    const isAsSent = wanted.schema !== null && contractText(wanted) === contractText(stored)
    if (isAsSent && query.format === '') return { id, version, guid }
    // Return the schema as it was sent: clients cache the response, so a Protobuf descriptor must not become text.
    const schema =
      (query.format === '' ? wanted.schema : null) ?? (await call.textOf(state, stored, query.format))
    return { id, version, guid, ...contentJson(stored), schema }
  })

  serve(app, api['DELETE /subjects/:subject'], needsSubject('Delete'), (request) => {
    const call = new RegistryCall(context, request)
    return call.write((view) => deleteSubject(view, call.subject(view.state), request.query.permanent))
  })

  serve(app, api['DELETE /subjects/:subject/versions/:version'], needsSubject('Delete'), (request) => {
    const [call, { query, params }] = [new RegistryCall(context, request), request]
    return call.write((view) =>
      deleteVersion(view, call.subject(view.state), params.version, query.permanent),
    )
  })
}

function compatibilityRoutes(app: FastifyInstance, context: RegistryContext): void {
  const withAll = api['POST /compatibility/subjects/:subject/versions']
  const test = async (request: RouteRequest<typeof withAll>, version: string | null) => {
    const [call, { verbose, normalize }] = [new RegistryCall(context, request), request.query]
    const wanted = schemaRequestOf(request.body, normalize)
    const messages = await call
      .read((view) => testCompatibility(view, call.subject(view.state), version, wanted))
      .catch((error: unknown) => {
        if (verbose && error instanceof RegistryError && error.errorCode === 42201) return [error.message]
        throw error
      })
    return { is_compatible: messages.length === 0, ...(verbose && { messages }) }
  }
  serve(app, withAll, needsSchemaRead, (request) => test(request, null))
  serve(app, api['POST /compatibility/subjects/:subject/versions/:version'], needsSchemaRead, (request) =>
    test(request, request.params.version),
  )
}

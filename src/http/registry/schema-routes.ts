/** /schemas: by id, by GUID, and in bulk. */
import { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import { rulesOf } from '../../formats/schema-rules.ts'
import { nextTurn } from '../../io/waiting.ts'
import { schemaNotFound } from '../../registry/errors.ts'
import { aliasesByTarget, listSubjects } from '../../registry/queries.ts'
import type { RegistryState } from '../../registry/state.ts'
import type { StoredSchema } from '../../registry/stored-schema.ts'
import { defaultContext, isContext } from '../../registry/subject-names.ts'
import { schemaTypes } from '../../registry/supported-types.ts'
import { callerOf, type HttpCaller } from '../access/caller.ts'
import { schemaApi as api } from '../routes/registry.ts'
import { type RouteRequest, serve } from '../serve.ts'
import { RegistryCall, type RegistryContext } from './registry-call.ts'
import { paged, sendText, versionJson, wantsQualified } from './schema-json.ts'
import { mayDescribeSubject, mayReadSubject, needsSubject, readableHolder } from './subject-access.ts'

export function schemaRoutes(app: FastifyInstance, context: RegistryContext): void {
  serve(app, api['GET /schemas/types'], 'authenticated', async () => schemaTypes)
  serve(app, api['GET /schemas'], 'per resource', async (request, reply) => {
    const listed = listSchemas(await context.schemas.read(), callerOf(request), request.query)
    return reply.send(Readable.from(jsonChunks(context, listed), { objectMode: false }))
  })
  idRoutes(app, context)
  guidRoutes(app, context)
}

interface ListedSchema {
  readonly stored: StoredSchema
  readonly aliases: readonly string[]
}

function listSchemas(
  state: RegistryState,
  caller: HttpCaller,
  query: RouteRequest<(typeof api)['GET /schemas']>['query'],
): ListedSchema[] {
  const { subjectPrefix, deleted, latestOnly, ruleType } = query
  const aliases = query.aliases ? aliasesByTarget(state, subjectPrefix) : new Map<string, string[]>()
  const visibleAliases = (subject: string) =>
    aliases.get(subject)?.filter((alias) => mayDescribeSubject(caller, alias)) ?? []
  const subjects = new Set([
    ...listSubjects(state, subjectPrefix, { deleted, deletedOnly: false }),
    ...[...aliases.keys()].filter((target) => visibleAliases(target).length > 0),
  ])
  const versions = [...subjects]
    .sort()
    .filter((subject) => mayReadSubject(caller, subject))
    .flatMap((subject) => state.versions(subject, deleted).slice(latestOnly ? -1 : 0))
    .filter(({ ruleSet }) => ruleType === '' || rulesOf(ruleSet).some(({ type }) => type === ruleType))
  return paged(versions, query).map((stored) => ({ stored, aliases: visibleAliases(stored.subject) }))
}

const chunkCharacters = 256 * 1024

/** The list may hold the whole registry, so it is serialized over many turns of the event loop. */
async function* jsonChunks(
  { clock }: RegistryContext,
  listed: readonly ListedSchema[],
): AsyncGenerator<string> {
  let chunk = '['
  for (const [at, { stored, aliases }] of listed.entries()) {
    chunk +=
      (at === 0 ? '' : ',') +
      JSON.stringify({ ...versionJson(stored), ...(aliases.length > 0 && { aliases }) })
    if (chunk.length < chunkCharacters) continue
    yield chunk
    chunk = ''
    await nextTurn(clock)
  }
  yield `${chunk}]`
}

interface IdRequest {
  readonly params: { readonly id: string }
  readonly query: { readonly subject: string }
}

const idOf = ({ params }: IdRequest): number => (/^\d+$/.test(params.id) ? Number(params.id) : Number.NaN)

/** The versions that have the id: first that of the subject in the request, then those that are not deleted. */
function holdersOf(state: RegistryState, request: IdRequest): StoredSchema[] {
  const found = state.findId(idOf(request), request.query.subject)
  if (found === undefined) return []
  const all = state.withId(found.id, found.idContext)
  return [...(request.query.subject === '' ? [] : [found]), ...all.filter(({ deleted }) => !deleted), ...all]
}

/**
 * Finds a version with the id. A subject in the query needs Describe, as the result reveals it. @throws HttpProblem 403
 */
function holderOfId(call: RegistryCall, state: RegistryState, request: IdRequest): StoredSchema {
  const hint = state.qualify(defaultContext, request.query.subject)
  if (!isContext(hint)) call.resolve(state, hint, needsSubject('Describe'))
  return requireHolder(call.caller, holdersOf(state, request), request.params.id)
}

/** @throws HttpProblem 403; RegistryError 40403 */
function requireHolder(caller: HttpCaller, holders: readonly StoredSchema[], name: string): StoredSchema {
  const holder = readableHolder(caller, holders, name)
  if (holder === undefined) throw schemaNotFound(name)
  return holder
}

/** Whether the caller may read one of the versions. If not, a newer read of the registry may find one that it may. */
const mayReadAny = (caller: HttpCaller, holders: readonly StoredSchema[]): boolean =>
  holders.some(({ subject }) => mayReadSubject(caller, subject))

function idRoutes(app: FastifyInstance, context: RegistryContext): void {
  const find = async (call: RegistryCall, request: IdRequest, needsLatest = false) => {
    const isUsable = (state: RegistryState): boolean => mayReadAny(call.caller, holdersOf(state, request))
    const isKnown = (state: RegistryState): boolean =>
      !needsLatest && state.isSettled(idOf(request), request.query.subject) && isUsable(state)
    const state = await context.schemas.readUnless(isKnown, isUsable)
    return { state, stored: holderOfId(call, state, request) }
  }

  serve(app, api['GET /schemas/ids/:id'], 'per resource', async (request) => {
    const [call, { query }] = [new RegistryCall(context, request), request]
    const { state, stored } = await find(call, request, query.fetchMaxId)
    return {
      ...versionJson(stored, wantsQualified(query)),
      schema: await call.textOf(state, stored, query.format),
      ...(query.fetchMaxId && { maxId: state.lastId(stored.idContext) }),
    }
  })

  serve(app, api['GET /schemas/ids/:id/schema'], 'per resource', async (request, reply) => {
    const call = new RegistryCall(context, request)
    const { state, stored } = await find(call, request)
    return sendText(reply, stored, await call.textOf(state, stored, request.query.format))
  })

  const versionsOf = async (request: RouteRequest<(typeof api)['GET /schemas/ids/:id/versions']>) => {
    const [call, state] = [new RegistryCall(context, request), await context.schemas.read()]
    const { id, idContext } = holderOfId(call, state, request)
    return state
      .withId(id, idContext)
      .filter(
        ({ subject, deleted }) =>
          (request.query.deleted || !deleted) && mayDescribeSubject(call.caller, subject),
      )
  }
  serve(app, api['GET /schemas/ids/:id/subjects'], 'per resource', async (request) =>
    paged([...new Set((await versionsOf(request)).map(({ subject }) => subject))], request.query),
  )
  serve(app, api['GET /schemas/ids/:id/versions'], 'per resource', async (request) =>
    paged(await versionsOf(request), request.query),
  )
}

function guidRoutes(app: FastifyInstance, context: RegistryContext): void {
  serve(app, api['GET /schemas/guids/:guid'], 'per resource', async (request) => {
    const [call, guid] = [new RegistryCall(context, request), request.params.guid.toLowerCase()]
    const state = await context.schemas.readUnless((known) => mayReadAny(call.caller, known.withGuid(guid)))
    const stored = requireHolder(call.caller, state.withGuid(guid), guid)
    // Give the references their full names, because the response has no subject that they could be relative to.
    return { ...versionJson(stored, true), schema: await call.textOf(state, stored, request.query.format) }
  })

  serve(app, api['GET /schemas/guids/:guid/ids'], 'per resource', async (request) => {
    const [caller, guid] = [callerOf(request), request.params.guid.toLowerCase()]
    const holders = (await context.schemas.read()).withGuid(guid)
    requireHolder(caller, holders, guid)
    const visible = holders.filter(({ subject }) => mayDescribeSubject(caller, subject))
    const ids = new Map(
      visible.map(({ idContext, id }) => [`${idContext} ${id}`, { context: idContext, id }]),
    )
    return [...ids].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => one)
  })
}

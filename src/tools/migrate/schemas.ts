/**
 * Plans the copy of a schema registry. It reads subject by subject, because not all registries can list their schemas.
 * @source https://docs.confluent.io/platform/current/schema-registry/develop/api.html
 */

import { isDeepStrictEqual } from 'node:util'
import { RegistryFailed, type SchemaReference } from '../../../client/client.ts'
import { blankComments } from '../../base/json-comments.ts'
import { migrationParameter } from '../../protocol/migrations.ts'
import { storedConfigOf } from '../../registry/setting-values.ts'
import { anyContext, contextOf, joinSubject, parseSubject } from '../../registry/subject-names.ts'
import {
  changeTo,
  forEachResource,
  type MigrationFinding,
  noteOn,
  orProblem,
  problemWith,
  type Resource,
} from './findings.ts'
import { type Side, SideError } from './side.ts'

/**
 * One version of a subject's schema, as the registry returns it. The response may have more fields, such as metadata
 * and rules. The migration sends those to the target unchanged.
 */
interface StoredVersion {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: string
  readonly schemaType?: string
  readonly references?: readonly SchemaReference[]
  readonly deleted: boolean
}

type Fields = { readonly [field: string]: unknown }

export const wholeRegistry: Resource = { kind: 'registry', name: '' }

/**
 * Returns the changes that copy the missing schemas to the target. The caller must apply them in order, because a
 * schema can be registered only after the schemas that it references.
 * @throws SideError if a registry cannot list its subjects
 */
export async function findSchemaChanges(source: Side, target: Side): Promise<MigrationFinding[]> {
  const subjects = await subjectsOf(source)
  const inTarget = new Set(await subjectsOf(target))
  const missing: StoredVersion[] = []
  const versions = await forEachResource(subjects.map(resourceOf), async ({ name }) => {
    const present = inTarget.has(name) ? await versionsOf(target, name) : []
    const wanted = await versionsOf(source, name)
    const findings = wanted.flatMap((version) => {
      const other = present.find((one) => one.version === version.version)
      if (other !== undefined && !isSameSchema(version, other)) return conflict(version, other)
      if (other === undefined || (other.deleted && !version.deleted)) missing.push(version)
      return other?.deleted === false && version.deleted ? softDeletion(target, version) : []
    })
    return inTarget.has(name) ? [...(await interruptedImport(target, name)), ...findings] : findings
  })
  const aliases = await orProblem(wholeRegistry, () => aliasesOf(source))
  const names = [...subjects, ...aliases.filter((one) => typeof one === 'string')]
  const scopes = new Set(['', ...names.map((name) => joinSubject(contextOf(name))), ...names])
  const settings = await forEachResource([...scopes].map(resourceOf), async ({ name }) => [
    ...(await configChanges(source, target, name)),
    ...(await modeNotes(source, name)),
  ])
  return [
    ...versions,
    ...referencedFirst(missing).map((version) => importOf(target, version)),
    ...settings,
    ...aliases.filter((one) => typeof one !== 'string'),
  ]
}

const resourceOf = (name: string): Resource => (name === '' ? wholeRegistry : { kind: 'subject', name })

const pathOf = (root: string, scope: string): string =>
  scope === '' ? root : `${root}/${encodeURIComponent(scope)}`

function send<T>(side: Side, method: string, path: string, body?: object): Promise<T> {
  const right = `the right to ${method} ${path.split('?')[0]} in its registry`
  return side.call(right, async () => (await side.registry?.request(method, path, body)) as T)
}

/** Sends a change in the name of the migration, so that the target refuses it after a promotion. */
function write(target: Side, method: string, path: string, body?: object): Promise<unknown> {
  const query = `${path.includes('?') ? '&' : '?'}${migrationParameter}=${target.migrationId}`
  return send(target, method, target.migrationId === null ? path : path + query, body)
}

/** Sends a GET request. Resolves with null if the resource does not exist, or the registry lacks the route. */
function find<T>(side: Side, path: string): Promise<T | null> {
  return send<T>(side, 'GET', path).catch((error: unknown) => {
    if (error instanceof SideError && error.cause instanceof RegistryFailed && error.cause.status === 404)
      return null
    throw error
  })
}

async function subjectsOf(side: Side): Promise<string[]> {
  // List the subjects with and without a wildcard prefix. Some registries need the wildcard to list the subjects of all
  // contexts (namespaces). Others treat the wildcard as literal text, and so match nothing.
  const lists = [
    await send<string[]>(side, 'GET', '/subjects?deleted=true'),
    await send<string[]>(side, 'GET', `/subjects?deleted=true&subjectPrefix=${anyContext}`),
  ]
  return [...new Set(lists.flat())].sort()
}

/**
 * Lists the subjects that are aliases, which only /schemas reveals. Returns none if the registry lacks that feature.
 */
async function aliasesOf(side: Side): Promise<string[]> {
  const path = `/schemas?aliases=true&latestOnly=true&subjectPrefix=${anyContext}`
  const schemas = await send<{ aliases?: string[] | null }[]>(side, 'GET', path).catch((error: unknown) => {
    const status =
      error instanceof SideError && error.cause instanceof RegistryFailed ? error.cause.status : 0
    if ([400, 404, 405, 422].includes(status)) return []
    throw error
  })
  return schemas.flatMap(({ aliases }) => aliases ?? [])
}

async function versionsOf(side: Side, subject: string): Promise<StoredVersion[]> {
  const path = `${pathOf('/subjects', subject)}/versions`
  const all = (await find<number[]>(side, `${path}?deleted=true`)) ?? []
  const live = (await find<number[]>(side, path)) ?? []
  const versions: StoredVersion[] = []
  for (const version of all) {
    const found = await send<StoredVersion>(side, 'GET', `${path}/${version}?deleted=true`)
    // Skip aliases, for which the registry returns the versions of a different subject.
    if (parseSubject(found.subject).name === parseSubject(subject).name)
      versions.push({ ...found, subject, deleted: !live.includes(version) })
  }
  return versions
}

function isSameSchema(a: StoredVersion, b: StoredVersion): boolean {
  const contentOf = ({ id, schema, schemaType = 'AVRO', references }: StoredVersion) => [
    id,
    // Ignore the comments in an Avro schema, because the target registry drops them when it imports the schema.
    schemaType === 'AVRO' ? blankComments(schema) : schema,
    schemaType,
    (references ?? []).map(({ name, version }) => [name, version]),
  ]
  return isDeepStrictEqual(contentOf(a), contentOf(b))
}

function conflict({ subject, version, id }: StoredVersion, other: StoredVersion): MigrationFinding {
  const difference = id === other.id ? 'a different schema' : `the id ${other.id} instead of ${id}`
  return problemWith(resourceOf(subject), `version ${version} has ${difference} in the target`)
}

function softDeletion(target: Side, { subject, version }: StoredVersion): MigrationFinding {
  return changeTo(resourceOf(subject), `soft-delete version ${version}`, () =>
    write(target, 'DELETE', `${pathOf('/subjects', subject)}/versions/${version}`),
  )
}

/**
 * Returns the change that registers one schema version in the target under its original id. That requires IMPORT mode,
 * which blocks normal registrations. So the change sets the mode only on this subject, and only for this request.
 */
function importOf(target: Side, stored: StoredVersion): MigrationFinding {
  const { subject, version, id } = stored
  const modePath = pathOf('/mode', subject)
  return changeTo(resourceOf(subject), `import version ${version} with id ${id}`, async () => {
    const before = await find<{ mode: string }>(target, modePath)
    await write(target, 'PUT', `${modePath}?force=true`, { mode: 'IMPORT' })
    try {
      await write(target, 'POST', `${pathOf('/subjects', subject)}/versions`, stored)
    } finally {
      // These requests do not name the migration, because a promotion must not leave the subject in IMPORT mode.
      if (before === null || before.mode === 'IMPORT') await send(target, 'DELETE', modePath)
      else await send(target, 'PUT', modePath, before)
    }
  })
}

async function interruptedImport(target: Side, subject: string): Promise<MigrationFinding[]> {
  const path = pathOf('/mode', subject)
  if ((await find<Fields>(target, path))?.mode !== 'IMPORT') return []
  return [changeTo(resourceOf(subject), 'leave the import mode', () => write(target, 'DELETE', path))]
}

/** Orders the versions by id, except that each version comes after the versions that it references. */
function referencedFirst(versions: readonly StoredVersion[]): StoredVersion[] {
  const keyOf = (subject: string, version: number) => `${version} ${subject}`
  const sorted = versions.toSorted((a, b) => a.id - b.id || a.version - b.version)
  const left = new Map(sorted.map((one) => [keyOf(one.subject, one.version), one]))
  const take = (key: string): StoredVersion[] => {
    const one = left.get(key)
    if (one === undefined) return []
    left.delete(key)
    const referenced = (one.references ?? []).flatMap(({ subject, version }) => {
      const { context, name } = parseSubject(subject, contextOf(one.subject))
      return take(keyOf(joinSubject(context, name), version))
    })
    return [...referenced, one]
  }
  return [...left.keys()].flatMap(take)
}

async function configChanges(source: Side, target: Side, scope: string): Promise<MigrationFinding[]> {
  const path = pathOf('/config', scope)
  const [given, present] = await Promise.all([find<Fields>(source, path), find<Fields>(target, path)])
  if (given === null)
    return present === null
      ? []
      : [noteOn(resourceOf(scope), 'only the target has a config for it, and keeps it')]
  const wanted: Fields = { ...storedConfigOf(given) }
  const findings: MigrationFinding[] = Object.keys(given)
    .filter((field) => !(field in wanted) && given[field] !== null)
    .map((field) =>
      noteOn(resourceOf(scope), `the config ${field} is not copied: lograft does not support it`),
    )
  const differing = Object.keys(wanted).filter((field) => !isDeepStrictEqual(wanted[field], present?.[field]))
  if (differing.length === 0) return findings
  const named = differing.map((field) =>
    typeof wanted[field] === 'object' ? field : `${field}=${String(wanted[field])}`,
  )
  return [
    ...findings,
    changeTo(resourceOf(scope), `set ${named.join(', ')}`, () => write(target, 'PUT', path, wanted)),
  ]
}

/**
 * Returns a note if the source's mode is not READWRITE. Modes are not copied, because operators make the source
 * read-only for the cutover.
 */
async function modeNotes(source: Side, scope: string): Promise<MigrationFinding[]> {
  const { mode = 'READWRITE' } = (await find<{ mode?: string }>(source, pathOf('/mode', scope))) ?? {}
  return mode === 'READWRITE' ? [] : [noteOn(resourceOf(scope), `the mode ${mode} is not copied`)]
}

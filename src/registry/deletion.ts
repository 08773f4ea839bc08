/** Decides what the deletion of a version, a subject or a context writes. @throws RegistryError */
import { notPermitted, RegistryError, subjectNotFound } from './errors.ts'
import { versionOf } from './queries.ts'
import { contextRecord, type RegistryDecision, schemaRecord, subjectDeletionRecord } from './records.ts'
import type { RegistryView } from './schema-request.ts'
import { checkWritable, settingRemovals } from './settings.ts'
import type { StoredSchema } from './stored-schema.ts'
import { contextOf, defaultContext, joinSubject } from './subject-names.ts'

type View = Pick<RegistryView, 'state' | 'access'>

/**
 * Throws if another version refers to one of `versions`. A soft-deleted version blocks only a permanent deletion,
 * because the records that were written with it must stay readable.
 */
function checkUnreferenced(
  { state, access }: View,
  versions: readonly StoredSchema[],
  isPermanent: boolean,
): void {
  const going = new Set(versions)
  for (const schema of versions) {
    const referrers = state.referrersOf(schema).filter((by) => !going.has(by) && (isPermanent || !by.deleted))
    if (referrers.length === 0) continue
    const by = referrers.find(({ subject }) => access.mayDescribe(subject))
    const advice = by?.deleted === true ? ', which is soft-deleted: delete it permanently first' : ''
    const named = by === undefined ? '' : `: ${by.subject} version ${by.version}${advice}`
    throw new RegistryError(
      42206,
      `One or more references exist to the schema {${schema.subject} version ${schema.version}}${named}`,
    )
  }
}

const tombstone = ({ subject, version }: StoredSchema) => schemaRecord(subject, version, null)

export function deleteVersion(
  view: View,
  subject: string,
  version: string,
  isPermanent: boolean,
): RegistryDecision<number> {
  const { state } = view
  checkWritable(state, subject)
  const schema = versionOf(state, subject, version, isPermanent || /^\d/.test(version))
  const names = `Subject '${subject}' Version ${schema.version}`
  if (schema.deleted && !isPermanent)
    throw new RegistryError(40406, `${names} was soft deleted. Set permanent=true to delete permanently`)
  checkUnreferenced(view, [schema], isPermanent)
  if (!schema.deleted && isPermanent)
    throw new RegistryError(40407, `${names} was not deleted first before being permanently deleted`)
  if (isPermanent) return { records: [tombstone(schema)], reply: schema.version }
  const settings = state.versions(subject).length === 1 ? settingRemovals(state, subject) : []
  const record = schemaRecord(subject, schema.version, { ...schema.value, deleted: true })
  return { records: [record, ...settings], reply: schema.version }
}

export function deleteSubject(view: View, subject: string, isPermanent: boolean): RegistryDecision<number[]> {
  const { state } = view
  checkWritable(state, subject)
  const all = state.versions(subject, true)
  if (all.length === 0) throw subjectNotFound(subject)
  const present = state.versions(subject)
  if (!isPermanent && present.length === 0)
    throw new RegistryError(
      40404,
      `Subject '${subject}' was soft deleted. Set permanent=true to delete permanently`,
    )
  if (isPermanent && present.length > 0)
    throw new RegistryError(
      40405,
      `Subject '${subject}' was not deleted first before being permanently deleted`,
    )
  const versions = isPermanent ? all : present
  checkUnreferenced(view, versions, isPermanent)
  const records = isPermanent
    ? versions.map(tombstone)
    : [subjectDeletionRecord(subject, versions.at(-1)?.version ?? 0), ...settingRemovals(state, subject)]
  return { records, reply: versions.map(({ version }) => version) }
}

/** Deleting a context that does not exist changes nothing. */
export function deleteContext({ state }: View, context: string): RegistryDecision<null> {
  if (context === defaultContext) throw notPermitted('The default context cannot be deleted')
  checkWritable(state, joinSubject(context))
  if (state.subjects(true).some((subject) => contextOf(subject) === context))
    throw new RegistryError(
      42211,
      `The context ${context} is not empty: delete its subjects permanently first`,
    )
  const removal = state.hasContext(context) ? [contextRecord(context, false)] : []
  return { records: [...removal, ...settingRemovals(state, joinSubject(context))], reply: null }
}

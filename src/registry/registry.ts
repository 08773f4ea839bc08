/** The decisions of the registry: pure functions of its state. @throws RegistryError */
import {
  invalidSchema,
  notPermitted,
  RegistryError,
  schemaNotFound,
  subjectNotFound,
  versionNotFound,
} from './errors.ts'
import type { ParsedSchema, SchemaType } from './schema-type.ts'
import {
  type CompatibilityLevel,
  type Mode,
  type RegistryRecord,
  type RegistryState,
  type SchemaReference,
  type StoredSchema,
  schemaRecord,
} from './state.ts'
import type { RegistryDecision } from './store.ts'

export interface SchemaRequest {
  readonly schema: string
  readonly schemaType: string
  readonly references: readonly SchemaReference[]
  /** A schema of the same meaning is the same one. */
  readonly normalize: boolean
  /** What the schema has in the registry that it comes from; null for a new one. `version`: 0 for the next one. */
  readonly imported: { readonly id: number; readonly version: number } | null
}

const defaultLevel: CompatibilityLevel = 'BACKWARD'

/**
 * Resolves references, and checks the schema. `type` is that of the request.
 * @param parsed several schemas may refer to the same one, which must stay one
 */
export function parseWithReferences(
  state: RegistryState,
  type: SchemaType,
  request: SchemaRequest | StoredSchema,
  parsed = new Map<StoredSchema, ParsedSchema>(),
): ParsedSchema {
  const { schema, schemaType, references } = request
  const isNew = !('id' in request)
  const referenced = references.map(({ subject, version, name }) => {
    // A stored schema must stay readable after the schemas that it refers to were deleted.
    const found = state.versions(subject, !isNew).find((stored) => stored.version === version)
    if (found === undefined)
      throw invalidSchema(`the reference '${name}' to version ${version} of '${subject}' leads nowhere`)
    if (found.schemaType !== schemaType)
      throw invalidSchema(`the reference '${name}' leads to a schema of type ${found.schemaType}`)
    const known = parsed.get(found) ?? parseWithReferences(state, type, found, parsed)
    parsed.set(found, known)
    return { name, schema: known }
  })
  return type.parse(schema, referenced, isNew)
}

/**
 * Version -1 of a reference is the latest one when the request arrives. It is stored as that version, so that the schema
 * keeps its meaning.
 * @source io.confluent.kafka.schemaregistry.AbstractSchemaProvider, resolveReferences
 */
function withReferencedVersions(state: RegistryState, request: SchemaRequest): SchemaRequest {
  const references = request.references.map((reference) => {
    const latest = reference.version === -1 ? state.versions(reference.subject).at(-1) : undefined
    return latest === undefined ? reference : { ...reference, version: latest.version }
  })
  return { ...request, references }
}

/** The schema as a client wants it: `format` is '' or 'serialized'. */
export function schemaText(
  state: RegistryState,
  type: SchemaType,
  stored: StoredSchema,
  format: string,
): string {
  if (format !== 'serialized' || type.serialize === undefined) return stored.schema
  return type.serialize(parseWithReferences(state, type, stored))
}

export function register(
  state: RegistryState,
  type: SchemaType,
  subject: string,
  given: SchemaRequest,
): RegistryDecision<{ id: number }> {
  const request = withReferencedVersions(state, given)
  const parsed = parseWithReferences(state, type, request)
  const { schemaType, references, imported } = request
  const existing = findSame(state, type, subject, state.versions(subject), request, parsed)
  if (existing !== undefined && (imported === null || imported.id === existing.id)) {
    return { records: [], reply: { id: existing.id } }
  }
  checkWritable(state, subject)
  if ((modeOf(state, subject) === 'IMPORT') !== (imported !== null)) {
    throw notPermitted(
      imported === null
        ? `Subject ${subject} is in import mode, in which schemas come with their ids`
        : `Subject ${subject} is not in import mode`,
    )
  }
  const next = (state.versions(subject, true).at(-1)?.version ?? 0) + 1
  const entry = { subject, schemaType, references, schema: parsed.text, deleted: false }
  if (imported !== null) {
    const version = imported.version > 0 ? imported.version : next
    const holder = state.byId(imported.id)
    if (holder !== undefined && holder.schema !== parsed.text) {
      throw notPermitted(`Overwrite new schema with id ${imported.id} is not permitted.`)
    }
    if (state.versions(subject).some((stored) => stored.version === version)) {
      throw notPermitted(`Subject ${subject} has another schema as version ${version}`)
    }
    return { records: [newSchemaRecord({ ...entry, version, id: imported.id })], reply: { id: imported.id } }
  }
  const problems = compatibilityProblems(state, type, subject, request, state.versions(subject))
  if (problems.length > 0) {
    throw new RegistryError(
      409,
      `Schema being registered is incompatible with an earlier schema for subject "${subject}", details: ${problems.join('; ')}`,
    )
  }
  const id = state.all().find((stored) => isSameText(stored, request, parsed))?.id ?? state.nextId
  return { records: [newSchemaRecord({ ...entry, version: next, id })], reply: { id } }
}

/** Serializers write the id into each record as an int32, and clients parse versions as such. */
function newSchemaRecord(schema: StoredSchema): RegistryRecord {
  for (const field of ['id', 'version'] as const) {
    const value = schema[field]
    if ((value | 0) !== value || value < 0)
      throw notPermitted(`The ${field} ${value} is not between 0 and 2^31-1`)
  }
  return schemaRecord(schema)
}

/** @throws RegistryError 42205 */
export function checkWritable(state: RegistryState, subject: string): void {
  if (modeOf(state, subject).startsWith('READONLY')) {
    throw notPermitted(`Subject ${subject} is in read-only mode`)
  }
}

const isSameText = (stored: StoredSchema, request: SchemaRequest, { text }: ParsedSchema): boolean =>
  stored.schema === text &&
  stored.schemaType === request.schemaType &&
  textOf(stored.references) === textOf(request.references)

/** Clients write the properties of references, and references themselves, in any order. */
const textOf = (references: readonly SchemaReference[]): string =>
  JSON.stringify(references.map(({ name, subject, version }) => [name, subject, version].join('\n')).sort())

/** The newest of these versions of a subject that has the same text, or else the same meaning. */
function findSame(
  state: RegistryState,
  type: SchemaType,
  subject: string,
  versions: readonly StoredSchema[],
  request: SchemaRequest,
  parsed: ParsedSchema,
): StoredSchema | undefined {
  const { schemaType, references } = request
  const normalize = request.normalize || configOf(state, subject).normalize === true
  const same = versions.findLast((stored) => isSameText(stored, request, parsed))
  // Other types have one form in Confluent's registry whether clients ask for it or not.
  if (same !== undefined || (schemaType === 'JSON' && !normalize)) return same
  const meaning = type.meaning(parsed)
  return versions.findLast(
    (stored) =>
      stored.schemaType === schemaType &&
      // Java's classes have all in one schema, whatever it was made of.
      (references.length === 0 || textOf(stored.references) === textOf(references)) &&
      type.meaning(parseWithReferences(state, type, stored)) === meaning,
  )
}

/** Finds a schema under a subject. */
export function lookUp(
  state: RegistryState,
  type: SchemaType,
  subject: string,
  given: SchemaRequest,
  withDeleted: boolean,
): StoredSchema {
  const request = withReferencedVersions(state, given)
  const versions = state.versions(subject, withDeleted)
  if (versions.length === 0) throw subjectNotFound(subject)
  const parsed = parseWithReferences(state, type, request)
  const found = findSame(state, type, subject, versions, request, parsed)
  if (found === undefined) throw schemaNotFound()
  return found
}

/** `version`: a number, or 'latest'. */
export function versionOf(
  state: RegistryState,
  subject: string,
  version: string,
  withDeleted = false,
): StoredSchema {
  const versions = state.versions(subject, withDeleted)
  if (version !== 'latest' && version !== '-1' && !/^[1-9]\d{0,9}$/.test(version)) {
    throw new RegistryError(
      42202,
      `The specified version '${version}' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`,
    )
  }
  if (versions.length === 0) throw subjectNotFound(subject)
  const found = /^\d/.test(version)
    ? versions.find((stored) => stored.version === Number(version))
    : versions.at(-1)
  if (found === undefined) throw versionNotFound(version)
  return found
}

/** Why a schema cannot be registered, in terms of the versions that the subject's level compares it with. */
export function compatibilityProblems(
  state: RegistryState,
  type: SchemaType,
  subject: string,
  given: SchemaRequest,
  versions: readonly StoredSchema[],
): string[] {
  const request = withReferencedVersions(state, given)
  const next = parseWithReferences(state, type, request)
  const { compatibilityLevel: level } = configOf(state, subject)
  if (level === 'NONE') return []
  const compared = level.endsWith('_TRANSITIVE') ? versions : versions.slice(-1)
  return compared.flatMap((stored) => {
    if (stored.schemaType !== request.schemaType) {
      return [
        `the type has changed from ${stored.schemaType} to ${request.schemaType} (version ${stored.version})`,
      ]
    }
    const previous = parseWithReferences(state, type, stored)
    const [kind] = level.split('_')
    return [
      ...(kind === 'FORWARD' ? [] : type.incompatibilities(next, previous)),
      ...(kind === 'BACKWARD' ? [] : type.incompatibilities(previous, next)),
    ].map((problem) => `${problem} (version ${stored.version})`)
  })
}

/** The config that applies to a subject. */
export function configOf({ configs }: RegistryState, subject: string) {
  const [own, global] = [configs.get(subject), configs.get('')]
  return {
    compatibilityLevel: own?.compatibilityLevel ?? global?.compatibilityLevel ?? defaultLevel,
    normalize: own?.normalize ?? global?.normalize,
  }
}

export function modeOf(state: RegistryState, subject: string): Mode {
  return state.modes.get(subject) ?? state.modes.get('') ?? 'READWRITE'
}

export function referencesTo(state: RegistryState, { subject, version }: StoredSchema): StoredSchema[] {
  return state
    .all()
    .filter(
      ({ references, deleted }) =>
        !deleted &&
        references.some((reference) => reference.subject === subject && reference.version === version),
    )
}

/** Whether an error may name a subject. */
type SubjectFilter = (subject: string) => boolean

function checkUnreferenced(state: RegistryState, schema: StoredSchema, isVisible: SubjectFilter): void {
  const referring = referencesTo(state, schema)
  if (referring.length === 0) return
  const by = referring.find(({ subject }) => isVisible(subject))
  const names = `${schema.subject} version ${schema.version}`
  throw new RegistryError(
    42206,
    `One or more references exist to the schema {${names}}${by === undefined ? '' : `: ${by.subject} version ${by.version}`}`,
  )
}

export function deleteVersion(
  state: RegistryState,
  subject: string,
  version: string,
  isPermanent: boolean,
  isVisible: SubjectFilter = () => true,
): RegistryDecision<number> {
  checkWritable(state, subject)
  const schema = versionOf(state, subject, version, isPermanent)
  checkUnreferenced(state, schema, isVisible)
  if (!isPermanent) {
    const settings = state.versions(subject).length === 1 ? withoutSettings(state, subject) : []
    return { records: [schemaRecord({ ...schema, deleted: true }), ...settings], reply: schema.version }
  }
  if (!schema.deleted) {
    throw new RegistryError(
      40407,
      `Subject '${subject}' Version ${version} was not deleted first before being permanently deleted`,
    )
  }
  return { records: [tombstone(schema)], reply: schema.version }
}

export function deleteSubject(
  state: RegistryState,
  subject: string,
  isPermanent: boolean,
  isVisible: SubjectFilter = () => true,
): RegistryDecision<number[]> {
  checkWritable(state, subject)
  const all = state.versions(subject, true)
  if (all.length === 0) throw subjectNotFound(subject)
  const present = state.versions(subject)
  if (!isPermanent && present.length === 0) {
    throw new RegistryError(
      40404,
      `Subject '${subject}' was soft deleted. Set permanent=true to delete permanently`,
    )
  }
  if (isPermanent && present.length > 0) {
    throw new RegistryError(
      40405,
      `Subject '${subject}' was not deleted first before being permanently deleted`,
    )
  }
  const versions = isPermanent ? all : present
  for (const schema of versions) checkUnreferenced(state, schema, isVisible)
  const last = versions.at(-1)?.version ?? 0
  const records: RegistryRecord[] = isPermanent
    ? versions.map(tombstone)
    : [
        { key: { keytype: 'DELETE_SUBJECT', subject, magic: 0 }, value: { subject, version: last } },
        ...withoutSettings(state, subject),
      ]
  return { records, reply: versions.map(({ version }) => version) }
}

/** A subject of the same name that is created later must not inherit that all changes were allowed, for one. */
function withoutSettings({ configs, modes }: RegistryState, subject: string): RegistryRecord[] {
  const keytypes = [...(configs.has(subject) ? ['CONFIG'] : []), ...(modes.has(subject) ? ['MODE'] : [])]
  return keytypes.map((keytype) => ({ key: { keytype, subject, magic: 0 }, value: null }))
}

const tombstone = ({ subject, version }: StoredSchema): RegistryRecord => ({
  key: { keytype: 'SCHEMA', subject, version, magic: 1 },
  value: null,
})

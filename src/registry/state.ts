/**
 * What a schema registry knows, as its topic `_schemas` says: an object that only `apply` changes, record by record.
 * It is indexed so that no lookup visits other subjects.
 */
import { partitionPoint } from '../base/binary-search.ts'
import { heapBytesOf } from '../base/heap-bytes.ts'
import type { RecordValue, RegistryRecord } from './records.ts'
import { SchemaTexts } from './schema-texts.ts'
import { type Mode, type RegistryConfig, storedConfigOf, storedModeOf } from './setting-values.ts'
import { type SchemaReference, type StoredSchema, storedSchemaOf } from './stored-schema.ts'
import { contextOf, defaultContext, joinSubject, parseSubject, splitSubject } from './subject-names.ts'

/** Versions by a key that several may share, each set in the order of registration. */
class SchemaIndex {
  readonly #sets = new Map<string, Set<StoredSchema>>()
  readonly #keysOf: (schema: StoredSchema) => readonly string[]

  constructor(keysOf: (schema: StoredSchema) => readonly string[]) {
    this.#keysOf = keysOf
  }

  all(key: string): StoredSchema[] {
    return [...(this.#sets.get(key) ?? [])]
  }

  first(key: string): StoredSchema | undefined {
    const [first] = this.#sets.get(key) ?? []
    return first
  }

  add(schema: StoredSchema): void {
    for (const key of this.#keysOf(schema))
      this.#sets.set(key, (this.#sets.get(key) ?? new Set()).add(schema))
  }

  delete(schema: StoredSchema): void {
    for (const key of this.#keysOf(schema)) {
      const set = this.#sets.get(key)
      if (set?.delete(schema) === true && set.size === 0) this.#sets.delete(key)
    }
  }

  clear(): void {
    this.#sets.clear()
  }
}

const keyOf = (item: number | string, scope: string): string => `${item} ${scope}`

/** Estimates the heap of one version without its text: its record, what was parsed from it, and its entries in the indexes. */
const schemaBytes = ({ value, targets, metadata, ruleSet }: StoredSchema): number =>
  1500 + 400 * targets.length + heapBytesOf([{ ...value, schema: null }, targets, metadata, ruleSet])

export class RegistryState {
  /** The versions of each subject in ascending order. No list is empty. */
  readonly #subjects = new Map<string, StoredSchema[]>()
  readonly #byId = new SchemaIndex(({ id, idContext }) => [keyOf(id, idContext)])
  readonly #byContent = new SchemaIndex(({ fingerprint, idContext }) => [keyOf(fingerprint, idContext)])
  readonly #byGuid = new SchemaIndex(({ guid }) => [guid])
  readonly #byTarget = new SchemaIndex(({ targets }) =>
    targets.map(({ subject, version }) => keyOf(version, subject)),
  )
  readonly #indexes = [this.#byId, this.#byContent, this.#byGuid, this.#byTarget]
  /**
   * The named contexts. A context that got a schema before its CONTEXT record dates from a release without contexts. It
   * keeps sharing the ids of the default context, because its consumers look them up there.
   */
  readonly #contexts = new Map<string, 'own ids' | 'shared ids'>()
  readonly #lastIds = new Map<string, number>()
  /** The ids that are skipped in a context without schemas. */
  #skippedIds = 0
  /** By subject or context; '' is the default context. */
  readonly configs = new Map<string, RegistryConfig>()
  readonly modes = new Map<string, Mode>()
  readonly texts = new SchemaTexts()
  #bytesWithoutTexts = 0

  /** An estimate of the heap that schemas, contexts, configs and modes take. */
  get heapBytes(): number {
    return this.#bytesWithoutTexts + this.texts.heapBytes
  }

  /** The highest id ever assigned or skipped in a context. Ids are never reused, even after their schema is deleted. */
  lastId(idContext = defaultContext): number {
    return this.#lastIds.get(idContext) ?? this.#skippedIds
  }

  /** Skips ids in every context, because lost records may have assigned them. */
  skipIds(count: number): void {
    for (const [idContext, id] of this.#lastIds) this.#lastIds.set(idContext, id + count)
    this.#skippedIds += count
  }

  /** The default context comes first. */
  contexts(): string[] {
    return [defaultContext, ...[...this.#contexts.keys()].sort()]
  }

  hasContext(context: string): boolean {
    return context === defaultContext || this.#contexts.has(context)
  }

  /** The context in which the ids of this one are looked up. */
  idContextOf(context: string): string {
    return this.#contexts.get(context) === 'shared ids' ? defaultContext : context
  }

  /** The full name of a subject that is named from within `context`. */
  qualify(context: string, text: string): string {
    // Earlier releases stored subjects that start with `:.:`. They have the ACLs of the name that they parse to.
    const earlier = text.startsWith(':.:') ? [text, text.slice(3)] : []
    const parsed = parseSubject(text, context)
    return earlier.find((one) => this.#subjects.has(one)) ?? joinSubject(parsed.context, parsed.name)
  }

  /** Returns the subject and, if it is in the default context, the same name in each other context, in lookup order. */
  namesakes(subject: string): string[] {
    if (splitSubject(subject).name !== subject) return [subject]
    const others = this.contexts().filter((context) => this.#contexts.get(context) === 'own ids')
    return [subject, ...others.map((context) => joinSubject(context, subject))]
  }

  subjects(withDeleted: boolean): string[] {
    const all = [...this.#subjects.keys()]
    return (withDeleted ? all : all.filter((subject) => this.latest(subject) !== undefined)).sort()
  }

  /** In the order of their versions. */
  versions(subject: string, withDeleted = false): readonly StoredSchema[] {
    const all = this.#subjects.get(subject) ?? []
    return withDeleted ? all : all.filter(({ deleted }) => !deleted)
  }

  latest(subject: string): StoredSchema | undefined {
    return this.#subjects.get(subject)?.findLast(({ deleted }) => !deleted)
  }

  /** Returns a version, even a soft-deleted one. -1 selects the latest that is not deleted. */
  version(subject: string, version: number): StoredSchema | undefined {
    if (version === -1) return this.latest(subject)
    const versions = this.#subjects.get(subject) ?? []
    const found = versions[positionOf(versions, version)]
    return found?.version === version ? found : undefined
  }

  /** The target of an alias, or else the subject itself. An alias of an alias is not followed. */
  resolveAlias(subject: string): string {
    const { context, name } = splitSubject(subject)
    const alias = name === '' ? undefined : this.configs.get(subject)?.alias
    return alias === undefined ? subject : this.qualify(context, alias)
  }

  /** Whether a version of the subject has this id. Soft-deleted ones count, because their records can still be read. */
  hasId(subject: string, id: number): boolean {
    return this.#inSubject(this.resolveAlias(subject), id) !== undefined
  }

  byId(id: number, idContext = defaultContext): StoredSchema | undefined {
    return this.#byId.first(keyOf(id, idContext))
  }

  /** The versions of all subjects that have this id, soft-deleted ones included. */
  withId(id: number, idContext = defaultContext): StoredSchema[] {
    return this.#byId.all(keyOf(id, idContext))
  }

  /**
   * The schema that an id stands for, where `hint` is a context or the subject that it is expected in. A subject
   * that has the id, in whichever context, takes precedence over the hint's context.
   */
  findId(id: number, hint = ''): StoredSchema | undefined {
    const subject = this.resolveAlias(this.qualify(defaultContext, hint))
    for (const namesake of this.namesakes(subject)) {
      const found = this.#inSubject(namesake, id)
      if (found !== undefined) return found
    }
    return this.byId(id, this.idContextOf(contextOf(subject)))
  }

  /** Whether the result of `findId` is final: no registration that this state has yet to apply can change it. */
  isSettled(id: number, hint: string): boolean {
    const found = this.findId(id, hint)
    if (found === undefined) return false
    const subject = this.resolveAlias(this.qualify(defaultContext, hint))
    const { context, name } = splitSubject(subject)
    return name === '' || context !== defaultContext || splitSubject(found.subject).name === name
  }

  byContent(fingerprint: string, idContext: string): StoredSchema | undefined {
    return this.#byContent.first(keyOf(fingerprint, idContext))
  }

  byGuid(guid: string): StoredSchema | undefined {
    return this.#byGuid.first(guid)
  }

  withGuid(guid: string): StoredSchema[] {
    return this.#byGuid.all(guid)
  }

  /** The versions that refer to this one, soft-deleted ones included. */
  referrersOf({ subject, version }: StoredSchema): StoredSchema[] {
    return this.#byTarget.all(keyOf(version, subject))
  }

  /** The subjects that references with full names lead to, directly or through other schemas. */
  referencedSubjects(targets: readonly SchemaReference[]): string[] {
    const reached = new Set(targets)
    // The loop also visits what it adds.
    for (const { subject, version } of reached) {
      for (const next of this.version(subject, version)?.targets ?? []) reached.add(next)
    }
    return [...new Set([...reached].map(({ subject }) => subject))]
  }

  /** @throws MalformedRecord, and then changes nothing */
  apply({ key, value }: RegistryRecord, timestamp = 0): void {
    const subject = key.subject ?? ''
    switch (key.keytype) {
      case 'SCHEMA':
        if (value === null) this.#remove(subject, key.version ?? 0)
        else this.#put(subject, key.version ?? 0, value, timestamp)
        return
      case 'CONFIG':
        this.#setEntry(this.configs, subject, value && storedConfigOf(value))
        return
      case 'MODE':
        this.#setEntry(this.modes, subject, value && storedModeOf(value))
        return
      case 'CONTEXT':
        if (key.context === undefined || key.context === defaultContext) return
        if (value === null) this.#setEntry(this.#contexts, key.context, null)
        else if (!this.#contexts.has(key.context)) this.#setEntry(this.#contexts, key.context, 'own ids')
        return
      case 'DELETE_SUBJECT':
        for (const schema of this.versions(subject)) {
          if (schema.version <= Number(value?.version ?? 0)) Object.assign(schema, { deleted: true })
        }
        return
      default:
      // Ignore NOOP and the record types of newer registries, which no request here depends on.
    }
  }

  /** Empties the state, when the topic has been replaced or has lost records. */
  clear(): void {
    const maps = [this.#subjects, this.#contexts, this.#lastIds, this.configs, this.modes]
    for (const collection of [...maps, ...this.#indexes, this.texts]) collection.clear()
    this.#bytesWithoutTexts = 0
    this.#skippedIds = 0
  }

  #setEntry<Value>(entries: Map<string, Value>, key: string, value: Value | null): void {
    if (entries.has(key)) this.#bytesWithoutTexts -= heapBytesOf([key, entries.get(key)])
    if (value === null) entries.delete(key)
    else {
      entries.set(key, value)
      this.#bytesWithoutTexts += heapBytesOf([key, value])
    }
  }

  #inSubject(subject: string, id: number): StoredSchema | undefined {
    return this.#subjects.get(subject)?.findLast((schema) => schema.id === id)
  }

  #put(subject: string, version: number, value: RecordValue, timestamp: number): void {
    const context = contextOf(subject)
    const idContext = this.hasContext(context) ? this.idContextOf(context) : defaultContext
    const qualify = (referenced: string): string => this.qualify(idContext, referenced)
    const parsed = storedSchemaOf(value, { subject, version, idContext, timestamp, qualify })
    if (!this.hasContext(context)) this.#setEntry(this.#contexts, context, 'shared ids')
    const before = this.version(subject, version)
    if (
      before?.id === parsed.id &&
      before.fingerprint === parsed.fingerprint &&
      before.schema === parsed.schema &&
      before.guid === parsed.guid
    ) {
      Object.assign(before, { deleted: parsed.deleted })
      return
    }
    this.#remove(subject, version)
    const text = this.texts.hold(parsed.schema)
    const schema = { ...parsed, schema: text, value: { ...value, schema: text } }
    const versions = this.#subjects.get(subject) ?? []
    versions.splice(positionOf(versions, version), 0, schema)
    this.#subjects.set(subject, versions)
    for (const index of this.#indexes) index.add(schema)
    this.#bytesWithoutTexts += schemaBytes(schema)
    this.#setEntry(this.#lastIds, idContext, Math.max(this.lastId(idContext), schema.id))
  }

  #remove(subject: string, version: number): void {
    const versions = this.#subjects.get(subject) ?? []
    const position = positionOf(versions, version)
    const schema = versions[position]
    if (schema?.version !== version) return
    versions.splice(position, 1)
    if (versions.length === 0) this.#subjects.delete(subject)
    for (const index of this.#indexes) index.delete(schema)
    this.texts.release(schema.schema)
    this.#bytesWithoutTexts -= schemaBytes(schema)
  }
}

/** The position of the first version that is not below this one. */
function positionOf(versions: readonly StoredSchema[], version: number): number {
  return partitionPoint(versions.length, (at) => (versions[at]?.version ?? 0) < version)
}

/**
 * What a schema registry knows, as its topic `_schemas` says: an object that only `apply` changes, record by
 * record. The records have Confluent's format, so that a registry can be moved in and out.
 * @source io.confluent.kafka.schemaregistry.storage, the Key and Value classes
 */
export interface SchemaReference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface StoredSchema {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schemaType: string
  readonly references: readonly SchemaReference[]
  readonly schema: string
  /** Soft-deleted: its id can still be resolved, and it can be registered again. */
  readonly deleted: boolean
}

export const compatibilityLevels = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const
export type CompatibilityLevel = (typeof compatibilityLevels)[number]

/** The config of a subject or of the whole registry, which also holds for subjects without a value of their own. */
export interface RegistryConfig {
  readonly compatibilityLevel?: CompatibilityLevel
  /** Whether all schemas are normalized, not only those whose clients ask for it. */
  readonly normalize?: boolean
}

export const modes = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export type Mode = (typeof modes)[number]

export interface RegistryRecord {
  readonly key: {
    readonly keytype: string
    readonly subject?: string | null
    readonly version?: number
    readonly magic: number
  }
  /** null removes what the key stands for. */
  readonly value: Readonly<Record<string, unknown>> | null
}

export class RegistryState {
  readonly #subjects = new Map<string, Map<number, StoredSchema>>()
  /** The subjects that have or once had each id. */
  readonly #subjectsById = new Map<number, Set<string>>()
  /** By subject, '' for the whole registry. */
  readonly configs = new Map<string, RegistryConfig>()
  readonly modes = new Map<string, Mode>()
  #lastId = 0

  /** Ids never come back, not even when their schema is gone. */
  get nextId(): number {
    return this.#lastId + 1
  }

  subjects(withDeleted: boolean): string[] {
    return [...this.#subjects.keys()]
      .filter((subject) => this.versions(subject, withDeleted).length > 0)
      .sort()
  }

  /** In the order of their versions. */
  versions(subject: string, withDeleted = false): StoredSchema[] {
    const all = [...(this.#subjects.get(subject)?.values() ?? [])].sort((a, b) => a.version - b.version)
    return withDeleted ? all : all.filter(({ deleted }) => !deleted)
  }

  /** Soft-deleted schemas count, because their records can still be read. */
  hasId(subject: string, id: number): boolean {
    for (const schema of this.#subjects.get(subject)?.values() ?? []) if (schema.id === id) return true
    return false
  }

  all(): StoredSchema[] {
    return [...this.#subjects.values()].flatMap((versions) => [...versions.values()])
  }

  byId(id: number): StoredSchema | undefined {
    return this.all().find((schema) => schema.id === id)
  }

  /** The versions of all subjects that have this id, soft-deleted ones included. */
  withId(id: number): StoredSchema[] {
    const subjects = [...(this.#subjectsById.get(id) ?? [])]
    return subjects.flatMap((subject) => this.versions(subject, true).filter((schema) => schema.id === id))
  }

  /** The subjects that these references lead to, directly or through other schemas. Version -1 is the latest. */
  referencedSubjects(references: readonly SchemaReference[]): string[] {
    const reached = new Set(references)
    // The loop also visits what it adds.
    for (const { subject, version } of reached) {
      const target =
        version === -1 ? this.versions(subject).at(-1) : this.#subjects.get(subject)?.get(version)
      for (const next of target?.references ?? []) reached.add(next)
    }
    return [...new Set([...reached].map(({ subject }) => subject))]
  }

  apply({ key, value }: RegistryRecord): void {
    const subject = key.subject ?? ''
    switch (key.keytype) {
      case 'SCHEMA': {
        const versions = this.#subjects.get(subject) ?? new Map<number, StoredSchema>()
        this.#subjects.set(subject, versions)
        const version = key.version ?? 0
        if (value === null) versions.delete(version)
        else versions.set(version, schemaOf(subject, version, value))
        const id = Number(value?.id ?? 0)
        this.#subjectsById.set(id, (this.#subjectsById.get(id) ?? new Set<string>()).add(subject))
        this.#lastId = Math.max(this.#lastId, id)
        return
      }
      case 'CONFIG':
        if (value === null) this.configs.delete(subject)
        else this.configs.set(subject, value)
        return
      case 'MODE':
        if (value === null) this.modes.delete(subject)
        else this.modes.set(subject, value.mode as Mode)
        return
      case 'DELETE_SUBJECT':
        for (const schema of this.versions(subject)) {
          if (schema.version <= Number(value?.version ?? 0)) {
            this.#subjects.get(subject)?.set(schema.version, { ...schema, deleted: true })
          }
        }
        return
      default:
      // NOOP, and what newer registries have added: nothing that is asked for here.
    }
  }
}

function schemaOf(subject: string, version: number, value: Readonly<Record<string, unknown>>): StoredSchema {
  return {
    subject,
    version,
    id: Number(value.id),
    schemaType: String(value.schemaType ?? 'AVRO'),
    references: (value.references as readonly SchemaReference[] | undefined) ?? [],
    schema: String(value.schema),
    deleted: value.deleted === true,
  }
}

/** `schemaType` and `references` are left out where they say nothing, as Confluent's registry does. */
export function schemaRecord({
  subject,
  version,
  id,
  schemaType,
  references,
  schema,
  deleted,
}: StoredSchema): RegistryRecord {
  return {
    key: { keytype: 'SCHEMA', subject, version, magic: 1 },
    value: {
      subject,
      version,
      id,
      ...(schemaType === 'AVRO' ? {} : { schemaType }),
      ...(references.length === 0 ? {} : { references }),
      schema,
      deleted,
    },
  }
}

/** Compares the schemas of a declaration file with a registry, validates the missing ones, and registers them. */
import { type NewSchema, RegistryFailed, type SchemaRegistry } from '../../../client/client.ts'
import { messageOf } from '../../base/errors.ts'
import { encryptionRuleOf } from '../../formats/schema-rules.ts'
import { parseRuleSet } from '../../registry/contract.ts'
import { RegistryError } from '../../registry/errors.ts'
import { registeredSource } from '../../registry/registered-source.ts'
import { type Direction, schemaTasks } from '../../registry/schema-tasks.ts'
import { parseLevel } from '../../registry/setting-values.ts'
import { loadCodec, type SchemaSource } from '../../registry/value-codec.ts'
import type { DeclaredSchema } from './declaration.ts'
import { DeclarationError } from './declaration-error.ts'
import { type SeedSchema, seedSchemaNames } from './seed-records.ts'
import type { TopicDifference } from './topic-difference.ts'

/** A registry that is reached over HTTP, or the one inside a starting broker. */
export type TargetRegistry = Pick<
  SchemaRegistry,
  | 'versions'
  | 'version'
  | 'lookupVersion'
  | 'registerVersion'
  | 'checkCompatibility'
  | 'compatibility'
  | 'ownCompatibility'
  | 'setCompatibility'
>

export type SchemaChange =
  | {
      readonly kind: 'version'
      readonly declared: DeclaredSchema
      readonly version: number
      readonly schema: NewSchema
    }
  | {
      readonly kind: 'compatibility'
      readonly declared: DeclaredSchema
      readonly from: string
      readonly to: string
    }

/** A version of a subject, which the registry has or will get. */
interface Version {
  readonly subject: string
  readonly version: number
  /** null until it is registered. */
  readonly stored: StoredVersion | null
  readonly source: () => Promise<SchemaSource>
}

type StoredVersion = Awaited<ReturnType<TargetRegistry['lookupVersion']>>

export interface SchemaPlan {
  /** In the order in which they must be made. */
  readonly changes: readonly SchemaChange[]
  /** One for each declared schema. */
  readonly versions: readonly Version[]
}

/** @throws DeclarationError */
export async function planSchemas(
  registry: TargetRegistry,
  schemas: readonly DeclaredSchema[],
): Promise<SchemaPlan> {
  const planner = new SchemaPlanner(registry)
  for (const declared of schemas) await located(declared, () => planner.add(declared))
  // The level that a subject declares last stays, even if all of its versions are registered.
  for (const declared of schemas) await located(declared, () => planner.planLevel(declared.subject))
  return planner
}

/** @throws DeclarationError */
export async function changeSchemas(
  registry: TargetRegistry,
  { changes }: SchemaPlan,
  onChanged?: () => void,
): Promise<void> {
  // A schema that only spells an earlier one differently gets that version, so the planned numbers may be too high.
  const actual = new Map<string, number>()
  const keyOf = (subject: string, planned: number) => `${planned} ${subject}`
  for (const change of changes) {
    const { declared } = change
    await located(declared, async () => {
      if (change.kind === 'compatibility') return registry.setCompatibility(declared.subject, change.to)
      const references = (change.schema.references ?? []).map((one, index) => ({
        ...one,
        version:
          declared.references[index]?.version ?? actual.get(keyOf(one.subject, one.version)) ?? one.version,
      }))
      const { version } = await registry.registerVersion(declared.subject, { ...change.schema, references })
      actual.set(keyOf(declared.subject, change.version), version)
    })
    onChanged?.()
  }
}

/** A version that is not registered yet gets the id 0, which serves to validate records. */
export function seedSchemasOf(
  { versions }: SchemaPlan,
  topics: readonly TopicDifference[],
): Promise<SeedSchema[]> {
  const needed = new Set(topics.flatMap(({ declared }) => declared.records.flatMap(seedSchemaNames)))
  const used = versions.filter(({ subject, stored }) =>
    [subject, stored?.id ?? '', stored?.guid ?? ''].some((name) => needed.has(name)),
  )
  return Promise.all(
    used.map(async ({ subject, stored, source }) => {
      const { id = 0, guid = '', ruleSet } = stored ?? {}
      const encryptionRule = encryptionRuleOf(parseRuleSet(ruleSet))
      return { subject, id, guid, codec: await loadCodec(id, { ...(await source()), encryptionRule }) }
    }),
  )
}

async function located(declared: DeclaredSchema, work: () => Promise<void>): Promise<void> {
  try {
    await work()
  } catch (cause) {
    throw new DeclarationError(declared.at, `subject '${declared.subject}': ${messageOf(cause)}`, { cause })
  }
}

function unlessMissing<T>(request: Promise<T>): Promise<T | null> {
  return request.catch((error: unknown) => {
    if ((error instanceof RegistryFailed || error instanceof RegistryError) && error.status === 404)
      return null
    throw error
  })
}

class SchemaPlanner implements SchemaPlan {
  readonly changes: SchemaChange[] = []
  readonly versions: Version[] = []
  readonly #registry: TargetRegistry
  /** For each subject, the latest declaration that names a level. */
  readonly #declaredLevels = new Map<string, DeclaredSchema>()
  /** The level of each subject after the changes so far. */
  readonly #levels = new Map<string, string>()
  /** The new versions, keyed by their subject and content. */
  readonly #added = new Map<string, Version>()

  constructor(registry: TargetRegistry) {
    this.#registry = registry
  }

  async add(declared: DeclaredSchema): Promise<void> {
    const { subject, schemaType, compatibility } = declared
    if (compatibility !== undefined)
      this.#declaredLevels.set(subject, { ...declared, compatibility: parseLevel(compatibility) })
    const targets = declared.references.map(({ name, subject, version }) => ({
      name,
      target: this.#resolve(subject, version),
    }))
    const references = targets.map(({ name, target: { subject, version } }) => ({ name, subject, version }))
    const schema = { schema: declared.schema, schemaType, references }
    const source = async (): Promise<SchemaSource> => ({
      ...schema,
      references: await Promise.all(
        targets.map(async ({ name, target }) => ({ name, source: await target.source() })),
      ),
    })
    const added: unknown[] = [...this.#added.values()]
    const hasNewTarget = targets.some(({ target }) => added.includes(target))
    const stored = hasNewTarget ? null : await this.#lookUp(subject, schema)
    if (stored !== null) return void this.versions.push({ subject, version: stored.version, stored, source })
    const key = JSON.stringify([subject, schema])
    const repeated = this.#added.get(key)
    if (repeated !== undefined) return void this.versions.push(repeated)

    await this.planLevel(subject)
    // The registry can judge only a schema that depends on no other change.
    const isIndependent = !hasNewTarget && !this.changes.some((change) => change.declared.subject === subject)
    const verdict = isIndependent
      ? await unlessMissing(this.#registry.checkCompatibility(subject, schema))
      : null
    const problems = verdict?.messages ?? (await this.#problemsOf(subject, await source()))
    if (verdict === null ? problems.length > 0 : !verdict.compatible)
      throw new Error(`the schema is invalid or incompatible: ${problems.join('; ')}`)
    const taken = (await unlessMissing(this.#registry.versions(subject, { deleted: true }))) ?? []
    const last = this.#newVersionsOf(subject).at(-1)?.version ?? taken.reduce((a, b) => Math.max(a, b), 0)
    const planned = { subject, version: last + 1, stored: null, source }
    this.#added.set(key, planned)
    this.versions.push(planned)
    this.changes.push({ kind: 'version', declared, version: planned.version, schema })
  }

  /** Adds a change if the subject's own level differs from the one that was declared last. */
  async planLevel(subject: string): Promise<void> {
    const declared = this.#declaredLevels.get(subject)
    if (declared?.compatibility === undefined) return
    const [from, to] = [await this.#levelOf(subject), declared.compatibility]
    // A level that the subject only inherits does not count, because the registry's default may change.
    const own = this.#levels.get(subject) ?? (await unlessMissing(this.#registry.ownCompatibility(subject)))
    if (own !== to) this.changes.push({ kind: 'compatibility', declared, from, to })
    this.#levels.set(subject, to)
  }

  async #levelOf(subject: string): Promise<string> {
    const registry = this.#registry
    return (
      this.#levels.get(subject) ??
      (await unlessMissing(registry.compatibility(subject))) ??
      registry.compatibility(null)
    )
  }

  #newVersionsOf(subject: string): Version[] {
    return [...this.#added.values()].filter((one) => one.subject === subject)
  }

  /** @param version by default the one that the file has declared last */
  #resolve(subject: string, version: number | undefined): Pick<Version, 'subject' | 'version' | 'source'> {
    const declared = this.versions.findLast(
      (one) => one.subject === subject && (version ?? one.version) === one.version,
    )
    if (declared !== undefined) return declared
    const source = async () =>
      registeredSource(
        this.#registry,
        await this.#registry.version(subject, version ?? 'latest', { qualified: true }),
      )
    return { subject, version: version ?? -1, source }
  }

  async #lookUp(subject: string, schema: NewSchema): Promise<StoredVersion | null> {
    const registry = this.#registry
    const found = await unlessMissing(registry.lookupVersion(subject, schema))
    if (found === null || found.subject === subject) return found
    // The other subject is the target of an alias, or only has the same name in a different context.
    if (!(await unlessMissing(registry.versions(subject)))?.includes(found.version)) return null
    return (await registry.version(subject, found.version)).schema === found.schema ? found : null
  }

  /** Runs the checks of lograft's registry, with the versions and the level that the subject will have by then. */
  async #problemsOf(subject: string, source: SchemaSource): Promise<string[]> {
    const { defect } = await schemaTasks.summarize({
      source,
      validates: true,
      isStrict: false,
      normalizes: false,
    })
    if (defect !== null) return [defect]
    const level = await this.#levelOf(subject)
    if (level === 'NONE') return []
    const stored = (await unlessMissing(this.#registry.versions(subject))) ?? []
    const all = [...stored.map((version) => this.#resolve(subject, version)), ...this.#newVersionsOf(subject)]
    const direction = level.replace('_TRANSITIVE', '') as Direction
    const problems: string[] = []
    for (const one of direction === level ? all.slice(-1) : all) {
      const earlier = await one.source()
      const [found = []] =
        earlier.schemaType === source.schemaType
          ? await schemaTasks.compare({ source, earlier: [earlier], direction })
          : [[`the type has changed from ${earlier.schemaType} to ${source.schemaType}`]]
      problems.push(...found.map((problem) => `${problem} (version ${one.version})`))
    }
    return problems
  }
}

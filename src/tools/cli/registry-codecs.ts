/** Fetches schemas from a registry for `produce` and `consume`, and converts keys and values with them. */

import { type RegisteredSchema, RegistryFailed, SchemaRegistry } from '../../../client/client.ts'
import { Refused } from '../../base/errors.ts'
import { BoundedMap } from '../../base/maps.ts'
import { encryptionRuleOf, parseRuleSet } from '../../services/registry/contract.ts'
import { RegistryError } from '../../services/registry/errors.ts'
import { loadCodec, type SchemaSource, type ValueCodec } from '../../services/registry/value-codec.ts'
import type { RegistrySettings } from './command-config/registry-options.ts'
import { CommandError, NoRegistry, UsageError } from './errors.ts'

/** A schema does not exist or cannot be used. Other records may still have a usable one. */
export class UnusableSchema extends CommandError {}

const codecsMax = 1_000

export class RegistryCodecs {
  readonly #url: string | undefined
  readonly #config: RegistrySettings | undefined
  #registry: SchemaRegistry | undefined
  /** Caches the codecs and also failures, because binary keys that begin with a zero would each cost a request. */
  readonly #byId = new BoundedMap<string, Promise<ValueCodec>>(codecsMax)

  constructor(url: string | undefined, config: RegistrySettings | undefined) {
    this.#url = url
    this.#config = config
  }

  /** @throws UsageError when the registry is not configured properly */
  connect(): SchemaRegistry {
    if (this.#registry !== undefined) return this.#registry
    try {
      const options = this.#config?.() ?? {}
      const url = this.#url ?? options.url
      if (url === undefined) throw new NoRegistry()
      this.#registry = new SchemaRegistry({ ...options, url })
      return this.#registry
    } catch (error) {
      throw error instanceof Refused ? new UsageError(`--command-config: ${error.detail}`) : error
    }
  }

  /**
   * @param id an id, or a GUID
   * @param subject that of the topic, which selects the context of an id
   * @throws UnusableSchema, RegistryFailed
   */
  byId(id: number | string, subject: string): Promise<ValueCodec> {
    const key = `${id} ${subject}`
    const known = this.#byId.get(key)
    if (known !== undefined) return known
    // A schema that is named by GUID gets the placeholder id 0, because its values contain no id.
    const codec = this.#load(`schema ${id}`, async () =>
      typeof id === 'string'
        ? { ...(await this.connect().schemaByGuid(id)), id: 0 }
        : { ...(await this.connect().schema(id, subject)), id },
    )
    this.#byId.set(key, codec)
    return codec
  }

  /**
   * @param name an id, a subject, or SUBJECT@VERSION
   * @throws UnusableSchema, RegistryFailed
   */
  byName(name: string, topicSubject: string): Promise<ValueCodec> {
    if (/^\d+$/.test(name)) return this.byId(Number(name), topicSubject)
    const [, subject = name, version = 'latest'] = /^(.+)@(\d+|latest)$/s.exec(name) ?? []
    return this.#load(`schema ${name}`, () =>
      this.connect().version(subject, version === 'latest' ? version : Number(version), { qualified: true }),
    )
  }

  async #load(what: string, fetch: () => Promise<RegisteredSchema & { id: number }>): Promise<ValueCodec> {
    try {
      const schema = await fetch()
      const source = await this.#sourceOf(schema, new Map())
      return await loadCodec(schema.id, {
        ...source,
        encryptionRule: encryptionRuleOf(parseRuleSet(schema.ruleSet)),
      })
    } catch (error) {
      const isUnusable =
        error instanceof RegistryError || (error instanceof RegistryFailed && error.status === 404)
      throw isUnusable ? new UnusableSchema(`${what} cannot be used: ${error.message}`) : error
    }
  }

  /** @param sources null while the references of that version are being fetched */
  async #sourceOf(
    registered: RegisteredSchema,
    sources: Map<string, SchemaSource | null>,
  ): Promise<SchemaSource> {
    const references: { name: string; source: SchemaSource }[] = []
    for (const { name, subject, version } of registered.references) {
      const key = `${subject}@${version}`
      let source = sources.get(key)
      if (source === null) throw new UnusableSchema(`schema ${key} refers to itself`)
      sources.set(key, null)
      source ??= await this.#sourceOf(
        await this.connect().version(subject, version, { deleted: true, qualified: true }),
        sources,
      )
      sources.set(key, source)
      references.push({ name, source })
    }
    return { schemaType: registered.schemaType, schema: registered.schema, references }
  }
}

/** Fetches schemas from a registry for `produce` and `consume`, and converts keys and values with them. */

import { type RegisteredSchema, RegistryFailed, type SchemaRegistry } from '../../../client/client.ts'
import { BoundedMap } from '../../base/maps.ts'
import { encryptionRuleOf } from '../../formats/schema-rules.ts'
import { parseRuleSet } from '../../registry/contract.ts'
import { RegistryError } from '../../registry/errors.ts'
import { registeredSource } from '../../registry/registered-source.ts'
import { loadCodec, type ValueCodec } from '../../registry/value-codec.ts'
import { CommandError } from './errors.ts'
import type { FoundRegistry } from './find-registry.ts'
import type { RegistryFinder } from './with-client.ts'

/** A schema does not exist or cannot be used. Other records may still have a usable one. */
export class UnusableSchema extends CommandError {}

const codecsMax = 1_000

export class RegistryCodecs {
  readonly #findRegistry: RegistryFinder
  #found: Promise<FoundRegistry> | undefined
  /** Caches the codecs and also failures, because binary keys that begin with a zero would each cost a request. */
  readonly #byId = new BoundedMap<string, Promise<ValueCodec>>(codecsMax)

  constructor(findRegistry: RegistryFinder) {
    this.#findRegistry = findRegistry
  }

  /** @throws UsageError when the registry is not configured properly */
  async connect(): Promise<SchemaRegistry> {
    this.#found ??= this.#findRegistry()
    return (await this.#found).registry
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
    const codec = this.#load(`schema ${id}`, async (registry) =>
      typeof id === 'string'
        ? { ...(await registry.schemaByGuid(id)), id: 0 }
        : { ...(await registry.schema(id, subject)), id },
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
    return this.#load(`schema ${name}`, (registry) =>
      registry.version(subject, version === 'latest' ? version : Number(version), { qualified: true }),
    )
  }

  async #load(
    what: string,
    fetch: (registry: SchemaRegistry) => Promise<RegisteredSchema & { id: number }>,
  ): Promise<ValueCodec> {
    const registry = await this.connect()
    try {
      const schema = await fetch(registry)
      const source = await registeredSource(registry, schema)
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
}

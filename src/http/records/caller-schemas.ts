/** The registered schemas with which one caller may decode and serialize the records of one topic. */
import { messageOf } from '../../base/errors.ts'
import type { RegistryState, StoredSchema } from '../../registry/state.ts'
import type { SchemaSource } from '../../registry/value-codec.ts'
import type { HttpCaller } from '../access/caller.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { mayDecodeWith, mayReadSubject } from '../registry/subject-access.ts'
import type { SchemaName, UsableSchema } from './scan-results.ts'

/** The same for a schema that does not exist and one that the caller may not read. */
const unusable = (what: string): string => `${what} is not registered, or you may not read it`

export class CallerSchemas {
  readonly #store: HttpContext['schemas']
  readonly #caller: HttpCaller
  readonly #topic: string

  constructor(store: HttpContext['schemas'], caller: HttpCaller, topic: string) {
    this.#store = store
    this.#caller = caller
    this.#topic = topic
  }

  /**
   * Reads the registry at most twice, however many names binary data may seem to have.
   * @param isRequired fails when the registry cannot be read, instead of giving that as the reason
   */
  async toDecode(
    names: readonly SchemaName[],
    isRequired: boolean,
  ): Promise<Map<SchemaName, UsableSchema | string>> {
    const [first] = names
    if (first === undefined) return new Map()
    try {
      let state = await (first.startsWith('guid') ? this.#store.read() : this.#store.readForId(idOf(first)))
      // A schema may have been registered, or given one more subject, since the last read.
      if (names.some((name) => this.#find(state, name) === undefined))
        state = await this.#store.read().catch(() => state)
      return new Map(
        names.map((name) => [name, this.#find(state, name) ?? unusable(`schema ${name.split(' ')[1]}`)]),
      )
    } catch (error) {
      const reason = `the schema registry cannot be read: ${messageOf(error)}`
      if (isRequired) throw new HttpProblem(503, 'Registry unavailable', reason)
      return new Map(names.map((name) => [name, reason]))
    }
  }

  /** @throws HttpProblem 400, 404 or 503 */
  async toEncode(side: 'key' | 'value', id?: number, subject?: string): Promise<UsableSchema | undefined> {
    if (id !== undefined && subject !== undefined)
      throw new HttpProblem(400, 'Invalid request', `give either ${side}SchemaId or ${side}Subject`)
    if (id !== undefined) {
      const [schema] = (await this.toDecode([`${side} ${id}`], true)).values()
      if (typeof schema === 'string') throw new HttpProblem(404, 'Unknown schema', schema)
      return schema
    }
    if (subject === undefined) return undefined
    const state = await this.#read()
    const latest = mayReadSubject(this.#caller, subject) ? state.versions(subject).at(-1) : undefined
    if (latest !== undefined && mayDecodeWith(this.#caller, state, [latest])) return usable(state, latest)
    throw new HttpProblem(404, 'Unknown schema', unusable(`subject '${subject}'`))
  }

  /** Those of the ids that a topic with schema validation refuses. */
  async unregistered(ids: readonly number[]): Promise<number[]> {
    const [first] = ids
    if (first === undefined) return []
    const missing = (state: RegistryState) => ids.filter((id) => !state.hasId(`${this.#topic}-value`, id))
    const known = await this.#store.readForId(first).catch(() => null)
    return known !== null && missing(known).length === 0 ? [] : missing(await this.#read())
  }

  #read(): Promise<RegistryState> {
    return this.#store.read().catch((error: unknown) => {
      throw new HttpProblem(
        503,
        'Registry unavailable',
        `the schema registry cannot be read: ${messageOf(error)}`,
      )
    })
  }

  #find(state: RegistryState, name: SchemaName): UsableSchema | undefined {
    const holders = state.withId(idOf(name))
    const [stored] = holders
    return stored !== undefined && mayDecodeWith(this.#caller, state, holders)
      ? usable(state, stored)
      : undefined
  }
}

const idOf = (name: SchemaName): number => Number(name.split(' ')[1])

const known = new WeakMap<StoredSchema, UsableSchema>()
let serial = 0

function usable(state: RegistryState, stored: StoredSchema): UsableSchema {
  const found = known.get(stored)
  if (found !== undefined) return found
  const references = stored.references.flatMap(({ name, subject, version }) => {
    const target = state.versions(subject, true).find((one) => one.version === version)
    return target === undefined ? [] : [{ name, source: usable(state, target).source }]
  })
  const source: SchemaSource = { schemaType: stored.schemaType, schema: stored.schema, references }
  const schema = { id: stored.id, fingerprint: `${serial++}`, source }
  known.set(stored, schema)
  return schema
}

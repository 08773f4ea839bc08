/** The registered schemas with which one caller may decode and serialize the records of one topic. */
import { messageOf } from '../../base/errors.ts'
import { encryptionRuleOf } from '../../formats/schema-rules.ts'
import type { SchemaName, TopicSubjects } from '../../notation/read-format.ts'
import { RegistryError } from '../../registry/errors.ts'
import { sourceOf } from '../../registry/references.ts'
import type { RegistryState } from '../../registry/state.ts'
import type { StoredSchema } from '../../registry/stored-schema.ts'
import { defaultContext } from '../../registry/subject-names.ts'
import type { HttpCaller } from '../access/caller.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { mayDecodeWith, mayReadSubject } from '../registry/subject-access.ts'
import type { UsableSchema } from './scan-results.ts'

/** The message is the same for a schema that does not exist and for one that the caller may not read. */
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
   * Looks up the schemas that records name, with at most one read of the registry. A string says why one is unusable.
   * @param isRequired throw when the registry cannot be read, instead of returning that as the reason
   */
  async toDecode(
    names: readonly SchemaName[],
    isRequired: boolean,
  ): Promise<Map<SchemaName, UsableSchema | string>> {
    if (names.length === 0) return new Map()
    try {
      // A schema may have been registered, or given one more subject, since the last read.
      const state = await this.#store.readUnless(
        (last) => names.every((name) => this.#isSettled(last, name) && this.#find(last, name) !== undefined),
        (last) => names.some((name) => this.#find(last, name) !== undefined),
      )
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
    return subject === undefined ? undefined : await this.latest(subject)
  }

  /** @throws HttpProblem 404 or 503 */
  async latest(subject: string): Promise<UsableSchema> {
    const state = await this.#read()
    const target = state.resolveAlias(state.qualify(defaultContext, subject))
    const latest = mayReadSubject(this.#caller, subject) ? state.latest(target) : undefined
    const isReadable = latest !== undefined && mayDecodeWith(this.#caller, state, [latest])
    const schema = isReadable ? usable(state, latest) : unusable(`subject '${subject}'`)
    if (typeof schema === 'string') throw new HttpProblem(404, 'Unknown schema', schema)
    return schema
  }

  /** Catches up with the registry. Resolves with false when it cannot be read. */
  refresh(): Promise<boolean> {
    return this.#store.read().then(
      () => true,
      () => false,
    )
  }

  /** Returns the topic's subjects as of the last read. Whoever may read a topic may read its subjects. */
  async subjects(names: readonly SchemaName[]): Promise<TopicSubjects> {
    const state = await this.#read(() => true)
    const subjects: TopicSubjects = {}
    for (const side of ['key', 'value'] as const) {
      const name = `${this.#topic}-${side}`
      const target = state.resolveAlias(name)
      if (state.latest(target) === undefined) continue
      const namesakes = [...state.namesakes(target)]
      const schemas = names.filter((schema) => {
        const [kind, id = ''] = schema.split(' ')
        const holders = kind === 'guid' ? state.withGuid(id) : [state.findId(Number(id), name)]
        return holders.some((holder) => holder !== undefined && namesakes.includes(holder.subject))
      })
      subjects[side] = { name, schemas }
    }
    return subjects
  }

  /** Returns the ids that are not registered for the topic's value subject, which schema validation would reject. */
  async unregistered(ids: readonly number[]): Promise<number[]> {
    if (ids.length === 0) return []
    const missing = (state: RegistryState) => ids.filter((id) => !state.hasId(`${this.#topic}-value`, id))
    return missing(await this.#read((last) => missing(last).length === 0))
  }

  #read(isKnown?: (state: RegistryState) => boolean): Promise<RegistryState> {
    const reading = isKnown === undefined ? this.#store.read() : this.#store.readUnless(isKnown)
    return reading.catch((error: unknown) => {
      throw new HttpProblem(
        503,
        'Registry unavailable',
        `the schema registry cannot be read: ${messageOf(error)}`,
      )
    })
  }

  #isSettled(state: RegistryState, name: SchemaName): boolean {
    const [side, id] = name.split(' ')
    return side === 'guid' || state.isSettled(Number(id), `${this.#topic}-${side}`)
  }

  /** An id is looked up in the context in which the topic's subject has it. */
  #find(state: RegistryState, name: SchemaName): UsableSchema | string | undefined {
    const [side, id = ''] = name.split(' ')
    const found = side === 'guid' ? undefined : state.findId(Number(id), `${this.#topic}-${side}`)
    const holders = found === undefined ? state.withGuid(id) : state.withId(found.id, found.idContext)
    const stored = holders.find((holder) => mayDecodeWith(this.#caller, state, [holder]))
    return stored === undefined ? undefined : usable(state, stored)
  }
}

const known = new WeakMap<StoredSchema, UsableSchema>()
let serial = 0

/** Returns the reason instead when a reference of the schema leads nowhere. */
function usable(state: RegistryState, stored: StoredSchema): UsableSchema | string {
  try {
    const schema = known.get(stored) ?? {
      id: stored.id,
      fingerprint: `${serial++}`,
      source: { ...sourceOf(state, stored), encryptionRule: encryptionRuleOf(stored.ruleSet) },
    }
    known.set(stored, schema)
    return schema
  } catch (error) {
    if (error instanceof RegistryError) return error.message
    throw error
  }
}

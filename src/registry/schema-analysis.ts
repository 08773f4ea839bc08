/**
 * Lets synchronous decisions use the results of the worker thread. A decision must see one state, which changes while
 * the thread works. So a method that lacks a result throws, `settle` computes the result, and the decision starts over
 * with the current state. One instance serves one request, and never computes a result twice.
 */
import type { Workers } from '../io/workers.ts'
import { RegistryError } from './errors.ts'
import { sourceOf } from './references.ts'
import { schemaProgram } from './schema-program.ts'
import type { Direction, SchemaSummary, SummaryOptions } from './schema-tasks.ts'
import { meaningPrefix } from './schema-type.ts'
import type { RegistryState } from './state.ts'
import type { SchemaContent, StoredSchema } from './stored-schema.ts'
import type { SchemaSource } from './value-codec.ts'

export interface AnalyzedSchema extends SchemaSummary {
  readonly source: SchemaSource
  /** The incompatibilities found so far, by direction and fingerprint of the earlier schema. */
  readonly problems: Map<string, readonly string[]>
}

class MissingResult extends Error {
  readonly compute: () => Promise<void>

  constructor(compute: () => Promise<void>) {
    super('a decision that uses SchemaAnalysis must run in `settle`')
    this.compute = compute
  }
}

/** A decision needs a few rounds, and one more each time that its subject changes meanwhile. */
const roundsMax = 100

/** Repeats a decision until it has all the results that it needs. */
export async function settle<Result>(decide: () => Result): Promise<Result> {
  for (let round = 0; round < roundsMax; round++) {
    try {
      return decide()
    } catch (error) {
      if (!(error instanceof MissingResult)) throw error
      await error.compute()
    }
  }
  throw new RegistryError(50002, 'The subject keeps changing while the schema is checked: try again')
}

/** Caches the meaning hashes of stored schemas whose records have none, or an outdated one. */
const computedMeanings = new WeakMap<StoredSchema, string>()

function knownMeaning(stored: StoredSchema): string | undefined {
  const { meaning } = stored.value
  return typeof meaning === 'string' && meaning.startsWith(meaningPrefix)
    ? meaning
    : computedMeanings.get(stored)
}

export class SchemaAnalysis {
  readonly #workers: Pick<Workers, 'run'>
  readonly #analyzed = new Map<string, AnalyzedSchema | RegistryError>()

  constructor(workers: Pick<Workers, 'run'>) {
    this.#workers = workers
  }

  /** @throws RegistryError 42201 */
  analyze(state: RegistryState, content: SchemaContent, options: SummaryOptions): AnalyzedSchema {
    const targets = content.targets.map(({ name, subject, version }) => [
      name,
      state.version(subject, version)?.fingerprint,
    ])
    const key = JSON.stringify([options, content.schemaType, targets]) + content.schema
    const source = sourceOf(state, content)
    const known = this.#analyzed.get(key)
    if (known instanceof RegistryError) throw known
    if (known !== undefined) return known
    throw new MissingResult(async () => {
      try {
        const summary = await this.#workers.run(schemaProgram, 'summarize', { source, ...options })
        this.#analyzed.set(key, { ...summary, source, problems: new Map() })
      } catch (error) {
        if (!(error instanceof RegistryError)) throw error
        this.#analyzed.set(key, error)
      }
    })
  }

  /** Those of the versions that have the same meaning as the schema. */
  withSameMeaning(
    state: RegistryState,
    schema: AnalyzedSchema,
    versions: readonly StoredSchema[],
  ): StoredSchema[] {
    const { schemaType } = schema.source
    const candidates = versions.filter((stored) => stored.schemaType === schemaType)
    const unknown = candidates.filter((stored) => knownMeaning(stored) === undefined)
    const meanings = [schema.meaning, schema.sentMeaning]
    if (unknown.length === 0)
      return candidates.filter((stored) => meanings.includes(knownMeaning(stored) ?? ''))
    throw new MissingResult(async () => {
      for (const chunk of chunksOf(unknown)) {
        const sources = chunk.map((stored) => sourceOrEmpty(state, stored))
        const computed = await this.#workers.run(schemaProgram, 'meanings', { schemaType, sources })
        for (const [at, stored] of chunk.entries()) computedMeanings.set(stored, computed[at] ?? '')
      }
    })
  }

  /** Returns what breaks, for each of the earlier versions. They have the type of the schema. */
  compare(
    state: RegistryState,
    { source, problems }: AnalyzedSchema,
    versions: readonly StoredSchema[],
    direction: Direction,
  ): (readonly string[])[] {
    const keyOf = ({ fingerprint }: StoredSchema): string => direction + fingerprint
    const unknown = versions.filter((stored) => !problems.has(keyOf(stored)))
    if (unknown.length === 0) return versions.map((stored) => problems.get(keyOf(stored)) ?? [])
    const chunks = chunksOf(unknown).map((chunk) => ({
      chunk,
      earlier: chunk.map((stored) => sourceOf(state, stored)),
    }))
    throw new MissingResult(async () => {
      for (const { chunk, earlier } of chunks) {
        const found = await this.#workers.run(schemaProgram, 'compare', { source, earlier, direction })
        for (const [at, stored] of chunk.entries()) problems.set(keyOf(stored), found[at] ?? [])
      }
    })
  }
}

/** Returns an empty source if a reference is gone, as earlier releases allowed, so that it cannot block the subject. */
function sourceOrEmpty(state: RegistryState, stored: StoredSchema): SchemaSource {
  try {
    return sourceOf(state, stored)
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error
    return { schemaType: stored.schemaType, schema: '', references: [] }
  }
}

/** Bounds what is copied to the thread at once, and how long other requests wait for it. */
const chunkCharactersMax = 1_000_000

function chunksOf(versions: readonly StoredSchema[]): StoredSchema[][] {
  const chunks: StoredSchema[][] = []
  let characters = Number.POSITIVE_INFINITY
  for (const stored of versions) {
    if (characters + stored.schema.length > chunkCharactersMax) {
      chunks.push([])
      characters = 0
    }
    chunks.at(-1)?.push(stored)
    characters += stored.schema.length
  }
  return chunks
}

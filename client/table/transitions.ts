/**
 * A few recent events of a partition, with the states before and after them. A snapshot stores them, and a table that
 * restores it folds them again, which reveals an `evolve` that has changed without a new version.
 */
import { hashText } from '../../src/base/text-hash.ts'
import type { RecordView } from '../../src/records/records.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { fromText, toCanonicalText } from './state-text.ts'
import type { EncodedKey, StateText, TableModel } from './table-model.ts'

/** What `evolve` is given. Bytes are Latin-1. */
interface Input {
  readonly offset: number
  readonly key: string
  readonly value: string | null
  /** A serde may find its schema in them. */
  readonly headers: readonly (readonly [name: string, value: string | null])[]
  readonly before: StateText
}

/** Snapshots contain this format, so it must not change. */
export interface Transition extends Input {
  /** The hash of the state after the event. */
  readonly after: number
}

interface Noted {
  readonly id: string
  readonly input: Input
  /** The state's text, or the hash of a restored transition. */
  readonly after: string | number
}

/** How long a start waits for a serde, and so for its registry. */
const decodeMsMax = 2_000
const transitionsMax = 16
const smallBytesMax = 16 * 1024
const largeBytesMax = 1024 * 1024
/** All large transitions count as one shape, so only the last of them is kept. */
const largeShape = Infinity
/** The properties in which events commonly have their type. */
const typeProperties = new Set(['type', 'eventType', 'event', 'kind', 'action', 'op', 'status'])

export class Transitions {
  /** The last transition of each shape of event, so that frequent events do not displace the rare ones. */
  readonly #byShape = new Map<number, Noted>()
  readonly #model: TableModel

  constructor(model: TableModel) {
    this.#model = model
  }

  /**
   * Like `TableModel.apply`, and notes the transition.
   * @param batchOffset the start of the record's batch. Noting two events of a shape in each keeps a replay fast.
   */
  apply(
    key: EncodedKey,
    before: StateText,
    event: unknown,
    record: RecordView,
    batchOffset: number,
  ): StateText {
    // `evolve` may change the event, and its bytes with it.
    const shape = isLarge(record.value, before ?? this.#model.initialText) ? largeShape : shapeOf(event)
    const isKnown = (this.#byShape.get(shape)?.input.offset ?? -1) > batchOffset
    const input = isKnown ? null : inputOf(key, before ?? this.#model.initialText, record)
    const after = this.#model.apply(key.id, before, event)
    if (after === undefined) this.#forget(key.id)
    else if (input !== null) this.#note(shape, { id: key.id, input, after })
    return after
  }

  #note(shape: number, noted: Noted): void {
    this.#byShape.set(shape, noted)
    if (this.#byShape.size <= transitionsMax) return
    const [oldest] = [...this.#byShape].reduce((a, b) => (a[1].input.offset <= b[1].input.offset ? a : b))
    this.#byShape.delete(oldest)
  }

  /** A deleted key's data must not stay in snapshots. */
  #forget(id: string): void {
    for (const [shape, noted] of this.#byShape) if (noted.id === id) this.#byShape.delete(shape)
  }

  /** The transitions to save. */
  list(): Transition[] {
    return Array.from(this.#byShape.values(), ({ input, after }) => ({
      ...input,
      after: typeof after === 'number' ? after : hashOf(after),
    }))
  }

  /** Takes over the saved transitions of existing keys, and returns the first for which this code gives a different result. */
  async restore(
    saved: readonly Transition[],
    keys: ReadonlyMap<string, unknown>,
    scope: CancellationScope,
  ): Promise<Transition | undefined> {
    // A serde that fails or hangs says nothing about `evolve`, and the start does not need these events.
    const decoding = Promise.all(saved.map((one) => this.#decode(one).catch(() => [])))
    const decoded = await scope.withTimeout(decoding, decodeMsMax, 'decoding').catch(() => [])
    const kept = decoded.flat().filter(({ id }) => keys.has(id))
    for (const { id, input, event } of kept) {
      const shape = isLarge(input.value, input.before) ? largeShape : shapeOf(event)
      this.#note(shape, { id, input, after: input.after })
    }
    return kept.find(({ id, input, event }) => !this.#reproduces(id, input, event))?.input
  }

  async #decode(input: Transition) {
    const headers = input.headers.map(([key, text]) => ({ key, value: fromLatin1(text) }))
    const { id } = await this.#model.decodeKey(Buffer.from(input.key, 'latin1'))
    return { id, input, event: await this.#model.decodeValue(fromLatin1(input.value), headers) }
  }

  #reproduces(id: string, { before, after }: Transition, event: unknown): boolean {
    try {
      const text = this.#model.apply(id, before, event)
      return text !== undefined && hashOf(text) === after
    } catch {
      return false
    }
  }
}

const isLarge = (value: Buffer | string | null, before: StateText): boolean =>
  (value?.length ?? 0) + (before?.length ?? 0) > smallBytesMax

/** Returns null if it is too large to keep. The key and the headers may double the size of a small one. */
function inputOf(
  { bytes }: EncodedKey,
  before: StateText,
  { offset, value, headers }: RecordView,
): Input | null {
  const kept = headers.filter(({ key }) => !key.startsWith('lograft.'))
  const size = kept.reduce(
    (sum, header) => sum + header.key.length + (header.value?.length ?? 0),
    bytes.length + (value?.length ?? 0) + (before?.length ?? 0),
  )
  if (size > (isLarge(value, before) ? largeBytesMax : 2 * smallBytesMax)) return null
  return {
    offset,
    key: bytes.toString('latin1'),
    value: toLatin1(value),
    headers: kept.map((header) => [header.key, toLatin1(header.value)]),
    before,
  }
}

const toLatin1 = (bytes: Buffer | null): string | null => bytes?.toString('latin1') ?? null
const fromLatin1 = (text: string | null): Buffer | null =>
  text === null ? null : Buffer.from(text, 'latin1')

/** Ignores the order of properties. */
const hashOf = (text: string): number => hashText(toCanonicalText(fromText(text)))

/** Hashes what `evolve` is likely to branch on: the names of the properties, the type, flags, and the signs of numbers. */
function shapeOf(event: unknown): number {
  if (typeof event !== 'object' || event === null || ArrayBuffer.isView(event))
    return shapeOfPart(event, true, 1)
  let shape = 1
  for (const name in event)
    shape = shapeOfPart(Reflect.get(event, name), typeProperties.has(name), hashText(name, shape))
  return shape
}

function shapeOfPart(part: unknown, isType: boolean, seed: number): number {
  if (typeof part === 'number') return seed + Math.sign(part || 0)
  if (typeof part === 'string') return isType ? hashText(part.slice(0, 64), seed) : seed + 2
  return seed + (part === true ? 3 : part === null ? 4 : 5)
}

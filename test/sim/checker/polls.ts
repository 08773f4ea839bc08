/**
 * poll-skip, nonmonotonic-poll: each poll of a process continues where its last poll of the key ended.
 * int-poll-skip and int-nonmonotonic-poll are the same within one poll. Skipped records are counted, not
 * offsets, because transactions leave holes.
 */
import type { Anomaly, History, Poll } from './history.ts'
import { anomaly, type HistoryIndex, type KeyIndex } from './history-index.ts'

export function* pollOrder({ operations, keys, history }: HistoryIndex): Generator<Anomaly> {
  const ranks = new Map<string, Ranks>()
  for (const view of keys.values()) ranks.set(view.key, new Ranks(view, history))
  /** The last offset, by process and key. */
  const cursors = new Map<string, number>()
  for (const operation of operations) {
    if (operation.kind !== 'poll' && operation.kind !== 'seek') continue
    const cursor = `${operation.process} ${operation.key}`
    if (operation.kind === 'seek') cursors.delete(cursor)
    const known = ranks.get(operation.key)
    if (operation.kind !== 'poll' || operation.outcome !== 'ok' || known === undefined) continue
    yield* within(operation, known)
    const [first] = operation.records
    const last = operation.records.at(-1)
    if (first === undefined || last === undefined) continue
    const before = cursors.get(cursor)
    if (before !== undefined) yield* between(operation, before, first[0], known)
    cursors.set(cursor, last[0])
  }
}

function* between(poll: Poll, before: number, first: number, known: Ranks): Generator<Anomaly> {
  const { key, process } = poll
  if (first <= before) yield anomaly('nonmonotonic-poll', key, `${process} read ${first} after ${before}`)
  else if (known.between(Math.max(before, startOf(poll, known) - 1), first) > 0)
    yield anomaly('poll-skip', key, `${process} read ${first} after ${before}`)
}

function* within({ key, records, process }: Poll, known: Ranks): Generator<Anomaly> {
  for (let i = 1; i < records.length; i++) {
    const before = records[i - 1]?.[0] ?? 0
    const next = records[i]?.[0] ?? 0
    if (next <= before)
      yield anomaly('int-nonmonotonic-poll', key, `${process} read ${next} after ${before} in one poll`)
    else if (known.between(before, next) > 0)
      yield anomaly('int-poll-skip', key, `${process} read ${next} after ${before} in one poll`)
  }
}

/** Returns the lowest log start that the poll may have met. */
function startOf({ logStart }: Poll, known: Ranks): number {
  return logStart < 0 ? known.lastStart : logStart
}

/** The offsets at which a record was read, in order. */
class Ranks {
  readonly #offsets: number[]
  readonly #rankOf = new Map<number, number>()

  /** The highest log start that a response contained. */
  readonly lastStart: number

  constructor({ key, polls }: KeyIndex, { unsynced, gaps }: History) {
    this.lastStart = polls.reduce((start, { logStart }) => Math.max(start, logStart), 0)
    const offsets = new Set<number>()
    for (const { records } of polls) for (const [offset] of records) offsets.add(offset)
    // A topic that is not synced may lose records that were read, and a repair then leaves a gap in their place.
    const isLost = (offset: number): boolean => unsynced.has(key) && gaps?.has(`${key} ${offset}`) === true
    for (const offset of offsets) if (isLost(offset)) offsets.delete(offset)
    this.#offsets = [...offsets].sort((a, b) => a - b)
    for (const [rank, offset] of this.#offsets.entries()) this.#rankOf.set(offset, rank)
  }

  /** Returns how many offsets lie between the two; none unless `to` is one of them. */
  between(from: number, to: number): number {
    const rank = this.#rankOf.get(to) ?? 0
    let low = 0
    let high = rank
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#offsets[middle] ?? 0) <= from) low = middle + 1
      else high = middle
    }
    return rank - low
  }
}

/** The states of one partition's keys, as of an offset. */

import type { FieldGuard } from '../registry/later-fields.ts'
import { EventWriters } from './event-writers.ts'
import type { StateDigests } from './state-digests.ts'
import type { EncodedKey, StateText } from './table-model.ts'
import type { Transitions } from './transitions.ts'
import { Unsaved } from './unsaved.ts'

/** An entry never changes, so a list of entries is a consistent copy of the partition. */
export interface Entry {
  /** The bytes of the key as Latin-1, which takes far less memory than a Buffer. */
  readonly key: string
  readonly text: string
  /** Set for a latest value that a later version of its schema has written. It holds the value's bytes. */
  readonly guard?: FieldGuard | undefined
  /** The path of a property that the stored JSON has, and that the serde's check has stripped from `text`. */
  readonly stripped?: string | undefined
  /** The path of a number that the stored JSON has with more digits than `text`. */
  readonly rounded?: string | undefined
}

/** What V8 needs for an entry, its slot in the Map, and the headers of two strings. */
export const entryOverheadBytes = 120

export function entryOf({ id, bytes }: EncodedKey, text: StateText): Entry | undefined {
  if (text === undefined) return undefined
  const key = bytes.toString('latin1')
  // An ASCII key shares the memory of its id.
  return { key: key === id ? id : key, text }
}

export function entryBytes(entry: Entry | undefined): number {
  if (entry === undefined) return 0
  return (entryOverheadBytes + entry.text.length) * (entry.guard === undefined ? 1 : 2) + entry.key.length
}

interface Origin {
  readonly offset: number
  readonly checksum: number
  readonly savedAtMs: number
  /** Whether an earlier version has saved it. */
  readonly isMigrated: boolean
}

/** Why a key has failed: it has no state, takes no updates, and its partition saves no snapshots. */
export interface KeyDoubt {
  readonly why: string
  readonly advice: string
  readonly cause?: unknown
}

/** About what the texts of a doubt and the stack of its cause need. */
const doubtBytes = 1000

/** Compaction compares bytes, so a key of latest values is gone only when each of its encodings has a tombstone. */
export interface LiveEncodings {
  /** The encodings whose last record is no tombstone, as Latin-1, in the order of those records. */
  readonly keys: readonly string[]
  /** The offset of the key's last record, if that is a tombstone. */
  readonly deletedAt: number | undefined
}

export class TablePartition {
  readonly partition: number
  offset: number
  readonly digests: StateDigests | null
  readonly transitions: Transitions | null
  /** By the id of the key. */
  readonly entries = new Map<string, Entry>()
  sizeBytes = 0
  /** By the id of the key; null stands for keys that cannot be deserialized. */
  readonly doubts = new Map<string | null, KeyDoubt>()
  /** By the id of the key. Most keys are left out, because their entry has their only encoding. */
  readonly #encodings = new Map<string, readonly string[]>()
  /** The offset of the tombstone by the id of each deleted key that still has a value under some encoding. */
  readonly partlyDeleted = new Map<string, number>()
  readonly writers = new EventWriters()
  unsaved = new Unsaved()
  /** The newest snapshot from which the state is known to follow: it was restored, saved, or found equal. */
  origin: Origin | null = null

  /**
   * @param offset the state contains exactly the records below it
   * @param digests null for a table without snapshots
   * @param transitions likewise
   */
  constructor(
    partition: number,
    offset: number,
    digests: StateDigests | null = null,
    transitions: Transitions | null = null,
  ) {
    this.partition = partition
    this.offset = offset
    this.digests = digests
    this.transitions = transitions
  }

  advanceOrigin({ offset, checksum, savedAtMs }: Omit<Origin, 'isMigrated'>): void {
    if (offset >= (this.origin?.offset ?? -1))
      this.origin = { offset, checksum, savedAtMs, isMigrated: false }
  }

  setDoubt(id: string | null, doubt: KeyDoubt | undefined): void {
    const bytesOf = (one: KeyDoubt | undefined) => (one === undefined ? 0 : doubtBytes + (id?.length ?? 0))
    this.sizeBytes += bytesOf(doubt) - bytesOf(this.doubts.get(id))
    if (doubt === undefined) this.doubts.delete(id)
    else this.doubts.set(id, doubt)
  }

  encodingsOf(id: string): readonly string[] {
    const key = this.entries.get(id)?.key
    return this.#encodings.get(id) ?? (key === undefined ? [] : [key])
  }

  /** Call it after `set`. */
  setEncodings(id: string, { keys, deletedAt }: LiveEncodings): void {
    const bytesOf = (all: readonly string[] = []) =>
      all.reduce((sum, key) => sum + entryOverheadBytes + key.length, 0)
    this.sizeBytes -= bytesOf(this.#encodings.get(id))
    if (keys.length <= 1 && keys[0] === this.entries.get(id)?.key) this.#encodings.delete(id)
    else this.#encodings.set(id, keys)
    this.sizeBytes += bytesOf(this.#encodings.get(id))
    if (deletedAt === undefined || keys.length === 0) this.partlyDeleted.delete(id)
    else this.partlyDeleted.set(id, deletedAt)
  }

  set(id: string, entry: Entry | undefined): void {
    const before = this.entries.get(id)
    this.sizeBytes += entryBytes(entry) - entryBytes(before)
    this.digests?.replace(id, before?.text, entry?.text)
    if (entry === undefined) this.entries.delete(id)
    else this.entries.set(id, entry)
  }
}

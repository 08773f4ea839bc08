/** The states of one partition's keys, as of an offset. */
import type { StateDigests } from './state-digests.ts'
import type { EncodedKey, StateText } from './table-model.ts'

/** An entry never changes, so a list of entries is a consistent copy of the partition. */
export interface Entry {
  /** The bytes of the key as Latin-1, which takes far less memory than a Buffer. */
  readonly key: string
  readonly text: string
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
  return entry === undefined ? 0 : entryOverheadBytes + entry.key.length + entry.text.length
}

interface Origin {
  readonly offset: number
  readonly checksum: number
  /** The log start offset of the snapshots' topic when the snapshot was last seen there. */
  checkedAt: number
}

export class TablePartition {
  /** By the id of the key. */
  readonly entries = new Map<string, Entry>()
  sizeBytes = 0
  /** The events since the last snapshot, or the last attempt to save one. */
  unsaved = { events: 0, bytes: 0 }
  /** The highest version of the application that has written one of the events. */
  writerVersion = 0
  /** The newest snapshot from which the state is known to follow: it was restored, saved, or found equal. */
  origin: Origin | null = null

  /**
   * @param offset the state contains exactly the records below it
   * @param digests null for a table without snapshots
   */
  constructor(
    readonly partition: number,
    public offset: number,
    readonly digests: StateDigests | null = null,
  ) {}

  advanceOrigin({ offset, checksum }: Omit<Origin, 'checkedAt'>): void {
    if (offset > (this.origin?.offset ?? -1)) this.origin = { offset, checksum, checkedAt: -1 }
  }

  set(id: string, entry: Entry | undefined): void {
    const before = this.entries.get(id)
    this.sizeBytes += entryBytes(entry) - entryBytes(before)
    this.digests?.replace(id, before?.text, entry?.text)
    if (entry === undefined) this.entries.delete(id)
    else this.entries.set(id, entry)
  }
}

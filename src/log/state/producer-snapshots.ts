/**
 * Snapshots of the producer states, so that a restart reads only the batches after the last one.
 * `<offset>.producers` holds the states at that offset and is written when a segment is sealed there, and at a
 * producer checkpoint (producer-checkpoints.ts). The clean marker has the states at the end of the log.
 *
 * The last two snapshots are kept, and so is the snapshot at the start of each segment. Large snapshots of older
 * segments are made *partial* (producer-cleaner.ts): they keep only the states with an open transaction, and the other
 * states follow from the next complete snapshot.
 *
 *     uint32 crc32c of the rest, uint8 version, int64 offset, int32 epoch before it, uint32 count, entries,
 *     int64 last append ms (-1 unknown), aborted transactions, int8 1 if partial, uint32 owner
 *     entry: int64 producer id, int16 epoch, int64 last offset, int64 used ms, int32 coordinator epoch,
 *            int64 transaction start, uint8 count, batches
 *     batch: int32 first sequence, int32 last sequence, int64 base offset, int64 last offset, int64 timestamp
 *     aborted transactions: int64 from, uint32 count, each: int64 producer id, int64 first offset, int64 marker
 *
 * The last four fields may be missing. The aborted transactions are those with a marker between `from` and the
 * snapshot's offset: the snapshots of all segments together are the log's index of them (aborted-index.ts).
 *
 * Offset and epoch together identify one history of the log. A snapshot that a truncation deleted and a crash
 * brought back does not match the log any more, and is ignored. Another partition may have the same offset and epoch, so
 * `owner` is the CRC-32C of the topic id and partition. A snapshot with a different owner counts as damaged. Releases
 * before 0.9 neither write nor read that field.
 */

import { partitionPoint } from '../../base/binary-search.ts'
import { Malformed, Reader } from '../../base/bytes.ts'
import { crc32c } from '../../base/crc32c.ts'
import { isDiskFull, OutOfResources } from '../../base/errors.ts'
import { Writer } from '../../base/writer.ts'
import type { File, RemoveOptions } from '../../io/world.ts'
import { logNameOf, offsetsIn, snapshotPath, snapshotSuffix, temporarySuffix } from '../files/names.ts'
import { readCheckedFile, replaceWholeFile } from '../files/whole-file.ts'
import type { LogContext, LogFiles } from '../log-context.ts'
import type { ControlEntries } from './control-entries.ts'
import type { ProducerEntry, SequencedBatch } from './producers.ts'
import { entriesBelow } from './producers.ts'
import { type AbortedTransactions, noneAborted, type Transactions } from './transactions.ts'

const version = 1

export interface ProducerSnapshot {
  readonly offset: number
  readonly epoch: number
  readonly entries: readonly ProducerEntry[]
  /** When the broker last appended to the segment that ends here. */
  readonly lastAppendMs?: number | undefined
  readonly aborted?: AbortedTransactions
  /** Whether `entries` has only the producers with an open transaction. */
  readonly isPartial?: boolean
}

/** What a snapshot says about transactions. */
export interface TransactionSummary {
  readonly offset: number
  readonly aborted: AbortedTransactions
  /** The first offset of the oldest transaction that is open at `offset`; Infinity when there is none. */
  readonly firstOpen: number
}

type SnapshotFiles = LogFiles & Pick<LogContext, 'space'>

export class ProducerSnapshots {
  readonly #log: SnapshotFiles
  readonly #transactions: Transactions
  /** A cache of the summary that `transactionsAbove` has read last. */
  #summary: TransactionSummary | null = null
  /** The offsets of all snapshots in the directory, ascending. */
  readonly #offsets: number[]
  readonly #unsynced = new Map<number, File>()
  /** The files whose sync is in progress, by offset. */
  readonly #syncing = new Map<number, File>()
  #mayPrune = true
  /** The base offset of the log, as far as it is durable. */
  #base: number
  /** Rises whenever a file is written or deleted. */
  revision = 0
  /**
   * The first offset that recovery could not add to the producer states, because its batch is damaged. No snapshot is
   * written above it, so that the next recovery reads that batch again.
   */
  unknownFrom = Infinity

  constructor(log: SnapshotFiles, transactions: Transactions, names: readonly string[], base: number) {
    this.#log = log
    this.#transactions = transactions
    this.#offsets = offsetsIn(names, snapshotSuffix)
    this.#base = base
  }

  /**
   * The newest intact snapshot at or below `offset` that matches the epochs of the log; null if there is
   * none. Epochs below the base are not known any more, so there every snapshot matches. It may be partial.
   */
  newest(offset: number, controlEntries: Pick<ControlEntries, 'base' | 'epochAt'>): ProducerSnapshot | null {
    for (const candidate of this.#offsets.toReversed()) {
      if (candidate > offset) continue
      const snapshot = this.#read(candidate)
      if (snapshot === null) continue
      if (candidate <= controlEntries.base.offset || snapshot.epoch === controlEntries.epochAt(candidate - 1))
        return snapshot
    }
    return null
  }

  /**
   * As `newest`, for restoring all producer states. If a partial snapshot cannot be completed, an older one is returned,
   * so that the caller finds the producers in the batches.
   */
  restorable(
    offset: number,
    controlEntries: Pick<ControlEntries, 'base' | 'epochAt'>,
  ): ProducerSnapshot | null {
    let snapshot = this.newest(offset, controlEntries)
    if (snapshot?.isPartial === true) snapshot = this.#completed(snapshot) ?? snapshot
    while (snapshot?.isPartial === true && snapshot.offset > controlEntries.base.offset)
      snapshot = this.newest(snapshot.offset - 1, controlEntries)
    return snapshot
  }

  /**
   * Adds the states of the next complete snapshot, as they were at the partial one; null if there is none. That snapshot
   * need not match the log, because a truncation above the partial one does not change the batches below it.
   */
  #completed(partial: ProducerSnapshot): ProducerSnapshot | null {
    for (const offset of this.#offsets) {
      const later = offset > partial.offset ? this.#read(offset) : null
      if (later === null || later.isPartial === true || later.epoch < partial.epoch) continue
      const open = new Set(partial.entries.map(({ producerId }) => producerId))
      const entries = entriesBelow(later.entries, partial.offset)
        .filter(({ producerId }) => !open.has(producerId))
        .concat(partial.entries)
        .sort((a, b) => a.lastOffset - b.lastOffset)
      return { ...partial, entries, isPartial: false }
    }
    return null
  }

  /** The size of the snapshot's file; 0 if there is none. @throws Faulted */
  bytesAt(offset: number): number {
    return this.#log.disk.stat(this.#path(offset))?.size ?? 0
  }

  /** The offsets of the snapshots in [from, to). */
  offsetsBetween(from: number, to: number): number[] {
    const offsets = this.#offsets
    const countBelow = (bound: number) =>
      partitionPoint(offsets.length, (at) => (offsets[at] as number) < bound)
    return offsets.slice(countBelow(from), countBelow(to))
  }

  /** Whether there is an intact snapshot with this offset and epoch. */
  has(offset: number, epoch: number): boolean {
    return this.#read(offset)?.epoch === epoch
  }

  /** When the broker last appended to the segment that ends at `offset`; null if that is not known. */
  lastAppendMs(offset: number): number | null {
    return this.#read(offset)?.lastAppendMs ?? null
  }

  /** What the oldest intact snapshot above `offset` says of transactions; null if there is none. */
  transactionsAbove(
    offset: number,
    controlEntries: Pick<ControlEntries, 'base' | 'epochAt'>,
  ): TransactionSummary | null {
    for (const candidate of this.#offsets) {
      if (candidate <= offset) continue
      if (this.#summary?.offset === candidate) return this.#summary
      const snapshot = this.#read(candidate)
      if (snapshot === null || snapshot.epoch !== controlEntries.epochAt(candidate - 1)) continue
      const open = snapshot.entries.filter(({ transactionStart }) => transactionStart >= 0)
      this.#summary = {
        offset: candidate,
        aborted: snapshot.aborted ?? noneAborted,
        firstOpen: open.reduce((first, { transactionStart }) => Math.min(first, transactionStart), Infinity),
      }
      return this.#summary
    }
    return null
  }

  /** The offset of the last snapshot; 0 if there is none. */
  get lastOffset(): number {
    return this.#offsets.at(-1) ?? 0
  }

  /** Writes the snapshot at the end of a segment, which takes over the aborted transactions below it. @throws Faulted */
  write(snapshot: ProducerSnapshot): void {
    this.add(snapshot)
    this.#transactions.forgetAbortedBelow(snapshot.offset)
  }

  /** Writes a snapshot with a copy of the aborted transactions below it. `sync` makes it durable. @throws Faulted */
  add(snapshot: ProducerSnapshot): void {
    const { offset } = snapshot
    if (offset > this.unknownFrom) return
    const from = Math.min(this.#transactions.aborted.from, offset)
    const list = this.#transactions.abortedBetween(from, offset)
    // Keep an existing snapshot: it has the same content and may be durable already, which writing it again would undo.
    if (!this.has(offset, snapshot.epoch)) this.replace({ ...snapshot, aborted: { from, list } })
  }

  /** Writes a snapshot in the place of another one. @throws Faulted */
  replace(snapshot: ProducerSnapshot): void {
    const { offset } = snapshot
    this.#remove(offset)
    this.#mayPrune = true
    const above = this.#offsets.findIndex((other) => other > offset)
    this.#offsets.splice(above < 0 ? this.#offsets.length : above, 0, offset)
    try {
      this.#create(offset, encodeSnapshot(snapshot, this.#log.directory))
    } catch (error) {
      if (error instanceof OutOfResources) this.#remove(offset)
      throw error
    }
  }

  /**
   * Replaces a snapshot so that a crash leaves the old or the new one. Call it inside `diskQueue.enqueue`, for a
   * snapshot at or below the recovery point, which nothing else can then delete. The new content is durable once the
   * caller has synced the directory. @throws Faulted
   */
  async replaceAtomically(snapshot: ProducerSnapshot): Promise<void> {
    const path = this.#path(snapshot.offset)
    // The sync closes the old file.
    await this.sync()
    try {
      await replaceWholeFile(this.#log, path, encodeSnapshot(snapshot, this.#log.directory))
    } catch (error) {
      if (error instanceof OutOfResources) this.#log.disk.remove(`${path}${temporarySuffix}`)
      throw error
    }
    this.#changed()
  }

  /**
   * Rewrites the snapshots at and above `recoveryPoint`, because after a failed fsync the kernel may treat unwritten
   * pages as clean. Deletes damaged snapshots, so that `prune` does not keep them instead of intact ones.
   * @throws Faulted
   */
  rewriteInPlace(recoveryPoint: number): void {
    for (const offset of this.#offsets.filter((other) => other >= recoveryPoint)) {
      const snapshot = this.#read(offset)
      if (snapshot === null) this.#remove(offset)
      else this.#write(offset, encodeSnapshot(snapshot, this.#log.directory))
    }
  }

  get isDirty(): boolean {
    return this.#unsynced.size > 0
  }

  /** @throws Faulted */
  async sync(): Promise<void> {
    const unsynced = [...this.#unsynced]
    this.#unsynced.clear()
    await Promise.all(unsynced.map(([offset, file]) => this.#sync(offset, file)))
  }

  close(): void {
    for (const file of this.#unsynced.values()) file.close()
  }

  async #sync(offset: number, file: File): Promise<void> {
    this.#syncing.set(offset, file)
    try {
      await file.sync()
    } catch (error) {
      // Ignore the error if the snapshot was deleted during the sync.
      if (this.#syncing.get(offset) === file) {
        if (error instanceof OutOfResources) this.#remove(offset) // a snapshot is a cache
        throw error
      }
    } finally {
      file.close()
    }
    this.#syncing.delete(offset)
  }

  /**
   * Deletes the snapshots that are not needed, once all are durable. @param isBoundary whether a segment
   * begins at an offset
   */
  prune(isBoundary: (offset: number) => boolean): void {
    if (this.isDirty || !this.#mayPrune) return
    this.#mayPrune = false
    const first = this.#newestBelow(this.#base)
    for (const old of this.#offsets.slice(0, -2)) if (old !== first && !isBoundary(old)) this.#remove(old)
  }

  /** Deletes the snapshots between two offsets, because the segments there were joined. */
  removeBetween(from: number, end: number): void {
    for (const other of this.#offsets.filter((other) => other > from && other < end)) this.#remove(other)
  }

  /** The last snapshot at or below `offset`, with the states of later ones; null unless it is partial. @throws Faulted */
  completedBelow(offset: number): ProducerSnapshot | null {
    if (this.lastOffset <= offset) return null
    const last = this.#read(this.#newestBelow(offset) ?? -1)
    return last?.isPartial === true ? this.#completed(last) : null
  }

  /**
   * Deletes the snapshots above `offset`, because the log was truncated to there. If the last remaining snapshot is
   * partial, it takes over their states. @throws Faulted
   */
  removeAbove(offset: number): void {
    const completed = this.completedBelow(offset)
    for (const other of this.#offsets.filter((other) => other > offset)) this.#remove(other)
    if (completed !== null) this.replace(completed)
  }

  /**
   * Deletes the snapshots that are not needed once the log begins at `offset`. The new start and a snapshot at it must
   * already be durable.
   */
  removeBelow(offset: number): void {
    this.#base = offset
    const needed = this.#newestBelow(offset) ?? 0
    for (const other of this.#offsets.filter((other) => other < needed))
      this.#remove(other, { isGarbage: true })
  }

  #newestBelow(offset: number): number | undefined {
    return this.#offsets.findLast((candidate) => candidate <= offset)
  }

  /** A log's last segment can be deleted only after this write, so it has to work where no block can be allocated. */
  #create(offset: number, pieces: readonly Buffer[]): void {
    try {
      this.#write(offset, pieces)
    } catch (error) {
      if (!isDiskFull(error)) throw error
      const { files, space } = this.#log
      const path = this.#path(offset)
      this.#unsynced.get(offset)?.close()
      if (space?.createFromReserve(path, pieces) !== true) throw error
      this.#unsynced.set(offset, files.open(path, 'write'))
    }
  }

  #write(offset: number, pieces: readonly Buffer[]): void {
    this.#changed()
    const file = this.#log.files.open(this.#path(offset), 'create', 'control')
    this.#unsynced.get(offset)?.close()
    this.#unsynced.set(offset, file)
    file.write(pieces, 0)
  }

  #remove(offset: number, options?: RemoveOptions): void {
    const index = this.#offsets.indexOf(offset)
    if (index < 0) return
    this.#changed()
    this.#offsets.splice(index, 1)
    this.#unsynced.get(offset)?.close()
    this.#unsynced.delete(offset)
    this.#syncing.delete(offset)
    this.#log.disk.remove(this.#path(offset), options)
  }

  #changed(): void {
    this.#summary = null
    this.revision++
  }

  #read(offset: number): ProducerSnapshot | null {
    if (this.offsetsBetween(offset, offset + 1).length === 0) return null
    const snapshot = decodeSnapshot(readCheckedFile(this.#log, this.#path(offset)), this.#log.directory)
    // After a power loss, a file that came from the reserve may have its earlier content.
    return snapshot?.offset === offset ? snapshot : null
  }

  #path(offset: number): string {
    return snapshotPath(this.#log.directory, offset)
  }
}

/** Identifies the partition. In a directory's name, a dot begins the incarnation or the suffix of a kept copy. */
function ownerOf(directory: string): number {
  return crc32c(Buffer.from(logNameOf(directory).replace(/\..*/, '')))
}

/** The content of a snapshot file in `directory`, or without it of a message to another replica. */
export function encodeSnapshot(snapshot: ProducerSnapshot, directory?: string): Buffer[] {
  const writer = new Writer()
  writer.int8(version)
  writer.int64(snapshot.offset)
  writer.int32(snapshot.epoch)
  encodeProducers(writer, snapshot.entries)
  const { lastAppendMs, aborted = noneAborted, isPartial = false } = snapshot
  const hasPartial = isPartial || directory !== undefined
  const hasAborted = hasPartial || aborted.from > 0 || aborted.list.length > 0
  if (lastAppendMs !== undefined || hasAborted) writer.int64(Math.round(lastAppendMs ?? -1))
  if (hasAborted) encodeAborted(writer, aborted)
  if (hasPartial) writer.int8(Number(isPartial))
  if (directory !== undefined) writer.uint32(ownerOf(directory))
  return withChecksum(writer.finish())
}

export function encodeProducers(writer: Writer, entries: readonly ProducerEntry[]): void {
  writer.uint32(entries.length)
  for (const entry of entries) {
    writer.int64(entry.producerId)
    writer.int16(entry.producerEpoch)
    writer.int64(entry.lastOffset)
    writer.nearest64(Math.round(entry.usedMs))
    writer.int32(entry.coordinatorEpoch)
    writer.int64(entry.transactionStart)
    writer.int8(entry.batches.length)
    for (const batch of entry.batches) {
      writer.int32(batch.firstSequence)
      writer.int32(batch.lastSequence)
      writer.int64(batch.baseOffset)
      writer.int64(batch.lastOffset)
      writer.nearest64(batch.timestamp)
    }
  }
}

export function encodeAborted(writer: Writer, { from, list }: AbortedTransactions): void {
  writer.int64(from)
  writer.uint32(list.length)
  for (const { producerId, firstOffset, markerOffset } of list) {
    writer.int64(producerId)
    writer.int64(firstOffset)
    writer.int64(markerOffset)
  }
}

/** Prepends a CRC-32C of `content`. */
export function withChecksum(content: readonly Buffer[]): Buffer[] {
  const crc = Buffer.alloc(4)
  crc.writeUInt32BE(content.reduce((sum, piece) => crc32c(piece, sum), 0))
  return [crc, ...content]
}

/** Decodes what follows the checksum and the version. Returns null if the content is damaged or has another version. */
export function decodeChecked<T>(bytes: Buffer, version: number, decode: (reader: Reader) => T): T | null {
  if (bytes.length < 5 || bytes.readUInt32BE(0) !== crc32c(bytes.subarray(4))) return null
  const reader = new Reader(bytes, 4)
  try {
    return reader.int8('version') === version ? decode(reader) : null
  } catch (error) {
    if (error instanceof Malformed) return null
    throw error
  }
}

/** Returns null if the snapshot is damaged, of an unknown version, or not of the log in `directory`. */
export function decodeSnapshot(bytes: Buffer, directory?: string): ProducerSnapshot | null {
  return decodeChecked(bytes, version, (reader) => {
    const offset = reader.int64('offset')
    const epoch = reader.int32('epoch')
    const entries = decodeList(reader, decodeProducer)
    const appendMs = reader.remaining > 0 ? reader.int64('last append') : -1
    const aborted = decodeAborted(reader)
    const isPartial = reader.remaining > 0 && reader.int8('partial') === 1
    if (directory !== undefined && reader.remaining > 0 && reader.uint32('owner') !== ownerOf(directory))
      return null
    return { offset, epoch, entries, lastAppendMs: appendMs < 0 ? undefined : appendMs, aborted, isPartial }
  })
}

/** Reads the aborted transactions. The field is absent if none was ever aborted. @throws Malformed */
export function decodeAborted(reader: Reader): AbortedTransactions {
  if (reader.remaining === 0) return noneAborted
  const from = reader.int64('from')
  const list = decodeList(reader, () => ({
    producerId: reader.int64('producer id'),
    firstOffset: reader.int64('first offset'),
    markerOffset: reader.int64('marker offset'),
  }))
  return { from, list }
}

/** Reads a uint32 count, and then as many items. @throws Malformed */
export function decodeList<T>(reader: Reader, decode: (reader: Reader) => T): T[] {
  const list: T[] = []
  for (let left = reader.uint32('count'); left > 0; left--) list.push(decode(reader))
  return list
}

/** @throws Malformed */
export function decodeProducer(reader: Reader): ProducerEntry {
  const producerId = reader.int64('producer id')
  const producerEpoch = reader.int16('producer epoch')
  const batches: SequencedBatch[] = []
  // The properties are in the order of producers.ts, so that all entries share one hidden class.
  const entry = {
    producerId,
    producerEpoch,
    batches,
    lastOffset: reader.int64('last offset'),
    usedMs: reader.nearest64('used'),
    coordinatorEpoch: reader.int32('coordinator epoch'),
    transactionStart: reader.int64('transaction start'),
  }
  for (let left = reader.int8('batches'); left > 0; left--) {
    batches.push({
      firstSequence: reader.int32('first sequence'),
      lastSequence: reader.int32('last sequence'),
      baseOffset: reader.int64('base offset'),
      lastOffset: reader.int64('last offset'),
      timestamp: reader.nearest64('timestamp'),
    })
  }
  return entry
}

/**
 * The control log is the file that holds a log's control entries: the Raft entries that are not records. A change takes
 * effect in memory (`controlEntries`) at once, and reaches the file with the next `write`.
 *
 * The file is compacted when most of its entries have no effect any more: a new file is written and synced under
 * another name, and then renamed. Entries that are appended meanwhile are copied.
 */

import { AssertionFailed } from '../../base/assert.ts'
import { Malformed, sizeOf } from '../../base/bytes.ts'
import { Faulted } from '../../base/errors.ts'
import type { File } from '../../io/world.ts'
import type { OnBadSector } from '../files/bad-sectors.ts'
import { journalName, temporarySuffix } from '../files/names.ts'
import { readCheckedFile, readExistingFile } from '../files/whole-file.ts'
import type { NewStart, PlacedControlEntry } from '../log.ts'
import type { LogFiles } from '../log-context.ts'
import { ControlEntries } from './control-entries.ts'
import { type ControlLogRecord, decodeEntry, encodeEntry } from './control-log-format.ts'
import type { ManifestState } from './manifest.ts'

/** A control log file of at most this size is never compacted. */
const compactBytesMin = 4096

export class ControlLog {
  readonly tornBytes: number
  /**
   * The Raft log position after the last entry in the loaded file. If the log's recovery point has reached this
   * position, the whole file is known to be synced.
   * The value is Infinity if the last entry has no position, for example an entry that records a truncation.
   */
  readonly loadedEnd: number
  readonly controlEntries: ControlEntries
  readonly #options: LogFiles
  readonly #path: string
  #file: File
  /** The size of all complete entries in the file. After a crash, a partly written entry may follow them. */
  #bytes: number
  /**
   * These two counters differ while an appended entry has not been synced yet. They count only the entries that
   * later batches must wait for.
   */
  #blockingEntries = 0
  #durableBlockingEntries = 0
  /** Encoded entries that are not in the file yet. */
  #pending: Buffer[] = []
  #isDirty: boolean

  private constructor(
    options: LogFiles,
    controlEntries: ControlEntries,
    bytes: number,
    tornBytes: number,
    loadedEnd: number,
  ) {
    this.tornBytes = tornBytes
    this.loadedEnd = loadedEnd
    this.#options = options
    this.#path = `${options.directory}/${journalName}`
    this.#file = options.files.open(this.#path, 'create', 'control')
    this.controlEntries = controlEntries
    this.#bytes = bytes
    this.#isDirty = bytes > 0 // a crash may have come between the write and the sync
  }

  /**
   * Loads the control log: the file with a partition's Raft entries that are not records. Changes nothing on disk. A
   * missing file counts as empty.
   * @param fileNames the files in the directory, if the caller has listed them
   * @throws Faulted if the file cannot be read or holds an invalid entry
   */
  static load(options: LogFiles, fileNames: readonly string[] = [], onBadSector?: OnBadSector): ControlLog {
    const path = `${options.directory}/${journalName}`
    const bytes = fileNames.includes(journalName)
      ? readExistingFile(options, path, onBadSector)
      : readCheckedFile(options, path, onBadSector)
    try {
      const { controlEntries, at, end } = replayAll(bytes)
      return new ControlLog(options, controlEntries, at, bytes.length - at, end)
    } catch (cause) {
      // These entries come from a file, so a failed assertion in `ControlEntries` means corruption, not a bug.
      if (!(cause instanceof Malformed || cause instanceof AssertionFailed)) throw cause
      throw new Faulted('bytes', `${path}: an entry is invalid`, { cause })
    }
  }

  get isDirty(): boolean {
    return this.#isDirty
  }

  get hasPending(): boolean {
    return this.#pending.length > 0
  }

  get bytes(): number {
    return this.#bytes
  }

  /**
   * Whether a batch must wait because an earlier control entry, such as a change of voters, is not synced yet. Otherwise a
   * crash could lose the entry but keep a later batch. That batch would silently take the entry's place in the Raft
   * log.
   * An entry that starts a leader epoch blocks only if `append` is told so. Otherwise recovery detects its loss from the
   * epoch in the later batches.
   * @param entriesBefore the value of `blockingEntries` when the batch was appended
   */
  blocksBatch(entriesBefore: number): boolean {
    return this.#durableBlockingEntries < entriesBefore
  }

  /** How many entries have been appended that later batches must wait for. */
  get blockingEntries(): number {
    return this.#blockingEntries
  }

  append(placed: PlacedControlEntry, isBlocking = false): void {
    this.controlEntries.append(placed)
    if (isBlocking || placed.controlEntry.kind !== 'epochStart') this.#blockingEntries++
    this.#pending.push(encodeEntry({ kind: 'controlEntry', placed }))
  }

  truncate(position: number): void {
    if (this.controlEntries.truncate(position))
      this.#pending.push(encodeEntry({ kind: 'truncate', position }))
  }

  /** Advances the log start offset to `start`, which lies in the batch that begins at `offset`. */
  advanceLogStart(start: number, offset: number): void {
    this.controlEntries.advanceLogStart(start, offset)
    // Write the list of objects in tiered storage before the new log start. In the other order, a crash could keep the
    // new log start but lose the list.
    this.#pending.push(
      ...manifestEntries(this.controlEntries.manifest),
      encodeEntry({ kind: 'base', base: this.controlEntries.base }),
    )
  }

  /** Appends the pending entries to the file, without a sync. @throws Faulted if the file cannot be written */
  write(): void {
    if (this.#pending.length === 0) return
    const bytes = sizeOf(this.#pending)
    this.#file.write(this.#pending, this.#bytes)
    this.#bytes += bytes
    this.#isDirty = true
    this.#pending = []
  }

  /** Makes all written entries durable. @throws Faulted if the sync fails */
  async sync(): Promise<void> {
    const blockingEntries = this.#pending.length === 0 ? this.#blockingEntries : this.#durableBlockingEntries
    this.#isDirty = false
    try {
      await this.#file.sync()
    } catch (error) {
      this.#isDirty = true
      throw error
    }
    this.#durableBlockingEntries = Math.max(this.#durableBlockingEntries, blockingEntries)
  }

  /** Marks the file as synced. Recovery calls this when it can prove that the file was synced before the restart. */
  markDurable(): void {
    this.#isDirty = false
  }

  /** Removes a partly written entry from the end of the file. @throws Faulted if the file cannot be truncated */
  removeTornTail(): void {
    this.#file.truncate(this.#bytes)
    this.#isDirty = true
  }

  /**
   * Overwrites the file with its own contents, so that the next sync writes every page to disk. This is needed after a
   * failed fsync, because the kernel may then treat unwritten pages as clean.
   * @throws Faulted if the file cannot be read or written
   */
  rewriteInPlace(): void {
    if (this.#bytes === 0) return
    this.#file.write([this.#read(0)], 0)
    this.#isDirty = true
  }

  /** See `StoredFile.isIntact`. Entries that are appended during the read are left to the next check. */
  async isIntact(read: () => Promise<Buffer>): Promise<boolean> {
    const [file, bytes] = [this.#file, this.#bytes]
    const stored = await read()
    let at = 0
    while (at < bytes) at = decodeEntry(stored, at)?.next ?? Infinity
    return at === bytes || file !== this.#file
  }

  /** Whether obsolete entries take up more than half of the file. */
  get isWorthCompacting(): boolean {
    return this.#bytes > compactBytesMin && this.#bytes > 2 * sizeOf(this.#compactedEntries())
  }

  /**
   * Rewrites the file without its obsolete entries. Entries that were still unwritten are included. The caller must:
   * - first lower the recovery point, if a truncation is pending;
   * - make sure that no sync is running;
   * - sync the directory afterwards. Until then a crash may bring back the old file, so no entry counts as durable here.
   * @throws Faulted if a file cannot be read, written or synced
   */
  async compact(): Promise<void> {
    const file = this.#createTemporary()
    try {
      await this.#replaceBy(file)
    } catch (error) {
      file.close()
      throw error
    }
  }

  async #replaceBy(file: File): Promise<void> {
    this.write()
    const entries = this.#compactedEntries()
    file.write(entries, 0)
    let bytes = sizeOf(entries)
    let copied = this.#bytes
    await file.sync()
    // Copy the entries that reached the old file during the sync, because they may have been acknowledged. Entries that
    // are only in memory must wait. One of them may be a truncation, which may be written only after the recovery point
    // has been lowered.
    while (copied < this.#bytes) {
      const added = this.#read(copied)
      file.write([added], bytes)
      bytes += added.length
      copied += added.length
      await file.sync()
    }
    this.#replaceFile(file, bytes)
  }

  /**
   * Replaces the file with one that describes an empty log beginning at `start`. The file and the entries in memory are
   * switched in the same tick. The caller must sync the directory afterwards.
   * @throws Faulted if the new file cannot be written or synced
   */
  async reset({ offset, position, epoch, start, voters, manifest }: NewStart): Promise<void> {
    const base = { offset, position, epoch, start }
    // The leader does not send the position of the `voters` entry. Any position before the new log's start will do.
    const placed = { controlEntry: voters, offset: Math.max(0, offset - 1), position: position - 1, epoch }
    const entries = [
      encodeEntry({ kind: 'base', base }),
      encodeEntry({ kind: 'controlEntry', placed }),
      ...manifestEntries(manifest),
    ]
    const file = this.#createTemporary()
    try {
      file.write(entries, 0)
      await file.sync()
    } catch (error) {
      file.close()
      throw error
    }
    this.#replaceFile(file, sizeOf(entries))
    this.#durableBlockingEntries = this.#blockingEntries
    this.#isDirty = false
    this.#pending = [] // a full disk may have left unwritten entries of the old log
    this.controlEntries.reset(base, placed, manifest)
  }

  #createTemporary(): File {
    const path = `${this.#path}${temporarySuffix}`
    this.#options.disk.remove(path)
    return this.#options.files.open(path, 'create', 'control')
  }

  #replaceFile(file: File, bytes: number): void {
    const { disk, files } = this.#options
    file.close()
    this.#file.close()
    try {
      disk.rename(file.path, this.#path, 'control')
    } finally {
      this.#file = files.open(this.#path, 'write', 'control')
    }
    this.#bytes = bytes
  }

  close(): void {
    this.#file.close()
  }

  /** Reads the file from byte `position` to the end. @throws Faulted if the read fails or is short */
  #read(position: number): Buffer {
    const bytes = Buffer.allocUnsafe(this.#bytes - position)
    const got = this.#file.read(bytes, position)
    if (got < bytes.length)
      throw new Faulted('disk', `read ${this.#path}: ${got} of ${bytes.length} bytes at ${position}`)
    return bytes
  }

  /**
   * Encodes the contents of a compacted file: where the log begins, the control entries that are still in effect, and
   * the list of objects in tiered storage.
   */
  #compactedEntries(): Buffer[] {
    return [
      encodeEntry({ kind: 'base', base: this.controlEntries.base }),
      ...this.controlEntries.list.map((placed) => encodeEntry({ kind: 'controlEntry', placed })),
      ...manifestEntries(this.controlEntries.manifest),
    ]
  }
}

/**
 * Encodes the manifest, which lists the partition's objects in tiered storage. Returns no entry if the partition never
 * used tiered storage, so that earlier releases can still read the file.
 */
function manifestEntries(manifest: ManifestState | undefined): Buffer[] {
  return manifest === undefined || manifest.revision === 0
    ? []
    : [encodeEntry({ kind: 'committed', manifest })]
}

/**
 * Parses a control log file. The result has:
 * - `at`: the byte offset after the last complete entry.
 * - `end`: the Raft log position after that entry. It is Infinity if the entry has no position, such as a truncation.
 */
function replayAll(bytes: Buffer): { controlEntries: ControlEntries; at: number; end: number } {
  let controlEntries = new ControlEntries({ offset: 0, position: 0, epoch: 0, start: 0 })
  let at = 0
  let end = 0
  let kept: PlacedControlEntry[] = []
  for (let next = decodeEntry(bytes, at); next !== null; next = decodeEntry(bytes, at)) {
    const { entry } = next
    if (entry.kind === 'controlEntry') checkLogStart(entry.placed)
    if (entry.kind === 'base' && at === 0) {
      controlEntries = new ControlEntries(entry.base)
    } else if (entry.kind === 'controlEntry' && entry.placed.position < controlEntries.base.position) {
      kept = [...kept, entry.placed]
      controlEntries = new ControlEntries(controlEntries.base, kept)
    } else {
      replay(controlEntries, entry)
    }
    at = next.next
    end = entry.kind === 'controlEntry' ? entry.placed.position + 1 : Infinity
  }
  return { controlEntries, at, end }
}

function checkLogStart({ controlEntry, offset }: PlacedControlEntry): void {
  if (controlEntry.kind === 'logStart' && controlEntry.offset > offset)
    throw new Malformed(
      `the control entry at offset ${offset} advances the log start to ${controlEntry.offset}`,
    )
}

function replay(controlEntries: ControlEntries, entry: ControlLogRecord): void {
  if (entry.kind === 'controlEntry') controlEntries.append(entry.placed)
  else if (entry.kind === 'truncate') controlEntries.truncate(entry.position)
  else if (entry.kind === 'committed') controlEntries.manifest = entry.manifest
  else controlEntries.advanceLogStart(entry.base.start, entry.base.offset)
}

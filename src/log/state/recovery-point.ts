/**
 * As in Kafka, the recovery point is the offset up to which a log's own files are known to be synced. Its file is named
 * `barrier`. Recovery treats bad bytes above it as a write that was torn by a crash, and truncates them. Bad bytes
 * below it are damage: the log does not open.
 *
 * The file is written after each sync of the log, but is itself synced only as often as needed to detect a lost
 * segment: once per segment and producer checkpoint, and before the log start offset passes the recovery point. So
 * after a crash the recovery point may be too low, and damage to the last writes then looks like a torn write. The
 * recovery point must never be too high, so it is durably lowered before a truncation changes a file.
 *
 * A new log may begin with a *placeholder*: an unsynced file with position 0, whose name becomes durable together with
 * those of the log's other files. That saves the second sync of the directory which an atomic creation needs.
 *
 *     value: int64 offset, int64 position, int64 time of the last append (missing at feature level 1)
 */

import { int64At, putInt64 } from '../../base/big-endian.ts'
import { Faulted } from '../../base/errors.ts'
import { barrierName } from '../files/names.ts'
import { TwoSlotFile } from '../files/two-slot-file.ts'
import type { LogFiles } from '../log-context.ts'

export interface DurableEnd {
  readonly offset: number
  readonly position: number
}

const level1Bytes = 16

export class RecoveryPoint {
  readonly #slots: TwoSlotFile
  #durable: DurableEnd
  /** The last value that was synced, which a power loss cannot undo. */
  #synced: DurableEnd = { offset: 0, position: 0 }
  /** The highest position of the writes that have failed since the last success. A hung disk may still store it. */
  #doubtfulPosition = -1
  /** When the broker last appended to the log, as of the last `write`; null if the file does not say it. */
  readonly storedAppendMs: number | null

  /**
   * @param fileNames the files in the directory, if the caller has listed them
   * @throws Faulted 'bytes' when the file is damaged
   */
  constructor(options: LogFiles, fileNames?: readonly string[]) {
    const path = `${options.directory}/${barrierName}`
    this.#slots = new TwoSlotFile(
      { disk: options.disk, files: options.files, path },
      fileNames?.includes(barrierName),
    )
    const { value } = this.#slots
    if (value !== null && value.length !== level1Bytes && value.length !== 24)
      throw new Faulted('bytes', `${path}: a value of ${value.length} bytes`)
    this.#durable =
      value === null ? { offset: 0, position: 0 } : { offset: int64At(value, 0), position: int64At(value, 8) }
    this.storedAppendMs = value?.length === 24 ? int64At(value, 16) : null
  }

  get file(): Pick<TwoSlotFile, 'isIntact' | 'replace'> {
    return this.#slots
  }

  get durable(): DurableEnd {
    return this.#durable
  }

  /** The highest position that the file may hold. */
  get positionMax(): number {
    return Math.max(this.#durable.position, this.#doubtfulPosition)
  }

  /** The offset below which no power loss can move the recovery point. */
  get syncedOffset(): number {
    return this.#synced.offset
  }

  /** Whether the file exists. It does not before the log's first sync, when nothing was acknowledged yet. */
  get exists(): boolean {
    return this.#slots.value !== null
  }

  /** Creates the file. It is durable once the caller has synced the directory. @throws Faulted */
  async create(durable: DurableEnd, lastAppendMs: number): Promise<void> {
    this.#durable = durable
    await this.#slots.create(this.#encode(durable, lastAppendMs))
    this.#synced = durable
  }

  /** @throws Faulted */
  createPlaceholder(lastAppendMs: number): void {
    this.#slots.createInPlace(this.#encode(this.#durable, lastAppendMs))
  }

  /**
   * Writes the value again, to the other slot. Damage to one slot then cannot bring back a placeholder, and the next
   * sync covers the value even after a failed one.
   * @throws Faulted
   */
  rewrite(): void {
    const { value } = this.#slots
    if (value !== null) this.#slots.write(value)
  }

  /** Writes a new value, unsynced. Does nothing before `create`, which a full disk may have delayed. @throws Faulted */
  write(durable: DurableEnd, lastAppendMs: number): void {
    if ((durable.position === this.#durable.position && this.#doubtfulPosition < 0) || !this.exists) return
    this.#doubtfulPosition = Math.max(this.#doubtfulPosition, durable.position)
    this.#slots.write(this.#encode(durable, lastAppendMs))
    this.#doubtfulPosition = -1
    this.#durable = durable
  }

  /**
   * Whether this file needs an fsync, because a power loss could revert the recovery point to 0, or to at most
   * `offset`. Recovery would then miss the loss of the control log file, or of the records at and after `offset`.
   */
  needsSyncFor(offset: number): boolean {
    const [now, synced] = [this.#durable, this.#synced]
    if (synced.position === 0) return now.position > 0
    return synced.offset <= offset && synced.offset < now.offset
  }

  /** Counts the value as synced. For a log that was closed cleanly, which did every sync that `needsSyncFor` asks. */
  markDurable(): void {
    this.#synced = this.#durable
  }

  /** @throws Faulted */
  async sync(): Promise<void> {
    const durable = this.#durable
    await this.#slots.sync()
    this.#synced = durable
  }

  close(): void {
    this.#slots.close()
  }

  #encode(durable: DurableEnd, lastAppendMs: number): Buffer {
    const value = Buffer.alloc(24)
    putInt64(value, 0, durable.offset)
    putInt64(value, 8, durable.position)
    putInt64(value, 16, Math.round(lastAppendMs))
    return value
  }
}

/**
 * Removes what a crash has left of a placeholder. A torn one looks like damage, so the caller must know that the log
 * has never counted as durable.
 * @throws Faulted
 */
export function removePlaceholder(log: LogFiles): void {
  try {
    const recoveryPoint = new RecoveryPoint(log)
    if (!recoveryPoint.exists || recoveryPoint.durable.position > 0) return
  } catch (error) {
    if (!(error instanceof Faulted && error.source === 'bytes')) throw error
  } finally {
    log.files.releaseDirectory(log.directory)
  }
  log.disk.remove(`${log.directory}/${barrierName}`)
}

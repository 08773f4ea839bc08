/**
 * Decides whether this broker is out of disk space, and how many bytes each kind of write may still use. The broker
 * counts as out of space before the disk is completely full. It keeps serving consumers, and accepts records again as
 * soon as there is enough space. health/full-disks.ts informs the replicas and the other brokers.
 *
 * The *reserve* is disk space that the broker allocates in advance, for the writes that free space (reserve.ts).
 * @see docs/internals/full-disks.md
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Clock, Disk, Timer } from '../../io/world.ts'
import { logNameOf } from '../../log/files/names.ts'
import type { SharedSpace } from '../../log/shared-space.ts'
import { Reserve, type ReserveFiles } from './reserve.ts'
import type { ReserveSource } from './reserve-disk.ts'
import { noSegmentLimits, type SegmentLimits, segmentLimitsOf } from './segment-limits.ts'
import {
  keptShares,
  type LogKinds,
  purposeOfPath,
  purposesOfLogs,
  type WritePurpose,
} from './write-purposes.ts'

export interface DiskSpaceOptions {
  readonly clock: Clock
  readonly disk: ReserveFiles & Pick<Disk, 'freeBytes' | 'totalBytes'>
  readonly dataDir: string
  /** How much must stay free, but at most a sixteenth of the disk. 0 switches the check off. */
  readonly freeBytesMin: number
  /** An additional upper limit on the disk space that the broker reserves for getting out of a full disk. */
  readonly reserveBytesMax?: number
  /**
   * How many brokers write to this disk; 1 by default. Between two measurements of free space a broker cannot see the
   * writes of the others, so it multiplies its own writes by this number. Each broker may also reserve only its share
   * of the emergency space.
   */
  readonly brokers?: number | undefined
  readonly logKinds: LogKinds
  readonly onEvent: (event: BrokerEvent) => void
}

export interface SpaceListener {
  /** Called at each check that finds enough free disk space. */
  diskHasSpace(): void
  /** Called after each periodic measurement that finds the broker out of disk space. */
  diskLacksSpace(): void
  /** The size of all records that were accepted and are not on the disk yet. */
  unwrittenBytes(): number
  /** Returns the number of open logs, and the total size of their segments. */
  stored(): { readonly logs: number; readonly bytes: number }
  /** Whether a log is waiting because the file system has refused it space. */
  isWriteRefused(): boolean
}

/**
 * - 'low': too little space is free. The broker rejects records for all partitions.
 * - 'refused': a log cannot write although enough space seems free, as when inodes run out. Other logs may continue.
 */
type SpaceState = 'available' | 'low' | 'refused'

/** How often free space is measured. In between, appended bytes are subtracted from the last result. */
export const checkMs = 1000
/** The approximate disk space that the small files of one replica use. */
export const replicaBytes = 16_384
const largestShare = 1 / 16
/** To leave the state 'low', free space must exceed the minimum by this fraction. The margin prevents flapping. */
const recoveryShare = 1 / 8
/**
 * The broker sets disk space aside so that it can keep working on a full disk. It aims to set aside this fraction of
 * the logs' total size, so a broker with little data takes little space.
 */
const reserveShareOfLogs = 1 / 4
/** The amount of disk space to reserve is rounded up to a multiple of this size. */
const reserveUnitBytes = 65_536
/**
 * The files that reserve disk space grow by this many bytes per write. The writes are synchronous, so that they never
 * overlap with a release of reserved space. One write takes less than 1 ms.
 */
const growthStepBytes = 524_288
const growthPauseMs = 2

export class DiskSpace implements SharedSpace, ReserveSource {
  readonly #options: DiskSpaceOptions
  readonly #brokers: number
  readonly #reserve: Reserve
  readonly #reserveBytesMax: number
  readonly #reserveBytesMin: number
  /** Records are rejected when fewer bytes than this are free. */
  readonly freeBytesMin: number
  readonly segmentLimits: SegmentLimits
  /** How much disk space to reserve for emergencies. The amount grows with the logs, but does not shrink with them. */
  #reserveBytes: number
  /**
   * The disk space that is available for new writes. It is the free space minus two amounts: the accepted records that
   * are not written yet, and the bytes needed to refill the space that the broker sets aside for a full disk.
   */
  #freeBytes: number
  /**
   * The broker measures free disk space periodically. If writes bring `#freeBytes` below this threshold, the broker
   * reacts at once and does not wait for the next measurement.
   */
  #alertBytes = -Infinity
  /**
   * Set when a write has failed although the file system reports free space, as with a quota. The disk then counts as
   * full until the files that reserve disk space have grown to this size, which proves that writes succeed again.
   */
  #probeBytes: number | null = null
  #state: SpaceState = 'available'
  #isUnknown = false
  #timer: Timer | null = null
  #growthTimer: Timer | null = null
  #listener: SpaceListener | null = null
  /** Called after each check, and when the disk runs low between two. */
  onChecked: () => void = () => {}

  /** @throws Faulted if the disk's size, its free space or the directory `reserve` cannot be read */
  constructor(options: DiskSpaceOptions) {
    const { disk, dataDir, freeBytesMin, reserveBytesMax = Infinity } = options
    this.#options = options
    this.#brokers = options.brokers ?? 1
    const diskBytes = disk.totalBytes(dataDir)
    this.freeBytesMin = Math.min(freeBytesMin, Math.floor(diskBytes * largestShare))
    const shareBytes = Math.floor(this.freeBytesMin / this.#brokers) || reserveUnitBytes
    this.segmentLimits = this.freeBytesMin === 0 ? noSegmentLimits : segmentLimitsOf(diskBytes, shareBytes)
    this.#reserveBytesMax = Math.min(reserveBytesMax, shareBytes)
    this.#reserveBytesMin = Math.min(reserveUnitBytes, this.#reserveBytesMax)
    this.#reserve = new Reserve(disk, dataDir, this.#reserveBytesMax)
    this.#reserveBytes = Math.max(this.#reserveBytesMin, this.#reserve.bytes)
    this.#freeBytes = disk.freeBytes(dataDir)
    if (this.#freeBytes < this.freeBytesMin) this.#enter('low')
  }

  start(listener: SpaceListener): void {
    this.#listener = listener
    this.#check(listener)
  }

  /** Logs a message if the broker requires less free disk space than configured, because the disk is small. */
  reportCappedMinimum(): void {
    const { freeBytesMin, dataDir, onEvent } = this.#options
    if (this.freeBytesMin === freeBytesMin) return
    const message =
      `lograft.disk.free.bytes.min is set to ${freeBytesMin}, but the broker uses ${this.freeBytesMin}, ` +
      `because the setting is capped at a sixteenth of the disk at ${dataDir}`
    onEvent({ level: 'info', event: 'disk.minimum.capped', message })
  }

  /** Measures now instead of at the next regular check. */
  refresh(): void {
    this.#timer?.cancel()
    if (this.#listener !== null) this.#check(this.#listener)
  }

  stop(): void {
    this.#listener = null
    this.#timer?.cancel()
    this.#growthTimer?.cancel()
  }

  get isOutOfSpace(): boolean {
    return this.#state !== 'available'
  }

  /**
   * The disk space that may be used to preallocate files. It excludes a margin of twice `freeBytesMin`, so that
   * preallocation never fills the disk.
   */
  get spareBytes(): number {
    if (this.freeBytesMin === 0) return this.#state === 'low' ? 0 : Infinity
    return Math.floor(Math.max(0, this.#freeBytes - 2 * this.freeBytesMin) / this.#brokers)
  }

  /** Subtracts appended or preallocated bytes from the free space, until the next check measures it. */
  take(bytes: number): void {
    this.#freeBytes -= bytes * this.#brokers
    if (this.#freeBytes < this.#alertBytes) this.#alerted()
  }

  /**
   * Whether a write of `bytes` for this purpose fits in the free space plus the reserved space that the purpose may
   * use.
   */
  allows(purpose: WritePurpose, bytes: number): boolean {
    return this.#hasPlenty(bytes) || this.#measureFor(purpose) >= bytes
  }

  allowsAppend(directory: string, bytes: number): boolean {
    return (
      this.#hasPlenty(bytes) ||
      this.allows(purposesOfLogs[this.#options.logKinds(logNameOf(directory))].append, bytes)
    )
  }

  /**
   * Returns how many bytes a compaction may write. Unless the broker is already out of space, the compaction must leave
   * `freeBytesMin` free, because it may turn out to free nothing.
   */
  rewriteBytesMax(): number {
    if (this.isOutOfSpace) return this.#measureFor('rewrite')
    return (this.#measureFree() - this.freeBytesMin) / this.#brokers
  }

  /**
   * Returns the error with which to reject a produced batch of this size; null if there is disk space for the batch.
   */
  refusal(purpose: WritePurpose = 'data', bytes = 0): Refused | null {
    if (this.#state !== 'low') return null
    if (purpose !== 'data' && this.allows(purpose, bytes + (this.#listener?.unwrittenBytes() ?? 0)))
      return null
    const cause =
      purpose === 'data'
        ? `less than ${this.#requiredBytes} bytes are free`
        : 'its reserve has too little space left for this snapshot'
    return new Refused(
      'KAFKA_STORAGE_ERROR',
      `the disk of this broker is full: ${cause}; records are accepted again when there is enough disk space`,
    )
  }

  release(path: string, bytes: number): boolean {
    const { dataDir, logKinds } = this.#options
    if (!path.startsWith(`${dataDir}/`)) return false
    const keptBytes = this.#keptBytes(purposeOfPath(path.slice(dataDir.length + 1), logKinds))
    return this.#reserve.releaseTo(Math.max(keptBytes, this.#reserve.bytes - bytes))
  }

  reserveUsed(): void {
    const reserve = this.#reserve
    if (this.#measureFree() >= this.#requiredBytes) {
      const marginBytes = Math.max(this.#reserveBytesMin, Math.ceil(this.#reserveBytes * recoveryShare))
      this.#probeBytes = reserve.bytes + reserve.releasedBytes + marginBytes
    }
    this.#freeBytes = 0
    // The caller is in the middle of a write, so defer the check that notifies the replicas.
    this.#options.clock.soon(() => {
      if (this.#state !== 'low') this.refresh()
    })
  }

  /** The fast path: whether so much space is free that `bytes` can be written for any purpose. */
  #hasPlenty(bytes: number): boolean {
    return this.freeBytesMin === 0 || this.#freeBytes - bytes >= this.#reserveBytes * this.#brokers
  }

  #keptBytes(purpose: WritePurpose): number {
    return Math.ceil(keptShares[purpose] * this.#reserveBytes)
  }

  /** Measures the free space, and returns how many bytes may be written for this purpose. */
  #measureFor(purpose: WritePurpose): number {
    const freeBytes = this.#measureFree()
    // On a full disk the broker gives up space that it had set aside, so that urgent writes can proceed. New data must
    // not take that space, so new data must leave half of `freeBytesMin` free.
    if (purpose === 'data') return (freeBytes - this.freeBytesMin / 2) / this.#brokers
    return freeBytes / this.#brokers + this.#reserve.bytes - this.#keptBytes(purpose)
  }

  /** The space that the file system would grant now; 0 if that is unknown. */
  #measureFree(): number {
    return this.#probeBytes === null ? (this.#reportedFree() ?? 0) : 0
  }

  /** The free space with which the disk is not low. */
  get #requiredBytes(): number {
    return Math.ceil(this.freeBytesMin * (this.#state === 'low' ? 1 + recoveryShare : 1))
  }

  #check(listener: SpaceListener): void {
    this.#planReserve(listener)
    this.#measure(listener)
    if (this.#growthTimer === null) this.#growReserve()
    if (this.#probeBytes !== null || this.#freeBytes < this.#requiredBytes) this.#enter('low')
    else this.#enter(listener.isWriteRefused() ? 'refused' : 'available')
    this.#setAlert()
    if (this.#freeBytes >= this.freeBytesMin) listener.diskHasSpace()
    if (this.isOutOfSpace) listener.diskLacksSpace()
    this.onChecked()
    this.#timer = this.#options.clock.setTimer(checkMs, () => this.#check(listener))
  }

  /**
   * Reacts to shrinking free space without waiting for the periodic check, because producers can fill a small disk
   * between two checks.
   */
  #alerted(): void {
    if (this.#freeBytes < this.freeBytesMin) {
      this.#enter('low')
      this.onChecked()
    } else if (this.#listener !== null) {
      this.#planReserve(this.#listener)
      if (this.#growthTimer === null) this.#growReserve()
    }
    this.#setAlert()
  }

  #setAlert(): void {
    const mayGrow = this.#reserveBytes < this.#reserveBytesMax
    const growthBytes = mayGrow ? this.#freeBytes - 2 * this.#reserveBytes * this.#brokers : -Infinity
    this.#alertBytes = this.#state === 'low' ? -Infinity : Math.max(this.freeBytesMin, growthBytes)
  }

  #planReserve(listener: SpaceListener): void {
    if (this.#reserveBytes === this.#reserveBytesMax) return
    const { logs, bytes } = listener.stored()
    const units = 1 + Math.floor((logs * replicaBytes + bytes * reserveShareOfLogs) / reserveUnitBytes)
    this.#reserveBytes = Math.min(
      this.#reserveBytesMax,
      Math.max(this.#reserveBytes, units * reserveUnitBytes),
    )
  }

  /** Reserves a little more disk space, and schedules the next step. If the write fails, the periodic check retries. */
  #growReserve(): void {
    const reserve = this.#reserve
    const owedBytes = this.#owedBytes
    const bytes = Math.min(growthStepBytes, this.#allowedGrowth())
    this.#growthTimer = null
    if (bytes <= 0 || !reserve.grow(bytes)) return
    this.#freeBytes -= Math.max(0, bytes - owedBytes) * this.#brokers
    if (this.#probeBytes !== null && reserve.bytes >= this.#probeBytes) {
      this.#probeBytes = null
      reserve.shrinkTo(this.#reserveBytes)
    }
    this.#growthTimer = this.#options.clock.setTimer(growthPauseMs, () => this.#growReserve())
  }

  /**
   * The broker sets disk space aside for use on a full disk. This is how many free bytes are earmarked to refill that
   * space. In the state 'low', it is the whole shortfall from the target size. In other states, it is only the bytes
   * that were given up so that writes could proceed.
   */
  get #owedBytes(): number {
    const { bytes, releasedBytes } = this.#reserve
    return this.#state === 'low' ? Math.max(0, this.#reserveBytes - bytes) : releasedBytes
  }

  /**
   * Returns how many more bytes the broker may set aside now for use on a full disk. Growth is urgent if it replaces
   * bytes that writes have used, or if less than the minimum is set aside. Urgent growth must leave half of
   * `freeBytesMin` free. Other growth must leave twice `freeBytesMin` free.
   */
  #allowedGrowth(): number {
    const { bytes } = this.#reserve
    const missingBytes = (this.#probeBytes ?? this.#reserveBytes) - bytes
    if (missingBytes <= 0) return 0
    const owedBytes = Math.max(this.#owedBytes, (this.#probeBytes ?? this.#reserveBytesMin) - bytes)
    const freeBytes = this.#reportedFree() ?? 0
    const above = (keptBytes: number): number => Math.floor((freeBytes - keptBytes) / this.#brokers)
    const spareBytes = Math.min(this.spareBytes, above(2 * this.freeBytesMin))
    return Math.min(missingBytes, Math.max(spareBytes, Math.min(owedBytes, above(this.freeBytesMin / 2))))
  }

  #enter(state: SpaceState): void {
    const { dataDir, onEvent } = this.#options
    const wasOutOfSpace = this.isOutOfSpace
    this.#state = state
    if (this.isOutOfSpace === wasOutOfSpace) return
    if (state === 'available') {
      const message = `there is enough disk space at ${dataDir} again: records are accepted`
      onEvent({ level: 'info', event: 'disk.room', message })
      return
    }
    const isRefused = state === 'refused' || this.#probeBytes !== null
    const freeBytes = Math.max(0, isRefused ? (this.#reportedFree() ?? 0) : this.#freeBytes)
    const [cause, advice] = isRefused
      ? [
          `writes to ${dataDir} find no space, although ${freeBytes} bytes are free`,
          'Check the quota and the inodes of the file system',
        ]
      : [
          `only ${freeBytes} bytes are free at ${dataDir} and ${this.freeBytesMin} are required (lograft.disk.free.bytes.min)`,
          `Free disk space until ${this.#requiredBytes} bytes are free (see "A full disk" in docs/operations.md)`,
        ]
    const effect = 'Other replicas take over its partitions where they can, and the rest reject records'
    const message = `this broker is out of disk space: ${cause}. ${effect}. ${advice}`
    onEvent({ level: 'error', event: 'disk.low', message, freeBytes })
  }

  /**
   * Updates `#freeBytes`. Keeps the old value if the file system cannot report its free space. That error needs no
   * handling here, because each partition detects a failed disk by itself.
   */
  #measure(listener: SpaceListener): void {
    const freeBytes = this.#probeBytes === null ? this.#reportedFree() : 0
    if (freeBytes === null) return
    this.#freeBytes = freeBytes - (listener.unwrittenBytes() + this.#owedBytes) * this.#brokers
  }

  /** Returns the free bytes that the file system reports; null if the query fails. */
  #reportedFree(): number | null {
    const { disk, dataDir, onEvent } = this.#options
    try {
      const freeBytes = disk.freeBytes(dataDir)
      this.#isUnknown = false
      return freeBytes
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      if (!this.#isUnknown) {
        onEvent({
          level: 'error',
          event: 'disk.unknown',
          message:
            `the free space at ${dataDir} cannot be read (${error.message}); ` +
            `the broker continues with the last known ${this.#freeBytes} bytes: check the disk`,
        })
      }
      this.#isUnknown = true
      return null
    }
  }
}

/**
 * Decides whether this broker is out of disk space, and which writes may still use how much. That state begins before the
 * disk is full. Consumers are served all the time, and producers again as soon as there is enough space.
 * health/full-disks.ts tells the replicas and the other brokers. @see docs/internals/full-disks.md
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
  /** A further limit for the size of the reserve. */
  readonly reserveBytesMax?: number
  /**
   * How many brokers write to this disk; 1 by default. Between two checks none sees the writes of the others, so each
   * counts its own that many times. Each has its share of the reserve.
   */
  readonly brokers?: number | undefined
  readonly logKinds: LogKinds
  readonly onEvent: (event: BrokerEvent) => void
}

export interface SpaceListener {
  /** Called at each check that finds enough free disk space. */
  diskHasSpace(): void
  /** Called at each check that finds the broker out of space. */
  diskLacksSpace(): void
  /** The size of all records that were accepted and are not on the disk yet. */
  unwrittenBytes(): number
  /** The number of open logs, and the size of their segments. */
  stored(): { readonly logs: number; readonly bytes: number }
  /** Whether a log is waiting because the file system has refused it space. */
  isWriteRefused(): boolean
}

/**
 * 'low': too little space is free. 'refused': a log cannot write although there seems to be enough, as without inodes.
 * Only 'low' rejects the records of all partitions, because other logs may still be writable.
 */
type SpaceState = 'available' | 'low' | 'refused'

/** How often free space is measured. In between, appended bytes are subtracted from the last result. */
export const checkMs = 1000
/** About what the small files of a replica take. */
export const replicaBytes = 16_384
const largestShare = 1 / 16
/** A low disk recovers only once free space exceeds the minimum by this share of it, so that its state does not flap. */
const recoveryShare = 1 / 8
/** The reserve grows with the logs, so that a broker with little to free neither writes nor holds much. */
const reserveShareOfLogs = 1 / 4
/** The smallest reserve, and the unit of its size. */
const reserveUnitBytes = 65_536
/** The reserve is written on the event loop, so that no release overlaps a write. One step takes less than 1 ms. */
const growthStepBytes = 524_288
const growthPauseMs = 2

export class DiskSpace implements SharedSpace, ReserveSource {
  readonly #options: DiskSpaceOptions
  readonly #brokers: number
  readonly #reserve: Reserve
  readonly #reserveBytesMax: number
  readonly #reserveBytesMin: number
  /** Records are refused below this many free bytes. */
  readonly freeBytesMin: number
  readonly segmentLimits: SegmentLimits
  /** The size that the reserve should have. It does not shrink with the logs. */
  #reserveBytes: number
  /** The free space, without what is owed to the reserve and to unwritten records. */
  #freeBytes: number
  /** `take` acts when `#freeBytes` falls below this. */
  #alertBytes = -Infinity
  /**
   * Non-null while the file system refuses space that it reports as free, as with a quota. Nothing counts as free then,
   * until the reserve has been able to grow to this size.
   */
  #probeBytes: number | null = null
  #state: SpaceState = 'available'
  #isUnknown = false
  #timer: Timer | null = null
  #growthTimer: Timer | null = null
  #listener: SpaceListener | null = null
  /** Called after each check, and when the disk runs low between two. */
  onChecked: () => void = () => {}

  /** @throws Faulted */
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

  /** Logs the minimum that is in force if it is lower than the configured minimum. */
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

  /** The bytes that preallocation may use: those above twice the minimum, so that it never causes a refusal. */
  get spareBytes(): number {
    if (this.freeBytesMin === 0) return this.#state === 'low' ? 0 : Infinity
    return Math.floor(Math.max(0, this.#freeBytes - 2 * this.freeBytesMin) / this.#brokers)
  }

  /** Subtracts appended or preallocated bytes from the free space, until the next check measures it. */
  take(bytes: number): void {
    this.#freeBytes -= bytes * this.#brokers
    if (this.#freeBytes < this.#alertBytes) this.#alerted()
  }

  /** Whether `bytes` may be written for this purpose, from free space and the purpose's share of the reserve. */
  allows(purpose: WritePurpose, bytes: number): boolean {
    return this.#hasPlenty(bytes) || this.#measureFor(purpose) >= bytes
  }

  allowsAppend(directory: string, bytes: number): boolean {
    return (
      this.#hasPlenty(bytes) ||
      this.allows(purposesOfLogs[this.#options.logKinds(logNameOf(directory))].append, bytes)
    )
  }

  /** A broker that has space does not give it up for a compaction, which may free nothing. */
  rewriteBytesMax(): number {
    if (this.isOutOfSpace) return this.#measureFor('rewrite')
    return (this.#measureFree() - this.freeBytesMin) / this.#brokers
  }

  /** Returns the refusal for a produced batch of this size; null if there is disk space for its purpose. */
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
    // The caller is in the middle of a write, so the replicas are told afterwards.
    this.#options.clock.soon(() => {
      if (this.#state !== 'low') this.refresh()
    })
  }

  /** Whether `bytes` fit without a look at their purpose, which is the usual case. */
  #hasPlenty(bytes: number): boolean {
    return this.freeBytesMin === 0 || this.#freeBytes - bytes >= this.#reserveBytes * this.#brokers
  }

  #keptBytes(purpose: WritePurpose): number {
    return Math.ceil(keptShares[purpose] * this.#reserveBytes)
  }

  /** How many bytes may be written for this purpose now. */
  #measureFor(purpose: WritePurpose): number {
    const freeBytes = this.#measureFree()
    // Data leaves half of the minimum, so that it never takes what the reserve has released.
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

  /** Acts between two checks, because producers can fill a small disk within one interval. */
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

  /** Writes the next part of the reserve, and continues after a pause. If the disk refuses it, the next check tries again. */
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
   * What the reserve gets before new records do: all that it lacks while those are refused anyway, and else what it has
   * released.
   */
  get #owedBytes(): number {
    const { bytes, releasedBytes } = this.#reserve
    return this.#state === 'low' ? Math.max(0, this.#reserveBytes - bytes) : releasedBytes
  }

  /** For what it is owed and for its smallest size, the reserve may take half of the minimum. The rest is spare space. */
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

  /** Keeps the last value if the free space cannot be read; the partitions handle a failed disk. */
  #measure(listener: SpaceListener): void {
    const freeBytes = this.#probeBytes === null ? this.#reportedFree() : 0
    if (freeBytes === null) return
    this.#freeBytes = freeBytes - (listener.unwrittenBytes() + this.#owedBytes) * this.#brokers
  }

  /** What the file system reports as free; null if that fails. */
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

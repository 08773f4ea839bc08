/**
 * Refuses new records before the disk is full, because a log goes offline when a write fails, and because retention,
 * deletion and the broker's own files need some disk space. Consumers are served all the time, and producers again as
 * soon as there is enough disk space.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Clock, Disk, Timer } from '../../io/world.ts'
import type { SharedSpace } from '../../log/shared-space.ts'

export interface DiskSpaceOptions {
  readonly clock: Clock
  readonly disk: Pick<Disk, 'freeBytes' | 'totalBytes'>
  /** Any path on the file system in question. */
  readonly path: string
  /** How much must stay free, but at most a sixteenth of the disk. 0 switches the check off. */
  readonly freeBytesMin: number
  /**
   * How many brokers write to this disk; 1 by default. Between two checks none sees the writes of the others, so each
   * counts its own that many times, and together they keep the reserve.
   */
  readonly brokers?: number | undefined
  readonly onEvent: (event: BrokerEvent) => void
}

export interface SpaceListener {
  /** Called at each check that finds enough free disk space. */
  diskHasSpace(): void
  /** The size of all records that were accepted and are not on the disk yet. */
  unwrittenBytes(): number
}

/** How often free space is measured. In between, appended bytes are subtracted from the last result. */
const checkMs = 1000
const largestShare = 1 / 16
const keptInReplayBytesMax = 1_048_576
/** After a refusal, the disk is reported as recovered only once free space exceeds the reserve by this share of it. */
const hoveringShare = 1 / 16

export class DiskSpace implements SharedSpace {
  readonly #options: DiskSpaceOptions
  readonly #freeBytesMin: number
  readonly #brokers: number
  #freeBytes: number
  /** Whether `disk.low` was reported, and `disk.room` has not followed yet. */
  #isLow = false
  /** Whether records were refused since the last check. */
  #hasRefused = false
  #isUnknown = false
  #timer: Timer | null = null
  #listener: SpaceListener | null = null

  constructor(options: DiskSpaceOptions) {
    const { disk, path, freeBytesMin } = options
    this.#options = options
    this.#brokers = options.brokers ?? 1
    this.#freeBytesMin = Math.min(freeBytesMin, Math.floor(disk.totalBytes(path) * largestShare))
    this.#freeBytes = disk.freeBytes(path)
  }

  start(listener: SpaceListener): void {
    this.#listener = listener
    this.#check(listener)
  }

  /** Measures now instead of at the next regular check. */
  refresh(): void {
    this.#timer?.cancel()
    if (this.#listener !== null) this.#check(this.#listener)
  }

  stop(): void {
    this.#listener = null
    this.#timer?.cancel()
  }

  /** Records are refused below this many free bytes. */
  get reserveBytes(): number {
    return this.#freeBytesMin
  }

  /** The bytes that preallocation may use: those above twice the reserve, so that it never causes a refusal. */
  get spareBytes(): number {
    return this.#freeBytesMin === 0
      ? Infinity
      : Math.floor(Math.max(0, this.#freeBytes - 2 * this.#freeBytesMin) / this.#brokers)
  }

  /** Subtracts appended or preallocated bytes from the free space, until the next check measures it. */
  take(bytes: number): void {
    this.#freeBytes -= bytes * this.#brokers
  }

  /**
   * Whether `bytes` of records may be written now. Records that were accepted earlier or by another broker may use half
   * of the reserve. A replay leaves only what the metadata log needs to delete a topic.
   */
  isForRecords(bytes: number, isReplay = false): boolean {
    const kept = isReplay ? Math.min(keptInReplayBytesMax, this.#freeBytesMin / 16) : this.#freeBytesMin / 2
    if (this.#freeBytesMin === 0 || this.#freeBytes >= kept) return true
    // Measure again: `#freeBytes` has all unwritten records subtracted, and this write may be a small part of them.
    const { disk, path } = this.#options
    try {
      return disk.freeBytes(path) - bytes * this.#brokers >= kept
    } catch (error) {
      if (error instanceof Faulted) return false
      throw error
    }
  }

  /** Whether `bytes` may be written by work that frees more space afterwards. Such work may use half of the reserve. */
  hasSpaceToReclaim(bytes: number): boolean {
    return this.#freeBytes - bytes * this.#brokers >= this.#freeBytesMin / 2
  }

  /** Returns the refusal for new records, after a `disk.low` event; null while there is enough disk space. */
  refusal(): Refused | null {
    if (this.#freeBytes >= this.#freeBytesMin) return null
    this.#hasRefused = true
    this.#reportLow()
    return new Refused(
      'KAFKA_STORAGE_ERROR',
      `the disk of this broker is full: less than ${this.#freeBytesMin} bytes are free; ` +
        'records are accepted again when there is enough disk space',
    )
  }

  #check(listener: SpaceListener): void {
    const { clock, path, onEvent } = this.#options
    this.#measure(listener)
    const aboveReserve = this.#freeBytes - this.#freeBytesMin
    // Treat a disk that hovers at the reserve as still low, so that it is reported once and not at every check.
    const isHovering = this.#hasRefused && aboveReserve < this.#freeBytesMin * hoveringShare
    this.#hasRefused = false
    if (aboveReserve < 0) this.#reportLow()
    else if (this.#isLow && !isHovering) {
      this.#isLow = false
      onEvent({
        level: 'info',
        event: 'disk.room',
        message: `there is enough disk space at ${path} again: records are accepted`,
      })
    }
    if (aboveReserve >= 0) listener.diskHasSpace()
    this.#timer = clock.setTimer(checkMs, () => this.#check(listener))
  }

  #reportLow(): void {
    if (this.#isLow) return
    this.#isLow = true
    const { path, onEvent } = this.#options
    onEvent({
      level: 'error',
      event: 'disk.low',
      message:
        `records are rejected, because only ${this.#freeBytes} bytes are free at ${path} and ` +
        `${this.#freeBytesMin} are required (lograft.disk.free.bytes.min): free disk space, or shorten the ` +
        'retention of topics',
      freeBytes: this.#freeBytes,
    })
  }

  /** Measures the free space. If that fails, it keeps the last value; the partitions handle a failed disk. */
  #measure(listener: SpaceListener): void {
    const { disk, path, onEvent } = this.#options
    try {
      this.#freeBytes = disk.freeBytes(path) - listener.unwrittenBytes() * this.#brokers
      this.#isUnknown = false
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      if (!this.#isUnknown) {
        onEvent({
          level: 'error',
          event: 'disk.unknown',
          message:
            `the free space at ${path} cannot be read (${error.message}); ` +
            `the broker continues with the last known ${this.#freeBytes} bytes: check the disk`,
        })
      }
      this.#isUnknown = true
    }
  }
}

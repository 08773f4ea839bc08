/**
 * Refuses new records before the disk is full. The broker's own files, retention and deletion need the rest
 * of the room, and a log whose write meets the end of the disk goes offline. Consumers are served all the
 * time, and producers again as soon as there is room.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Clock, Disk, Timer } from '../../io/world.ts'
import type { SharedRoom } from '../../log/log-context.ts'

export interface DiskSpaceOptions {
  readonly clock: Clock
  readonly disk: Pick<Disk, 'freeBytes' | 'totalBytes'>
  /** Any path on the file system in question. */
  readonly path: string
  /** How much must stay free, but at most a sixteenth of the disk. 0 switches the check off. */
  readonly freeBytesMin: number
  readonly onEvent: (event: BrokerEvent) => void
}

export interface RoomListener {
  /** Called at each check that finds enough room. */
  diskHasRoom(): void
  /** The size of all records that were accepted and are not on the disk yet. */
  unwrittenBytes(): number
}

/** What is appended between two checks is subtracted from the last result. */
const checkMs = 1000
const largestShare = 1 / 16
/** Of the reserve. */
const hoveringShare = 1 / 16

export class DiskSpace implements SharedRoom {
  readonly #options: DiskSpaceOptions
  readonly #freeBytesMin: number
  #freeBytes: number
  /** `disk.low` is the last of the two events that was reported. */
  #isLow = false
  /** Since the last check. */
  #hasRefused = false
  #isUnknown = false
  #timer: Timer | null = null
  #listener: RoomListener | null = null

  constructor(options: DiskSpaceOptions) {
    const { disk, path, freeBytesMin } = options
    this.#options = options
    this.#freeBytesMin = Math.min(freeBytesMin, Math.floor(disk.totalBytes(path) * largestShare))
    this.#freeBytes = disk.freeBytes(path)
  }

  start(listener: RoomListener): void {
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

  /** Below so many free bytes, records are refused. */
  get reserveBytes(): number {
    return this.#freeBytesMin
  }

  /** What is free above twice the reserve, in bytes: preallocation must not be the reason for a refusal. */
  get spareBytes(): number {
    return this.#freeBytesMin === 0 ? Infinity : Math.max(0, this.#freeBytes - 2 * this.#freeBytesMin)
  }

  /** Counts appended bytes, and zeros ahead of them, until the next check. */
  take(bytes: number): void {
    this.#freeBytes -= bytes
  }

  /**
   * Leaders refuse records below the reserve. What replicas write all the same, because it was accepted before or
   * by another broker, leaves half of it.
   */
  isForRecords(bytes: number): boolean {
    const kept = this.#freeBytesMin / 2
    if (this.#freeBytesMin === 0 || this.#freeBytes >= kept) return true
    // `#freeBytes` counts all records that wait to be written, and these may be few of them.
    const { disk, path } = this.#options
    try {
      return disk.freeBytes(path) - bytes >= kept
    } catch (error) {
      if (error instanceof Faulted) return false
      throw error
    }
  }

  /** Whether `bytes` may be written in order to free more. They may use half of the reserve. */
  hasSpaceToReclaim(bytes: number): boolean {
    return this.#freeBytes - bytes >= this.#freeBytesMin / 2
  }

  /** The refusal for new records; null while there is room. No refusal goes without a `disk.low` event. */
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

  #check(listener: RoomListener): void {
    const { clock, path, onEvent } = this.#options
    this.#measure(listener)
    const aboveReserve = this.#freeBytes - this.#freeBytesMin
    // A disk that hovers at the reserve refuses records between two checks, and is reported only once.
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
    if (aboveReserve >= 0) listener.diskHasRoom()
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

  /**
   * A failing disk takes the partitions that write to it offline. This check must not stop the broker before.
   */
  #measure(listener: RoomListener): void {
    const { disk, path, onEvent } = this.#options
    try {
      this.#freeBytes = disk.freeBytes(path) - listener.unwrittenBytes()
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

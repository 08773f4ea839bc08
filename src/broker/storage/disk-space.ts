/**
 * Decides whether this broker is out of disk space. That begins before the disk is full, because retention, deletion and
 * the broker's own files need some space. Consumers are served all the time, and producers again as soon as there is
 * enough. health/full-disks.ts tells the replicas and the other brokers.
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
  /** Whether a log is waiting because the file system has refused it space. */
  isWriteRefused(): boolean
}

/**
 * 'low': the free space is below the reserve. 'refused': writes fail although it is not, as with a quota or without
 * inodes. Only 'low' rejects the records of all partitions, because other logs may still be writable.
 */
type SpaceState = 'available' | 'low' | 'refused'

/** How often free space is measured. In between, appended bytes are subtracted from the last result. */
export const checkMs = 1000
const largestShare = 1 / 16
const keptInReplayBytesMax = 1_048_576
/** A low disk recovers only once free space exceeds the reserve by this share of it, so that its state does not flap. */
const recoveryShare = 1 / 8

export class DiskSpace implements SharedSpace {
  readonly #options: DiskSpaceOptions
  readonly #freeBytesMin: number
  readonly #brokers: number
  #freeBytes: number
  #state: SpaceState = 'available'
  #isUnknown = false
  #timer: Timer | null = null
  #listener: SpaceListener | null = null
  /** Called after each check, and when the disk runs low between two. */
  onChecked: () => void = () => {}

  constructor(options: DiskSpaceOptions) {
    const { disk, path, freeBytesMin } = options
    this.#options = options
    this.#brokers = options.brokers ?? 1
    this.#freeBytesMin = Math.min(freeBytesMin, Math.floor(disk.totalBytes(path) * largestShare))
    this.#freeBytes = disk.freeBytes(path)
    if (this.#freeBytes < this.#freeBytesMin) this.#enter('low')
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

  get isOutOfSpace(): boolean {
    return this.#state !== 'available'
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
    if (this.#freeBytes >= this.#freeBytesMin || this.#state === 'low') return
    this.#enter('low')
    this.onChecked()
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

  /** Returns the refusal for new records; null while there is enough disk space. */
  refusal(): Refused | null {
    if (this.#state !== 'low') return null
    return new Refused(
      'KAFKA_STORAGE_ERROR',
      `the disk of this broker is full: less than ${this.#requiredBytes} bytes are free; ` +
        'records are accepted again when there is enough disk space',
    )
  }

  /** The free space with which the disk is not low. */
  get #requiredBytes(): number {
    return Math.ceil(this.#freeBytesMin * (this.#state === 'low' ? 1 + recoveryShare : 1))
  }

  #check(listener: SpaceListener): void {
    this.#measure(listener)
    if (this.#freeBytes < this.#requiredBytes) this.#enter('low')
    else this.#enter(listener.isWriteRefused() ? 'refused' : 'available')
    if (this.#freeBytes >= this.#freeBytesMin) listener.diskHasSpace()
    this.onChecked()
    this.#timer = this.#options.clock.setTimer(checkMs, () => this.#check(listener))
  }

  #enter(state: SpaceState): void {
    const { path, onEvent } = this.#options
    const wasOutOfSpace = this.isOutOfSpace
    this.#state = state
    if (this.isOutOfSpace === wasOutOfSpace) return
    if (state === 'available') {
      const message = `there is enough disk space at ${path} again: records are accepted`
      onEvent({ level: 'info', event: 'disk.room', message })
      return
    }
    const freeBytes = this.#freeBytes
    const [cause, advice] =
      state === 'low'
        ? [
            `only ${freeBytes} bytes are free at ${path} and ${this.#freeBytesMin} are required (lograft.disk.free.bytes.min)`,
            `Free disk space until ${this.#requiredBytes} bytes are free, empty a topic, or shorten the retention of topics, which deletes only whole segments`,
          ]
        : [
            `writes to ${path} find no space, although ${freeBytes} bytes are free`,
            'Check the quota and the inodes of the file system',
          ]
    const effect = 'Other replicas take over its partitions where they can, and the rest reject records'
    const message = `this broker is out of disk space: ${cause}. ${effect}. ${advice}`
    onEvent({ level: 'error', event: 'disk.low', message, freeBytes })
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

/** A disk that measures how long its syncs take: acks=all waits for them. */
import type { DurationHistogram } from './duration-histogram.ts'
import { ForwardingDisk } from './forwarding-disk.ts'
import { ForwardingFile } from './forwarding-file.ts'
import type { Clock, Disk, File } from './world.ts'

export class TimedDisk extends ForwardingDisk {
  readonly #clock: Clock
  readonly #syncs: DurationHistogram
  #pending = 0
  /** When a sync has last ended, or has begun on an idle disk. */
  #progressMs = 0
  /** The syncs that have succeeded since `takeSyncMs`. */
  #recent = { count: 0, totalMs: 0 }

  constructor(disk: Disk, clock: Clock, syncs: DurationHistogram) {
    super(disk)
    this.#clock = clock
    this.#syncs = syncs
  }

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    const file = super.open(path, mode)
    return mode === 'read' ? file : new TimedFile(file, this)
  }

  /** The mean time of the syncs since the last call. If none has ended, for how long the disk has hung; null if idle. */
  takeSyncMs(): number | null {
    const { count, totalMs } = this.#recent
    this.#recent = { count: 0, totalMs: 0 }
    if (count > 0) return totalMs / count
    return this.#pending > 0 ? this.#clock.monotonic() - this.#progressMs : null
  }

  /**
   * Measures a sync that has just begun. Returns `sync` itself, because a derived promise would delay the caller.
   * @param sync resolves with false if it has done nothing
   */
  time<Result>(sync: Promise<Result>): Promise<Result> {
    const beganMs = this.#clock.monotonic()
    if (this.#pending++ === 0) this.#progressMs = beganMs
    sync.then(
      (result) => this.#ended(beganMs, result !== false),
      () => this.#ended(beganMs, false),
    )
    return sync
  }

  #ended(beganMs: number, hasSynced: boolean): void {
    this.#pending--
    if (!hasSynced) return
    this.#progressMs = this.#clock.monotonic()
    this.#syncs.add(this.#progressMs - beganMs)
    this.#recent.count++
    this.#recent.totalMs += this.#progressMs - beganMs
  }
}

class TimedFile extends ForwardingFile {
  readonly #disk: TimedDisk

  constructor(file: File, disk: TimedDisk) {
    super(file)
    this.#disk = disk
  }

  override sync(): Promise<void> {
    return this.#disk.time(super.sync())
  }

  override writeThrough(bytes: Buffer, position: number): Promise<boolean> {
    return this.#disk.time(super.writeThrough(bytes, position))
  }
}

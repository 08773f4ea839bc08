/**
 * Makes small writes to any number of logs durable with one sync. Their batches are copied into a frame in the ring
 * (ring.ts), and a commit round writes that frame. The segments get the batches later (`Flusher`), and are synced at
 * a checkpoint (wal-files.ts). The files are read only when a log is opened after a crash (replay.ts).
 *
 * It may decline a write, and a round may fail. The log then flushes and syncs its own segment, so nothing is lost.
 * @see docs/internals/storage.md#the-write-ahead-log
 */
import { Deque } from '../../base/deque.ts'
import { Faulted, OutOfResources } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Clock, Timer } from '../../io/world.ts'
import { Flusher } from './flusher.ts'
import { FrameBuilder, frameHeaderBytes, padded, recordBytes, type WalRecord } from './frames.ts'
import { type Region, Ring, type RingWorld } from './ring.ts'
import type { WalFiles, WalGrowth } from './wal-files.ts'
import type { WalMetrics } from './wal-metrics.ts'

/** The largest shares of the ring for the batches of one record, and for a frame with several records. */
const recordShare = 1 / 8
const frameShare = 1 / 4
/** How long records are declined after a round has failed. */
const backOffMs = 1000
/** Deletions within this time share the checkpoint that removes their records from the files. */
const eraseDelayMs = 2000

export interface WriteAheadLogOptions extends WalGrowth, RingWorld {
  readonly clock: Pick<Clock, 'monotonic' | 'soon' | 'setTimer'>
  readonly files: WalFiles
  readonly ringBytes: number
  /** Larger writes are synced in their segments, so that they are not written twice. */
  readonly recordBytesMax: number
  /** False while a release that does not replay the write-ahead log may open the data directory. */
  readonly isEnabled: () => boolean
  readonly onEvent: (event: BrokerEvent) => void
}

/** Consecutive records of one log. */
export class WalRun {
  readonly name: string
  readonly encodedName: Buffer
  readonly start: number
  readonly #onChange: () => void
  /** The positions after its last record, and after its last durable record. */
  end: number
  committedEnd: number
  /** Whether the log has stopped relying on this run's records that are not committed yet. */
  isAbandoned = false

  constructor(name: string, encodedName: Buffer, start: number, onChange: () => void) {
    this.name = name
    this.encodedName = encodedName
    this.start = start
    this.#onChange = onChange
    this.end = this.committedEnd = start
  }

  /** Called when the run's records below `end` are durable. */
  committed(end: number): void {
    if (this.isAbandoned) return
    this.committedEnd = end
    this.#onChange()
  }

  /** Called when a commit round has failed or was declined, so that the log must sync its segment. */
  aborted(): void {
    if (this.isAbandoned) return
    this.isAbandoned = true
    this.#onChange()
  }
}

interface Round {
  readonly region: Region
  readonly frame: FrameBuilder
  /** The run and the end position of each record in the frame. */
  readonly runs: WalRun[]
  readonly ends: number[]
  oldestAppendMs: number
}

export class WriteAheadLog {
  readonly flusher: Flusher
  readonly #options: WriteAheadLogOptions
  readonly #ring: Ring
  readonly #metrics = { rounds: 0, bytes: 0, fallbacks: 0 }
  /** The rounds that have not begun. The last one takes more records. */
  readonly #waiting = new Deque<Round>()
  #running: Promise<void> | null = null
  #backOffEndMs: number | null = null
  #hasFailed = false
  /** The latest append time of a deleted record, and the timer that removes the files up to there. */
  #deletedMs = -Infinity
  #eraseTimer: Timer | null = null
  /** The number of rounds at the last call of `checkpointIfIdle`. */
  #seenRounds = 0

  constructor(options: WriteAheadLogOptions) {
    this.#options = options
    this.#ring = new Ring(options.ringBytes, options)
    this.flusher = new Flusher(this.#ring, options.clock, options.disk)
  }

  get metrics(): WalMetrics {
    return { ...this.#metrics }
  }

  /** The memory that the ring has used so far. */
  get ringBytes(): number {
    return this.#ring.touchedBytes
  }

  accepts(bytes: number): boolean {
    const { clock, recordBytesMax, isEnabled } = this.#options
    if (this.#backOffEndMs !== null && clock.monotonic() < this.#backOffEndMs) return false
    return bytes <= Math.min(recordBytesMax, this.#ring.bytes * recordShare) && isEnabled()
  }

  /** Whether the ring buffer has space for `bytes` bytes of batches from the log called `name`. */
  hasSpaceFor(name: Buffer, bytes: number): boolean {
    return this.#ring.hasSpaceFor(padded(frameHeaderBytes + recordBytes(name, bytes)))
  }

  /** Resolves when space in the ring buffer has been freed. */
  whenFreed(): Promise<void> {
    this.flusher.check()
    return this.#ring.whenFreed()
  }

  /**
   * Adds `record` to the next group commit. The caller must have checked `accepts` and `hasSpaceFor`.
   * @param run the sequence of consecutive writes, all from one log, that `record` continues
   * @returns a copy of the record's batches, which lives in the ring buffer
   */
  append(run: WalRun, record: WalRecord, bytes: number): Buffer {
    const round = this.#roundFor(recordBytes(run.encodedName, bytes))
    round.runs.push(run)
    round.ends.push(run.end)
    round.oldestAppendMs = Math.min(round.oldestAppendMs, record.appendedMs)
    this.#running ??= this.#runRounds()
    return round.frame.add(run.encodedName, record)
  }

  /** Resolves when no commit round is in progress. */
  async idle(): Promise<void> {
    await this.#running
  }

  /**
   * Checkpoints the write-ahead log if nothing was written since the last call. A checkpoint syncs the segment files,
   * so that crash recovery has nothing to replay.
   * On a nearly full disk, also deletes the write-ahead log's files instead of keeping them for reuse.
   */
  async checkpointIfIdle(): Promise<void> {
    if (this.#options.space?.allowance('optional') === 0) this.erase(Infinity)
    const isIdle = this.#running === null && this.#seenRounds === this.#metrics.rounds
    this.#seenRounds = this.#metrics.rounds
    if (isIdle) await this.#options.files.checkpoint()
  }

  /** A log has deleted its records up to this append time. Soon removes the files that may have copies of them. */
  erase(appendedMs: number): void {
    this.#deletedMs = Math.max(this.#deletedMs, appendedMs)
    this.#eraseTimer ??= this.#options.clock.setTimer(eraseDelayMs, () => void this.#eraseNow())
  }

  async #eraseNow(): Promise<void> {
    const { files } = this.#options
    files.retire(this.#deletedMs)
    this.#deletedMs = -Infinity
    this.#eraseTimer = null
    await this.idle()
    if (this.#running === null && files.isActiveRetired) await files.checkpoint()
  }

  /** To be called when all logs are closed. */
  async close(): Promise<void> {
    this.#eraseTimer?.cancel()
    await this.idle()
    this.flusher.close()
    await this.#options.files.close()
  }

  /** The last round if its frame can grow by `bytes`, else a new one. */
  #roundFor(bytes: number): Round {
    const ring = this.#ring
    const { last } = this.#waiting
    if (last !== undefined) {
      const grown = padded(last.frame.size + bytes)
      if (grown <= ring.bytes * frameShare && ring.grow(last.region, grown)) return last
    }
    const region = ring.allocate(padded(frameHeaderBytes + bytes))
    const frame = new FrameBuilder(ring.memory, ring.offsetOf(region))
    const round = { region, frame, runs: [], ends: [], oldestAppendMs: Infinity }
    this.#waiting.push(round)
    return round
  }

  async #runRounds(): Promise<void> {
    // The logs of a turn are written in one callback. Begin right after it, so that the round has them all.
    await Promise.resolve()
    for (let round = this.#waiting.shift(); round !== undefined; round = this.#waiting.shift()) {
      this.flusher.check()
      const isDurable = await this.#commit(round)
      this.#backOffEndMs = isDurable ? null : this.#options.clock.monotonic() + backOffMs
      this.#endRound(round, isDurable)
      this.#ring.release(round.region)
    }
    this.#running = null
  }

  /** Resolves with whether the records of the round are durable. */
  async #commit({ region, frame, runs, oldestAppendMs }: Round): Promise<boolean> {
    const { files } = this.#options
    let file = files.activeFor(region.bytes, this.#options)
    try {
      file ??= await files.rotate(this.#options)
      if (file === null) return false
      file.oldestAppendMs = Math.min(file.oldestAppendMs, oldestAppendMs)
      // V8 rarely optimizes this function, so a `for...of` loop would allocate an object per iteration.
      for (let at = 0; at < runs.length; at++) {
        const { isAbandoned, name } = runs[at] as WalRun
        if (!isAbandoned) file.holders.add(name)
      }
      await files.append(file, frame.finish(file.id))
      this.#hasFailed = false
      return true
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      if (file !== null) file.isReusable = false
      this.#report(error)
      return false
    }
  }

  #endRound({ region, runs, ends }: Round, isDurable: boolean): void {
    this.#metrics[isDurable ? 'rounds' : 'fallbacks']++
    if (isDurable) this.#metrics.bytes += region.bytes
    for (let at = 0; at < runs.length; at++) {
      const run = runs[at] as WalRun
      const end = ends[at] as number
      if (isDurable) run.committed(end)
      else run.aborted()
    }
  }

  #report(fault: Faulted): void {
    // Do not report a full disk here: the logs report it themselves.
    if (this.#hasFailed || fault instanceof OutOfResources) return
    this.#hasFailed = true
    this.#options.onEvent({
      level: 'warn',
      event: 'wal.failed',
      message:
        `the write-ahead log has failed (${fault.message}); nothing is lost, and each partition syncs its own ` +
        'segment until it works again: check the disk',
    })
  }
}

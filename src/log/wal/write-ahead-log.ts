/**
 * Makes small writes to any number of logs durable with one sync. Batches are written to their segments as always,
 * and copied here; the segments are synced later, at a checkpoint (wal-files.ts). The copies are read only when a
 * log is opened after a crash (replay.ts).
 *
 * It is an optimization that may decline at any time: when it is full or has failed, each log syncs its own segment.
 * @see docs/internals/durability.md
 */
import { Faulted, OutOfResources } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { nextTurn } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { WriteOffload } from '../write-offload.ts'
import { FrameBuilder, type WalRecord } from './frames.ts'
import type { WalFiles, WalGrowth } from './wal-files.ts'
import type { WalMetrics } from './wal-metrics.ts'

/** The limit for bytes that wait for the next commit round. */
const frameBytesMax = 8_388_608
/** How long records are declined after a round has failed. */
const backOffMs = 1000

export interface WriteAheadLogOptions extends WalGrowth {
  readonly clock: Pick<Clock, 'monotonic' | 'soon'>
  readonly files: WalFiles
  readonly writeOffload: WriteOffload
  /** Larger writes are synced in their segments, so that they are not written twice. */
  readonly recordBytesMax: number
  /** False while a release that does not replay the write-ahead log may open the data directory. */
  readonly isEnabled: () => boolean
  readonly onEvent: (event: BrokerEvent<'wal.failed'>) => void
}

/** Consecutive records of one log. */
export interface WalRun {
  readonly name: string
  readonly encodedName: Buffer
  /** The position after its last record. */
  readonly end: number
  /** Whether the log has stopped relying on this run's records that are not committed yet. */
  readonly isAbandoned: boolean
  /** Called when the run's records below `end` are durable. */
  committed(end: number): void
  /** Called when a commit round has failed or was declined, so that the log must sync its segment. */
  aborted(): void
}

class Round {
  readonly frame = new FrameBuilder()
  /** The run and the end position of each record in the frame. */
  readonly ends: { readonly run: WalRun; readonly end: number }[] = []
}

export class WriteAheadLog {
  readonly #options: WriteAheadLogOptions
  readonly #metrics = { rounds: 0, bytes: 0, fallbacks: 0 }
  #next = new Round()
  #current = new Round()
  #running: Promise<void> | null = null
  #backOffEndMs: number | null = null
  #hasFailed = false
  /** The number of rounds at the last call of `checkpointIfIdle`. */
  #seenRounds = 0

  constructor(options: WriteAheadLogOptions) {
    this.#options = options
  }

  get metrics(): WalMetrics {
    return { ...this.#metrics }
  }

  accepts(bytes: number): boolean {
    const { clock, recordBytesMax, isEnabled } = this.#options
    if (this.#backOffEndMs !== null && clock.monotonic() < this.#backOffEndMs) return false
    return bytes <= recordBytesMax && this.#next.frame.bytes + bytes <= frameBytesMax && isEnabled()
  }

  /** Adds `record`, the newest of `run`, to the next commit round. The caller has checked `accepts`. */
  append(run: WalRun, record: WalRecord): void {
    this.#next.frame.add(run.encodedName, record)
    this.#next.ends.push({ run, end: run.end })
    this.#running ??= this.#runRounds()
  }

  /** Resolves when no commit round is in progress. */
  async idle(): Promise<void> {
    await this.#running
  }

  /** Frees the files if nothing was written since the last call, so that a start after a crash need not read them. */
  async checkpointIfIdle(): Promise<void> {
    const isIdle = this.#running === null && this.#seenRounds === this.#metrics.rounds
    this.#seenRounds = this.#metrics.rounds
    if (isIdle) await this.#options.files.checkpoint()
  }

  async #runRounds(): Promise<void> {
    while (this.#next.ends.length > 0) {
      await nextTurn(this.#options.clock)
      const round = this.#next
      this.#next = this.#current
      this.#current = round
      const isDurable = await this.#commit(round)
      this.#backOffEndMs = isDurable ? null : this.#options.clock.monotonic() + backOffMs
      this.#count(round, isDurable)
      for (const { run, end } of round.ends) {
        if (isDurable) run.committed(end)
        else run.aborted()
      }
      round.frame.clear()
      round.ends.length = 0
    }
    this.#running = null
  }

  /** Resolves with whether the records of the round are durable. */
  async #commit({ frame, ends }: Round): Promise<boolean> {
    const { files } = this.#options
    let file = files.activeFor(frame.bytes, this.#options)
    try {
      file ??= await files.rotate(this.#options)
      if (file === null) return false
      for (const { run } of ends) if (!run.isAbandoned) file.holders.add(run.name)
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

  #count({ frame }: Round, isDurable: boolean): void {
    if (isDurable) {
      this.#metrics.rounds++
      this.#metrics.bytes += frame.bytes
    } else this.#metrics.fallbacks++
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

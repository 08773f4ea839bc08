/**
 * Reads all logs of the broker in repeated passes, a little at a time, so that damage is found while other replicas can
 * still repair it. A pass takes the logs in the order of their names, and continues after a restart.
 */
import { Faulted, OutOfResources } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'
import { logNameOf } from '../../log/files/names.ts'
import type { StoredFile } from '../../log/files/stored-file.ts'
import type { LogMaintenance, ScrubStep } from '../../log/log.ts'
import type { Replica } from '../../replica/replica.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import type { FileOwner, FileScrubber } from './file-scrubber.ts'
import type { HostedPartitions } from './hosted-partitions.ts'
import type { ScrubFile, ScrubRange } from './scrub-file.ts'

export interface ScrubberOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly clusterLog: Replica
  readonly dataDirectory: Pick<DataDirectory, 'storedFiles'>
  readonly files: Pick<FileScrubber, 'scrub' | 'damaged'>
  readonly progress: Pick<ScrubFile, 'load' | 'store' | 'remove'>
}

/** A partition, or the metadata log. */
interface ScrubbedLog extends Pick<LogMaintenance, 'scrub'> {
  readonly replica: Replica
  readonly isClosed: boolean
}

/** A step that could not verify its batches. */
interface FailedStep {
  readonly log: ScrubbedLog
  readonly offset: number
  readonly fault: Faulted
}

/** Further faults are found again by the next pass. */
const failedStepsMax = 1000
const stepBytes = 256 * 1024
/** How often the scrubber checks whether a pass is due, and repeats what has failed. */
const pollMs = 10_000
/** How often the progress is stored, and so how much of a pass a killed broker repeats. */
const storeMs = 1000

export class Scrubber extends BackgroundLoop {
  readonly #options: ScrubberOptions
  /** When the last complete pass began, by both clocks; null before the first. */
  #began: { readonly wallMs: number; readonly monotonicMs: number } | null = null
  #completedMs: number
  #storedMs = 0
  #retriedMs = 0
  /** See `ScrubProgress.remaining`. */
  #remaining: ScrubRange | null
  /** By the directory of the log and the offset. */
  readonly #failedSteps = new Map<string, FailedStep>()

  constructor(options: ScrubberOptions) {
    super(options.clock)
    this.#options = options
    const progress = options.progress.load()
    this.#remaining = progress?.remaining ?? null
    this.#completedMs = options.clock.monotonic() - (progress?.ageMs ?? 0)
  }

  /** How long the broker has run without completing a pass. A restart during a pass does not reset it. */
  get ageMs(): number {
    return this.#options.clock.monotonic() - this.#completedMs
  }

  /** The first fault in the segments of each replica that has been neither repaired nor disproved by a later read. */
  get faults(): Map<Replica, Faulted> {
    const steps = [...this.#failedSteps.values()].filter((step) => this.#isUnresolved(step))
    return new Map(steps.toReversed().map(({ log, fault }) => [log.replica, fault]))
  }

  #isUnresolved({ log: { isClosed, replica }, offset, fault }: FailedStep): boolean {
    if (isClosed || replica.fault !== null) return false
    if (fault.source !== 'bytes') return true
    // The metadata log is not patched. A new image replaces its batches.
    return replica === this.#options.clusterLog
      ? replica.log.start <= offset
      : replica.maintenance.needsRepair
  }

  get #bytesPerSecond(): number {
    return this.#options.settings.get('lograft.scrub.bytes.per.second')
  }

  get #isEnabled(): boolean {
    return !this.scope.isCancelled && this.#bytesPerSecond > 0
  }

  /** Both clocks count: the monotonic one stops while the machine is suspended, and the wall clock may be set back. */
  get #sinceBeginMs(): number {
    const { clock } = this.#options
    if (this.#began === null) return Infinity
    return Math.max(clock.now() - this.#began.wallMs, clock.monotonic() - this.#began.monotonicMs)
  }

  protected async runRound(): Promise<void> {
    const intervalMs = this.#options.settings.get('lograft.scrub.interval.ms')
    if (this.#isEnabled && this.#sinceBeginMs >= intervalMs) await this.#runPass()
    await this.scope.sleep(Math.min(pollMs, intervalMs))
    await this.#retryFailures()
  }

  async #runPass(): Promise<void> {
    const { clock, loopBudget, progress, dataDirectory } = this.#options
    // A resumed pass has no beginning in this process, so a whole pass follows it at once.
    const began = this.#remaining === null ? { wallMs: clock.now(), monotonicMs: clock.monotonic() } : null
    this.#storedMs = clock.monotonic()
    await this.#scrubFiles(dataDirectory.storedFiles, { isClosed: false })
    for (const [name, log] of await this.#logsFrom(this.#remaining?.log ?? '')) {
      await loopBudget.yieldIfSpent()
      // The end is fixed now, because producers may write faster than the scrubber reads.
      const whole = { log: name, offset: 0, endOffset: log.replica.log.end }
      await this.#scrub(log, this.#remaining?.log === name ? this.#remaining : whole)
      if (!this.#isEnabled) return
    }
    this.#remaining = null
    this.#began = began
    this.#completedMs = clock.monotonic()
    progress.remove()
  }

  /** The open logs whose name is `first` or follows it, in order. */
  async #logsFrom(first: string): Promise<[string, ScrubbedLog][]> {
    const { loopBudget, partitions, clusterLog } = this.#options
    const scrub = (offset: number, bytesMax: number) => clusterLog.maintenance.scrub(offset, bytesMax)
    const logs = new Map<string, ScrubbedLog>()
    logs.set(logNameOf(clusterLog.log.directory), { replica: clusterLog, isClosed: false, scrub })
    for (const partition of partitions.all()) {
      await loopBudget.yieldIfSpent()
      logs.set(logNameOf(partition.replica.log.directory), partition)
    }
    return [...logs].filter(([name]) => name >= first).sort(([a], [b]) => (a < b ? -1 : 1))
  }

  /** Each step takes the files that belong to its offsets, so that the stored offset is all that a restart needs. */
  async #scrub(log: ScrubbedLog, range: ScrubRange): Promise<void> {
    this.#remaining = range
    for (let { offset } = range; offset < Infinity && this.#mayRead(log);) {
      const { nextOffset, bytes } = await this.#step(log, offset)
      const to = nextOffset < range.endOffset ? nextOffset : Infinity
      await this.#scrubFiles(filesOf(log.replica, offset, to), log)
      offset = to
      this.#remaining = { ...range, offset: Math.min(to, range.endOffset) }
      await this.#pauseAfter(bytes)
      await this.#retryFailures()
    }
  }

  /** The log's owner reports a fault and starts its repair. A shortage is no fault of the log. */
  async #step(log: ScrubbedLog, from: number): Promise<ScrubStep> {
    const step = await log.scrub(from, stepBytes)
    const { directory, start } = log.replica.log
    const offset = Math.max(from, start)
    const key = `${directory} ${offset}`
    const { fault } = step
    if (fault instanceof OutOfResources) return step
    this.#failedSteps.delete(key)
    if (fault !== undefined && this.#failedSteps.size < failedStepsMax)
      this.#failedSteps.set(key, { log, offset, fault })
    return step
  }

  async #scrubFiles(files: readonly StoredFile[], owner: FileOwner): Promise<void> {
    let bytes = 0
    for (const file of files) if (this.#isEnabled) bytes += await this.#options.files.scrub(file, owner)
    await this.#pauseAfter(bytes)
  }

  async #retryFailures(): Promise<void> {
    const { clock, files } = this.#options
    if (clock.monotonic() - this.#retriedMs < pollMs) return
    for (const [file, owner] of files.damaged) await this.#scrubFiles([file], owner)
    for (const [key, step] of [...this.#failedSteps]) {
      const { log, offset, fault } = step
      if (!this.#isUnresolved(step) || offset < log.replica.log.start) this.#failedSteps.delete(key)
      else if (fault.source !== 'bytes' && this.#isEnabled) await this.#step(log, offset)
    }
    this.#retriedMs = clock.monotonic()
  }

  #mayRead({ isClosed, replica }: ScrubbedLog): boolean {
    return this.#isEnabled && !isClosed && replica.fault === null
  }

  /** Keeps the rate, and stores the progress if that is due. */
  async #pauseAfter(bytes: number): Promise<void> {
    if (bytes === 0 || !this.#isEnabled) return
    const { clock, progress } = this.#options
    const pauseMs = Math.ceil((bytes * 1000) / this.#bytesPerSecond)
    if (clock.monotonic() + pauseMs - this.#storedMs >= storeMs) {
      this.#storedMs = clock.monotonic()
      progress.store({ remaining: this.#remaining, ageMs: Math.round(this.ageMs) })
    }
    await this.scope.sleep(pauseMs)
  }
}

function filesOf({ maintenance, voteFile }: Replica, from: number, to: number): StoredFile[] {
  try {
    return [...(from === 0 ? [voteFile] : []), ...maintenance.storedFiles(from, to)]
  } catch (error) {
    // The directory cannot be listed, for example because the replica has just been deleted.
    if (error instanceof Faulted) return []
    throw error
  }
}

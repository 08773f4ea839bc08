/**
 * Decides when a log is synced, and how much of it counts as durable.
 *
 * With `flush.messages` 1, a sync follows every write as soon as the previous sync has ended, and everything that was
 * written meanwhile shares it (group commit). What the write-ahead log has taken needs no sync of its own.
 *
 * Above 1, written batches count as durable. A sync follows after so many records or so much time, and when a segment
 * is complete, so that a stop, or a start after a crash, deals with one segment at most. Marks always wait for a sync:
 * otherwise a power loss could let an epoch begin twice, or remove a trimmed file before the decision to trim it is on
 * disk.
 *
 * Nothing counts as durable before the log is among the required files (required-files.ts). While the log has a
 * write stall, a sync twice a second finds out whether there is disk space again.
 */
import type { Log } from '../log/log.ts'
import type { Raft } from '../raft/raft.ts'
import type { LogEntries } from './log-entries.ts'
import type { ReplicaSettings } from './replica.ts'
import type { SyncContext, SyncTask } from './sync-queue.ts'

/** Called when a sync has finished. `truncations` counts those that the log had carried out when it began. */
type OnDurable = (position: number, truncations: number) => void

const shortageRetryMs = 500

export class LogSync implements SyncTask {
  readonly #log: Log
  readonly #raft: Raft<LogEntries>
  readonly #context: SyncContext
  readonly #onDurable: OnDurable
  #isRequired: boolean
  #settings: ReplicaSettings
  #state: 'idle' | 'queued' | 'running' | 'closed' = 'idle'
  /** The position after the last mark. */
  #markEnd = 0
  /** The offset up to which the last sync has reached. */
  #syncedEnd: number
  /** `Raft.truncations`, as far as the log has carried them out. The core is ahead of it until the end of a turn. */
  #truncations: number
  #isFlushScheduled = false
  #isFlushDue = false
  #isRetryScheduled = false

  constructor(
    log: Log,
    raft: Raft<LogEntries>,
    settings: ReplicaSettings,
    context: SyncContext,
    onDurable: OnDurable,
  ) {
    this.#log = log
    this.#raft = raft
    this.#context = context
    this.#onDurable = onDurable
    this.#isRequired = context.requiredFiles.has('barrier')
    this.#settings = settings
    this.#syncedEnd = log.offsetAt(log.durablePosition)
    this.#truncations = raft.truncations
  }

  configure(settings: ReplicaSettings): void {
    this.#settings = settings
  }

  get isWrittenDurable(): boolean {
    return this.#settings.flushMessages > 1
  }

  /** Everything below this position counts as durable. */
  get durablePosition(): number {
    const log = this.#log
    if (!this.#isRequired) return 0
    const writtenCounts = this.#settings.flushMessages > 1 && log.durablePosition >= this.#markEnd
    return writtenCounts ? log.writtenPosition : log.durablePosition
  }

  /** A mark was appended; `end` is the position after it. */
  markAppended(end: number): void {
    this.#markEnd = end
  }

  /** Both the core and the log were truncated or reset to `position`. */
  truncated(position: number): void {
    this.#truncations = this.#raft.truncations
    this.#markEnd = Math.min(this.#markEnd, position)
    this.#syncedEnd = Math.min(this.#syncedEnd, this.#log.end)
  }

  /**
   * Requests or schedules a sync if one is needed. Called after each write and each sync, because a log with a
   * truncation under way writes only when it is synced.
   */
  maybeRequest(): void {
    const log = this.#log
    if (this.#state !== 'idle') return
    if (log.writeStall !== null && !this.#isFlushDue) {
      if (!this.#isRetryScheduled) this.#context.scheduleFlush(shortageRetryMs)
      this.#isRetryScheduled = true
      return
    }
    // If another caller has synced the log, it is not yet recorded as a required file. That takes a sync from here.
    const isUnrecorded = !this.#isRequired && log.durablePosition > 0
    if (log.writeStall === null && !log.needsSync && !isUnrecorded) return
    if (isUnrecorded || this.#isDue()) {
      this.#state = 'queued'
      this.#context.queue.request(this)
    } else if (!this.#isFlushScheduled && this.#settings.flushMs < Infinity) {
      this.#isFlushScheduled = true
      this.#context.scheduleFlush(this.#settings.flushMs)
    }
  }

  flushDue(): void {
    this.#isFlushScheduled = false
    this.#isRetryScheduled = false
    this.#isFlushDue = true
    this.maybeRequest()
  }

  /** Called by the sync queue. */
  async sync(): Promise<void> {
    if (this.#state !== 'queued') return
    this.#state = 'running'
    const running = this.#run()
    this.#context.background.spawn(() => running)
    await running
  }

  /** Prevents further syncs. */
  stop(): void {
    this.#state = 'closed'
  }

  /** Runs the last sync, after all background work has ended. */
  async close(): Promise<void> {
    const log = this.#log
    this.#state = 'closed'
    if (log.durablePosition < log.endPosition) await this.#run()
  }

  #isDue(): boolean {
    const log = this.#log
    const { flushMessages } = this.#settings
    const isForced = flushMessages === 1 || this.#isFlushDue || log.durablePosition < this.#markEnd
    if (isForced || log.end - this.#syncedEnd >= flushMessages) return true
    return (log.segmentSummaries.at(-1)?.baseOffset ?? 0) > this.#syncedEnd
  }

  async #run(): Promise<void> {
    const log = this.#log
    const truncations = this.#truncations
    this.#isFlushDue = false
    try {
      const position = await log.sync()
      this.#syncedEnd = log.offsetAt(position)
      if (this.#isRequired || position === 0) this.#synced(position, truncations)
      else this.#context.background.spawn(() => this.#require(position, truncations))
    } catch (error) {
      // A failed sync is never repeated: the kernel may have dropped the pages.
      // The state stays 'running'.
      this.#context.onFault(error)
    }
  }

  /** Records the log as a required file. It runs outside the sync queue, so that many new logs share one sync. */
  async #require(position: number, truncations: number): Promise<void> {
    try {
      await this.#context.requiredFiles.add('barrier')
    } catch (error) {
      this.#context.onFault(error)
      return
    }
    this.#isRequired = true
    this.#synced(position, truncations)
  }

  #synced(position: number, truncations: number): void {
    if (this.#state === 'running') this.#state = 'idle'
    this.#onDurable(position, truncations)
  }
}

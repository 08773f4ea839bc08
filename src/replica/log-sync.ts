/**
 * Decides when a log is synced, and how much of it counts as durable.
 *
 * With `flush.messages` 1, a sync follows every write as soon as the previous sync has ended, and everything that was
 * written meanwhile shares it (group commit). Batches in the write-ahead log need no sync of their segment.
 *
 * With `flush.messages` above 1, written batches count as durable. A sync follows after that many records or after
 * `flush.ms`. A full segment is synced too, so that shutdown and recovery handle one segment at most. Control entries
 * (Raft entries that are not records) always wait for a sync. Otherwise a power loss could let an epoch begin twice, or
 * lose the entry that advanced the log start after the files were already deleted.
 *
 * Nothing counts as durable until the broker has recorded that this log exists (required-files.ts). While a full disk
 * blocks the log's writes, a sync twice a second finds out whether there is disk space again.
 */
import type { Log } from '../log/log.ts'
import type { MemberContext } from './member-context.ts'
import type { ReplicaSettings } from './replica.ts'
import type { SyncTask } from './sync-queue.ts'

const stallRetryMs = 500

export class LogSync implements SyncTask {
  readonly #log: Log
  readonly #context: MemberContext
  #isRequired: boolean
  #settings: ReplicaSettings
  #state: 'idle' | 'queued' | 'running' | 'closed' = 'idle'
  /**
   * The log position after the last entry that is not a record. Such entries always need a sync to count as durable.
   */
  #controlEntryEnd = 0
  /** The offset up to which the last sync has reached. */
  #syncedEnd: number
  /** `Raft.truncations`, as far as the log has carried them out. The core is ahead of it until the end of a turn. */
  #truncations: number
  #isSyncScheduled = false
  #isSyncDue = false
  #isRetryScheduled = false

  constructor(context: MemberContext, settings: ReplicaSettings) {
    const { log, raft } = context
    this.#log = log
    this.#context = context
    this.#isRequired = context.requiredFiles.has('barrier')
    this.#settings = settings
    this.#syncedEnd = log.offsetAt(log.durablePosition)
    this.#truncations = raft.truncations
  }

  get isFirst(): boolean {
    return !this.#isRequired
  }

  configure(settings: ReplicaSettings): void {
    this.#settings = settings
  }

  /** Whether batches count as durable as soon as they are written, without a sync. */
  get isWrittenDurable(): boolean {
    return this.#settings.flushMessages > 1
  }

  /** Tells the Raft core how much of the log counts as durable by now. Returns whether that position has advanced. */
  reportDurable(): boolean {
    const log = this.#log
    const { raft } = this.#context
    const writtenCounts = this.isWrittenDurable && log.durablePosition >= this.#controlEntryEnd
    const position = writtenCounts ? log.writtenPosition : log.durablePosition
    if (position <= raft.durablePosition || !this.#isRequired || raft.isInstalling) return false
    raft.step({ type: 'logDurable', position, truncations: this.#truncations })
    return raft.durablePosition === position
  }

  /**
   * Notes that an entry which is not a record was appended, and needs a sync. `end` is the position after the entry.
   */
  controlEntryAppended(end: number): void {
    this.#controlEntryEnd = end
  }

  /** Both the core and the log were truncated or reset to `position`. */
  truncated(position: number): void {
    this.#truncations = this.#context.raft.truncations
    this.#controlEntryEnd = Math.min(this.#controlEntryEnd, position)
    this.#syncedEnd = Math.min(this.#syncedEnd, this.#log.end)
  }

  /**
   * Requests or schedules a sync if one is needed. Called after each write and each sync, because a log with a
   * truncation under way writes only when it is synced.
   */
  maybeRequest(): void {
    const log = this.#log
    if (this.#state !== 'idle') return
    if (log.writeStall !== null && !this.#isSyncDue) {
      if (!this.#isRetryScheduled) this.#context.scheduleSync(stallRetryMs)
      this.#isRetryScheduled = true
      return
    }
    // If another caller has synced the log, it is not yet recorded as a required file. That takes a sync from here.
    const isUnrecorded = !this.#isRequired && log.durablePosition > 0
    if (log.writeStall === null && !log.needsSync && !isUnrecorded) return
    if (isUnrecorded || this.#isDue()) {
      this.#state = 'queued'
      this.#context.host.syncs.request(this)
    } else if (!this.#isSyncScheduled && this.#settings.flushMs < Infinity) {
      this.#isSyncScheduled = true
      this.#context.scheduleSync(this.#settings.flushMs)
    }
  }

  syncDue(): void {
    this.#isSyncScheduled = false
    this.#isRetryScheduled = false
    this.#isSyncDue = true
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
    this.stop()
    if (this.#log.durablePosition < this.#log.endPosition) await this.#run()
  }

  #isDue(): boolean {
    const log = this.#log
    const { flushMessages } = this.#settings
    const isForced = flushMessages === 1 || this.#isSyncDue || log.durablePosition < this.#controlEntryEnd
    if (isForced || log.end - this.#syncedEnd >= flushMessages) return true
    return (log.segmentSummaries.at(-1)?.baseOffset ?? 0) > this.#syncedEnd
  }

  async #run(): Promise<void> {
    const log = this.#log
    const truncations = this.#truncations
    this.#isSyncDue = false
    try {
      const position = await log.sync()
      this.#syncedEnd = log.offsetAt(position)
      if (this.#isRequired || position === 0) this.#synced(position, truncations)
      else this.#context.background.spawn(() => this.#require(position, truncations))
    } catch (error) {
      // A failed sync is never repeated: the kernel may have dropped the pages.
      // The state stays 'running'.
      this.#context.fail(error)
    }
  }

  /** Records the log as a required file. It runs outside the sync queue, so that many new logs share one sync. */
  async #require(position: number, truncations: number): Promise<void> {
    try {
      await this.#context.host.syncs.whenRoundEnds()
      await this.#context.requiredFiles.add('barrier')
    } catch (error) {
      this.#context.fail(error)
      return
    }
    this.#isRequired = true
    this.#synced(position, truncations)
  }

  #synced(position: number, truncations: number): void {
    if (this.#state === 'running') this.#state = 'idle'
    // Ignore a sync that ends while a Raft snapshot is replacing the log, because `position` may belong to the old log.
    if (!this.#context.raft.isInstalling) this.#context.step({ type: 'logDurable', position, truncations })
  }
}

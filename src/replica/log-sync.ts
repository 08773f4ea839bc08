/**
 * Decides when a log is synced, and what of it counts as durable.
 *
 * With `flush.messages` 1 a sync follows every write as soon as the previous sync has ended; everything that
 * was written meanwhile shares it (group commit); a log needs none for what the write-ahead log has taken. Above 1 written batches count as durable, and a sync
 * follows after so many records or so much time, and when a segment is complete. So a start after a crash and
 * a stop have to deal with one segment at most. Marks always wait for a sync: otherwise a loss of power
 * could let an epoch begin twice, or a trimmed file go before the decision to trim it is on disk.
 *
 * Nothing counts as durable before the log is among the required files (required-files.ts).
 *
 * While the log has a `shortage`, a sync twice a second tries whether there is room again.
 */
import type { RaftDriver } from './raft-driver.ts'
import type { ReplicaSettings } from './replica.ts'
import { type RequiredFiles, untracked } from './required-files.ts'
import type { SyncTask } from './sync-queue.ts'

type SyncDriver = Pick<RaftDriver, 'background' | 'host' | 'log' | 'logDurable' | 'member' | 'raft'>

const shortageRetryMs = 500

export class LogSync implements SyncTask {
  readonly #driver: SyncDriver
  readonly #requiredFiles: RequiredFiles
  #isRequired: boolean
  #settings: ReplicaSettings
  #state: 'idle' | 'queued' | 'running' | 'closed' = 'idle'
  /** The position after the last mark. */
  #markEnd = 0
  /** The offset up to which the last sync has reached. */
  #syncedEnd: number
  #isFlushScheduled = false
  #isFlushDue = false
  #isRetryScheduled = false

  constructor(driver: SyncDriver, settings: ReplicaSettings, requiredFiles: RequiredFiles = untracked) {
    const { log } = driver
    this.#driver = driver
    this.#requiredFiles = requiredFiles
    this.#isRequired = requiredFiles.has('barrier')
    this.#settings = settings
    this.#syncedEnd = log.offsetAt(log.durablePosition)
  }

  configure(settings: ReplicaSettings): void {
    this.#settings = settings
  }

  get isWrittenDurable(): boolean {
    return this.#settings.flushMessages > 1
  }

  /** Everything below this position counts as durable. */
  get durablePosition(): number {
    const { log } = this.#driver
    if (!this.#isRequired) return 0
    const writtenCounts = this.#settings.flushMessages > 1 && log.durablePosition >= this.#markEnd
    return writtenCounts ? log.writtenPosition : log.durablePosition
  }

  /** A mark was appended; `end` is the position after it. */
  markAppended(end: number): void {
    this.#markEnd = end
  }

  truncated(position: number): void {
    this.#markEnd = Math.min(this.#markEnd, position)
    this.#syncedEnd = Math.min(this.#syncedEnd, this.#driver.log.end)
  }

  /**
   * Called after a write and after a sync. A log with a truncation under way writes only when it is synced.
   */
  maybeRequest(): void {
    const { log, host, member } = this.#driver
    if (this.#state !== 'idle') return
    if (log.shortage !== null && !this.#isFlushDue) {
      if (!this.#isRetryScheduled) host.scheduleFlush(member, shortageRetryMs)
      this.#isRetryScheduled = true
      return
    }
    // Others sync the log too, and do not record its files as required.
    const isUnrecorded = !this.#isRequired && log.durablePosition > 0
    if (log.shortage === null && !log.needsSync && !isUnrecorded) return
    if (isUnrecorded || this.#isDue()) {
      this.#state = 'queued'
      host.syncs.request(this)
    } else if (!this.#isFlushScheduled && this.#settings.flushMs < Infinity) {
      this.#isFlushScheduled = true
      host.scheduleFlush(member, this.#settings.flushMs)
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
    this.#driver.background.run(running)
    await running
  }

  /** No further sync begins. */
  stop(): void {
    this.#state = 'closed'
  }

  /** Runs the last sync, after all background work has ended. */
  async close(): Promise<void> {
    const { log } = this.#driver
    this.#state = 'closed'
    if (log.durablePosition < log.endPosition) await this.#run()
  }

  #isDue(): boolean {
    const { log } = this.#driver
    const { flushMessages } = this.#settings
    const isForced = flushMessages === 1 || this.#isFlushDue || log.durablePosition < this.#markEnd
    if (isForced || log.end - this.#syncedEnd >= flushMessages) return true
    return (log.segmentSummaries.at(-1)?.baseOffset ?? 0) > this.#syncedEnd
  }

  async #run(): Promise<void> {
    const { log, raft, member } = this.#driver
    const { truncations } = raft
    this.#isFlushDue = false
    try {
      const position = await log.sync()
      this.#syncedEnd = log.offsetAt(position)
      if (this.#isRequired || position === 0) this.#synced(position, truncations)
      else this.#driver.background.run(this.#require(position, truncations))
    } catch (error) {
      // A failed sync is never repeated: the kernel may have dropped the pages.
      // The state stays 'running'.
      member.fail(error)
    }
  }

  /** Runs outside of the sync queue, so that the records of many new logs share one sync. */
  async #require(position: number, truncations: number): Promise<void> {
    try {
      await this.#requiredFiles.add('barrier')
    } catch (error) {
      this.#driver.member.fail(error)
      return
    }
    this.#isRequired = true
    this.#synced(position, truncations)
  }

  #synced(position: number, truncations: number): void {
    if (this.#state === 'running') this.#state = 'idle'
    this.#driver.logDurable(position, truncations)
  }
}

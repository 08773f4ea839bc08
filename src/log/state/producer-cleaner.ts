/**
 * Frees the memory and disk space of producer states that are expired, or stored more than once.
 *
 * The *anchor* is the start of the newest segment that begins at or below both the high watermark and the synced recovery
 * point. Recovery and truncation restore the states from its snapshot or a later one. So earlier snapshots are made
 * partial, and the others lose only their expired states.
 * @see docs/internals/storage.md#what-a-start-reads
 */
import { Faulted } from '../../base/errors.ts'
import { nextTurn } from '../../io/waiting.ts'
import type { DirectoryUsage } from '../directory-usage.ts'
import type { LogParts } from '../log-parts.ts'
import type { UnwrittenTail } from '../tail/tail.ts'
import type { ProducerSnapshot } from './producer-snapshots.ts'

/** Fewer states or bytes than this fit into about one disk block, so removing them is not worth a sync. */
const statesMin = 64
const bytesMin = 4096
const retryMs = 60_000
/** The first round after a start measures every snapshot, and yields to the event loop after this many. */
const filesPerTurn = 64

/** A file is rewritten only if it loses half of its states, so that gradual expiry causes few rewrites. */
const isWorthRewriting = (states: number, kept: number): boolean => states - kept >= Math.max(statesMin, kept)

export class ProducerCleaner {
  readonly #parts: LogParts
  readonly #tail: UnwrittenTail
  readonly #usage: DirectoryUsage
  #highWatermark = 0
  /** The anchor of the last round; -1 before the first. The snapshots below it need no further cleaning. */
  #cleanedAnchor = -1
  /** The most states that were in memory since the last round, which estimates how many the files hold. */
  #storedStates: number
  /** The monotonic time from which a round may start; Infinity while one runs. */
  #nextRoundMs = 0

  constructor(parts: LogParts, tail: UnwrittenTail, usage: DirectoryUsage) {
    this.#parts = parts
    this.#tail = tail
    this.#usage = usage
    this.#storedStates = parts.producers.size
  }

  /** See `Log.cleanProducers`. */
  async clean(highWatermark: number): Promise<void> {
    const { producers, context } = this.#parts
    this.#highWatermark = highWatermark
    this.#storedStates = Math.max(this.#storedStates, producers.size)
    producers.evictExpired()
    if (context.clock.monotonic() < this.#nextRoundMs) return
    this.#nextRoundMs = Infinity
    try {
      while (this.#mayWrite && (this.#anchor !== this.#cleanedAnchor || this.#hasShrunk))
        await this.#runRound()
      this.#nextRoundMs = 0
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.#nextRoundMs = context.clock.monotonic() + retryMs
    }
  }

  get #boundOffset(): number {
    return Math.min(this.#highWatermark, this.#parts.recoveryPoint.syncedOffset)
  }

  get #anchor(): number {
    return this.#parts.segments.holding(this.#boundOffset)?.baseOffset ?? 0
  }

  get #hasShrunk(): boolean {
    return isWorthRewriting(this.#storedStates, this.#parts.producers.size)
  }

  get #mayWrite(): boolean {
    const tail = this.#tail
    return !tail.isClosed && !tail.isFaulted && !tail.hasTruncation
  }

  async #runRound(): Promise<void> {
    const { snapshots, producers, diskQueue, cleanMarker, context } = this.#parts
    const anchor = this.#anchor
    const states = producers.size
    // The clean marker holds the states too. The checkpointer writes a new one.
    if (this.#hasShrunk) diskQueue.guardSync(() => cleanMarker.remove())
    if (snapshots.lastOffset > 0 && this.#usage.overheadBytes > 0) {
      for (const [at, offset] of snapshots
        .offsetsBetween(this.#cleanedAnchor, this.#boundOffset + 1)
        .entries()) {
        if (at % filesPerTurn === filesPerTurn - 1) await nextTurn(context.clock)
        if (!this.#mayWrite) return
        // Each file has its own turn in the queue, so that the syncs of producers run in between.
        if (snapshots.bytesAt(offset) >= bytesMin)
          await diskQueue.enqueue(() => diskQueue.guard(() => this.#cleanSnapshot(offset)))
      }
    }
    if (!this.#mayWrite) return
    this.#cleanedAnchor = anchor
    this.#storedStates = states
  }

  async #cleanSnapshot(offset: number): Promise<void> {
    const { snapshots, durability, cleanMarker } = this.#parts
    const cleaned = this.#mayWrite && offset <= this.#boundOffset ? this.#cleaned(offset) : null
    if (cleaned === null) return
    // Without the marker, recovery deletes the temporary file that a crash may leave.
    cleanMarker.remove()
    // The anchor's snapshot must be durable before it becomes the only copy.
    await snapshots.sync()
    await durability.syncDirectory()
    await snapshots.replaceAtomically(cleaned)
  }

  /** The snapshot at `offset` with only the states that it needs; null if it should stay as it is. */
  #cleaned(offset: number): ProducerSnapshot | null {
    const snapshot = this.#completeAt(offset)
    if (snapshot === null) return null
    const isPartial = offset < this.#anchor && this.#completeAt(this.#anchor) !== null
    const entries = snapshot.entries.filter(
      ({ producerId, transactionStart }) =>
        transactionStart >= 0 || (!isPartial && this.#parts.producers.lastOffset(producerId) >= 0),
    )
    return isWorthRewriting(snapshot.entries.length, entries.length)
      ? { ...snapshot, entries, isPartial }
      : null
  }

  #completeAt(offset: number): ProducerSnapshot | null {
    const { snapshots, controlLog } = this.#parts
    const snapshot = snapshots.newest(offset, controlLog.controlEntries)
    return snapshot?.offset === offset && snapshot.isPartial !== true ? snapshot : null
  }
}

/**
 * The fetching half of one ShareFetch request: waits until a partition of the session has records, and acquires them.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import { Acquisition } from '../../broker/share/acquisition.ts'
import type { Delivery } from '../../broker/share/delivery.ts'
import type { SessionPartition, ShareSession } from '../../broker/share/share-session.ts'
import { onGroup } from '../../protocol/acl.ts'
import type { RequestContext } from '../handler.ts'
import type { ShareFetchResults } from './share-fetch-results.ts'
import { type AcknowledgeResult, ledPartition } from './share-request.ts'

export interface ShareFetchLimits {
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxRecords: number
  readonly batchSize: number
  readonly isRecordLimit: boolean
  /** When the request stops waiting, in monotonic ms. */
  readonly deadlineMs: number
}

/** A partition to acquire from. Its `Delivery` is called `partition`, because the purgatory watches that field. */
interface Source {
  readonly entry: SessionPartition
  readonly partition: Delivery
}

interface Acquired extends Source {
  readonly acquisition: Acquisition
  readonly records: readonly Buffer[]
}

export class ShareFetchPlan {
  readonly #context: RequestContext
  readonly #session: ShareSession
  readonly #results: ShareFetchResults
  readonly #limits: ShareFetchLimits
  #sources: Source[] = []
  /** The client has to act on an error, so the request does not wait. */
  #isUrgent = false

  constructor(
    context: RequestContext,
    session: ShareSession,
    results: ShareFetchResults,
    limits: ShareFetchLimits,
  ) {
    this.#context = context
    this.#session = session
    this.#results = results
    this.#limits = limits
  }

  /**
   * Resolves with false when the client has disconnected.
   * @param confirm commits the request's acknowledgements
   */
  async run(confirm: () => Promise<readonly AcknowledgeResult[]>): Promise<boolean> {
    const { broker, permissions } = this.#context
    const { maxRecords, deadlineMs } = this.#limits
    const confirmed = this.#session.hasLeases ? [] : await confirm()
    let proven = new Set(confirmed.flatMap(({ written }) => written ?? []))
    let isConfirmed = !this.#session.hasLeases
    let isOver = false
    const waitMs = () => Math.max(0, Math.ceil(deadlineMs - broker.world.clock.monotonic()))
    try {
      for (;;) {
        this.#findSources()
        if (this.#sources.length === 0 || maxRecords <= 0) return true
        // `confirm` stores the request's acknowledgements. These partitions need no disk write to deliver records, so
        // there is no second write to overlap with. Confirm first: the response can then include the records that
        // arrive during the wait.
        if (!isConfirmed && this.#sources.every(({ partition }) => partition.storesLazily)) {
          await confirm()
          isConfirmed = true
          continue
        }
        isOver ||= waitMs() <= 0 || this.#isUrgent
        const mayWait = !isOver && this.#context.admitWait()
        const acquired = !mayWait || this.#hasMinBytes() ? await this.#acquire(confirm) : []
        await Promise.all([confirm(), ...acquired.map((one) => this.#deliver(one, proven))])
        if (acquired.length > 0 || isOver || this.#isUrgent) return true
        if (!mayWait) {
          this.#context.delayResponse(waitMs())
          return true
        }
        const woken = await this.#wait(waitMs())
        if (woken === 'abandoned') return false
        // Check the permission again, since it may have been revoked during a long wait. The next request gets the
        // error.
        if (permissions?.has(onGroup('Read', this.#session.groupId)) === false) return true
        isOver = woken === 'timeout'
        proven = new Set()
      }
    } finally {
      for (const { entry, partition } of this.#sources) {
        partition.unclaim(this)
        if (partition.failure !== null) this.#results.failed(entry, partition.failure)
      }
    }
  }

  /** Finds the session's partitions that are led here, and rotates their order so that the limits starve none. */
  #findSources(): void {
    const { groupId, partitions, epoch } = this.#session
    const before = this.#sources
    const sources: Source[] = []
    for (const entry of partitions.values()) {
      try {
        const partition = ledPartition(entry, this.#context)
        const delivery =
          entry.delivery ??
          entry.attach(this.#context.broker.shareGroups.open(groupId, partition, this.#session))
        void delivery.checkOwnership()
        sources.push({ entry, partition: delivery })
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        this.#results.failed(entry, error)
        // End the wait only for a change of leader. Other errors tend to last, and would turn long polls into a busy
        // loop.
        this.#isUrgent ||= error.code === 'NOT_LEADER_OR_FOLLOWER'
      }
    }
    const first = sources.length === 0 ? 0 : epoch % sources.length
    this.#sources = [...sources.slice(first), ...sources.slice(0, first)]
    const kept = new Set(sources.map(({ partition }) => partition))
    for (const { partition } of before) if (!kept.has(partition)) partition.unclaim(this)
  }

  #hasMinBytes(): boolean {
    const minBytes = Math.min(this.#limits.minBytes, this.#limits.maxBytes)
    return (
      minBytes <= 1 ||
      this.#sources.reduce((sum, { partition }) => sum + partition.availableBytes(this.#session), 0) >=
        minBytes
    )
  }

  #isDue({ entry, partition }: Source): boolean {
    if (partition.isClosed || this.#session.isClosed) return true
    return this.#hasMinBytes() && partition.claim(this, entry.attachedAt, this.#session)
  }

  async #wait(maxWaitMs: number) {
    const { broker, connection } = this.#context
    // Do not park while records are available, as they may be after an acquisition that only skipped records.
    if (this.#sources.some((source) => this.#isDue(source))) {
      await broker.loopBudget.nextTurn()
      return 'due'
    }
    for (const { partition } of this.#sources) partition.unclaim(this)
    return await broker.purgatory.park({ connection, maxWaitMs, watch: (onDue) => this.#watch(onDue) })
  }

  #watch(onDue: () => void): () => void {
    const watchers = this.#sources.map((source) => ({
      partition: source.partition,
      partitionChanged: () => {
        if (this.#isDue(source)) onDue()
      },
    }))
    for (const watcher of watchers) watcher.partition.watch(watcher)
    return () => {
      for (const watcher of watchers) watcher.partition.unwatch(watcher)
    }
  }

  async #acquire(confirm: () => Promise<unknown>): Promise<Acquired[]> {
    const admission = this.#context.memoryShortage?.()?.admitBatch() ?? true
    if (admission !== true) {
      // Neither other members nor the acknowledgements of this one wait for its memory.
      for (const { partition } of this.#sources) partition.unclaim(this)
      const [isAdmitted] = await Promise.all([admission, confirm()])
      if (!isAdmitted) return []
    }
    const acquired: Acquired[] = []
    const left = { records: this.#limits.maxRecords, bytes: this.#limits.maxBytes }
    for (const source of this.#sources) {
      const { entry, partition } = source
      const hasCapacity = left.records > 0 && (left.bytes > 0 || acquired.length === 0)
      if (hasCapacity && !this.#session.isClosed && partition.claim(this, entry.attachedAt, this.#session)) {
        const one = await this.#acquireFrom(source, left, acquired.length === 0)
        if (one !== null) acquired.push(one)
        // Skipping records takes time, but uses up none of the request's limits.
        else await this.#context.broker.loopBudget.yieldIfSpent()
      }
      partition.unclaim(this)
    }
    return acquired
  }

  async #acquireFrom(
    source: Source,
    left: { records: number; bytes: number },
    minOne: boolean,
  ): Promise<Acquired | null> {
    const { entry, partition } = source
    const { broker, reserve, transfer } = this.#context
    const { recordLockDurationMs, maxRecordLocks, deliveryCountLimit } = partition.config
    const acquisition = new Acquisition({
      memberId: this.#session.memberId,
      isLease: this.#session.hasLeases,
      deadlineMs: broker.world.clock.monotonic() + recordLockDurationMs,
      maxRecords: left.records,
      isRecordLimit: this.#limits.isRecordLimit,
      batchSize: this.#limits.batchSize,
      maxRecordLocks,
      deliveryCountLimit,
    })
    const budget = { maxBytes: left.bytes, minOne, reserve }
    try {
      const { records, bytes } = await partition.acquire(acquisition, budget, this.#session)
      transfer(records)
      // The end of the session or of the delivery has not covered what was acquired during the read.
      if (this.#session.isClosed || partition.isClosed) {
        partition.takeBack(this.#session.memberId, acquisition.ranges)
        return null
      }
      // A last delivery ends the fetch, so that one crash cannot also end those of other partitions.
      const isLastDelivery =
        !this.#session.hasLeases &&
        acquisition.ranges.some(({ deliveryCount }) => deliveryCount >= deliveryCountLimit)
      left.records = isLastDelivery ? 0 : left.records - acquisition.count
      left.bytes -= bytes
      return acquisition.count === 0 ? null : { ...source, acquisition, records }
    } catch (error) {
      if (!(error instanceof Refused || error instanceof Faulted)) throw error
      this.#results.failed(entry, error instanceof Refused ? error : new Refused('KAFKA_STORAGE_ERROR'))
      this.#isUrgent = true
      return null
    }
  }

  /**
   * Adds acquired records to the response, once a majority has confirmed the leader or an unfenced write has proved it.
   * A leader that was deposed unawares would otherwise deliver records that were since acknowledged to its successor.
   */
  async #deliver(
    { entry, partition, acquisition, records }: Acquired,
    proven: ReadonlySet<Delivery>,
  ): Promise<void> {
    const { isLease, memberId } = acquisition.options
    try {
      if (isLease) await partition.storeLeases()
      else if (!proven.has(partition)) await partition.partition.replica.confirmLeadership()
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      this.#results.failed(entry, error)
      // Either way, this failed attempt does not count as a delivery.
      if (!isLease) partition.close()
      else if (!this.#session.isClosed) partition.takeBack(memberId, acquisition.ranges)
      return
    }
    // A lease is valid under the next leader too.
    if ((isLease || !partition.isClosed) && !this.#session.isClosed)
      this.#results.acquired(entry, records, acquisition.ranges)
  }
}

/** Serves `jobCalls`: the counts that only the leader of a partition can take. */
import { Faulted, Refused } from '../../../base/errors.ts'
import { xxh32 } from '../../../base/xxh32.ts'
import { rangesWithin, recordsIn } from '../../../machines/share-state/state.ts'
import { type DeadLetterHeader, deadLetterHeaderKey } from '../../../protocol/dead-letter-headers.ts'
import { jobCalls } from '../../../protocol/peer/job-calls.ts'
import { type CommittedMarks, ReplayMarks, replayGroupOf } from '../../../protocol/replay-marks.ts'
import { baseOffset, nextOffset, recordCount } from '../../../records/batch.ts'
import { deliveryTimes, mayBeDelayed } from '../../../records/deliver-at.ts'
import { forEachRecord } from '../../../records/records.ts'
import type { Broker } from '../../broker.ts'
import type { PartitionId } from '../../cluster/peer-calls.ts'
import type { Partition } from '../../partitions/partition.ts'
import { intactEndOf } from '../../share/state-loader.ts'
import { NextJobs, unlockedParts } from './next-jobs.ts'
import { compactedEndOf, type Projection, type RunVisitor, type ScanBudget, ScanCache } from './scan-cache.ts'

export interface BacklogQuery extends PartitionId {
  readonly groupId: string
  readonly endOffset: number
  /** The leader epoch in which `endOffset` was stored. */
  readonly leaderEpoch: number
}

/** The group in which a job has failed, and the job's topic. */
export interface JobOrigin {
  readonly groupId: string
  readonly topic: string
}

interface DeadLetterQuery extends CommittedMarks {
  readonly leaderEpoch: number
  readonly origins: readonly JobOrigin[]
}

/** Holds 1.4 million records with different due times, outside the JavaScript heap. */
const cacheBytesMax = 32 * 1024 * 1024
const callBytesMax = 256 * 1024 * 1024
const callMsMax = jobCalls.backlog.timeoutMs / 2

export const dueTimes: Projection = {
  name: 'due times',
  project(batches, at, expandedBytesMax, visit) {
    const [from, to] = [baseOffset(batches, at), nextOffset(batches, at)]
    const isMarked = mayBeDelayed(batches, at)
    // The header tells the offsets, unless compaction has removed some.
    if (!isMarked && recordCount(batches, at) === to - from) return visit(from, to, 0)
    try {
      for (const { offset, dueMs } of deliveryTimes(batches, at, expandedBytesMax))
        visit(offset, offset + 1, isMarked ? dueMs : 0)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      // A batch that the broker cannot read is delivered at once.
      visit(from, to, 0)
    }
  },
}

/** Origins are cached as hashes, because any writer of the topic could fill a table of their names. */
const hashOf = ({ groupId, topic }: JobOrigin): number => xxh32(Buffer.from(`${topic} ${groupId}`))

const originHashes: Projection = {
  name: 'origins',
  project(batches, at, maxExpandedBytes, visit) {
    forEachRecord(batches, at, { maxExpandedBytes }, ({ offset, headers }) => {
      const text = (name: DeadLetterHeader) =>
        headers.findLast(({ key }) => key === deadLetterHeaderKey(name))?.value?.toString() ?? ''
      visit(offset, offset + 1, hashOf({ groupId: text('group'), topic: text('topic') }))
    })
  },
}

export class LeaderCounts {
  readonly #broker: Broker
  readonly #cache: ScanCache

  constructor(broker: Broker) {
    const { calls, coordinators, world, loopBudget } = broker
    this.#broker = broker
    this.#cache = new ScanCache(world.clock, loopBudget, cacheBytesMax)
    calls.serve(jobCalls.backlog, ({ queries }) =>
      this.#each(queries, (query, partition, budget) => this.#backlog(query, partition, budget)),
    )
    calls.serve(jobCalls.nextJobs, ({ queries }) =>
      this.#each(queries, (query, partition, budget) => this.#nextJobs(query, partition, budget)),
    )
    calls.serve(jobCalls.deadLetters, ({ queries }) =>
      this.#each(queries, (query, partition, budget) => this.#deadLetters(query, partition, budget)),
    )
    calls.serve(jobCalls.replayMarks, ({ queries }) =>
      this.#each(queries, async ({ topic }) => {
        const groupId = replayGroupOf(topic)
        const { topics } = await coordinators.fetchOffsets({ groupId, topics: null, requireStable: false })
        return { partitions: topics.find(({ name }) => name === topic)?.partitions ?? [] }
      }),
    )
  }

  close(): void {
    this.#cache.close()
  }

  /** Runs the queries for the partitions that this broker leads, on one budget. */
  async #each<Query extends PartitionId, Result>(
    queries: readonly Query[],
    run: (query: Query, partition: Partition, budget: ScanBudget) => Promise<Result>,
  ) {
    const { world, loopBudget } = this.#broker
    const budget = { bytes: callBytesMax, deadlineMs: world.clock.monotonic() + callMsMax }
    const results: (Result & { at: number })[] = []
    for (const [at, query] of queries.entries()) {
      if (loopBudget.isSpent) await loopBudget.yieldIfSpent()
      const partition = this.#broker.partition(query.topicId, query.index)
      if (partition?.isReady !== true || partition.refusal(-1) !== null) continue
      const { epoch } = partition.replica
      try {
        const result = await run(query, partition, budget)
        if (partition.refusal(epoch) === null) results.push({ ...result, at })
      } catch (error) {
        if (!(error instanceof Refused || error instanceof Faulted)) throw error
      }
    }
    return { results }
  }

  async #backlog(query: BacklogQuery, partition: Partition, budget: ScanBudget) {
    const nowMs = Math.floor(this.#broker.world.clock.now())
    const active = recordsIn(this.#lockedRanges(query, partition))
    const counts = { due: 0, delayed: 0 }
    const scanned = await this.#scanBacklog(query, partition, budget, (first, after, dueMs) => {
      counts[dueMs > nowMs ? 'delayed' : 'due'] += after - first
    })
    return { ...counts, ...scanned, nowMs, active }
  }

  async #nextJobs(query: BacklogQuery, partition: Partition, budget: ScanBudget) {
    const nowMs = Math.floor(this.#broker.world.clock.now())
    const locked = this.#lockedRanges(query, partition)
    const next = new NextJobs(nowMs)
    const scanned = await this.#scanBacklog(query, partition, budget, (firstOffset, after, dueMs) => {
      for (const [from, to] of unlockedParts({ firstOffset, lastOffset: after - 1 }, locked))
        next.add(from, to, dueMs)
    })
    return { ...scanned, nowMs, locked, jobs: [...next.ready, ...next.delayed] }
  }

  #lockedRanges({ groupId }: BacklogQuery, partition: Partition) {
    const inFlight = this.#broker.shareGroups.find(groupId, partition)?.inFlightRanges() ?? []
    return rangesWithin(
      inFlight.filter(({ memberId }) => memberId !== null),
      partition.start,
      Infinity,
    )
  }

  /** Visits the jobs that the stored state does not cover, with their due times. */
  async #scanBacklog(query: BacklogQuery, partition: Partition, budget: ScanBudget, visit: RunVisitor) {
    const { log } = partition.replica
    const isolation = this.#broker.shareGroups.configOf(query.groupId).isolationLevel
    const logStart = partition.start
    const from = Math.max(logStart, Math.min(query.endOffset, intactEndOf(partition, query)))
    const end = partition.readableEnd(isolation)
    // From `to` on, every offset is a job that is due, so nothing has to be read.
    const to = Math.min(end, Math.max(from, log.plainFrom, compactedEndOf(log)))
    const isComplete = await this.#cache.scan(
      { partition, isolation, projection: dueTimes, from, to, budget },
      visit,
    )
    visit(to, end, 0)
    return { logStart, from, isComplete }
  }

  async #deadLetters(query: DeadLetterQuery, partition: Partition, budget: ScanBudget) {
    const { origins, offset, metadata } = query
    const marks = ReplayMarks.of({ offset: Math.min(offset, intactEndOf(partition, query)), metadata })
    const counts = new Map(origins.map((origin) => [hashOf(origin), 0]))
    const { start, highWatermark, lastStableOffset: to } = partition
    const from = marks.firstPendingFrom(start)
    const isScanned = await this.#cache.scan(
      { partition, isolation: 'read_committed', projection: originHashes, from, to, budget },
      (first, after, hash) => {
        const count = counts.get(hash)
        if (count !== undefined) counts.set(hash, count + after - first - marks.countIn(first, after))
      },
    )
    // An open transaction hides all dead letters after its first record.
    const isComplete = isScanned && to === highWatermark
    return { counts: origins.map((origin) => counts.get(hashOf(origin)) ?? 0), isComplete }
  }
}

/**
 * Compares the kept copies (storage/kept-copies.ts) with their partitions' leaders, and removes what a partition has,
 * or would have deleted by now. Nothing but a lack of space removes a copy while its partition has no intact leader.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import { brokerOf } from '../../base/member.ts'
import type { Settings } from '../../config/settings.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { World } from '../../io/world.ts'
import type { Log } from '../../log/log.ts'
import {
  batchesAcrossDamage,
  batchesOf,
  intactSummaries,
  type SegmentFile,
  segmentFiles,
} from '../../log/recovery/dump.ts'
import type { OffsetRange } from '../../log/recovery/survey.ts'
import { openLog } from '../../log/segmented-log.ts'
import { type ClusterState, historyOf, type Topic } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { members } from '../../raft/membership.ts'
import { membershipsIn } from '../../replica/log-summary.ts'
import { WatermarkFile } from '../../replica/watermark-file.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import { logSettings, sharedTopicSettings } from '../partitions/component-settings.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { clusterLogName } from '../partitions/internal-topics.ts'
import type { EpochEnd } from '../partitions/partition.ts'
import { parseDirectory } from '../partitions/partition-table.ts'
import {
  bytesUnder,
  type KeptCopy,
  type KeptReason,
  keptCopiesIn,
  keptPath,
  keptReasons,
  recoveryAdvice,
  waitsForOperator,
} from '../storage/kept-copies.ts'
import { DoubtfulTailKeeper } from './doubtful-tail-keeper.ts'
import { adviceFor, describeOffsets, doubtBytesMax, type LostHistoriesOptions } from './lost-histories.ts'

export interface KeptCopySweeperOptions extends LostHistoriesOptions {
  readonly world: World
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly clusterLog: Pick<Log, 'start'>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly calls: Pick<PeerCalls, 'serve' | 'callLeader'>
}

/** What has been read of a copy. Only a removal of its first segments changes it. */
interface Measures {
  bytes?: number | undefined
  /** Where the batches end in the segment that was read last. */
  end?: { readonly path: string; readonly offset: number }
  newestTimestamp?: number
  /** The intact records of a torn copy that have yet to be compared with the leader, by epoch. */
  uncompared?: Map<number, OffsetRange>
}

/** The pause between two rounds. Each copy costs a call, and so makes it longer. */
const pauseMs = 1000
const pausePerCopyMs = 20
const doubtCopiesMax = 10_000

export class KeptCopySweeper {
  readonly #options: KeptCopySweeperOptions
  readonly #scope: TaskScope
  /** By path. */
  #measures = new Map<string, Measures>()
  #isSweeping = false

  constructor(options: KeptCopySweeperOptions) {
    const { world, partitions, calls } = options
    this.#options = options
    this.#scope = new TaskScope(world.clock)
    calls.serve(peerCalls.logBounds, ({ topicId, index, epoch }) => {
      const partition = partitions.get(topicId, index)
      if (partition?.replica.isReady !== true) throw new Refused('NOT_LEADER_OR_FOLLOWER', 'it does not lead')
      // The caller keeps its copy meanwhile, which may hold the last intact version of the damaged batches.
      if (partition.replica.maintenance.needsRepair)
        throw new Refused('KAFKA_STORAGE_ERROR', 'its log is damaged')
      const end = partition.epochEnd(epoch)
      return {
        logStart: partition.start,
        removalOffset: partition.replica.log.removalOffset,
        epochEnd: end.epoch === epoch ? Math.min(end.endOffset, partition.highWatermark) : 0,
        wallMs: Math.floor(world.clock.now()),
      }
    })
  }

  /** The image must be current. */
  start(): void {
    this.#options.dataDirectory.onKept = (path) => {
      // A tail may have been measured while it was written.
      this.#measures.delete(path)
      this.#wake()
    }
    this.#wake()
  }

  /** A call in progress may end only when the network closes, so `stop` does not wait for it. */
  stop(): void {
    this.#scope.cancel()
  }

  async close(): Promise<void> {
    await this.#scope.close()
  }

  /** See `BrokerStatus.keptCopies`. It is empty while the disk fails. */
  totals(): { reason: KeptReason; count: number; bytes: number }[] {
    try {
      const copies = this.#list()
      return keptReasons.map((reason) => {
        const some = copies.filter((copy) => copy.reason === reason)
        return { reason, count: some.length, bytes: some.reduce((sum, { bytes }) => sum + bytes, 0) }
      })
    } catch (error) {
      if (error instanceof Faulted) return []
      throw error
    }
  }

  /** The copies with their sizes; none if the directories cannot be read. */
  largestFirst(): (KeptCopy & { readonly bytes: number })[] {
    try {
      return this.#list().sort((a, b) => b.bytes - a.bytes)
    } catch (error) {
      if (error instanceof Faulted) return []
      throw error
    }
  }

  /** @throws Faulted */
  #list(): (KeptCopy & { readonly bytes: number })[] {
    const { world, dataDirectory } = this.#options
    const before = this.#measures
    this.#measures = new Map()
    return keptCopiesIn(world.disk, dataDirectory.path).map((copy) => {
      const measures = before.get(copy.path) ?? {}
      this.#measures.set(copy.path, measures)
      measures.bytes ??= bytesUnder(world.disk, copy.path)
      return { ...copy, bytes: measures.bytes }
    })
  }

  #wake(): void {
    if (this.#isSweeping || this.#scope.isCancelled) return
    this.#isSweeping = true
    this.#scope.spawn(async () => {
      for (let isDone = false; !isDone && !this.#scope.isCancelled;) {
        await this.#scope.sleep(pauseMs + pausePerCopyMs * this.#measures.size)
        await orLater(async () => {
          const copies = this.#scope.isCancelled ? [] : this.#list().filter((copy) => !waitsForOperator(copy))
          isDone = copies.length === 0
          if (isDone) this.#isSweeping = false
          else await this.#sweep(copies)
        })
      }
    })
  }

  async #sweep(copies: readonly KeptCopy[]): Promise<void> {
    await orLater(() => this.#makeRoomForCopies())
    for (const copy of copies) if (!this.#scope.isCancelled) await orLater(() => this.#visit(copy))
    const inDoubt = this.#list().filter(({ reason }) => reason === 'doubt' || reason === 'tail')
    let bytes = inDoubt.reduce((sum, copy) => sum + copy.bytes, 0)
    for (const [at, copy] of inDoubt.entries()) {
      if (bytes <= doubtBytesMax(this.#options) && inDoubt.length - at <= doubtCopiesMax) break
      await this.#remove(copy)
      bytes -= copy.bytes
    }
  }

  /** While the disk has no space for damaged replicas and their successors, each gives up what its successor has copied. */
  async #makeRoomForCopies(): Promise<void> {
    const damaged = this.#list().filter(({ reason }) => reason === 'damaged')
    if (this.#options.space.allowance('optional') >= damaged.reduce((sum, { bytes }) => sum + bytes, 0))
      return
    for (const copy of damaged) await this.#removeBelow(copy, await this.#copiedOffset(copy))
  }

  /** Returns the start of a segment of `copy` below which the replica here has the same records, intact and committed. */
  async #copiedOffset(copy: KeptCopy): Promise<number> {
    const { world, partitions } = this.#options
    const { topicId = '', index = 0 } = parseDirectory(copy.name) ?? {}
    const replica = partitions.get(topicId, index)?.replica
    if (replica === undefined || replica.maintenance.needsRepair) return 0
    const { log, highWatermark } = replica
    const copiedEnd = Math.min(highWatermark, log.offsetAt(log.durablePosition))
    const begun = segmentFiles(world.disk, copy.path).filter(({ baseOffset }) => baseOffset < copiedEnd)
    for (const segment of begun.slice(1).reverse()) {
      // Two logs that have the same epoch at an offset are equal up to there.
      for await (const { summary } of batchesOf(world.disk, segment))
        return summary.leaderEpoch === log.epochOf(segment.baseOffset) ? segment.baseOffset : 0
    }
    return 0
  }

  async #visit(copy: KeptCopy): Promise<void> {
    const { world, settings, image, clusterLog, calls } = this.#options
    if (copy.name === clusterLogName) return await this.#removeBelow(copy, clusterLog.start)
    const { topicId = '', index = 0 } = parseDirectory(copy.name) ?? {}
    const topic = image.topics.byId(topicId)
    if (topic === undefined) {
      // Any other topic may be one that restored metadata has lost.
      if (image.deletedTopics.has(topicId)) await this.#remove(copy)
      return
    }
    const partition = { topicId, index }
    if (copy.reason === 'unchecked') return await this.#compare(copy, topic, partition)
    const leader = await calls.callLeader(partition, peerCalls.logBounds, { ...partition, epoch: -1 })
    if (copy.reason === 'torn') await this.#reportMissing(copy, topic, partition)
    const { retentionMs, deleteRetentionMs, isQueue, keepsDeadLetters } = sharedTopicSettings(settings, topic)
    // Take each end of the age from two clocks, so that one wrong clock deletes nothing.
    const nowMs = Math.min(world.clock.now(), leader.wallMs)
    let ageMs = nowMs - copy.keptAtMs
    if (ageMs >= Math.min(retentionMs, deleteRetentionMs))
      ageMs = Math.min(ageMs, nowMs - (await this.#newestTimestamp(copy)))
    // Retention spares the unfinished jobs of a queue, and pending dead letters.
    if (ageMs >= retentionMs && !isQueue && !keepsDeadLetters) return await this.#remove(copy)
    // A copy that outlasts the tombstones after it may hold the values that they have deleted.
    await this.#removeBelow(
      copy,
      Math.max(leader.logStart, ageMs >= deleteRetentionMs ? leader.removalOffset : 0),
    )
  }

  /** Removes a replica whose records the leader has. Any other is a loss if it knew them to be committed. */
  async #compare(copy: KeptCopy, topic: Topic, partition: PartitionId): Promise<void> {
    const { onEvent } = this.#options
    const own = await this.#inspect(copy, topic, partition.index)
    if (own === null) return void this.#rename(copy, 'damaged')
    const { endOffset } = own.end
    const sharedEnd = Math.max(own.start, await this.#sharedEnd(partition, own.end))
    if (sharedEnd >= endOffset) return await this.#remove(copy)
    const offset = Math.max(sharedEnd, await this.#sharedEnd(partition, own.committed))
    const isLoss = offset < own.committed.endOffset
    if (this.#scope.isCancelled) return
    const kept = this.#rename(copy, isLoss ? 'loss' : 'doubt')
    const meaning = isLoss
      ? 'Some were committed, so brokers were restored from older copies, or a loss was accepted:'
      : 'They were not acknowledged with acks=all, unless brokers were restored from older copies. In that case,'
    const title = `${topic.name}-${partition.index}`
    onEvent({
      level: isLoss ? 'warn' : 'info',
      event: 'partition.leftover.kept',
      message: `${title} may lack ${describeOffsets(offset, endOffset)} of a former replica here. ${meaning} ${recoveryAdvice(kept.path)}`,
      partition: title,
      path: kept.path,
      offset,
      endOffset,
    })
    if (!isLoss) await this.#removeBelow(kept, offset)
  }

  /** Warns, once in each run of the broker, if the partition has continued without intact records of a torn copy. */
  async #reportMissing({ name, path }: KeptCopy, topic: Topic, partition: PartitionId): Promise<void> {
    const { partitions, onEvent } = this.#options
    const measures = this.#measures.get(path) ?? {}
    measures.uncompared ??= await this.#recordsByEpoch(path)
    const { uncompared } = measures
    const lastEpoch = partitions.get(partition.topicId, partition.index)?.replica.log.lastEpoch ?? Infinity
    for (const [epoch, { from, to }] of uncompared) {
      const offset = Math.max(from, await this.#sharedEnd(partition, { epoch, endOffset: to }))
      if (offset >= to) {
        uncompared.delete(epoch)
        continue
      }
      // The leader that wrote the records may still commit them.
      if (lastEpoch <= epoch || this.#scope.isCancelled) return
      const endOffset = Math.max(...[...uncompared.values()].map((range) => range.to))
      uncompared.clear()
      const title = `${topic.name}-${partition.index}`
      const message =
        `${title} has continued without ${describeOffsets(offset, endOffset)} of a doubtful tail, which may have been ` +
        `acknowledged. The intact ones are in a copy that expires: ${adviceFor(name, title, path)}`
      onEvent({
        level: 'warn',
        event: 'partition.tail.missing',
        message,
        partition: title,
        path,
        offset,
        endOffset,
      })
    }
  }

  async #recordsByEpoch(path: string): Promise<Map<number, OffsetRange>> {
    const { disk } = this.#options.world
    const ranges = new Map<number, OffsetRange>()
    for (const segment of segmentFiles(disk, path)) {
      for await (const { leaderEpoch, baseOffset, lastOffset, count, isControl } of intactSummaries(
        disk,
        segment,
      ))
        if (count > 0 && !isControl)
          ranges.set(leaderEpoch, { from: ranges.get(leaderEpoch)?.from ?? baseOffset, to: lastOffset + 1 })
    }
    return ranges
  }

  /** The offset below which the leader has the same records as a log that ends at `own`, or has deleted its own. */
  async #sharedEnd(partition: PartitionId, { epoch, endOffset }: EpochEnd): Promise<number> {
    const leader = await this.#options.calls.callLeader(partition, peerCalls.logBounds, {
      ...partition,
      epoch,
    })
    return Math.min(endOffset, Math.max(leader.logStart, leader.epochEnd))
  }

  /** Finds where the records of a replica end, and those that it knew to be committed. Resolves with null if it is corrupt. */
  async #inspect({ path: directory, name }: KeptCopy, topic: Topic, index: number) {
    const { world, files, settings, dataDirectory } = this.#options
    const keeper = new DoubtfulTailKeeper(this.#options, name)
    try {
      const log = await openLog({
        world,
        files,
        directory,
        wasSynced: false,
        // A copy does not vote, and no write-ahead log restores it.
        tailKeeper: { keep: (tail) => keeper.keep(tail), async doubt() {}, async release() {} },
        settings: logSettings(sharedTopicSettings(settings, topic), settings),
      })
      const endAt = (endOffset: number): EpochEnd => ({ endOffset, epoch: log.epochOf(endOffset - 1) })
      await log.close()
      const membership = membershipsIn(log.controlEntriesBetween(0, log.endPosition)).at(-1)
      const voters = membership === undefined ? historyOf(topic, index).founders : members(membership)
      const wasAlone = voters.every((voter) => brokerOf(voter) === dataDirectory.identity.nodeId)
      const position = wasAlone ? Infinity : new WatermarkFile({ disk: world.disk, files, directory }).read()
      const committed = log.offsetAt(Math.max(log.base.position, Math.min(position, log.endPosition)))
      return { start: log.start, end: endAt(log.end), committed: endAt(committed) }
    } catch (error) {
      if (error instanceof Faulted && error.source === 'bytes') return null
      throw error
    }
  }

  /** Removes the segments that end at or below `offset`, and the whole copy with the last of them. */
  async #removeBelow(copy: KeptCopy, offset: number): Promise<void> {
    const { disk } = this.#options.world
    if (offset === 0) return
    const measures = this.#measures.get(copy.path) ?? {}
    for (const segment of segmentFiles(disk, copy.path)) {
      const { path, baseOffset, bytes, nextBaseOffset = Infinity } = segment
      if (baseOffset + Math.min(1, bytes) > offset) return
      // A copy may lack segments, so one can end before the next begins.
      if (nextBaseOffset > offset) {
        if (measures.end?.path !== path) measures.end = { path, offset: await this.#endOf(segment) }
        if (measures.end.offset > offset) return
      }
      if (nextBaseOffset === Infinity) return await this.#remove(copy)
      disk.remove(path)
      measures.bytes = undefined
    }
  }

  /** The highest timestamp in the last segment that has records; -1 for none. */
  async #newestTimestamp({ path }: KeptCopy): Promise<number> {
    const { disk } = this.#options.world
    const measures = this.#measures.get(path) ?? {}
    if (measures.newestTimestamp !== undefined) return measures.newestTimestamp
    let newest = -1
    for (const segment of segmentFiles(disk, path).toReversed()) {
      for await (const summary of intactSummaries(disk, segment))
        newest = Math.max(newest, summary.maxTimestamp)
      if (newest >= 0) break
    }
    measures.newestTimestamp = newest
    return newest
  }

  async #endOf(segment: SegmentFile): Promise<number> {
    // Damaged bytes at the end stand for at least one offset, also if the segment has nothing else.
    let end = segment.baseOffset + Math.min(1, segment.bytes)
    for await (const found of batchesAcrossDamage(this.#options.world.disk, segment)) {
      if ('summary' in found) end = found.summary.lastOffset + 1
      else if (found.isLast) end = segment.nextBaseOffset ?? (found.position > 0 ? end + 1 : end)
    }
    return end
  }

  /** If a power loss undoes it, the comparison is repeated. */
  #rename(copy: KeptCopy, reason: KeptReason): KeptCopy {
    const { world, dataDirectory } = this.#options
    const path = keptPath(dataDirectory.path, { ...copy, reason })
    world.disk.rename(copy.path, path, 'control')
    return { ...copy, reason, path }
  }

  async #remove({ path }: KeptCopy): Promise<void> {
    if (!this.#scope.isCancelled) await this.#options.world.disk.removeFolder(path)
  }
}

/** Ignores a missing leader and a fault of the disk, because the next round tries again. */
async function orLater(work: () => Promise<void>): Promise<void> {
  try {
    await work()
  } catch (error) {
    if (!(error instanceof Refused || error instanceof Faulted)) throw error
  }
}

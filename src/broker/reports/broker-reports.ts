/** Serves this broker's reports to its peers, and gathers theirs (docs/internals/client-and-tools.md#http). */

import { Refused } from '../../base/errors.ts'
import { releaseVersion } from '../../base/version.ts'
import { lazyModule } from '../../io/lazy-module.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { BrokerStorage } from '../../protocol/apis/describe-storage.ts'
import type { BrokerVitals } from '../../protocol/apis/describe-vitals.ts'
import { jobCalls } from '../../protocol/peer/job-calls.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import type { Broker } from '../broker.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Traffic } from '../partitions/traffic.ts'
import { remoteBytesOf } from '../retention/tiers.ts'
import type {
  ClusterHistory,
  ClusterReports,
  DeliveryReport,
  Gathered,
  GroupJobs,
  GroupLag,
  GroupReport,
  JobList,
  LoadReport,
  PartitionReport,
  TopicReport,
} from '../status.ts'
import { gather, gatherStorage } from './gather.ts'
import type { LagReport } from './group-lags.ts'
import { groupReports } from './group-report.ts'
import type { HistorySampler } from './history-sampler.ts'
import { localDueJobs, localJobs } from './jobs/count-jobs.ts'
import { LeaderCounts } from './jobs/leader-counts.ts'
import { listJobs } from './jobs/list-jobs.ts'
import { SharedHistory } from './shared-history.ts'

const loadSampler = lazyModule(() => import('./history-sampler.ts'))
const loadGroupLags = lazyModule(() => import('./group-lags.ts'))
const loadDeliveryReport = lazyModule(() => import('./delivery-report.ts'))
/** Loading the sampler must not delay the start or the first requests. */
const samplerDelayMs = 1000
/** A count of due jobs may read the log, so it is reused for this many times as long as it has taken. */
const reusesPerCount = 10

/** The parts of a load report that the server and the disk measure. */
export type ServerLoad = Pick<LoadReport, 'bytesOut' | 'produceDurations' | 'syncDurations' | 'connections'>

type TopicIds = readonly string[] | null

interface TieredTopicReport extends TopicReport {
  readonly partitions: readonly Required<PartitionReport>[]
}

export class BrokerReports implements ClusterReports {
  readonly history: ClusterHistory
  readonly #broker: Broker
  readonly #traffic: Traffic
  readonly #scope: TaskScope
  readonly #leaderCounts: LeaderCounts
  #sampler: HistorySampler | null = null
  /** The last measurement, which the brokers that sample share. */
  #lags: { readonly atMs: number; readonly report: Promise<LagReport> } | null = null
  #dueJobs: { atMs: number; readonly report: Promise<GroupLag[]> } | null = null

  constructor(broker: Broker, traffic: Traffic, serverLoad: () => ServerLoad) {
    this.#broker = broker
    this.history = new SharedHistory(broker)
    this.#traffic = traffic
    this.#scope = new TaskScope(broker.world.clock)
    this.#leaderCounts = new LeaderCounts(broker)
    const startedMs = Math.round(broker.world.clock.now())
    const topics = async ({ topicIds }: { topicIds: TopicIds }) => ({ topics: await this.#topics(topicIds) })
    broker.calls.serve(reportCalls.version, () => ({ version: releaseVersion }))
    broker.calls.serve(reportCalls.topics, topics)
    broker.calls.serve(reportCalls.tieredTopics, topics)
    broker.calls.serve(reportCalls.groups, async ({ topicIds, groupId }) => ({
      groups: inTopics(await this.localGroups(groupId), topicIds),
    }))
    const counters = () => {
      const { records, bytes } = traffic.total
      return { ...serverLoad(), startedMs, recordsIn: records, bytesIn: bytes }
    }
    broker.calls.serve(reportCalls.counters, counters)
    broker.calls.serve(reportCalls.load, async () => ({ logBytes: await this.#logBytes(), ...counters() }))
    broker.calls.serve(reportCalls.lagsAndJobs, async ({ ageMsMax }) => {
      const [lags, dueJobs] = await Promise.all([this.#localLags(ageMsMax), this.#localDueJobs(ageMsMax)])
      return { ...lags, dueJobs }
    })
    broker.calls.serve(reportCalls.keepHistory, async () => (await this.#startedSampler()).newestLoad())
    broker.calls.serve(reportCalls.loadHistory, async () => await (await this.#startedSampler()).load())
    broker.calls.serve(reportCalls.lagHistory, async (query) => (await this.#startedSampler()).lags(query))
    broker.calls.serve(jobCalls.list, ({ groupId, topicIds }) => listJobs(broker, groupId, topicIds))
    broker.calls.serve(reportCalls.deliveriesWithReasons, async ({ groupId, topicIds }) =>
      (await loadDeliveryReport()).deliveryReport(broker, groupId, topicIds),
    )
  }

  startSampling(): void {
    // Ignore a failure to load the sampler: the first request for the history tries again, and reports it.
    this.#scope.setTimer(samplerDelayMs, () => void this.#startedSampler().catch(() => {}))
  }

  close(): void {
    this.#scope.cancel()
    this.#leaderCounts.close()
  }

  async version(nodeId: number): Promise<string | null> {
    const broker = this.#broker
    if (nodeId === broker.nodeId) return releaseVersion
    if (!broker.isAlive(nodeId)) return null
    try {
      return (await broker.calls.call(nodeId, reportCalls.version, {})).version
    } catch (error) {
      if (error instanceof Refused) return null
      throw error
    }
  }

  topics(topicIds: TopicIds): Promise<Gathered<TopicReport>> {
    return gather(this.#broker, reportCalls.tieredTopics, { topicIds }, ({ topics }) => topics)
  }

  groups(topicIds: TopicIds, groupId: string | null = null): Promise<Gathered<GroupReport>> {
    return gather(this.#broker, reportCalls.groups, { topicIds, groupId }, ({ groups }) => groups)
  }

  storage(): Promise<Gathered<BrokerStorage>> {
    return gatherStorage(this.#broker)
  }

  vitals(): Promise<BrokerVitals[]> {
    return this.#broker.vitals.gather()
  }

  loads(): Promise<Gathered<LoadReport>> {
    return gather(this.#broker, reportCalls.load, {}, (load, nodeId) => [{ ...load, nodeId }])
  }

  async localGroups(groupId: string | null = null): Promise<GroupReport[]> {
    const { coordinators, image, loopBudget } = this.#broker
    const reports: GroupReport[][] = []
    for (const coordinator of coordinators.all()) {
      await loopBudget.yieldIfSpent()
      if (coordinator.isReady)
        reports.push(coordinator.query((state) => groupReports(state, image.topics, groupId)))
    }
    return reports.flat()
  }

  localJobs(): Promise<GroupJobs[]> {
    return localJobs(this.#broker)
  }

  async nextJobs(groupId: string, topicIds: readonly string[]): Promise<JobList> {
    const { image, calls, coordinators } = this.#broker
    const topicId = image.topics.byName(groupsTopicName)?.id
    if (topicId === undefined) throw new Refused('COORDINATOR_NOT_AVAILABLE')
    const coordinator = { topicId, index: coordinators.partitionOf(groupId) }
    return await calls.callLeader(coordinator, jobCalls.list, { groupId, topicIds })
  }

  deliveries(groupId: string, topicIds: readonly string[]): Promise<Gathered<DeliveryReport>> {
    return gather(this.#broker, reportCalls.deliveriesWithReasons, { groupId, topicIds }, (report) => [
      report,
    ])
  }

  async #startedSampler(): Promise<HistorySampler> {
    const { HistorySampler } = await loadSampler()
    this.#sampler ??= new HistorySampler(this.#broker, this.#scope)
    return this.#sampler
  }

  #localLags(ageMsMax: number): Promise<LagReport> {
    const atMs = this.#broker.world.clock.monotonic()
    if (this.#lags === null || atMs - this.#lags.atMs >= ageMsMax)
      this.#lags = { atMs, report: loadGroupLags().then(({ localLags }) => localLags(this.#broker)) }
    return this.#lags.report
  }

  #localDueJobs(ageMsMax: number): Promise<GroupLag[]> {
    const { clock } = this.#broker.world
    const atMs = clock.monotonic()
    if (this.#dueJobs !== null && atMs - this.#dueJobs.atMs < ageMsMax) return this.#dueJobs.report
    const report = localDueJobs(this.#broker).finally(() => {
      counted.atMs += reusesPerCount * (clock.monotonic() - atMs)
    })
    const counted = { atMs, report }
    this.#dueJobs = counted
    return report
  }

  async #topics(topicIds: TopicIds): Promise<TieredTopicReport[]> {
    const { image, loopBudget } = this.#broker
    const reports: TieredTopicReport[] = []
    for (const topic of topicIds?.flatMap((id) => image.topics.byId(id) ?? []) ?? [...image.topics.all()]) {
      if (loopBudget.isSpent) await loopBudget.yieldIfSpent()
      const { records = 0, bytes = 0 } = this.#traffic.of(topic.id)?.perSecond ?? {}
      const partitions = this.#replicasOf(topic)
        .filter(({ replica }) => replica.isReady)
        .map((partition) => ({
          index: partition.index,
          epoch: partition.replica.epoch,
          logStart: partition.start,
          highWatermark: partition.highWatermark,
          bytes: partition.replica.log.diskBytes,
          remoteBytes: remoteBytesOf(partition),
        }))
      if (partitions.length > 0 || records > 0)
        reports.push({ topicId: topic.id, recordsPerSecond: records, bytesPerSecond: bytes, partitions })
    }
    return reports
  }

  async #logBytes(): Promise<number> {
    const { image, loopBudget } = this.#broker
    let bytes = 0
    for (const partition of [...image.topics.all()].flatMap((topic) => this.#replicasOf(topic))) {
      if (loopBudget.needsAdmission) await loopBudget.admit()
      if (!partition.isClosed) bytes += partition.replica.log.diskBytes
    }
    return bytes
  }

  #replicasOf({ id, placements }: Topic) {
    return placements
      .map((_, index) => this.#broker.partition(id, index))
      .filter((partition): partition is Partition => partition?.replica.fault === null)
  }
}

function inTopics(groups: GroupReport[], topicIds: TopicIds): GroupReport[] {
  if (topicIds === null) return groups
  const wanted = new Set(topicIds)
  return groups
    .map((group) => ({ ...group, topics: group.topics.filter(({ topicId }) => wanted.has(topicId)) }))
    .filter(({ topics }) => topics.length > 0)
}

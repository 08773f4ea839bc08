/** Samples the load and the lag of the whole cluster, and keeps the last hour in memory (docs/internals/client-and-tools.md#http). */
import { messageOf } from '../../base/errors.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import type { Broker } from '../broker.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'
import type { Gathered, GroupLag, LoadCounters } from '../status.ts'
import { gather } from './gather.ts'
import { historyMs, sampleIntervalMs } from './history-window.ts'
import { LagHistory } from './lag-history.ts'
import { LoadHistory, type Reading, readingIntervalMsMin } from './load-history.ts'
import { fromLoadReport, keepsHistory, type LoadHistoryReport, toLoadReport } from './shared-history.ts'

type LagHistoryQuery = ReturnType<typeof reportCalls.lagHistory.decodeRequest>
type LagHistoryReport = ReturnType<typeof reportCalls.lagHistory.decodeResponse>

/** How long the additional points that requests cause are kept. */
const recentMs = 120_000

interface ClusterLags {
  readonly groups: readonly GroupLag[]
  readonly dueJobs: readonly GroupLag[]
  /** False if groups may be missing, or be listed twice, as during a failover. */
  readonly isExact: boolean
}

export class HistorySampler {
  readonly #broker: Broker
  readonly #hour = new LoadHistory(historyMs)
  readonly #recent = new LoadHistory(recentMs)
  readonly #lags = new LagHistory()
  readonly #dueJobs = new LagHistory()
  /** When the last reading began; monotonic. */
  #readAtMs = Number.NEGATIVE_INFINITY

  /** Starts sampling in the background, which continues until `scope` is cancelled. */
  constructor(broker: Broker, scope: TaskScope) {
    this.#broker = broker
    scope.repeat(async () => {
      const due = scope.sleep(sampleIntervalMs)
      await this.#sample().catch((error: unknown) => {
        // A missing point of a chart is no reason to end the process.
        const message = `the charts of the console lack a sample: ${messageOf(error)}`
        if (!scope.isCancelled) broker.event({ level: 'error', event: 'http.failed', message })
      })
      await due
    })
  }

  /** See `ClusterHistory.load`. */
  async load(): Promise<LoadHistoryReport> {
    if (this.#broker.world.clock.monotonic() - this.#readAtMs >= readingIntervalMsMin)
      await this.#read(readingIntervalMsMin)
    const nowMs = this.#now()
    const recent = this.#recent.points(nowMs)
    const recentFromMs = recent[0]?.timeMs ?? Number.POSITIVE_INFINITY
    return toLoadReport([
      ...this.#hour.points(nowMs).filter(({ timeMs }) => timeMs < recentFromMs),
      ...recent,
    ])
  }

  newestLoad(): LoadHistoryReport {
    return toLoadReport(this.#hour.points(this.#now()).slice(-1))
  }

  lags({ groupId, isOfDueJobs, topics }: LagHistoryQuery): LagHistoryReport {
    const history = isOfDueJobs ? this.#dueJobs : this.#lags
    const wanted = new Set(topics)
    const points = history.pointsOf(groupId, (topic) => wanted.has(topic), this.#now())
    return {
      topics: history.topicsOf(groupId),
      points: points.map(({ timeMs, lag }) => ({ timeMs, lag: lag ?? Number.NaN })),
    }
  }

  async #sample(): Promise<void> {
    if (!keepsHistory(this.#broker)) return await this.#copyFromControllers()
    const { reading, groups, dueJobs } = await this.#read(sampleIntervalMs / 2)
    this.#hour.add(reading)
    await this.#broker.loopBudget.nextTurn()
    this.#lags.add(reading.timeMs, groups)
    this.#dueJobs.add(reading.timeMs, dueJobs)
  }

  /** Keeps the controllers sampling, and copies the newest load, so that its chart outlasts the loss of them all. */
  async #copyFromControllers(): Promise<void> {
    const { calls, controllers } = this.#broker
    // A controller that misses this is reminded in the next round.
    const outcomes = await Promise.allSettled(
      controllers.map((id) => calls.call(id, reportCalls.keepHistory, {})),
    )
    const [point] = outcomes.flatMap((one) => (one.status === 'fulfilled' ? fromLoadReport(one.value) : []))
    if (point !== undefined) this.#hour.copy(point)
  }

  async #read(ageMsMax: number): Promise<ClusterLags & { reading: Reading }> {
    const broker = this.#broker
    const timeMs = this.#now()
    const atMs = broker.world.clock.monotonic()
    this.#readAtMs = atMs
    const [loads, lags] = await Promise.all([this.#gatherLoads(), this.#gatherLags(ageMsMax)])
    const { groups, isExact } = lags
    // A disconnected broker serves nobody. But without a controller, this broker may be the disconnected one.
    const isLoadPartial = loads.unreported.some((nodeId) => broker.isAlive(nodeId) || broker.controllerId < 0)
    const reading = { timeMs, atMs, loads: loads.items, isLoadPartial, lag: 0, isLagPartial: !isExact }
    for (const { topics } of groups) {
      for (const { lag } of topics) {
        if (Number.isNaN(lag)) reading.isLagPartial = true
        else reading.lag += lag
      }
    }
    this.#recent.add(reading)
    return { ...lags, reading }
  }

  #gatherLoads(): Promise<Gathered<LoadCounters>> {
    return gather(this.#broker, reportCalls.counters, {}, (load, nodeId) => [{ ...load, nodeId }])
  }

  async #gatherLags(ageMsMax: number): Promise<ClusterLags> {
    const broker = this.#broker
    const partitions = broker.image.topics.byName(groupsTopicName)?.placements.length
    if (partitions === undefined) return { groups: [], dueJobs: [], isExact: true }
    const { items } = await gather(broker, reportCalls.lagsAndJobs, { ageMsMax }, (report) => [report])
    const coordinated = items.flatMap((report) => report.coordinated)
    return {
      groups: items.flatMap(({ groups }) => groups),
      dueJobs: items.flatMap(({ dueJobs }) => dueJobs),
      isExact: coordinated.length === partitions && new Set(coordinated).size === partitions,
    }
  }

  #now(): number {
    return Math.round(this.#broker.world.clock.now())
  }
}

/**
 * Keeps the removal offset (removal-offset.ts) of each compacted partition here up to date, by asking the other
 * replicas for their clean offsets. Every replica asks for itself, so leadership plays no part. An offset that was
 * safe once stays safe, and after a restart it is 0 until all replicas have responded again.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from './hosted-partitions.ts'
import type { Partition } from './partition.ts'
import { type CleanOffsetReport, decideRemoval, type MissingReport, type Removal } from './removal-offset.ts'

export interface RemovalOffsetsOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly partitions: Pick<HostedPartitions, 'all' | 'get'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

/** The clean offsets that the replicas of one partition have reported so far. */
interface Survey {
  readonly partition: Partition
  readonly own: CleanOffsetReport
  readonly others: Map<number, CleanOffsetReport | MissingReport>
}

const unknown: Removal = { offset: 0, heldBy: [] }
const noReport: CleanOffsetReport = { cleanOffset: -1, replicas: [] }
/** Bounds the size of a call, and the files that the first one reads in one turn of the event loop. */
const partitionsPerCall = 256

export class RemovalOffsets extends BackgroundLoop {
  readonly #options: RemovalOffsetsOptions
  /** Keyed by object, so that a replica that is reopened, or belongs to a re-created topic, starts at 0. */
  readonly #removals = new WeakMap<Partition, Removal>()

  constructor(options: RemovalOffsetsOptions) {
    super(options.clock)
    this.#options = options
    options.calls.serve(peerCalls.cleanOffsets, ({ partitions }) => ({
      reports: partitions.map(({ topicId, index }) => reportOf(options.partitions.get(topicId, index))),
    }))
  }

  of(partition: Partition): Removal {
    return this.#removals.get(partition) ?? unknown
  }

  /** Updates the removal offsets of all compacted partitions, by asking their other replicas. */
  async refresh(): Promise<void> {
    const compacted = [...this.#options.partitions.all()].filter(
      (partition) => partition.settings.isCompacted,
    )
    for (let at = 0; at < compacted.length && !this.scope.isCancelled; at += partitionsPerCall)
      await this.#update(compacted.slice(at, at + partitionsPerCall))
  }

  protected async runRound(): Promise<void> {
    await this.refresh()
    const backoffMs = () => Math.max(1, this.#options.settings.get('log.cleaner.backoff.ms'))
    await this.scope.sleepUntilChanged(backoffMs(), backoffMs)
  }

  /**
   * Advances a removal offset only as far as two consecutive surveys allow. One is not enough: a replica could respond,
   * lose its log, and copy old records from another replica, which compacts them before it responds in turn.
   */
  async #update(partitions: readonly Partition[]): Promise<void> {
    const first = await this.#survey(partitions)
    const advancing = partitions.filter((one) => (first.get(one)?.offset ?? 0) > this.of(one).offset)
    const second = await this.#survey(advancing)
    for (const partition of partitions) {
      const { offset, heldBy } = first.get(partition) ?? unknown
      const confirmed = Math.min(offset, second.get(partition)?.offset ?? 0)
      this.#removals.set(partition, { offset: Math.max(this.of(partition).offset, confirmed), heldBy })
    }
  }

  /** Collects the replicas' clean offsets. Skips partitions whose removal offset cannot advance, to save calls. */
  async #survey(partitions: readonly Partition[]): Promise<Map<Partition, Removal>> {
    const { nodeId, loopBudget } = this.#options
    await loopBudget.yieldIfSpent()
    const surveys = partitions
      .map((partition): Survey => ({ partition, own: reportOf(partition), others: new Map() }))
      .filter(({ partition, own }) => own.cleanOffset > this.of(partition).offset)
    const questions = surveys.flatMap((survey) =>
      survey.own.replicas.filter((to) => to !== nodeId).map((to) => ({ to, survey })),
    )
    const calls = [...Map.groupBy(questions, ({ to }) => to)].map(async ([to, asked]) => {
      const reports = await this.#ask(
        to,
        asked.map(({ survey }) => survey.partition),
      )
      for (const [at, { survey }] of asked.entries())
        survey.others.set(to, reports[at] ?? 'replica unavailable')
    })
    await Promise.all(calls)
    return new Map(surveys.map(({ partition, own, others }) => [partition, decideRemoval(own, others)]))
  }

  async #ask(to: number, asked: readonly Partition[]): Promise<(CleanOffsetReport | MissingReport)[]> {
    const partitions = asked.map(({ topic, index }) => ({ topicId: topic.id, index }))
    try {
      const { reports } = await this.#options.calls.call(to, peerCalls.cleanOffsets, { partitions })
      return reports.map((report) => (report.cleanOffset < 0 ? 'replica unavailable' : report))
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return asked.map(() => 'offline')
    }
  }
}

function reportOf(partition: Partition | undefined): CleanOffsetReport {
  if (partition === undefined || partition.isClosed) return noReport
  const { topic, index, replica } = partition
  try {
    return { cleanOffset: replica.log.cleanOffset, replicas: topic.placements[index] ?? [] }
  } catch (error) {
    // The log cleaner reads the same file, and reports the fault.
    if (!(error instanceof Faulted)) throw error
    return noReport
  }
}

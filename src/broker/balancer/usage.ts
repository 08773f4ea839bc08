/** What the brokers report to the balancer: their disks, and the size and the traffic of their replicas. */

import { Faulted, Refused } from '../../base/errors.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { usedBytesOf } from '../../io/used-bytes.ts'
import type { World } from '../../io/world.ts'
import type { DiskUsage } from '../../planner/disk-budget.ts'
import { Tally } from '../../planner/layout.ts'
import { balancerCalls } from '../../protocol/peer/balancer-calls.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { keyOf } from '../partitions/partition-table.ts'

export interface UsageReportsOptions {
  readonly world: Pick<World, 'clock' | 'disk'>
  readonly loopBudget: LoopBudget
  readonly dataDirectory: { readonly path: string }
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

/** The maps of partitions are by `keyOf`. */
export interface Usage {
  readonly atMs: number
  /** Lacks the brokers that have not responded. */
  readonly disks: ReadonlyMap<number, DiskUsage>
  /** The size of the largest replica. */
  readonly bytes: ReadonlyMap<string, number>
  /** What producers have written through all replicas since those were opened. */
  readonly producedBytes: Tally<string>
}

type Report = ReturnType<typeof balancerCalls.usage.decodeResponse>

export class UsageReports {
  readonly #options: UsageReportsOptions

  constructor(options: UsageReportsOptions) {
    this.#options = options
    options.calls.serve(balancerCalls.usage, () => this.#report())
  }

  async gather(brokers: readonly number[]): Promise<Usage> {
    const { world, loopBudget } = this.#options
    const reports = await Promise.all(brokers.map(async (id) => [id, await this.#ask(id)] as const))
    const disks = new Map<number, DiskUsage>()
    const bytes = new Map<string, number>()
    const usage = { atMs: world.clock.monotonic(), disks, bytes, producedBytes: new Tally<string>() }
    for (const [id, report] of reports) {
      if (report === null) continue
      disks.set(id, { totalBytes: report.totalBytes, freeBytes: report.freeBytes })
      for (const replica of report.replicas) {
        if (loopBudget.isSpent) await loopBudget.nextTurn()
        const key = keyOf(replica.topicId, replica.index)
        bytes.set(key, Math.max(replica.bytes, bytes.get(key) ?? 0))
        usage.producedBytes.add(key, replica.producedBytes)
      }
    }
    return usage
  }

  async #ask(id: number): Promise<Report | null> {
    try {
      return await this.#options.calls.call(id, balancerCalls.usage, {})
    } catch (error) {
      if (error instanceof Refused) return null
      throw error
    }
  }

  /** @throws Refused KAFKA_STORAGE_ERROR */
  #report(): Report {
    const { world, dataDirectory, partitions } = this.#options
    const replicas = Array.from(partitions.all(), ({ topic, index, replica, producedBytes }) => ({
      topicId: topic.id,
      index,
      bytes: replica.log.diskBytes,
      producedBytes,
    }))
    try {
      const { path } = dataDirectory
      const freeBytes = world.disk.freeBytes(path)
      // Leave reserved blocks out of the total, so that percentages agree with `df`.
      return { totalBytes: usedBytesOf(world.disk, path) + freeBytes, freeBytes, replicas }
    } catch (error) {
      if (error instanceof Faulted) throw new Refused('KAFKA_STORAGE_ERROR', error.message)
      throw error
    }
  }
}

/** The bytes per second that producers have written to a partition between two reports. */
export function trafficBetween(earlier: Usage, later: Usage, key: string): number {
  const bytes = Math.max(0, later.producedBytes.of(key) - earlier.producedBytes.of(key))
  return (bytes * 1000) / Math.max(1, later.atMs - earlier.atMs)
}

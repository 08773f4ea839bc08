/**
 * Hands a partition to its preferred leader as soon as that has joined the quorum and its broker has caught up. After
 * a restore or a recovery one broker leads everything, and would do so until the next
 * `leader.imbalance.check.interval.seconds`. A preferred leader that has only restarted is left to that check, as in Kafka.
 */
import type { Settings } from '../../config/settings.ts'
import { moveOf } from '../../machines/cluster/state.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'

export interface NewPreferredLeadersOptions {
  readonly nodeId: number
  readonly settings: Settings
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly leaders: Pick<Leaders, 'of'>
  /** See `LeadershipTransfers.mayLead`. */
  mayLead(nodeId: number): boolean
}

export class NewPreferredLeaders {
  readonly #options: NewPreferredLeadersOptions
  /** The voters that each partition had when it last needed no transfer. A preferred leader outside them is new. */
  readonly #voters = new WeakMap<Partition, readonly number[]>()

  constructor(options: NewPreferredLeadersOptions) {
    this.#options = options
  }

  /** Transfers each partition whose preferred leader is a new voter and in sync. To be called regularly. */
  handOver(): void {
    const { nodeId, settings, partitions, mayLead } = this.#options
    if (!settings.get('auto.leader.rebalance.enable')) return
    let catchingUp: ReadonlySet<number> | undefined
    for (const partition of partitions.all()) {
      const { topic, index, replica } = partition
      const preferred = topic.placements[index]?.[0] ?? nodeId
      const isDue =
        this.#voters.get(partition)?.includes(preferred) === false && replica.leaderId !== preferred
      if (!isDue) this.#voters.set(partition, replica.voters)
      else if (
        replica.isReady &&
        !topic.reassignments.has(index) &&
        replica.inSync.includes(preferred) &&
        mayLead(preferred)
      ) {
        catchingUp ??= this.#brokersCatchingUp()
        if (!catchingUp.has(preferred)) replica.transferLeadership(preferred)
      }
    }
  }

  /** These brokers copy at full speed, and would serve clients slowly. Reassignments do not count: they can take days. */
  #brokersCatchingUp(): ReadonlySet<number> {
    const { partitions, leaders } = this.#options
    const brokers = new Set<number>()
    for (const { topic, index } of partitions.all()) {
      const leader = leaders.of(topic.id, index)
      if (leader === undefined || leader.leaderId < 0 || moveOf(topic, index) !== undefined) continue
      for (const id of topic.placements[index] ?? []) if (!leader.isr.includes(id)) brokers.add(id)
    }
    return brokers
  }
}

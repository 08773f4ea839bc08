/**
 * Fills disks until no majority of the replicas has space, while the clients work. Committed records must stay
 * readable, and groups must be able to commit offsets. Once an operator allows deletions, all partitions must accept
 * records again, although the test frees no space and dead brokers stay dead.
 */
import { partitionName, type TopicPartition } from '../../../client/base/partition.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { AlterConfigs } from '../../../src/protocol/apis/alter-configs.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import type { QuorumMember } from '../../../src/replica/quorum-member.ts'
import type { Machine } from '../../support/machine.ts'
import type { Cluster } from '../cluster.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, sleep } from '../context.ts'
import type { Injector } from '../injector.ts'
import type { Phases } from '../phases.ts'
import type { TopicPlan } from '../plan.ts'
import { placements, probe } from '../workloads/probes.ts'
import { readBelow } from '../workloads/readers.ts'
import { type FullMajorityPlan, fullTopic, minBytes } from './configs.ts'

interface Parts {
  readonly context: Context
  readonly cluster: Cluster
  readonly injector: Injector
  readonly phases: Phases
}

const recordBytes = 8000
/** More than the half of the reserve that accepted records may use. */
const largeRecordBytes = 0.6 * minBytes
/** Long enough for every broker to have measured its disk. */
const noticeMs = 1200
/**
 * How long reads and writes may take to work again. A broker needs seconds to notice free space and retry its writes.
 */
const timeoutMs = 12_000
const retentionMs = 500
const topicResource = 2

export class FullMajority {
  readonly #parts: Parts
  readonly #context: Context
  readonly #plan: FullMajorityPlan
  readonly #client: ClusterClient

  constructor(parts: Parts, plan: FullMajorityPlan) {
    this.#parts = parts
    this.#context = parts.context
    this.#plan = plan
    this.#client = new ClusterClient(parts.context, 'operator of full disks')
  }

  async run(): Promise<void> {
    const { cluster, injector, phases } = this.#parts
    const { full, dead, shutdown } = this.#plan
    // Brokers require `minBytes` of free disk space. Produce three times as much, so that deleting these records later
    // frees more than the brokers require.
    await this.#produce(3 * minBytes)
    this.#transferLeadership(dead[0])
    await this.#fill()
    // Note the acknowledged end offsets. Then wait, so that a heartbeat tells the followers that these are committed.
    const ends = this.#context.partitions.map((tp) => this.#acknowledgedEnd(tp))
    await sleep(this.#context, this.#context.plan.electionTimeoutMs)
    const losesCoordinator = await this.#losesCoordinator()
    await this.#killLeaders()
    if (shutdown !== null) {
      await sleep(this.#context, noticeMs)
      const machine = cluster.machine(full[0] ?? 1)
      await injector.bringDown(machine, shutdown)
      void injector.bringUp(machine)
      await this.#freeSpaceForReplay(machine)
    }
    await this.#checkConsumers(ends, losesCoordinator)
    await this.#recover()
    for (const id of full) cluster.machine(id).fillDisk(null)
    for (const id of dead) void injector.bringUp(cluster.machine(id))
    await phases.eventually('the former retention', () => this.#configure({}))
    this.#client.close()
  }

  /** Sends about `bytes` of records to all partitions in turn. Gives up after a few refusals. */
  async #produce(bytes: number): Promise<void> {
    const { partitions } = this.#context
    for (let sent = 0, refused = 0; sent * recordBytes < bytes && refused < 5;) {
      const tp = partitions[sent % partitions.length] as TopicPartition
      if ((await probe(this.#context, this.#client, tp, recordBytes)) === null) sent++
      else await sleep(this.#context, 100 * ++refused)
    }
  }

  /**
   * Fills the disks of the brokers in `plan.full`, and keeps producing. If the remaining brokers form a majority, they
   * continue to commit, and the brokers with full disks fall far behind.
   */
  async #fill(): Promise<void> {
    const { full, fullness, hasLargeRecord } = this.#plan
    for (const id of full)
      this.#parts.cluster.machine(id).fillDisk(fullness === 'records' ? 1.25 * minBytes : fullness)
    // A broker with a full disk cannot write this large record. Log entries are written in order, so the record also
    // blocks all later entries, including those that delete records.
    const [first] = this.#context.partitions
    if (hasLargeRecord && first !== undefined)
      await probe(this.#context, this.#client, first, largeRecordBytes)
    await this.#produce(5 * minBytes)
    await sleep(this.#context, noticeMs)
  }

  /** A partition whose replay does not fit stays offline until the operator frees space (docs/operations.md). */
  async #freeSpaceForReplay(machine: Machine): Promise<void> {
    const { plan, recorder } = this.#context
    const hasLargeReplay =
      this.#plan.hasLargeRecord && Number(plan.settings.walRecordBytesMax) >= largeRecordBytes
    const hasWaited = this.#parts.cluster.eventsOf(machine.nodeId, 'log.waiting').length > 0
    if (!hasLargeReplay && !hasWaited) return
    await sleep(this.#context, noticeMs)
    const offline = this.#parts.cluster.eventsOf(machine.nodeId, 'partition.offline')
    if (!offline.some(({ message }) => message.includes('reserved for deletions'))) return
    recorder.count('operator: space freed for a replay')
    machine.fillDisk(null)
  }

  #transferLeadership(to: number | undefined): void {
    if (to !== undefined)
      for (const tp of this.#context.partitions) this.#leaderOf(tp)?.transferLeadership(to)
  }

  /**
   * Kills the brokers in `plan.dead`. First cuts their network links at the moment when the leader commits a record, so
   * that the next leader does not know about that commit.
   */
  async #killLeaders(): Promise<void> {
    const { cluster, injector } = this.#parts
    const { dead } = this.#plan
    const [first] = this.#context.partitions
    if (dead.length === 0 || first === undefined) return
    const links = dead.flatMap((id) => cluster.linksOf(id))
    const unsubscribe = this.#leaderOf(first)?.onChange(() => {
      unsubscribe?.()
      cluster.cut(links)
    })
    await probe(this.#context, this.#client, first)
    unsubscribe?.()
    await Promise.all(dead.map((id) => injector.bringDown(cluster.machine(id), 'kill')))
    cluster.heal(links)
  }

  /**
   * Checks that consumers can still read.
   * @param ends for each partition, the offset below which all records must be readable
   */
  async #checkConsumers(ends: readonly number[], losesCoordinator: boolean): Promise<void> {
    const { phases } = this.#parts
    const { partitions, recorder } = this.#context
    for (const [at, tp] of partitions.entries()) {
      const read = () => readBelow(this.#context, this.#client, 'full reader', tp, ends[at] ?? 0)
      await phases.eventually(`reads of ${partitionName(tp)} on full disks`, read, timeoutMs)
    }
    if (losesCoordinator) return
    const from = recorder.operations.length
    const hasCommitted = async (): Promise<string | null> =>
      recorder.operations.slice(from).some(({ kind, outcome }) => kind === 'commit' && outcome === 'ok')
        ? null
        : 'none has succeeded'
    await phases.eventually('offset commits on full disks', hasCommitted, timeoutMs)
  }

  /** Two dead brokers of five may be a majority of a coordinator's three replicas. */
  async #losesCoordinator(): Promise<boolean> {
    const { full, dead } = this.#plan
    if (dead.length < 2) return false
    const placed = (await placements(this.#client, full[0] ?? 1)) ?? []
    return placed.some(
      ({ topic, replicas }) =>
        topic === '__consumer_offsets' &&
        2 * replicas.filter((id) => dead.includes(id)).length > replicas.length,
    )
  }

  async #recover(): Promise<void> {
    const { phases } = this.#parts
    const { partitions, recorder } = this.#context
    const { remedy } = this.#plan
    if (remedy !== 'DeleteRecords') {
      const limits = remedy === 'retention.ms' ? { retentionMs } : { retentionBytes: 0 }
      for (const tp of partitions) {
        const policy = recorder.policies.get(partitionName(tp))
        if (policy !== undefined) recorder.policies.set(partitionName(tp), { ...policy, ...limits })
      }
      const configs = { [remedy]: String(remedy === 'retention.ms' ? retentionMs : 0) }
      await phases.eventually(`${remedy} on full disks`, () => this.#configure(configs), timeoutMs)
    }
    const accepts = async (tp: TopicPartition): Promise<string | null> => {
      if (remedy === 'DeleteRecords') await this.#deleteRecords(tp)
      return await probe(this.#context, this.#client, tp)
    }
    const refusing = new Set(partitions)
    const attempt = async (): Promise<string | null> => {
      let problem: string | null = null
      // The partitions share the disks, so a partition may accept records only after other
      // partitions have deleted records.
      for (const tp of refusing) {
        const error = await accepts(tp)
        if (error === null) refusing.delete(tp)
        else problem = `${partitionName(tp)}: ${error}`
      }
      return problem
    }
    await phases.eventually(`new records after ${remedy} on full disks`, attempt, timeoutMs)
  }

  /** Sets the topic's configs to the plan's configs plus `changes`. Resolves with the error, or null. */
  async #configure(changes: TopicPlan['configs']): Promise<string | null> {
    const values = { ...this.#context.plan.topics[0]?.configs, ...changes }
    const configs = Object.entries(values).map(([name, value]) => ({ name, value }))
    const resources = [{ resourceType: topicResource, resourceName: fullTopic, configs }]
    const row = (await this.#client.any().ask(AlterConfigs, { resources, validateOnly: false }))?.responses[0]
    if (row === undefined) return 'no response'
    return row.errorCode === 0 ? null : errorName(row.errorCode)
  }

  /**
   * Asks the leader to delete all committed records. Ignores the response, because the caller's next attempt to produce
   * shows whether the deletion has freed space.
   */
  async #deleteRecords(tp: TopicPartition): Promise<void> {
    const leader = await this.#client.leader(tp)
    const trim = { kind: 'trim', key: partitionName(tp), offset: Infinity } as const
    this.#context.recorder.begin('operator').end('info', trim)
    await leader?.client.ask(DeleteRecords, {
      topics: [{ name: tp.topic, partitions: [{ partitionIndex: tp.partition, offset: -1 }] }],
      timeoutMs: 500,
    })
  }

  /** The offset after the newest record that was acknowledged with acks=all. */
  #acknowledgedEnd(tp: TopicPartition): number {
    const key = partitionName(tp)
    let end = 0
    for (const one of this.#context.recorder.operations) {
      if (one.kind === 'send' && one.key === key && one.outcome === 'ok' && one.acks === -1)
        end = Math.max(end, (one.offset ?? -1) + 1)
    }
    return end
  }

  #leaderOf(tp: TopicPartition): QuorumMember | undefined {
    const { stateChecker } = this.#parts.cluster
    const quorum = this.#context.quorumNames.get(partitionName(tp)) ?? ''
    const leader = stateChecker.openReplica(quorum, stateChecker.leaderOf(quorum)?.node ?? -1)
    return typeof leader === 'string' ? undefined : leader.member
  }
}

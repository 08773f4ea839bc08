/**
 * Runs one seed: whole brokers on simulated machines, clients, and faults.
 *
 *     1  safety        clients work while faults happen
 *     2  liveness      only a random core of the cluster is healed, and must serve within 30 seconds
 *     3  convergence   everything is healed, and all replicas must come to hold the same
 *     4  final checks  everything is read, from every replica; the history is checked; the disks are compared
 *
 * Some runs add a step. Before phase 1 a broker is demoted (slow-broker.ts). After phase 1 comes a disaster (disaster/disaster.ts), an accident (accidents/accident.ts), the
 * restore of a queue (jobs/restore.ts), damage to logs (damage/), or full disks on a majority
 * (full-disks/full-majority.ts). Before phase 2 a simulated operator may act (life-cycle/on-call.ts).
 * After phase 3 a minority's disks may fill (full-minority.ts).
 *
 * The same plan gives the same trace, byte for byte, because the seed decides time, order and randomness.
 */

import { setImmediate } from 'node:timers/promises'
import { partitionName, type TopicPartition } from '../../client/base/partition.ts'
import { loadRemoteTier } from '../../src/broker/tiering.ts'
import { baseOffset, recordCount } from '../../src/records/batch.ts'
import { ProcessClock } from '../../src/testkit/world/process-clock.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { Accident } from './accidents/accident.ts'
import { drainBrokers, growCluster, Healing } from './balancer/healing.ts'
import { check } from './checker/check.ts'
import type { Anomaly } from './checker/history.ts'
import { Cluster } from './cluster.ts'
import { sleep } from './context.ts'
import { DamageWaves } from './damage/all-replicas.ts'
import { damageLeader } from './damage/damage.ts'
import { withholdPatches } from './damage/withheld-patches.ts'
import { Disaster } from './disaster/disaster.ts'
import { Ledger } from './disaster/ledger.ts'
import { reducedForDisaster } from './disaster/plan.ts'
import { clockSkewMs } from './faults.ts'
import { FullMajority } from './full-disks/full-majority.ts'
import { fillMinority } from './full-minority.ts'
import type { GroupContext } from './groups/client-process.ts'
import { ConsumerGroupWorkload } from './groups/consumer-group.ts'
import { QueueWorkload } from './groups/queue.ts'
import { hangMinority } from './hung-disks.ts'
import { Injector } from './injector.ts'
import { BacklogWorkload } from './jobs/backlog.ts'
import { MaintenanceWorkload } from './jobs/maintenance.ts'
import { restoreQueue } from './jobs/restore.ts'
import { OnCall, resolveDoubts } from './life-cycle/on-call.ts'
import { Phases } from './phases.ts'
import { type Plan, planOf } from './plan.ts'
import { Recorder } from './recorder.ts'
import { ExpiringTopicWorkload } from './retention/expiring-topic.ts'
import { demoteSlowBroker } from './slow-broker.ts'
import { StateChecker } from './state-checker.ts'
import { transactionContext } from './transaction-context.ts'
import { deleteRecords, manageTopics, type TopicStates } from './workloads/admin.ts'
import { CompactionWorkload } from './workloads/compaction.ts'
import { checkSessions } from './workloads/fetch-sessions.ts'
import { joinGroup } from './workloads/group-members.ts'
import { requestMetadata } from './workloads/metadata-requests.ts'
import { commitOffsets } from './workloads/offset-commits.ts'
import { produce } from './workloads/producers.ts'
import { produceRaw } from './workloads/raw-producers.ts'
import { listOffsets, read } from './workloads/readers.ts'
import { RecreationWorkload } from './workloads/recreation.ts'
import { SnapshotWorkload } from './workloads/snapshots.ts'
import { TransactionWorkload } from './workloads/transactions.ts'
import type { Workload } from './workloads/workload.ts'

export interface Verdict {
  readonly seed: number
  readonly violations: readonly string[]
  readonly anomalies: readonly Anomaly[]
  readonly traceHash: string
  readonly operations: number
  readonly simulatedMs: number
  readonly counts: ReadonlyMap<string, number>
  readonly lines: readonly string[]
}

/** A run that takes longer has hung. */
const simulatedMsMax = 300_000
/** The time that plans allow for starting the brokers and creating the topics. */
const setupMs = 500

export function planFor(seed: number): Plan {
  return planOf(seed, new SeededRandom(seed).fork('plan'))
}

/** Returns one line for each violation and each anomaly; none for a sound run. */
export function findingsOf({ violations, anomalies }: Pick<Verdict, 'violations' | 'anomalies'>): string[] {
  return [...violations, ...anomalies.map(({ kind, key, detail }) => `${kind} ${key}: ${detail}`)]
}

export interface SimulationOptions {
  /** The plan of the seed by default. */
  readonly plan?: Plan
  readonly keepsLines?: boolean
  /** Ends the run at the first violation that matches. */
  readonly endsAt?: RegExp
}

export async function simulate(seed: number, options: SimulationOptions = {}): Promise<Verdict> {
  const drawn = options.plan ?? planFor(seed)
  const plan = drawn.disaster == null ? drawn : reducedForDisaster(drawn)
  // An import takes real time, during which virtual time would run on.
  if (plan.tiering !== undefined) await loadRemoteTier()
  const clock = new VirtualClock()
  const recorder = new Recorder(clock, options.keepsLines === true)
  const stateChecker = new StateChecker(recorder, plan.voters.length)
  const onUncaught = (error: unknown): void => {
    recorder.violate(`uncaught: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`)
  }
  process.on('unhandledRejection', onUncaught)
  stateChecker.attach()
  const allowPatches = plan.damage?.withholdsPatches === true ? withholdPatches() : null
  let simulation: Simulation | undefined
  try {
    simulation = new Simulation(plan, clock, recorder, stateChecker)
    let isDone = false
    const running = simulation.run().catch(onUncaught)
    void running.finally(() => {
      isDone = true
    })
    // The clients of an accident run until the cluster serves, so a cluster that never does would be costly.
    // Unrepaired damage would make every later phase wait for its timeout.
    const endsAt = options.endsAt ?? ((plan.accident ?? plan.damageWaves) && /./)
    const isDecided = (): boolean =>
      recorder.hasEndedAtLimit || recorder.violations.some((one) => endsAt?.test(one))
    // An exception in a timer would have ended the process of a broker, so it ends the run.
    while (!isDone && !isDecided() && clock.monotonic() < simulatedMsMax) await clock.advance(50)
    if (!isDone && !isDecided()) recorder.violate(`hangs: ${simulation.phase}`)
  } catch (error) {
    onUncaught(error)
  } finally {
    // Node reports unhandled rejections only at the end of a turn, and the last ones belong to this run too.
    await setImmediate()
    process.off('unhandledRejection', onUncaught)
    stateChecker.detach()
    allowPatches?.()
    simulation?.end()
  }
  const { violations, counts, lines, hash: traceHash } = recorder
  const anomalies = plan.accident === undefined && !recorder.hasEndedAtLimit ? check(recorder.history()) : []
  const operations = recorder.operations.length
  return {
    seed,
    violations,
    anomalies,
    traceHash,
    operations,
    simulatedMs: clock.monotonic(),
    counts,
    lines,
  }
}

class Simulation {
  phase = 'begins'
  readonly #plan: Plan
  readonly #recorder: Recorder
  readonly #context: GroupContext
  readonly #cluster: Cluster
  readonly #injector: Injector
  readonly #phases: Phases
  readonly #ledger: Ledger | null
  readonly #workloads: ReadonlyMap<string, Workload>

  constructor(plan: Plan, clock: VirtualClock, recorder: Recorder, stateChecker: StateChecker) {
    const random = new SeededRandom(plan.seed)
    const cluster = new Cluster(plan, clock, random, recorder, stateChecker)
    this.#plan = plan
    this.#cluster = cluster
    this.#recorder = recorder
    let values = 0
    this.#context = {
      plan,
      clock: new ProcessClock(clock),
      random: random.fork('clients'),
      recorder,
      netOf: (host) => cluster.net.at(host),
      hosts: cluster.net,
      isStopping: false,
      partitions: partitionsOf(plan),
      quorumNames: recorder.quorumNames,
      checkServed: (key, batch) => {
        const isLost = recorder.startedOver.has(key) || recorder.gaps.has(`${key} ${baseOffset(batch, 0)}`)
        const fillsGap = isLost && recordCount(batch, 0) === 0
        if (recorder.unsynced.has(key) || fillsGap) return
        stateChecker.disks.served(this.#context.quorumNames.get(key) ?? key, batch, losesReplicas(plan))
      },
      nextValue: () => `v${values++}`,
    }
    this.#injector = new Injector(this.#context, cluster)
    this.#phases = new Phases(this.#context, cluster, this.#injector)
    this.#ledger = (plan.disaster ?? plan.accident)?.hasLedger === true ? new Ledger(this.#context) : null
    const workloads = workloadsOf(this.#context, cluster)
    this.#workloads = this.#ledger === null ? workloads : workloads.set('the ledger', this.#ledger)
  }

  end(): void {
    for (const workload of this.#workloads.values()) workload.end?.()
  }

  async run(): Promise<void> {
    const context = this.#context
    this.#describeTopics()
    this.#enter('first start')
    await this.#phases.start()
    const parts = { context, cluster: this.#cluster, injector: this.#injector, phases: this.#phases }
    if (this.#plan.slowBroker !== undefined) {
      this.#enter('demotion')
      await demoteSlowBroker(parts, this.#plan.slowBroker)
    }
    for (const [name, workload] of this.#workloads)
      await this.#phases.eventually(`the topic for ${name}`, () => workload.createTopic())
    this.#enter('safety')
    const topics: TopicStates = new Map()
    const workloads = this.#startWorkloads(topics)
    // After a slow start the overdue faults would come at once, and most would be skipped.
    const delayMs = Math.max(0, context.clock.monotonic() - setupMs)
    const accident =
      this.#plan.accident && new Accident({ ...parts, ledger: this.#ledger }, this.#plan.accident)
    const snapshots = accident?.takeSnapshots(delayMs)
    await this.#injector.run(this.#plan.faults, delayMs)
    const leftMs = this.#plan.durationMs + delayMs - context.clock.monotonic()
    if (leftMs > 0) await sleep(context, leftMs)
    if (accident !== undefined) {
      await snapshots
      this.#enter('accident')
      return await accident.run(workloads)
    }
    if (this.#plan.disaster != null) {
      this.#enter('disaster')
      return await new Disaster({ ...parts, ledger: this.#ledger }, this.#plan.disaster).run(workloads)
    }
    const [queue, restore] = [this.#workloads.get('queue'), this.#plan.queue?.jobs?.restore]
    if (queue instanceof QueueWorkload && restore !== undefined) {
      this.#enter('restore')
      return await restoreQueue(parts, restore, queue, workloads)
    }
    // The next three steps begin with a healthy cluster, and a broker stays fenced for a moment after its hang.
    if (this.#plan.hungMinority && (this.#plan.fullMajority ?? this.#plan.damage ?? this.#plan.damageWaves))
      await this.#phases.allReady()
    if (this.#plan.fullMajority !== undefined) {
      this.#enter('full majority')
      await new FullMajority(parts, this.#plan.fullMajority).run()
    }
    if (this.#plan.damage !== undefined) {
      this.#enter('damage')
      await damageLeader(parts, this.#plan.damage)
    }
    if (this.#plan.damageWaves !== undefined) {
      this.#enter('damage')
      await new DamageWaves(parts, this.#plan.damageWaves).run()
    }
    // The workloads end here, because producers that do not wait for answers can write more than a slow disk
    // takes.
    context.isStopping = true
    const checks: Pick<Workload, 'anomaliesOf'>[] = [...this.#workloads.values()]
    if (this.#plan.isLifeCycle === true) {
      this.#enter('operator')
      const onCall = new OnCall(parts)
      await Promise.all(workloads)
      await onCall.run()
      checks.push(onCall.promised)
      if (this.#plan.balancer !== undefined) {
        this.#enter('healing')
        await new Healing(parts, this.#plan.balancer).run()
      }
    }
    // The next phase may take brokers away without a plan.
    if ((this.#plan.queue?.maintenance ?? this.#plan.queue?.backlog) !== undefined)
      await Promise.all(workloads)
    this.#enter('liveness')
    await this.#phases.liveness()
    await Promise.all(workloads)
    this.#enter('convergence')
    if (this.#plan.isLifeCycle !== true) await resolveDoubts(parts)
    await this.#phases.converge()
    // A restart would hide what is wrong only in memory.
    await this.#phases.checkReplicas(checks)
    if (this.#plan.fullMinority != null) {
      this.#enter('full minority')
      await fillMinority(parts, this.#plan.fullMinority)
    }
    if (this.#plan.hungMinority !== undefined) {
      this.#enter('hung minority')
      await hangMinority(parts, this.#plan.hungMinority.blockingShare)
    }
    await this.#phases.restartAll()
    this.#enter('final checks')
    await this.#phases.eventually('the feature level', () => this.#injector.upgrades.check())
    for (const [name, workload] of this.#workloads)
      await this.#phases.eventually(name, () => workload.check(), workload.checkTimeoutMs)
    await this.#phases.checkAll(topics, checks)
    this.#enter('done')
  }

  #enter(phase: string): void {
    this.phase = phase
    this.#recorder.trace(`phase ${phase}`)
  }

  #startWorkloads(topics: TopicStates): Promise<void>[] {
    const context = this.#context
    const { clients, balancer } = this.#plan
    const several = (count: number, start: (i: number) => Promise<void>): Promise<void>[] =>
      Array.from({ length: count }, (_, i) => start(i))
    return [
      ...[...this.#workloads.values()].flatMap((workload) => workload.start()),
      ...several(clients.producers, (i) => produce(context, `producer-${i}`)),
      ...several(clients.rawProducers, (i) => produceRaw(context, `raw-${i}`)),
      ...several(clients.readers, (i) => read(context, `reader-${i}`)),
      ...several(this.#plan.checksSessions ? 1 : 0, () => checkSessions(context, 'session')),
      ...several(clients.offsetCommitters, (i) => commitOffsets(context, `group-${i}`)),
      ...several(clients.groupMembers, (i) => joinGroup(context, `member-${i}`, 'shared')),
      ...several(clients.offsetListers, (i) => listOffsets(context, `lister-${i}`)),
      ...several(clients.metadataReaders, (i) => requestMetadata(context, `watcher-${i}`)),
      ...several(balancer?.drains === true ? 1 : 0, () => drainBrokers(context)),
      ...(balancer?.growth === undefined ? [] : [growCluster(context, balancer.growth.afterMs)]),
      ...several(clients.deletesRecords ? 1 : 0, () => deleteRecords(context, 'trimmer')),
      ...several(clients.managesTopics ? 1 : 0, () => manageTopics(context, 'administrator', topics)),
    ]
  }

  /** Tells the checker what the topics promise. */
  #describeTopics(): void {
    const jumpedMs = clockSkewMs(this.#plan)
    for (const { name, partitions, configs } of this.#plan.topics) {
      for (let partition = 0; partition < partitions; partition++) {
        const key = partitionName({ topic: name, partition })
        if (configs['flush.messages'] !== undefined) this.#recorder.unsynced.add(key)
        this.#recorder.policies.set(key, {
          retentionMs: Number(configs['retention.ms'] ?? 604_800_000),
          retentionBytes: Number(configs['retention.bytes'] ?? -1),
          recordBytesMax: 500,
          jumpedMs,
        })
      }
    }
  }
}

/** The workloads of the features that the plan has, by the name that violations call them. */
function workloadsOf(context: GroupContext, cluster: Cluster): Map<string, Workload> {
  const { transactions, snapshots, compaction, recreation, consumerGroup, queue, retention } = context.plan
  const workloads = new Map<string, Workload>()
  if (transactions !== null)
    workloads.set('transactions', new TransactionWorkload(transactionContext(context), transactions))
  if (snapshots !== null) workloads.set('snapshots', new SnapshotWorkload(context, snapshots))
  if (compaction !== null) workloads.set('compaction', new CompactionWorkload(context, compaction))
  if (recreation !== null) workloads.set('recreation', new RecreationWorkload(context, recreation))
  if (consumerGroup !== null)
    workloads.set('consumer group', new ConsumerGroupWorkload(context, consumerGroup))
  if (queue?.maintenance !== undefined)
    workloads.set('queue', new MaintenanceWorkload(context, queue, queue.maintenance))
  else if (queue?.backlog !== undefined)
    workloads.set('queue', new BacklogWorkload(context, queue, queue.backlog))
  else if (queue !== null) workloads.set('queue', new QueueWorkload(context, cluster, queue))
  if (retention !== undefined)
    workloads.set('retention', new ExpiringTopicWorkload(context, cluster, retention))
  return workloads
}

function losesReplicas({ faults, disaster, accident, damage, damageWaves, queue }: Plan): boolean {
  const kinds = ['wipeDisk', 'removeFiles', 'loseReplica', 'failSync']
  const step = disaster ?? accident ?? damage ?? damageWaves ?? queue?.jobs?.restore
  return step !== undefined || faults.some(({ kind }) => kinds.includes(kind))
}

function partitionsOf(plan: Plan): TopicPartition[] {
  return plan.topics.flatMap(({ name, partitions }) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition })),
  )
}

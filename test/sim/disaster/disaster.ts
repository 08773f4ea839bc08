/**
 * Replaces the phases after the faults in a run with a disaster (docs/internals/client-and-tools.md#recovery-and-backups):
 *
 *     1  loss       the survivors fall behind under load, then all processes end
 *     2  recovery   each survivor is recovered on its own, from the exports of all, and every partition must serve
 *     3  fencing    old members return with their disks, and must stop
 *     4  return     the lost brokers rejoin with empty disks, under load and among power losses
 *     5  checks     every replica has the promised records, also after a restart of all
 *
 * Offsets are used again after a recovery, so the checker of the history does not apply.
 */
import { partitionName } from '../../../client/base/partition.ts'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import { inspect } from '../../../src/tools/recovery/inspection.ts'
import type { RecoveryPlan } from '../../../src/tools/recovery/recovery-plan.ts'
import type { Machine } from '../../support/machine.ts'
import { recover, withStopped } from '../../tools/recovery/offline.ts'
import type { Cluster } from '../cluster.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, sleep } from '../context.ts'
import type { Injector } from '../injector.ts'
import type { Phases } from '../phases.ts'
import { probe } from '../workloads/probes.ts'
import { produce } from '../workloads/producers.ts'
import type { Ledger } from './ledger.ts'
import type { DisasterPlan } from './plan.ts'
import { PromisedRecords } from './promised-records.ts'

export interface DisasterOptions {
  readonly context: Context
  readonly cluster: Cluster
  readonly injector: Injector
  readonly phases: Phases
  readonly ledger: Ledger | null
}

export class Disaster {
  readonly #options: DisasterOptions
  readonly #plan: DisasterPlan
  readonly #survivors: readonly Machine[]
  readonly #lost: readonly Machine[]
  readonly #promised = new PromisedRecords()

  constructor(options: DisasterOptions, plan: DisasterPlan) {
    const { cluster } = options
    this.#options = options
    this.#plan = plan
    this.#survivors = plan.survivors.map(({ node }) => cluster.machine(node))
    this.#lost = cluster.machines.filter((machine) => !this.#survivors.includes(machine))
  }

  /** @param clients those that are running */
  async run(clients: readonly Promise<void>[]): Promise<void> {
    const { context, phases, ledger } = this.#options
    const checks = ledger === null ? [this.#promised] : [this.#promised, ledger]
    const { operations } = context.recorder
    await this.#strike()
    context.isStopping = true
    await Promise.all(clients)
    const plan = await this.#recover()
    await this.#serve(plan)
    await this.#fenceZombies()
    await this.#returnLost()
    this.#promised.addFromAfter(operations.splice(0))
    await phases.converge()
    if (ledger !== null) await phases.eventually('the ledger', () => ledger.check())
    await phases.checkReplicas(checks, this.#lost.length)
    await phases.restartAll()
    await phases.converge()
    await phases.checkReplicas(checks)
    await phases.checkTiers()
  }

  async #strike(): Promise<void> {
    const { context, cluster, injector } = this.#options
    const { survivors } = this.#plan
    const endMs = Math.max(...survivors.map(({ lagMs }) => lagMs))
    const isolations = survivors.map(async ({ node, lagMs }) => {
      await sleep(context, endMs - lagMs)
      cluster.cut(cluster.linksOf(node))
      await sleep(context, lagMs)
    })
    await Promise.all(isolations)
    context.recorder.trace('the disaster strikes')
    for (const machine of this.#lost) await injector.bringDown(machine, 'losePower')
    await Promise.all(
      survivors.map(({ node, shutdown }) => injector.bringDown(cluster.machine(node), shutdown)),
    )
    cluster.healNet()
  }

  async #recover(): Promise<RecoveryPlan> {
    const { context, cluster } = this.#options
    const { clock, recorder } = context
    const survivors = await withStopped(clock, this.#survivors, (all) => Promise.all(all.map(inspect)))
    const plans: RecoveryPlan[] = []
    for (const machine of this.#survivors) {
      plans.push(await recover(clock, [machine], { survivors, skipOffsets: this.#plan.skipOffsets }))
      machine.losePower()
    }
    const [plan] = plans
    if (plan === undefined) throw new Error('a disaster needs a survivor')
    recorder.trace(`recovered: ${JSON.stringify(plan.partitions)}`)
    for (const { loss } of plan.partitions) recorder.count(`disaster: a partition may lose ${loss}`)
    if (plan.unaffected > 0) recorder.count('disaster: some partitions are unaffected')
    const { stateChecker } = cluster
    this.#promised.addFromBefore(recorder.operations.splice(0), plan, (quorum, member) =>
      stateChecker.highWatermarkOf(quorum, member),
    )
    stateChecker.startOver()
    return plan
  }

  /** The survivors alone accept records for every partition that they know. */
  async #serve({ metadata }: RecoveryPlan): Promise<void> {
    const { context, injector, phases } = this.#options
    for (const machine of this.#survivors) void injector.bringUp(machine)
    // Picking among all brokers, the prober could spend its time on lost ones.
    const brokers = this.#survivors.map(({ nodeId }) => nodeId)
    const client = new ClusterClient({ ...context, plan: { ...context.plan, brokers } }, 'prober')
    for (const tp of context.partitions) {
      if (!metadata.topics.some(({ name }) => name === tp.topic)) continue
      await phases.eventually(`${partitionName(tp)} on the survivors`, () => probe(context, client, tp))
    }
    client.close()
  }

  async #fenceZombies(): Promise<void> {
    const { cluster, injector, phases } = this.#options
    const zombies = this.#plan.zombies.map((node) => cluster.machine(node))
    // They may form a quorum among themselves until a survivor has responded.
    for (const { nodeId } of zombies) cluster.stateChecker.ignored.add(nodeId)
    for (const machine of zombies) void machine.start()
    await phases.eventually('fencing', async () => {
      const unfenced = zombies.find(
        ({ isRunning, mount, dataDir }) => isRunning || mount.stat(`${dataDir}/fenced`) === null,
      )
      return unfenced === undefined ? null : `n${unfenced.nodeId} is not fenced`
    })
    for (const machine of zombies) await injector.bringDown(machine, 'kill')
    cluster.stateChecker.ignored.clear()
  }

  async #returnLost(): Promise<void> {
    const { context, cluster, injector, phases, ledger } = this.#options
    const survivors = this.#survivors.map(({ nodeId }) => nodeId)
    context.isStopping = false
    // They end before the ledger's writers, because a slow network takes long to copy what they write.
    const late = { ...context, isStopping: false }
    const producers = [0, 1].map((i) => produce(late, `late-producer-${i}`))
    producers.push(...(ledger?.resume() ?? []))
    for (const machine of this.#lost) {
      machine.wipeDisk()
      // With --voters that name no survivor, they would found a cluster of their own.
      if (!context.plan.voters.some((id) => survivors.includes(id))) machine.join = survivors
      void injector.bringUp(machine)
    }
    const random = context.random.fork('aftershocks')
    for (const node of this.#plan.aftershocks) {
      await sleep(context, random.below(800))
      await injector.bringDown(cluster.machine(node), 'losePower')
      await sleep(context, random.below(200))
      void injector.bringUp(cluster.machine(node))
    }
    await sleep(context, 1000)
    late.isStopping = true
    if (ledger !== null) {
      await phases.eventually('the topics of the ledger', () => ledger.createTopic())
      await phases.eventually('a commit of each writer', () => ledger.stalledWriter())
    }
    context.isStopping = true
    await Promise.all(producers)
    await phases.eventually('the controllers', async () => {
      const voters = cluster.stateChecker.intactVotersOf(clusterLogName) ?? []
      return voters.length >= context.plan.voters.length ? null : `they are [${voters}]`
    })
  }
}

/**
 * Replaces the phases after the faults in a run with an operator's accident:
 *
 *     1  mistake   disks are rolled back, missing or cloned, while the clients continue
 *     2  service   without an operator, every broker serves, and writes, transactions and groups work
 *     3  checks    the replicas agree and have the promised records, also after a restart of all
 *
 * Offsets are used again after a rollback, so the checker of the history does not apply.
 */
import { partitionName } from '../../../client/base/partition.ts'
import { idStride } from '../../../src/base/hosts.ts'
import { brokerOf } from '../../../src/base/member.ts'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import { majority } from '../../../src/raft/quorum.ts'
import {
  copyDirectory,
  type DirectoryCopy,
  replaceDirectory,
} from '../../../src/testkit/embedded/directory-copy.ts'
import { hostOf, type Machine, peerPort } from '../../support/machine.ts'
import { cloneHostOf } from '../cluster.ts'
import { ClusterClient } from '../cluster-client.ts'
import { sleep } from '../context.ts'
import type { DisasterOptions } from '../disaster/disaster.ts'
import { PromisedRecords } from '../disaster/promised-records.ts'
import type { Fault } from '../faults.ts'
import { imageOn } from '../replica-views.ts'
import { partitionsIn } from '../settlement.ts'
import { boundsOf, placements, probe } from '../workloads/probes.ts'
import { produce } from '../workloads/producers.ts'
import { Audit } from './audit.ts'
import { type Holding, holdingsOf } from './holdings.ts'
import { awaitLeaders } from './leaders.ts'
import type { AccidentPlan, Mistake, Outage } from './plan.ts'
import type { Rollback } from './rollback.ts'

interface Volume {
  readonly files: DirectoryCopy
  readonly holdings: readonly Holding[]
}

/** In election timeouts: longer than readiness waits for anything that may never come. */
const readinessTimeouts = 32

export class Accident {
  readonly #options: DisasterOptions
  readonly #plan: AccidentPlan
  readonly #clusterId: string
  readonly #snapshots = new Map<number, Volume>()
  #oldest: readonly Holding[] | null = null
  #votersAtFirstSnapshot: Rollback['voters'] | null = null
  #votersAtLastSnapshot: Rollback['voters'] = new Map()
  #rollback: Rollback | null = null
  /** The records that are sent from this time on must all be kept. */
  #safeFromMs = 0

  constructor(options: DisasterOptions, plan: AccidentPlan) {
    this.#options = options
    this.#plan = plan
    this.#clusterId = options.cluster.machine(1).broker?.clusterId ?? ''
  }

  /** @param delayMs by how much every snapshot is later than planned */
  async takeSnapshots(delayMs: number): Promise<void> {
    const { context } = this.#options
    for (const { node, atMs } of this.#plan.snapshots.toSorted((a, b) => a.atMs - b.atMs)) {
      await sleep(context, Math.max(0, atMs + delayMs - context.clock.monotonic()))
      this.#takeSnapshot(node)
    }
  }

  /** @param clients those that are running */
  async run(clients: readonly Promise<void>[]): Promise<void> {
    const { context, cluster, phases } = this.#options
    const { mistake, namesCluster } = this.#plan
    if (namesCluster)
      for (const machine of cluster.machines) machine.settings = { 'lograft.cluster.id': this.#clusterId }
    context.recorder.count(`accident ${mistake.kind}`)
    await this.#make(mistake)
    await this.#serve(clients)
    const promised = new PromisedRecords({ hasRetention: true })
    const { operations } = context.recorder
    promised.addFromAfter(operations.filter((one) => one.kind === 'send' && one.beganMs >= this.#safeFromMs))
    await this.#check(promised)
    await phases.restartAll()
    await this.#check(promised)
  }

  #make(mistake: Mistake): Promise<void> {
    switch (mistake.kind) {
      case 'restore':
        return this.#restore(mistake.outages)
      case 'missingVolumes':
        return this.#bootWithoutVolumes(
          mistake.outages,
          async () => {
            await this.#inject(startsAfter(mistake.outages))
            await sleep(this.#options.context, mistake.forMs)
          },
          mistake.absent,
        )
      case 'smallerHost':
        return this.#bootWithoutVolumes(mistake.outages, () =>
          this.#runFirstBroker(mistake.outages, mistake.forMs),
        )
      case 'largerHost':
        return this.#growHost(mistake.outages)
      case 'clone':
        return this.#clone(mistake)
    }
  }

  #takeSnapshot(node: number): void {
    const { context, cluster } = this.#options
    const machine = cluster.machine(node)
    context.recorder.trace(`snapshot of n${node}`)
    this.#oldest ??= this.#holdings()
    this.#votersAtFirstSnapshot ??= this.#votersOf(this.#oldest)
    const files = copyDirectory(machine.mount, machine.dataDir)
    this.#snapshots.set(node, { files, holdings: holdingsOf(machine, cluster.stateChecker) })
    this.#votersAtLastSnapshot = this.#votersOf(this.#inSnapshots())
  }

  async #restore(outages: readonly Outage[]): Promise<void> {
    const { context, cluster } = this.#options
    await this.#bringDown(outages)
    const intact = this.#holdings().filter(({ node }) => !this.#snapshots.has(node))
    const after = [...this.#inSnapshots(), ...intact]
    // If every disk goes back, a move after the last snapshot leaves no trace.
    this.#noteRollback(after, intact.length === 0 ? this.#votersAtLastSnapshot : this.#votersOf(after))
    for (const [node, { files }] of this.#snapshots) {
      await install(cluster.machine(node), files)
      context.recorder.trace(`n${node} has its snapshot`)
    }
    await this.#inject([...startsAfter(outages), ...this.#plan.aftershocks])
  }

  /** What a broker writes to the empty mount point disappears under the volume, which is therefore a snapshot. */
  async #bootWithoutVolumes(
    outages: readonly Outage[],
    run: () => Promise<void>,
    absent: readonly Outage[] = [],
  ): Promise<void> {
    const { context, cluster, injector } = this.#options
    await this.#bringDown([...outages, ...absent])
    for (const { node } of outages) this.#takeSnapshot(node)
    for (const { node } of outages) cluster.machine(node).wipeDisk()
    cluster.stateChecker.isRolledBack = true
    injector.expectsRefusals = true
    await run()
    const founder = cluster.machines.find(
      ({ broker }) => broker !== null && broker.clusterId !== this.#clusterId,
    )
    const hasSurvivor = context.plan.voters.some((voter) => !outages.some(({ node }) => node === voter))
    if (founder !== undefined && (this.#plan.namesCluster || hasSurvivor))
      context.recorder.violate(`accident-founded: ${founder.host} serves a second cluster`)
    await this.#restore([...outages, ...absent])
  }

  /** A rolling restart takes the next host down when this one is ready, so it must not be without its replicas. */
  async #runFirstBroker(host: readonly Outage[], forMs: number): Promise<void> {
    const { context, cluster } = this.#options
    const [first = 1, ...absent] = host.map(({ node }) => node)
    await this.#inject(startsAfter(host.slice(0, 1)))
    await sleep(context, forMs + readinessTimeouts * context.plan.electionTimeoutMs)
    const image = await imageOn(cluster.stateChecker, first)
    if (typeof image === 'string' || !cluster.machine(first).isReady) return
    for (const { key, members, reassignment } of partitionsIn(image)) {
      if ((reassignment?.from ?? members.map(brokerOf)).some((node) => absent.includes(node)))
        context.recorder.violate(
          `accident-ready: the host of n${first} is ready without its replica of ${key}`,
        )
    }
  }

  async #growHost(host: readonly Outage[]): Promise<void> {
    const added = host.slice(-1).map((last) => ({ ...last, node: last.node + idStride }))
    await this.#bringDown(host)
    await this.#inject([...startsAfter([...host, ...added]), ...this.#plan.aftershocks])
  }

  async #clone({ isDrill, forMs }: Extract<Mistake, { kind: 'clone' }>): Promise<void> {
    const { context, cluster, injector, phases } = this.#options
    const { aftershocks } = this.#plan
    await phases.allServe()
    // A drill changes only the addresses of the controllers. Its metadata still has those of the other brokers.
    const reachesOriginals = !isDrill || context.plan.voters.length < context.plan.brokers.length
    // While its original is down or cut off, nobody can tell a clone from a broker that was restored on a new machine.
    const mayTakeOver = reachesOriginals && aftershocks.length > 0
    if (mayTakeOver) cluster.stateChecker.isRolledBack = true
    injector.expectsRefusals = mayTakeOver
    const clones: Machine[] = []
    for (const [node, { files }] of this.#snapshots) {
      const clone = cluster.cloneOf(node)
      const hostFor = (id: number): string => (isDrill || id === node ? cloneHostOf(id) : hostOf(id))
      await install(clone, files)
      void clone.start({
        voters: context.plan.voters.map((id) => ({ id, host: hostFor(id), port: peerPort })),
      })
      clones.push(clone)
    }
    await Promise.all([this.#inject(aftershocks), sleep(context, forMs)])
    const isServing = clones.some(({ isUp }) => isUp)
    context.recorder.count(`accident: ${isDrill ? 'a drill' : 'a clone'} serves: ${isServing}`)
    if (isServing && aftershocks.length === 0)
      context.recorder.violate('accident-clone: a clone serves beside its original')
    for (const clone of clones) clone.kill()
    if (!mayTakeOver) return
    this.#noteRollback(this.#holdings())
    for (const machine of cluster.machines) if (!machine.isRunning) void injector.bringUp(machine)
  }

  #noteRollback(after: readonly Holding[], voters = this.#votersOf(after)): void {
    const { context, cluster, injector } = this.#options
    const { stateChecker } = cluster
    const hasMoved = (quorum: string): boolean =>
      `${voters.get(quorum)}` !== `${this.#votersAtFirstSnapshot?.get(quorum)}`
    const moved = new Set([...voters.keys()].filter(hasMoved))
    this.#rollback = { nodes: [...this.#snapshots.keys()], oldest: this.#oldest ?? [], after, voters, moved }
    this.#safeFromMs = context.clock.monotonic()
    stateChecker.isRolledBack = true
    injector.expectsRefusals = false
  }

  async #serve(clients: readonly Promise<void>[]): Promise<void> {
    const { context, cluster, phases, ledger } = this.#options
    // It may get a producer id that the cluster has issued before.
    const late = produce(context, 'late-producer')
    await phases.allServe()
    await awaitLeaders(this.#options, this.#rollback?.nodes ?? [])
    await phases.allServe()
    if (this.#mayUndoServedMove()) this.#safeFromMs = context.clock.monotonic()
    for (const tp of context.partitions)
      await phases.eventually(`a write to ${partitionName(tp)}`, () =>
        this.#ask((client) => probe(context, client, tp)),
      )
    if (ledger !== null) {
      await phases.eventually('the topics of the ledger', () => ledger.createTopic())
      const from = ledger.size
      await phases.eventually('the ledger', async () => ledger.stalledSince(from))
    }
    context.isStopping = true
    await Promise.all([...clients, late])
    cluster.healNet()
  }

  /** Brokers that keep running accept records for a moved partition until they hear of the older metadata. */
  #mayUndoServedMove(): boolean {
    const { brokers, voters } = this.#options.context.plan
    if (this.#rollback === null || !this.#rollback.moved?.size) return false
    const { nodes } = this.#rollback
    const isMetadataRestored = voters.filter((id) => nodes.includes(id)).length >= majority(voters.length)
    return isMetadataRestored && brokers.some((id) => !nodes.includes(id))
  }

  async #check(promised: PromisedRecords): Promise<void> {
    const { context, cluster, phases } = this.#options
    await phases.converge()
    await phases.eventually('read_committed', () => this.#undecided())
    await phases.checkReplicas([promised])
    await phases.eventually('the controllers', async () => {
      const voters = cluster.stateChecker.intactVotersOf(clusterLogName) ?? []
      return voters.length === context.plan.voters.length ? null : `they are [${voters}]`
    })
    await phases.eventually('the audit', async () => {
      const image = await imageOn(cluster.stateChecker, 1)
      if (typeof image === 'string') return image
      if (this.#rollback !== null) new Audit(cluster, context.recorder, this.#rollback).check(image)
      return null
    })
  }

  /** Resolves with a partition whose end a read_committed consumer does not reach, or null. */
  async #undecided(): Promise<string | null> {
    const placed = await this.#ask((client) => placements(client, 1))
    for (const tp of placed?.filter(({ topic }) => !topic.startsWith('__')) ?? []) {
      const bounds = await boundsOf(this.#options.context, tp)
      if (typeof bounds === 'string') return bounds
    }
    return placed === null ? 'no answer' : null
  }

  /** Uses a new client each time, because a client ignores leader epochs that have gone back. */
  async #ask<T>(request: (client: ClusterClient) => Promise<T>): Promise<T> {
    const client = new ClusterClient(this.#options.context, 'prober')
    return await request(client).finally(() => client.close())
  }

  async #bringDown(outages: readonly Outage[]): Promise<void> {
    const { cluster, injector } = this.#options
    await Promise.all(
      outages.map(({ node, shutdown }) => injector.bringDown(cluster.machine(node), shutdown)),
    )
  }

  #inject(faults: readonly Fault[]): Promise<void> {
    return this.#options.injector.run(faults, this.#options.context.clock.monotonic())
  }

  #votersOf(holdings: readonly Holding[]): Rollback['voters'] {
    const { stateChecker } = this.#options.cluster
    // An only voter is lost if its broker goes back to an earlier replica. That copy must be kept, but is not served.
    const lacksOnlyVoter = (quorum: string): boolean => {
      const only = stateChecker.onlyVoterOf(quorum)
      return only !== undefined && !holdings.some((one) => one.quorum === quorum && one.member === only)
    }
    return new Map(
      holdings.map(({ quorum }) => [
        quorum,
        lacksOnlyVoter(quorum) ? [] : stateChecker.committedVotersOf(quorum),
      ]),
    )
  }

  #inSnapshots(): Holding[] {
    return [...this.#snapshots.values()].flatMap(({ holdings }) => holdings)
  }

  #holdings(): Holding[] {
    const { machines, stateChecker } = this.#options.cluster
    return machines.flatMap((machine) => holdingsOf(machine, stateChecker))
  }
}

/** The injector starts the brokers that are down, so that no aftershock starts one a second time. */
const startsAfter = (outages: readonly Outage[]): Fault[] =>
  outages.map(({ node, downMs }) => ({ kind: 'kill', atMs: 0, node, downMs }))

export async function install(machine: Machine, files: DirectoryCopy): Promise<void> {
  await replaceDirectory(machine.mount, machine.dataDir, files)
  machine.syncDisk()
}

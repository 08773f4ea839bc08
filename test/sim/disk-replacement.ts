/**
 * Gives a broker an empty disk or an older copy of its data under its old id. The metadata log must be able to do
 * without it; the loss of its majority is a disaster. Outside life-cycle runs the same holds for every partition, and
 * only one disk is lost at a time.
 */
import { partitionName } from '../../client/base/partition.ts'
import { clusterLogName } from '../../src/broker/partitions/internal-topics.ts'
import { readIdentity } from '../../src/broker/storage/identity.ts'
import { newestLevel } from '../../src/machines/cluster/features.ts'
import type { Machine } from '../support/machine.ts'
import type { Cluster } from './cluster.ts'
import { ClusterClient } from './cluster-client.ts'
import { type Context, sleep } from './context.ts'
import type { DiskFaults } from './disk-faults.ts'
import type { Fault, Shutdown } from './faults.ts'
import type { FileRemover } from './file-removal.ts'
import type { Upgrades } from './upgrades.ts'
import { type Placement, placements, reassigning } from './workloads/probes.ts'

export interface Processes {
  bringDown(machine: Machine, how: Shutdown): Promise<void>
  bringUp(machine: Machine): Promise<void>
}

export interface DiskReplacerOptions {
  readonly context: Context
  readonly cluster: Cluster
  readonly processes: Processes
  readonly disks: DiskFaults
  readonly remover: FileRemover
  readonly upgrades: Pick<Upgrades, 'isAtNewestLevel'>
}

const quorumOf = ({ topicId, partition }: Placement): string => `${topicId}-${partition}`
/** How long a fault waits for a moment in which it needs no operator. */
const patienceMs = 1000
const pollMs = 50

export class DiskReplacer {
  readonly #options: DiskReplacerOptions
  /** The broker whose disk is not restored yet. */
  #victim: number | null = null
  /** Whether one of its partitions has only one other replica. */
  #hasPair = false
  #clients = 0

  constructor(options: DiskReplacerOptions) {
    this.#options = options
  }

  get isRestoring(): boolean {
    return this.#victim !== null
  }

  /** Whether a reassignment might make a quorum depend on the lost disk. */
  mayBlock(replicas: readonly number[]): boolean {
    return (
      this.#victim !== null && (this.#hasPair || (replicas.length < 3 && replicas.includes(this.#victim)))
    )
  }

  async replace(machine: Machine, fault: Extract<Fault, { kind: 'wipeDisk' }>): Promise<void> {
    const { context, cluster, processes, disks } = this.#options
    const { disk = 'empty', forMs, crashes = [] } = fault
    const install = disk === 'empty' ? () => machine.wipeDisk() : await this.#takeOlderCopy(machine)
    if (install === null || !(await this.#within(() => this.#claim(machine)))) return
    context.recorder.count(`disk replaced: ${disk}`)
    // Records that only this broker had written are lost.
    await processes.bringDown(machine, 'losePower')
    install()
    cluster.stateChecker.diskLost(machine.nodeId)
    await sleep(context, forMs)
    for (const operations of crashes) {
      void processes.bringUp(machine)
      await disks.replaceOperation(machine, operations, ({ kind }) => kind !== 'read', 'powerOff')
      await processes.bringDown(machine, 'losePower')
    }
    void processes.bringUp(machine)
    if (this.#victim !== null) void this.#releaseWhenRestored(machine.nodeId)
  }

  /** Copies the disk and restarts the broker. Resolves with null unless all controllers have learned of that start. */
  async #takeOlderCopy(machine: Machine): Promise<(() => void) | null> {
    const { context, cluster, processes } = this.#options
    const epoch = () => readIdentity(machine.mount, machine.dataDir)?.diskEpoch ?? 0
    await processes.bringDown(machine, 'kill')
    const [install, copiedEpoch] = [machine.copyDisk(), epoch()]
    void processes.bringUp(machine)
    if (!(await this.#within(() => machine.isUp)) || epoch() === copiedEpoch) return null
    const committed = (node: number): number => {
      const replica = cluster.stateChecker.openReplica(clusterLogName, node)
      return typeof replica === 'string' ? -1 : replica.member.highWatermark
    }
    const registered = committed(machine.nodeId)
    const isKnown = () => possibleControllers(context.plan).every((node) => committed(node) >= registered)
    return (await this.#within(isKnown)) ? install : null
  }

  /** Makes the broker the victim, if all of its replicas can be restored. */
  async #claim({ nodeId, mount, dataDir }: Machine): Promise<boolean> {
    const { context, cluster, remover, upgrades } = this.#options
    if (context.plan.isLifeCycle === true) return this.#hasOtherControllers(nodeId)
    if (!upgrades.isAtNewestLevel) return false
    if (readIdentity(mount, dataDir)?.featureLevel !== newestLevel) return false
    const placed = await this.#placedOn(nodeId)
    if (placed === null || this.#victim !== null || remover.victim !== null) return false
    const isRedundant = (name: string, voters: number): boolean =>
      cluster.stateChecker.intactVotersOf(name)?.length === voters &&
      !cluster.stateChecker.hasHoleBeside(name, nodeId) &&
      !remover.mayShrinkTo(name, nodeId)
    if (!this.#hasOtherControllers(nodeId)) return false
    if (!placed.every((one) => one.replicas.length > 1 && isRedundant(quorumOf(one), one.replicas.length)))
      return false
    this.#victim = nodeId
    this.#hasPair = placed.some(({ replicas }) => replicas.length === 2)
    return true
  }

  #hasOtherControllers(nodeId: number): boolean {
    const { context, cluster } = this.#options
    const { voters } = context.plan
    if (!possibleControllers(context.plan).includes(nodeId)) return true
    return voters.length >= 3 && cluster.stateChecker.intactVotersOf(clusterLogName)?.length === voters.length
  }

  async #releaseWhenRestored(nodeId: number): Promise<void> {
    while ((await this.notRestored(nodeId)) !== null) await sleep(this.#options.context, 2 * pollMs)
    this.#options.context.recorder.count('disk restored')
    this.#victim = null
  }

  /** Resolves with what the broker still lacks, or null. */
  async notRestored(nodeId = this.#victim): Promise<string | null> {
    if (nodeId === null) return null
    const { context, cluster } = this.#options
    if (!cluster.machine(nodeId).isUp) return `n${nodeId} does not serve`
    const controllers = cluster.stateChecker.intactVotersOf(clusterLogName) ?? []
    if (controllers.length !== context.plan.voters.length) return `the controllers are [${controllers}]`
    const placed = await this.#placedOn(nodeId)
    if (placed === null) return `n${nodeId} does not respond, or a reassignment does not end`
    const missing = placed.find(
      (one) => !cluster.stateChecker.intactVotersOf(quorumOf(one))?.includes(nodeId),
    )
    return missing === undefined ? null : `n${nodeId} does not vote in ${partitionName(missing)}`
  }

  /** null while that is unknown or changing. */
  async #placedOn(nodeId: number): Promise<Placement[] | null> {
    const client = new ClusterClient(this.#options.context, `replacer-${this.#clients++}`)
    const moving = await reassigning(client, nodeId)
    const placed = await placements(client, nodeId)
    client.close()
    const own = placed?.filter(({ replicas }) => replicas.includes(nodeId)) ?? null
    return moving === null || own?.some((one) => moving.includes(partitionName(one))) ? null : own
  }

  async #within(condition: () => boolean | Promise<boolean>): Promise<boolean> {
    const { context } = this.#options
    const endMs = context.clock.monotonic() + patienceMs
    while (!(await condition())) {
      if (context.clock.monotonic() >= endMs) return false
      await sleep(context, pollMs)
    }
    return true
  }
}

/** The balancer may give the vote of one of several controllers to any broker. */
function possibleControllers({ balancer, brokers, voters }: Context['plan']): readonly number[] {
  return balancer !== undefined && voters.length > 1 ? brokers : voters
}

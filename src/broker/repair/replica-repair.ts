/** Repairs the damaged batches of one open replica in rounds, until none is left or the replica is closed. */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { brokerOf } from '../../base/member.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import { withoutOutcomes } from '../../log/damage/patch.ts'
import type { LogView, PatchResult, PatchSource } from '../../log/log.ts'
import type { SegmentDamaged } from '../../log/segment/segment.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { members } from '../../raft/membership.ts'
import type { Partition } from '../partitions/partition.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import type { PatchExchange } from './patch-exchange.ts'
import { nextRepairStep, type PeerState, pauseAfter, roundsOfPatience } from './repair-step.ts'

export interface RepairContext {
  readonly nodeId: number
  readonly image: Pick<ClusterState, 'brokers'>
  readonly isAlive: (broker: number) => boolean
  readonly scope: TaskScope
  readonly patches: PatchExchange
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** The steps of a repair that concern the whole replica. */
export interface RepairedReplica {
  /** @param isOpenOn whether the replica on a running broker is usable */
  canBeSpared(isOpenOn: (broker: number) => boolean): boolean
  /** Sets the replica aside, so that it is copied again. */
  replace(fault: Faulted): void
  reopen(): void
}

export class ReplicaRepair {
  readonly #context: RepairContext
  readonly #partition: Partition
  readonly #owner: RepairedReplica
  /** The state that could not be built from the damaged batches, and needs the replica to be opened again. */
  #lacks: 'nothing' | 'producerStates' | 'machineState'
  #isRunning = false
  #failedRounds = 0

  constructor(context: RepairContext, partition: Partition, owner: RepairedReplica) {
    this.#context = context
    this.#partition = partition
    this.#owner = owner
    this.#lacks = partition.replica.log.lacksProducerStates ? 'producerStates' : 'nothing'
  }

  /** @param hasStoppedMachine whether the reader was the partition's state machine */
  readFailed(damage: SegmentDamaged, hasStoppedMachine: boolean): void {
    if (hasStoppedMachine) this.#lacks = 'machineState'
    if (this.#partition.replica.maintenance.repair.suspect(damage)) this.#failedRounds = 0
    this.start()
  }

  start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#context.scope.spawn(() => this.#run())
  }

  get #isOpen(): boolean {
    const { isClosed, replica } = this.#partition
    return !isClosed && replica.fault === null && !this.#context.scope.isCancelled
  }

  async #run(): Promise<void> {
    const { scope, patches } = this.#context
    const { maintenance } = this.#partition.replica
    let bytes = 0
    do {
      const peers = new Map<number, PeerState>()
      const result = await patches.permits.run(async () => (this.#isOpen ? await this.#patch(peers) : null))
      if (result === null || !this.#isOpen) return
      bytes += result.bytes
      this.#failedRounds = result.bytes > 0 ? 0 : this.#failedRounds + 1
      if (maintenance.needsRepair) this.#escalate(result, peers)
      else if (bytes > 0) {
        this.#reportRepaired(bytes)
        bytes = 0
      }
      await scope.sleep(pauseAfter(maintenance.needsRepair ? this.#failedRounds : 0))
      if (this.#isOpen && this.#mayReopen) return this.#owner.reopen()
    } while (maintenance.needsRepair)
    this.#isRunning = false
  }

  get #mayReopen(): boolean {
    const { maintenance } = this.#partition.replica
    if (this.#lacks === 'producerStates') return maintenance.repair.canRebuildProducerStates
    return this.#lacks === 'machineState' && !maintenance.needsRepair
  }

  /** Runs one round, and records the state of each voter that was asked in `peers`. */
  #patch(peers: Map<number, PeerState>): Promise<PatchResult> {
    const { nodeId, image, isAlive, patches } = this.#context
    const { topic, index, replica, highWatermark } = this.#partition
    const voters = members(replica.membership).map(brokerOf)
    const others = (topic.placements[index] ?? []).filter((broker) => broker !== nodeId)
    // Without compaction, a log has seen every transaction. One that lacks producer states cannot list the aborted ones
    // yet, and would take them for unknown and drop their records.
    const hasSeenAborts = !this.#partition.settings.isCompacted && replica.log.lacksProducerStates
    // The remaining brokers, and this one, can only have the batches in a replica that they have set aside.
    const remaining = this.#failedRounds < roundsOfPatience ? [] : [...image.brokers.keys()].filter(isAlive)
    const sources = [...new Set([...others, nodeId, ...remaining])].map(
      (broker): PatchSource =>
        async (request) => {
          const { patch, state } = await patches.fetch(broker, { topicId: topic.id, index, ...request })
          if (broker !== nodeId && voters.includes(broker)) peers.set(broker, state)
          return hasSeenAborts ? withoutOutcomes(patch, request) : patch
        },
    )
    // The commit may itself wait for the repair, if the followers need the damaged batches to catch up.
    const waitsForCommit = this.#failedRounds < roundsOfPatience - 1
    return replica.maintenance.repair.patch(sources, waitsForCommit ? highWatermark : Infinity)
  }

  #escalate({ isUnavailable, obstacle }: PatchResult, peers: ReadonlyMap<number, PeerState>): void {
    const { nodeId, space } = this.#context
    const { replica } = this.#partition
    const step = nextRepairStep({
      broker: nodeId,
      failedRounds: this.#failedRounds,
      isUnavailable,
      peers,
      isLeader: replica.role === 'leader',
      canBeSpared: this.#owner.canBeSpared((broker) => peers.get(broker) !== 'unavailable'),
      hasSpaceForCopy: space.allowance('optional') >= replica.log.sizeBytes,
    })
    if (step.type === 'copy') {
      this.#owner.replace(damageOf(replica.log))
      return
    }
    if (this.#failedRounds === roundsOfPatience) this.#reportWaiting(isUnavailable, obstacle)
    if (step.type === 'handOver') replica.handOver.leaveFor({ reason: 'damaged', intact: step.intact })
    else if (step.type === 'stepDown') replica.stepDown()
  }

  #reportRepaired(bytes: number): void {
    const partition = this.#partition.name
    const message = `${partition} is repaired: its damaged batches here were replaced by intact copies (${bytes} bytes). Check the disk`
    this.#context.onEvent({ level: 'info', event: 'partition.repaired', message, partition, bytes })
  }

  #reportWaiting(isUnavailable: boolean, obstacle: Faulted | null): void {
    const { name: partition, replica } = this.#partition
    const lack =
      replica.voters.length > 1
        ? 'no running broker has supplied them. Unless a stopped replica has them, see'
        : 'no other replica has them. See'
    const reason = isUnavailable
      ? `${lack} "Corrupt bytes" in docs/recovery.md`
      : (obstacle?.description ?? 'their segment cannot be replaced yet')
    const message = `the repair of ${partition} has to wait: ${damageOf(replica.log).description}, and ${reason}`
    this.#context.onEvent({ level: 'warn', event: 'partition.repair.waiting', message, partition })
  }
}

const listedRangesMax = 5

/** Returns a fault that names the damaged offsets of a log. */
export function damageOf({ damage, directory }: LogView): Faulted {
  const listed = damage
    .slice(0, listedRangesMax)
    .map(({ offset, endOffset }) => `${offset} to ${endOffset - 1}`)
  const more = damage.length > listed.length ? ' and others' : ''
  const subject = damage.length === 0 ? 'batches' : `offsets ${listed.join(', ')}${more}`
  return new Faulted('bytes', `${subject} in ${directory} are damaged`)
}

/**
 * Repairs replicas whose log is damaged, from the other replicas of the partition. The damaged files
 * are moved aside and kept. The quorum continues without the replica, which then joins it again with an empty
 * log:
 *
 *     damaged broker                                   leader of the partition
 *     closes the replica, moves its folder aside
 *     restore, lost ─────────────────────────────────► removes the replica from the voters, committed
 *     opens an empty replica ◄──────────────────────── answer
 *     restore, not lost ─────────────────────────────► adds it to the voters again when it has caught up
 *     reads in the log that it votes
 *
 * Until the voters are changed, the replica answers no message of the quorum: it has forgotten its votes and
 * acknowledgements, and must neither repeat nor contradict them. The other voters must be a majority without
 * it, so a partition of fewer than three replicas cannot be repaired this way, and its damaged replica stays
 * offline, unless its whole disk was replaced (continue-alone.ts).
 *
 * The removal takes precedence over a reassignment, which may be waiting for this very replica. The reassignment
 * then copies the log to it as to any new replica.
 */
import { Faulted, OutOfResources, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { Pauses } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { HostedTopics } from '../controller/hosted-topics.ts'
import type { Partition } from '../partitions/partition.ts'
import { keyOf } from '../partitions/partition-table.ts'
import type { AcceptedLosses } from '../storage/accepted-losses.ts'
import type { Inventory } from '../storage/inventory.ts'
import type { LostReplicas } from '../storage/lost-replicas.ts'
import { settledReplicas } from './continue-alone.ts'
import { RepairDesk, type RepairDeskOptions } from './repair-desk.ts'

export interface RepairsOptions extends RepairDeskOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly topics: Pick<HostedTopics, 'quarantine' | 'recreate'>
  readonly lostReplicas: Pick<LostReplicas, 'of' | 'clear'>
  readonly inventory: Pick<Inventory, 'isRejoining' | 'wasOnReplacedDisk'>
  readonly acceptedLosses: Pick<AcceptedLosses, 'advice'>
  readonly leaders: Pick<Leaders, 'leaderOf' | 'of'>
  readonly onEvent: (event: BrokerEvent) => void
}

const repairableReplicasMin = 3
/** The pause between attempts; an election takes about as long. */
const retryMs = 500
/**
 * How long the damaged leader of a partition waits for its successor. After that, clients wait for an
 * election.
 */
const transferMs = 1000
const transferPollMs = 10

export class Repairs {
  readonly #options: RepairsOptions
  /** Partitions whose replica here is being repaired. */
  readonly #underWay = new Set<string>()
  /** Those of them whose replica is rejoining its quorum, with the damage that it has reported meanwhile. */
  readonly #rejoining = new Map<string, Faulted | null>()
  readonly #desk: RepairDesk
  readonly #pauses: Pauses
  /** The leaderless replicas for which `#seekLeader` is running, so that each has only one such loop. */
  readonly #leaderless = new Set<Replica>()
  #isClosed = false

  constructor(options: RepairsOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
    this.#desk = new RepairDesk(options)
  }

  /**
   * Begins to repair a replica whose log is damaged. Returns false when the partition has too few replicas
   * for that.
   */
  repair(topic: Topic, index: number, fault: Faulted): boolean {
    const key = keyOf(topic.id, index)
    const { inventory, lostReplicas } = this.#options
    // A stop while the empty replica is created leaves it marked as damaged, but no longer as replaced.
    const wasInterrupted = lostReplicas.of(key) === 'damaged' && inventory.isRejoining(key)
    const replicasMin = inventory.wasOnReplacedDisk(key) || wasInterrupted ? 2 : repairableReplicasMin
    if ((topic.placements[index]?.length ?? 0) < replicasMin) return false
    if (this.#rejoining.has(key)) this.#rejoining.set(key, fault)
    else this.#begin(topic, index, () => this.#repair(topic, index, fault))
    return true
  }

  /**
   * Brings a replica back into its quorum when it should vote and does not. May be called when nothing has
   * changed.
   */
  reconcile(partition: Partition): void {
    const { topic, index, replica } = partition
    if (this.#isMissing(topic, index, replica) || this.#wasAddedBack(topic, index, replica))
      this.#begin(topic, index, () => this.#rejoin(topic, index, replica))
    else if (replica.leaderId < 0) void this.#seekLeader(partition)
  }

  /**
   * A replacement that has copied only the beginning of the log finds itself among the voters of that time. If
   * the leader changes then, the new one does not know of it. Nor does a leader know of a replica that a
   * reassignment removed while it was offline, if another one then kept it in place. The request changes nothing
   * for a real voter.
   */
  async #seekLeader(partition: Partition): Promise<void> {
    const { topic, index, replica } = partition
    const { nodeId, inventory, leaders } = this.#options
    const isReplacement = inventory.isRejoining(keyOf(topic.id, index))
    if (this.#leaderless.has(replica) || (!isReplacement && replica.voters.length < 2)) return
    this.#leaderless.add(replica)
    for (;;) {
      await this.#pauses.wait(retryMs)
      if (this.#isClosed || partition.isClosed || replica.fault !== null || replica.leaderId >= 0) break
      const isLeftOut = leaders.of(topic.id, index)?.isr.includes(nodeId) === false
      if (isReplacement || isLeftOut) await this.#request(topic, index, false)
    }
    this.#leaderless.delete(replica)
  }

  /**
   * A reassignment takes precedence over adding a repaired replica: it says which replicas vote. When it has
   * finished the repair continues, also on a replica that receives nothing from its leader.
   */
  replicasMoved(topic: Topic, index: number): void {
    if (topic.reassignments.has(index)) this.#desk.cancelAdding(topic, index)
    const partition = this.#options.partitions.get(topic.id, index)
    if (partition !== undefined) this.reconcile(partition)
  }

  isUnderWay(topicId: string, index: number): boolean {
    return this.#underWay.has(keyOf(topicId, index))
  }

  close(): void {
    this.#isClosed = true
    this.#pauses.close()
  }

  #begin(topic: Topic, index: number, act: () => Promise<void>): void {
    const key = keyOf(topic.id, index)
    if (this.#isClosed || this.#underWay.has(key)) return
    this.#underWay.add(key)
    void this.#carryOut(topic, index, act).then(() => {
      this.#underWay.delete(key)
      // The replica may have left the voters again, or may not have joined them.
      const partition = this.#options.partitions.get(topic.id, index)
      if (partition !== undefined) this.reconcile(partition)
    })
  }

  /** A disk that fails during the repair leaves the replica offline; the next start continues. */
  async #carryOut(topic: Topic, index: number, act: () => Promise<void>): Promise<void> {
    try {
      await act()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      const partition = `${topic.name}-${index}`
      this.#options.onEvent({
        level: 'error',
        event: 'partition.repair.failed',
        message: `${partition} stays offline here until this broker is restarted, because its repair failed: ${error.message}`,
        partition,
      })
    }
  }

  async #repair(topic: Topic, index: number, fault: Faulted): Promise<void> {
    const { topics, partitions, inventory, acceptedLosses, onEvent } = this.#options
    const partition = `${topic.name}-${index}`
    await this.#transferLeadership(topic, index)
    const path = await this.#retryOnShortage(topic, index, () => topics.quarantine(topic, index))
    if (path === undefined) return
    const isDiskReplaced = inventory.wasOnReplacedDisk(keyOf(topic.id, index))
    onEvent({
      // The event disk.replaced covers all replicas, so each one needs no error of its own.
      level: isDiskReplaced ? 'debug' : 'error',
      event: 'partition.quarantined',
      message:
        `${partition} is damaged or incomplete here, and does not vote until it is restored from a majority of ` +
        `its other replicas; any remaining files are kept in ${path}: ${fault.description}. ` +
        `Without such a majority the partition has no leader. ${acceptedLosses.advice(keyOf(topic.id, index))}, ` +
        'but only if that majority cannot return',
      partition,
      path,
    })
    for (;;) {
      if (this.#isClosed || !this.#isPlaced(topic, index)) return
      // The partition has moved away and back, and the new replica is intact.
      if (partitions.get(topic.id, index) !== undefined) return
      if (await this.#request(topic, index, true)) break
      if (isDiskReplaced) await this.#releaseOtherHalf(topic, index)
      await this.#pauses.wait(retryMs)
    }
    await this.#retryOnShortage(topic, index, () => topics.recreate(topic, index))
  }

  /**
   * Repeats a step while the disk is full or no descriptor is free. Resolves with undefined when the replica is no
   * longer wanted here.
   */
  async #retryOnShortage<T>(topic: Topic, index: number, step: () => Promise<T>): Promise<T | undefined> {
    const partition = `${topic.name}-${index}`
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await step()
      } catch (error) {
        if (!(error instanceof OutOfResources)) throw error
        const message = `${partition} is offline here; its repair continues when disk space and file descriptors are free: ${error.message}`
        if (isFirst)
          this.#options.onEvent({ level: 'warn', event: 'partition.repair.waiting', message, partition })
      }
      await this.#pauses.wait(retryMs)
      if (this.#isClosed || !this.#isPlaced(topic, index)) return undefined
    }
  }

  async #rejoin(topic: Topic, index: number, opened: Replica): Promise<void> {
    const key = keyOf(topic.id, index)
    this.#rejoining.set(key, null)
    let fault: Faulted | null
    try {
      await this.#untilVoter(topic, index, opened)
    } finally {
      fault = this.#rejoining.get(key) ?? null
      this.#rejoining.delete(key)
    }
    if (fault !== null && !this.#isClosed && this.#isPlaced(topic, index))
      await this.#repair(topic, index, fault)
  }

  /** Ends when the log itself says that this replica votes, or when the replica is damaged. */
  async #untilVoter(topic: Topic, index: number, opened: Replica): Promise<void> {
    const { partitions, lostReplicas, onEvent } = this.#options
    const key = keyOf(topic.id, index)
    let isRepair = this.#wasAddedBack(topic, index, opened)
    for (;;) {
      await this.#pauses.wait(retryMs)
      if (this.#rejoining.get(key) !== null) return
      const replica = partitions.get(topic.id, index)?.replica
      if (this.#isClosed || replica === undefined || replica.fault !== null) return
      // The new log contains the voters, so that the replica needs no other sign of its loss after a restart.
      if (replica.voters.length > 0) lostReplicas.clear(key)
      if (!this.#isMissing(topic, index, replica)) break
      isRepair = (await this.#request(topic, index, false)) || isRepair
    }
    // Otherwise this was a new replica of a reassignment, which the leader had added already.
    if (!isRepair) return
    const partition = `${topic.name}-${index}`
    onEvent({
      level: 'info',
      event: 'partition.repaired',
      message: `${partition} is repaired: its replica here has the whole log and votes again`,
      partition,
    })
  }

  /** Resolves with whether the leader of the partition agreed. */
  async #request(topic: Topic, index: number, isLost: boolean): Promise<boolean> {
    const { nodeId, leaders, calls } = this.#options
    const leader = leaders.leaderOf(topic.id, index)
    if (leader === undefined || leader === nodeId) return false
    try {
      await calls.call(leader, peerCalls.restore, { topicId: topic.id, index, isLost })
      return true
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return false
    }
  }

  async #releaseOtherHalf(topic: Topic, index: number): Promise<void> {
    const { nodeId, calls } = this.#options
    const [other, ...more] = settledReplicas(topic, index).filter((id) => id !== nodeId)
    if (other === undefined || more.length > 0) return
    await calls.call(other, peerCalls.continueAlone, { topicId: topic.id, index }).catch((error: unknown) => {
      if (!(error instanceof Refused)) throw error
    })
  }

  #isPlaced({ id }: Topic, index: number): boolean {
    const { image, nodeId } = this.#options
    return image.topics.byId(id)?.placements[index]?.includes(nodeId) === true
  }

  /** Whether the replica should vote and does not, while no reassignment is about to change that. */
  #isMissing(topic: Topic, index: number, { voters, isUnnamed }: Replica): boolean {
    return (
      (!voters.includes(this.#options.nodeId) || isUnnamed === true) &&
      this.#isPlaced(topic, index) &&
      !topic.reassignments.has(index)
    )
  }

  /** Whether a reassignment has made the replacement of a lost replica a voter, so that no request is needed. */
  #wasAddedBack(topic: Topic, index: number, { voters }: Replica): boolean {
    const { nodeId, lostReplicas } = this.#options
    return (
      lostReplicas.of(keyOf(topic.id, index)) === 'new' &&
      voters.includes(nodeId) &&
      !topic.reassignments.has(index)
    )
  }

  async #transferLeadership(topic: Topic, index: number): Promise<void> {
    const { nodeId, partitions, clock } = this.#options
    const replica = partitions.get(topic.id, index)?.replica
    const [to] = replica?.inSync.filter((id) => id !== nodeId) ?? []
    if (replica?.isReady !== true || replica.fault !== null || to === undefined) return
    replica.transferLeadership(to)
    const endMs = clock.monotonic() + transferMs
    while (replica.isReady && clock.monotonic() < endMs) await this.#pauses.wait(transferPollMs)
  }
}

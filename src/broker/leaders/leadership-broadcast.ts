/**
 * Publishes to all other brokers which partitions this one leads: a partition as soon as its leader is ready
 * or its in-sync replicas change, and all of them to a broker that has just connected. An entry is kept for
 * each broker until that broker has taken it, one entry a partition, so that the memory is bounded.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Clock, Timer } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { haveSameMembers } from '../../raft/membership.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { Leaders, PartitionLeader } from '../cluster/leaders.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import { keyOf } from '../partitions/partition-table.ts'

export interface LeadershipBroadcastOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly leaders: Leaders
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly peers: Pick<ClusterPeers, 'isAlive'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** The leadership of one partition in one epoch, as it is published. */
interface Entry {
  readonly topicId: string
  readonly index: number
  readonly epoch: number
  /** Empty: this broker led in that epoch, and has stepped down. */
  readonly isr: readonly number[]
}

/**
 * In the entry of an offline replica, which may not know the epoch that it led in before its restart. Earlier releases
 * ignore the entry as outdated.
 */
const anyEpoch = -1

/** How often the in-sync replicas are compared with what was published. */
export const sweepMs = 1000
/**
 * The followers of a new leader come into sync one after the other within a second. Their partition is
 * compared this often, so many times.
 */
const newLeaderSweepMs = 50
const newLeaderSweeps = 20
const entriesPerRequestMax = 5000

export class LeadershipBroadcast {
  readonly #options: LeadershipBroadcastOptions
  /** By partition: what was published last. */
  readonly #published = new Map<string, Entry>()
  /** By broker, then by partition: what is still to be sent. */
  readonly #pending = new Map<number, Map<string, Entry>>()
  /** Brokers with a request under way. */
  readonly #sending = new Set<number>()
  /** New leaders whose followers are not all in sync, with the sweeps that are left to them. */
  readonly #newLeaders = new Map<Partition, number>()
  #timer: Timer | null = null
  #newLeadersTimer: Timer | null = null
  #reportedCounts = '0 of 0'
  #isSendScheduled = false
  #isClosed = false

  constructor(options: LeadershipBroadcastOptions) {
    this.#options = options
    options.calls.serve(peerCalls.leaders, ({ partitions }, from) => {
      for (const entry of partitions) this.#receive(entry, from)
    })
  }

  /** Names all other brokers of the cluster. */
  setPeers(ids: readonly number[]): void {
    for (const id of this.#pending.keys()) if (!ids.includes(id)) this.#pending.delete(id)
    for (const id of ids) if (!this.#pending.has(id)) this.#pending.set(id, new Map(this.#led()))
    this.#scheduleSweep()
    this.#scheduleSend()
  }

  /** Sends everything again, because the broker may have restarted since it took it. */
  peerConnected(id: number): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    for (const [key, entry] of this.#led()) pending.set(key, entry)
    this.#scheduleSend()
  }

  /**
   * Runs after every turn in which a replica has changed, so it returns early when the leader is the
   * published one.
   */
  partitionChanged(partition: Partition): void {
    const { replica, topic, index } = partition
    if (replica.isReady && partition.publishedEpoch === replica.epoch) return
    const published = this.#published.get(keyOf(topic.id, index))
    if (replica.isReady) {
      if (published?.epoch === replica.epoch) return
      if (replica.inSync.length < replica.voters.length && !this.#newLeaders.has(partition)) {
        this.#newLeaders.set(partition, newLeaderSweeps)
        this.#scheduleNewLeadersSweep()
      }
      if (!this.#awaitsFollowers(partition)) this.#publish(partition, replica.epoch)
    } else if (published !== undefined && published.isr.length > 0 && replica.role !== 'leader') {
      // The leader has lost its majority. Other brokers must stop sending clients here, which would send them
      // back.
      this.#publish(partition, published.epoch)
    }
  }

  /** An only replica has no successor, so other brokers would go on naming this one as the leader. */
  partitionOffline(topicId: string, index: number): void {
    const entry = { topicId, index, epoch: anyEpoch, isr: [] }
    this.#enqueue(entry)
    this.#receive(entry, this.#options.nodeId)
  }

  /** Clients may have been told of a leader that only this replica has heard of, and the epoch must not go back. */
  partitionClosing({ topic, index, replica: { leaderId, epoch } }: Partition): void {
    const { leaders } = this.#options
    if (leaderId >= 0 && epoch > (leaders.of(topic.id, index)?.epoch ?? -1))
      leaders.update(topic.id, index, { leaderId, epoch, isr: [leaderId] })
  }

  /** The partition has no replica here any more. */
  forget(topicId: string, index: number): void {
    this.#published.delete(keyOf(topicId, index))
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#newLeadersTimer?.cancel()
  }

  /**
   * The first leader of a new partition is published when all replicas on running brokers are in sync, or after the
   * last sweep. CreateTopics waits for that, so a new topic never looks under-replicated.
   */
  #awaitsFollowers(partition: Partition): boolean {
    const { epoch, voters, inSync } = partition.replica
    if (epoch !== 1 || partition.publishedEpoch === epoch || (this.#newLeaders.get(partition) ?? 0) === 0)
      return false
    return voters.some((id) => !inSync.includes(id) && this.#options.peers.isAlive(id))
  }

  #receive(entry: Entry, from: number): void {
    const { leaders } = this.#options
    const { topicId, index } = entry
    const known = leaders.of(topicId, index)
    if (entry.epoch !== anyEpoch) leaders.update(topicId, index, leaderIn(from, entry))
    else if (known?.leaderId === from) leaders.update(topicId, index, { ...known, leaderId: -1, isr: [] })
  }

  /** The published entries that still hold: another broker may lead by now what this one led. */
  #led(): [string, Entry][] {
    const { leaders, nodeId } = this.#options
    return [...this.#published].filter(
      ([, { topicId, index, epoch }]) => epoch === anyEpoch || leaders.leaderOf(topicId, index) === nodeId,
    )
  }

  #publish(partition: Partition, epoch: number): void {
    const { leaders, nodeId } = this.#options
    const { topic, index, replica } = partition
    partition.publishedEpoch = epoch
    const entry = { topicId: topic.id, index, epoch, isr: [...replica.inSync] }
    this.#enqueue(entry)
    leaders.update(topic.id, index, leaderIn(nodeId, entry))
  }

  #enqueue(entry: Entry): void {
    const key = keyOf(entry.topicId, entry.index)
    this.#published.set(key, entry)
    for (const pending of this.#pending.values()) pending.set(key, entry)
    this.#scheduleSend()
  }

  /** Sends at the end of the turn, so that all partitions that change in one turn share a request. */
  #scheduleSend(): void {
    if (this.#isSendScheduled || this.#pending.size === 0) return
    this.#isSendScheduled = true
    this.#options.clock.soon(() => {
      this.#isSendScheduled = false
      for (const id of this.#pending.keys()) void this.#send(id)
    })
  }

  async #send(id: number): Promise<void> {
    const { peers, calls } = this.#options
    if (this.#sending.has(id)) return
    this.#sending.add(id)
    try {
      for (;;) {
        const pending = this.#pending.get(id)
        if (this.#isClosed || pending === undefined || pending.size === 0 || !peers.isAlive(id)) return
        const sent = [...pending].slice(0, entriesPerRequestMax)
        await calls.call(id, peerCalls.leaders, { partitions: sent.map(([, entry]) => entry) })
        for (const [key, entry] of sent) if (pending.get(key) === entry) pending.delete(key)
      }
    } catch (error) {
      // What is pending is sent when the broker connects again, or with the next sweep.
      if (!(error instanceof Refused)) throw error
    } finally {
      this.#sending.delete(id)
    }
  }

  #scheduleSweep(): void {
    if (this.#timer !== null || this.#isClosed || this.#pending.size === 0) return
    this.#timer = this.#options.clock.setTimer(sweepMs, () => {
      this.#timer = null
      for (const partition of this.#options.partitions.all()) this.#publishIfChanged(partition)
      this.#reportCounts()
      this.#scheduleSend()
      this.#scheduleSweep()
    })
  }

  #scheduleNewLeadersSweep(): void {
    if (this.#newLeadersTimer !== null || this.#isClosed || this.#newLeaders.size === 0) return
    this.#newLeadersTimer = this.#options.clock.setTimer(newLeaderSweepMs, () => {
      this.#newLeadersTimer = null
      for (const [partition, sweepsLeft] of this.#newLeaders) {
        const { replica } = partition
        this.#publishIfChanged(partition)
        const isOver = sweepsLeft === 0 || !replica.isReady || replica.inSync.length === replica.voters.length
        if (isOver) this.#newLeaders.delete(partition)
        else this.#newLeaders.set(partition, sweepsLeft - 1)
      }
      this.#scheduleSend()
      this.#scheduleNewLeadersSweep()
    })
  }

  #publishIfChanged(partition: Partition): void {
    const { replica, topic, index } = partition
    if (!replica.isReady || replica.isSingleVoter || this.#awaitsFollowers(partition)) return
    const published = this.#published.get(keyOf(topic.id, index))
    const isPublished = published?.epoch === replica.epoch && haveSameMembers(published.isr, replica.inSync)
    if (!isPublished) this.#publish(partition, replica.epoch)
  }

  /** One event covers all changes since the last sweep, because an election may move thousands of leaders. */
  #reportCounts(): void {
    const partitions = [...this.#options.partitions.all()]
    const led = partitions.filter(({ replica }) => replica.isReady).length
    const counts = `${led} of ${partitions.length}`
    if (counts === this.#reportedCounts) return
    this.#reportedCounts = counts
    this.#options.onEvent({
      level: 'info',
      event: 'partitions.led',
      message: `this broker leads ${counts} partitions that it holds`,
      led,
      held: partitions.length,
    })
  }
}

function leaderIn(leaderId: number, { epoch, isr }: Pick<Entry, 'epoch' | 'isr'>): PartitionLeader {
  return { leaderId: isr.length === 0 ? -1 : leaderId, epoch, isr }
}

/**
 * Tells all other brokers which partitions this broker leads. A partition is published as soon as its leader serves
 * clients or its in-sync replicas change. A broker that has just connected is sent all partitions. At most one update
 * per partition is pending for each broker, which bounds the memory.
 *
 * A failover changes partitions one by one, and a request per change to every broker would flood a large cluster.
 * Requests are therefore rate-limited after an initial burst, and pending changes are batched into the next request.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock, Timer } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { haveSameMembers } from '../../raft/membership.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { Leaders, PartitionLeader } from '../cluster/leaders.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import { keyOf } from '../partitions/partition-table.ts'
import type { PartitionListener } from '../replicas/runner-context.ts'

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
  /** The in-sync replicas; empty if this broker led in that epoch and has stepped down. */
  readonly isr: readonly number[]
}

/** A wildcard epoch, published for an offline replica, which may not know the epoch that it led in before its restart. */
const anyEpoch = -1

/** How often the in-sync replicas are compared with what was published. */
export const sweepMs = 1000
/**
 * The in-sync replicas of a new leader are compared more often at first, because its followers come into sync one by
 * one within a second.
 */
const newLeaderSweepMs = 50
const newLeaderSweeps = 20
const entriesPerRequestMax = 5000
/** Each request advances `#paidUntilMs` by this time, which makes the steady rate 250 requests a second. */
const requestCostMs = 4
/** Requests wait while `#paidUntilMs` is further ahead of the clock than this, which allows a burst of 250. */
const burstMs = 1000

export class LeadershipBroadcast implements PartitionListener {
  readonly #options: LeadershipBroadcastOptions
  readonly #scope: TaskScope
  /** By partition: what was published last. */
  readonly #published = new Map<string, Entry>()
  /** By broker, then by partition: what is still to be sent. */
  readonly #pending = new Map<number, Map<string, Entry>>()
  /** Brokers with a request under way. */
  readonly #sending = new Set<number>()
  /** Newly led partitions whose followers are not all in sync, each with its remaining number of fast sweeps. */
  readonly #newLeaders = new Map<Partition, number>()
  #timer: Timer | null = null
  #newLeadersTimer: Timer | null = null
  #reportedCounts = '0 of 0'
  #isSendScheduled = false
  /** When the requests so far would have been sent at the steady rate; monotonic. */
  #paidUntilMs = -Infinity

  constructor(options: LeadershipBroadcastOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    options.calls.serve(peerCalls.leaders, ({ partitions }, from) => {
      for (const entry of partitions) this.#receive(entry, from)
    })
  }

  /** Sets the brokers to publish to: all others in the cluster. */
  setPeers(ids: readonly number[]): void {
    const wanted = new Set(ids)
    for (const id of this.#pending.keys()) if (!wanted.has(id)) this.#pending.delete(id)
    for (const id of ids) if (!this.#pending.has(id)) this.#pending.set(id, new Map(this.#led()))
    this.#scheduleSweep()
    this.#scheduleSend()
  }

  /** Sends all entries again to a broker that has connected, because it may have restarted and lost them. */
  peerConnected(id: number): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    for (const [key, entry] of this.#led()) pending.set(key, entry)
    this.#scheduleSend()
  }

  /** Tells the other brokers if this broker has gained or lost the leadership of `partition`. */
  partitionChanged(partition: Partition): void {
    const { replica } = partition
    if (replica.isServing && partition.publishedEpoch === replica.epoch) return
    // `#published` is keyed by replica name, which identifies the partition.
    const published = this.#published.get(replica.name)
    if (replica.isServing) {
      if (published?.epoch === replica.epoch) return
      if (replica.inSync.length < replica.voters.length && !this.#newLeaders.has(partition)) {
        this.#newLeaders.set(partition, newLeaderSweeps)
        this.#scheduleNewLeadersSweep()
      }
      if (!this.#awaitsFollowers(partition)) this.#publish(partition, replica.epoch)
    } else if (published !== undefined && published.isr.length > 0 && replica.role !== 'leader') {
      // The leader has lost its majority. Publish that, or other brokers would keep sending clients here, only to be
      // sent back.
      this.#publish(partition, published.epoch)
    }
  }

  /** Publishes that this broker no longer leads. A partition with one replica has no successor that would do so. */
  partitionOffline(topicId: string, index: number): void {
    const entry = { topicId, index, epoch: anyEpoch, isr: [] }
    this.#enqueue(entry)
    this.#receive(entry, this.#options.nodeId)
  }

  /**
   * Saves the leader that this replica knows in the table. Clients may have been told of it, and the epoch that they
   * see must not go back.
   */
  partitionClosing({ topic, index, replica: { lastLeaderId: leaderId, epoch } }: Partition): void {
    const { leaders } = this.#options
    if (leaderId >= 0 && epoch > (leaders.of(topic.id, index)?.epoch ?? -1))
      leaders.update(topic.id, index, { leaderId, epoch, isr: [leaderId] })
  }

  /** Forgets the entry of a partition that no longer has a replica here. */
  partitionClosed(topicId: string, index: number): void {
    const key = keyOf(topicId, index)
    this.#published.delete(key)
    // The entries of deleted topics would otherwise pile up for a broker that is offline.
    if (this.#options.leaders.isDeleted(topicId))
      for (const pending of this.#pending.values()) pending.delete(key)
  }

  close(): void {
    this.#scope.cancel()
  }

  /**
   * Whether to delay publishing a new partition's first leader: until all replicas on running brokers are in sync, or
   * the fast sweeps end. CreateTopics waits for the leader, so a new topic does not look under-replicated.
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

  /** Returns the published entries, except for partitions that this broker no longer leads. */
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

  /** Sends at the end of the turn at the earliest, so that all partitions that change in one turn share a request. */
  #scheduleSend(): void {
    if (this.#isSendScheduled || this.#pending.size === 0) return
    this.#isSendScheduled = true
    const { clock } = this.#options
    const delayMs = this.#paidUntilMs - burstMs - clock.monotonic()
    if (delayMs > 0) this.#scope.setTimer(delayMs, () => this.#sendAll())
    else clock.soon(() => this.#sendAll())
  }

  #sendAll(): void {
    const { clock, peers } = this.#options
    this.#isSendScheduled = false
    if (this.#scope.isCancelled) return
    for (const [id, pending] of this.#pending) {
      if (pending.size === 0 || this.#sending.has(id) || !peers.isAlive(id)) continue
      this.#paidUntilMs = Math.max(this.#paidUntilMs, clock.monotonic()) + requestCostMs
      void this.#send(id, pending)
    }
  }

  async #send(id: number, pending: Map<string, Entry>): Promise<void> {
    const sent = [...pending].slice(0, entriesPerRequestMax)
    this.#sending.add(id)
    try {
      await this.#options.calls.call(id, peerCalls.leaders, { partitions: sent.map(([, entry]) => entry) })
      for (const [key, entry] of sent) if (pending.get(key) === entry) pending.delete(key)
      if (pending.size > 0) this.#scheduleSend()
    } catch (error) {
      // What is pending is sent when the broker connects again, or with the next sweep.
      if (!(error instanceof Refused)) throw error
    } finally {
      this.#sending.delete(id)
    }
  }

  #scheduleSweep(): void {
    if (this.#timer !== null || this.#pending.size === 0) return
    this.#timer = this.#scope.setTimer(sweepMs, () => {
      this.#timer = null
      for (const partition of this.#options.partitions.all()) {
        this.#publishIfChanged(partition)
        if (partition.replica.isReady) this.#outrankLostLeader(partition)
      }
      this.#reportCounts()
      this.#scheduleSend()
      this.#scheduleSweep()
    })
  }

  #scheduleNewLeadersSweep(): void {
    if (this.#newLeadersTimer !== null || this.#newLeaders.size === 0) return
    this.#newLeadersTimer = this.#scope.setTimer(newLeaderSweepMs, () => {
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
    if (!replica.isServing || replica.isSingleVoter || this.#awaitsFollowers(partition)) return
    const published = this.#published.get(keyOf(topic.id, index))
    const isPublished = published?.epoch === replica.epoch && haveSameMembers(published.isr, replica.inSync)
    if (!isPublished) this.#publish(partition, replica.epoch)
  }

  /**
   * After a restore, a second history may have had a leader in this epoch or a later one. Once that has gone, brokers and
   * clients would ignore this leader forever, so it takes a higher epoch. A leader that is merely deposed is not confirmed.
   */
  #outrankLostLeader({ replica, topic, index }: Partition): void {
    const known = this.#options.leaders.of(topic.id, index)
    if (known === undefined || known.epoch < replica.epoch) return
    if (topic.placements[index]?.includes(known.leaderId) === true) return
    replica.confirmLeadership().then(
      () => replica.raiseEpoch(known.epoch),
      (error: unknown) => {
        if (!(error instanceof Refused)) throw error
      },
    )
  }

  /** Reports how many partitions this broker leads, at most once a sweep: an election may move thousands of them. */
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

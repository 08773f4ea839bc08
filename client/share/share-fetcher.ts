/** Runs the share sessions of a consumer: decides which broker gets which request next, and backs off after errors. */
import { asKafkaError, BrokerRefused, ClientClosed, type KafkaError } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import { ScheduledTask } from '../base/scheduled-task.ts'
import { isSecurityFailure } from '../base/security-errors.ts'
import type { PartitionId } from '../consumer/member-session.ts'
import { type NamedPartition, partitionKey } from '../consumer/topic-names.ts'
import { planFetches, restMsOf } from './fetch-plan.ts'
import { HeldLocks } from './held-locks.ts'
import type { RecordLock } from './record-lock.ts'
import { type SessionContext, type SessionListener, ShareSession } from './share-session.ts'

export interface ShareFetcherListener {
  /** The number of records that the handlers can take now. */
  demand(): number
  acquired(locks: readonly RecordLock[]): void
  queueFound(topic: string): void
  decided(lock: RecordLock): void
  settled(lock: RecordLock, error: KafkaError | null): void
  /** Trying again would not help. */
  failed(error: KafkaError): void
}

interface Backoff {
  readonly failures: number
  /** Monotonic milliseconds. */
  readonly since: number
  readonly until: number
}

const expiryCheckMs = 100
/** How often the consumer asks for the leaders while leases await one, or may have got a different one. */
const leaderCheckMs = 250

const claimKey = (partition: PartitionId): string => `claim ${partitionKey(partition)}`

const finalCodes = new Set<string>([
  'GROUP_AUTHORIZATION_FAILED',
  'TOPIC_AUTHORIZATION_FAILED',
  'UNSUPPORTED_VERSION',
  'INVALID_REQUEST',
])

export class ShareFetcher implements SessionListener {
  readonly unclaimed = new HeldLocks(this)
  readonly #context: SessionContext
  readonly #listener: ShareFetcherListener
  readonly #task: ScheduledTask
  /** By node id. The session that has fetched last comes last. */
  readonly #sessions = new Map<number, ShareSession>()
  #assignment: ReadonlyMap<string, NamedPartition> = new Map()
  /** By node id, partition key or `claimKey`; 'metadata' for the lookup of leaders. */
  readonly #backoffs = new Map<number | string, Backoff>()
  /** When each session has last begun a fetch, in monotonic ms. */
  readonly #fetchedAt = new WeakMap<ShareSession, number>()
  #isRefreshing = false
  /** When the leaders of leases may be looked up again, in monotonic ms. */
  #leaderCheckAt = 0
  #onStopped: (() => void) | null = null
  #onClosed: (() => void) | null = null

  constructor(context: SessionContext, listener: ShareFetcherListener) {
    this.#context = context
    this.#listener = listener
    const { clock, scope } = context.cluster
    this.#task = new ScheduledTask(clock, scope, () => this.#run())
    scope.onCancel((reason) => this.unclaimed.lose(reason))
  }

  get assignment(): Iterable<NamedPartition> {
    return this.#assignment.values()
  }

  /** Records of partitions that are no longer assigned stay locked until their handlers have finished. */
  assign(partitions: readonly NamedPartition[]): void {
    const before = this.#assignment
    this.#assignment = new Map(partitions.map((partition) => [partitionKey(partition), partition]))
    for (const key of before.keys()) if (!this.#assignment.has(key)) this.#backoffs.delete(key)
    this.wake()
  }

  wake(): void {
    this.#task.runSoon()
  }

  /** Starts no more fetches, and resolves when those in flight have ended. */
  stopFetching(): Promise<void> {
    this.assign([])
    return new Promise((resolve) => {
      this.#onStopped = resolve
    })
  }

  /** Sends the remaining acknowledgements and closes all sessions. */
  close(): Promise<void> {
    this.assign([])
    return new Promise((resolve) => {
      this.#onClosed = resolve
    })
  }

  acknowledgementsPending(): void {
    this.wake()
  }

  acquired(locks: readonly RecordLock[]): void {
    this.#listener.acquired(locks)
  }

  queueFound(topic: string): void {
    this.#listener.queueFound(topic)
  }

  decided(lock: RecordLock): void {
    this.#listener.decided(lock)
  }

  settled(lock: RecordLock, error: KafkaError | null): void {
    this.#listener.settled(lock, error)
  }

  sessionChanged({ nodeId, isOpen }: ShareSession, error: KafkaError | null): void {
    if (error !== null) this.#backOff(nodeId, `share session with broker ${nodeId}`, error)
    else if (isOpen) this.#backoffs.delete(nodeId)
    this.wake()
  }

  partitionFetched(partition: NamedPartition, error: KafkaError | null): void {
    const key = partitionKey(partition)
    if (error === null) this.#backoffs.delete(key)
    else this.#backOff(key, `share consumer of ${partitionName(partition)}`, error)
  }

  leasesChanged(partition: PartitionId, error: KafkaError | null): void {
    if (error === null) this.#backoffs.delete(claimKey(partition))
    else this.#backOff(claimKey(partition), `leases of group ${this.#context.settings.groupId}`, error)
  }

  #run(): void {
    const { cluster, settings } = this.#context
    const now = cluster.clock.monotonic()
    const claims = this.#claimsByLeader(now)
    // Closing a session would end the unclaimed leases that its broker has.
    const mayRetire = this.unclaimed.partitions.length === 0
    const { byLeader, isComplete } = this.#partitionsByLeader(now)
    for (const nodeId of [...byLeader.keys(), ...claims.keys()]) {
      if (!this.#sessions.has(nodeId))
        this.#sessions.set(nodeId, new ShareSession(nodeId, this.#context, this))
    }
    const candidates: ShareSession[] = []
    let reserved = 0
    for (const session of this.#sessions.values()) {
      session.locks.expire(now)
      if (session.reserved.until > now) reserved += session.reserved.records
      if (this.#onClosed !== null && mayRetire && !session.isConnected) this.#sessions.delete(session.nodeId)
      if (session.isBusy) continue
      const partitions = byLeader.get(session.nodeId)
      if (this.#maintain(session, partitions, claims.get(session.nodeId), now)) continue
      if (partitions !== undefined) candidates.push(session)
      else if (mayRetire && (this.#onClosed !== null || (isComplete && !session.locks.hasUndecided)))
        this.#retire(session)
    }
    const demand = {
      wanted: this.#listener.demand(),
      reserved,
      brokers: byLeader.size,
      hasBacklog: [...byLeader.keys()].some((nodeId) => this.#sessions.get(nodeId)?.isDrained === false),
      fetchWaitMs: settings.fetchWaitMs,
    }
    const dueAt = (session: ShareSession): number =>
      session.isDrained ? (this.#fetchedAt.get(session) ?? -Infinity) + restMsOf(demand) : now
    const due = candidates.filter((session) => dueAt(session) <= now)
    const restsEnd = demand.wanted > reserved ? candidates.map(dueAt) : []
    const plans = planFetches(
      due.map(({ isDrained, locks }) => ({ isDrained, patienceMs: locks.patienceMs(now) })),
      demand,
    )
    due.forEach((session, i) => {
      const [plan, partitions] = [plans[i], byLeader.get(session.nodeId)]
      if (plan !== undefined && partitions !== undefined) {
        this.#sessions.delete(session.nodeId)
        this.#sessions.set(session.nodeId, session)
        this.#fetchedAt.set(session, now)
        session.fetch(partitions, plan)
      } else if (session.locks.hasPending) session.acknowledge()
    })
    if (reserved === 0) this.#onStopped?.()
    if (this.#sessions.size === 0 && mayRetire) this.#onClosed?.()
    this.#task.runAt(this.#nextRunAt(now, restsEnd))
  }

  /** Starts the work that must precede a fetch. Returns false if none is needed. */
  #maintain(
    session: ShareSession,
    partitions: ReadonlyMap<string, unknown> | undefined,
    claims: readonly PartitionId[] | undefined,
    now: number,
  ): boolean {
    const { locks, nodeId } = session
    if (!session.isOpen) {
      if (partitions === undefined && claims === undefined) return false
      if (this.#isBackingOff(nodeId, now)) return true
      if (!session.isConnected) session.connect()
      else if (claims !== undefined) session.claim(claims)
      return session.isBusy
    }
    const renewals = locks.takeRenewals(now)
    if (renewals.length > 0) session.renew(renewals)
    else if (claims !== undefined) session.claim(claims)
    // A fetch would add the partitions of its acknowledgements to the session, and may wait before it confirms them.
    else if (
      locks.hasPending &&
      (partitions === undefined || session.isDrained || !locks.hasPendingOnlyIn(partitions))
    )
      session.acknowledge()
    return session.isBusy
  }

  #retire(session: ShareSession): void {
    if (session.isOpen) session.close()
    else this.#sessions.delete(session.nodeId)
  }

  #nextRunAt(now: number, restsEnd: readonly number[]): number {
    const times = [...this.#backoffs.values()].map(({ until }) => until).concat(restsEnd)
    // A renewal that is due waits for a request in flight or a claim, and its lock may expire meanwhile.
    const checkAt = (locks: HeldLocks): number => (locks.checkAt > now ? locks.checkAt : now + expiryCheckMs)
    times.push(this.#leaderCheckAt, checkAt(this.unclaimed))
    for (const { locks, reserved, overdueAt } of this.#sessions.values())
      times.push(checkAt(locks), reserved.until, overdueAt)
    return times.reduce((earliest, time) => (time > now ? Math.min(earliest, time) : earliest), Infinity)
  }

  /** Takes the leases from brokers that no longer lead, and returns those that can be claimed now. */
  #claimsByLeader(now: number): Map<number, PartitionId[]> {
    const { cluster, settings } = this.#context
    const topics = settings.topics.flatMap((name) => cluster.metadata.usableTopic(name, now) ?? [])
    const byId = new Map(topics.map((topic) => [topic.topicId, topic]))
    const leaderOf = ({ topicId, partition }: PartitionId) =>
      byId.get(topicId)?.partitions[partition]?.leader ?? -1
    let needsLeaders = false
    for (const session of this.#sessions.values()) {
      // A broker that has lost its power closes no connection, so only the metadata can tell of its successor.
      const isOverdue = session.hasLeases && session.overdueAt <= now
      needsLeaders ||= isOverdue
      if (session.isBusy && !isOverdue) continue
      const moved = session
        .leasedPartitions()
        .filter((one) => leaderOf(one) >= 0 && leaderOf(one) !== session.nodeId)
      if (!isOverdue) for (const partition of moved) session.surrender(partition)
      else if (moved.length > 0) session.abandon()
    }
    // An application that stops the cluster before the client must not wait for its leases to expire.
    if (this.#onClosed !== null && cluster.brokers.isUnreachable)
      this.unclaimed.lose(new ClientClosed('share consumer'))
    this.unclaimed.expire(now)
    const before = this.unclaimed.partitions
    this.unclaimed.prune((partition) => this.#assignment.has(partitionKey(partition)))
    for (const partition of before)
      if (!this.unclaimed.has(partitionKey(partition))) this.#backoffs.delete(claimKey(partition))
    const claims = new Map<number, PartitionId[]>()
    for (const partition of this.unclaimed.partitions) {
      const leader = leaderOf(partition)
      if (leader < 0 || this.#isBackingOff(claimKey(partition), now) || this.#isBackingOff(leader, now))
        needsLeaders = true
      else claims.getOrInsert(leader, []).push(partition)
    }
    if (needsLeaders && now >= this.#leaderCheckAt) void this.#checkLeaders()
    return claims
  }

  async #checkLeaders(): Promise<void> {
    const { cluster, settings } = this.#context
    this.#leaderCheckAt = Infinity
    // A failure needs no report: the fetches meet it too, and a lease that cannot be claimed expires.
    await cluster.metadata.refresh(settings.topics).catch(() => {})
    this.#leaderCheckAt = cluster.clock.monotonic() + leaderCheckMs
    this.wake()
  }

  /** A fetch has to wait for the claim, which would otherwise return its records. */
  #awaitsClaim(key: string, leader: number): boolean {
    if (this.unclaimed.has(key)) return true
    for (const session of this.#sessions.values())
      if (session.nodeId !== leader && session.mayHoldLeases(key)) return true
    return false
  }

  /** `isComplete` is false when a partition is left out for the moment. */
  #partitionsByLeader(now: number) {
    const { metadata } = this.#context.cluster
    const byLeader = new Map<number, Map<string, NamedPartition>>()
    let [isComplete, isLeaderMissing] = [true, false]
    for (const [key, partition] of this.#assignment) {
      const topic = metadata.usableTopic(partition.topic, now)
      // A topic with a different id was created again, and the coordinator will assign its partitions.
      if (topic !== undefined && topic.topicId !== partition.topicId) continue
      const leader = topic?.partitions[partition.partition]?.leader ?? -1
      isLeaderMissing ||= leader < 0 || metadata.cachedTopic(partition.topic, now) === undefined
      if (leader < 0 || this.#isBackingOff(key, now) || this.#awaitsClaim(key, leader)) isComplete = false
      else
        byLeader.set(leader, (byLeader.get(leader) ?? new Map<string, NamedPartition>()).set(key, partition))
    }
    if (!isLeaderMissing) this.#backoffs.delete('metadata')
    else if (!this.#isRefreshing && !this.#isBackingOff('metadata', now)) void this.#refreshLeaders()
    return { byLeader, isComplete }
  }

  async #refreshLeaders(): Promise<void> {
    const { cluster, settings } = this.#context
    this.#isRefreshing = true
    const what = `share consumer of group ${settings.groupId}`
    try {
      const { topics } = await cluster.metadata.refresh(settings.topics)
      const leaderless = [...this.assignment].find(
        ({ topic, partition }) => (topics.get(topic)?.partitions[partition]?.leader ?? -1) < 0,
      )
      if (leaderless !== undefined)
        this.#delay(
          'metadata',
          what,
          new BrokerRefused('LEADER_NOT_AVAILABLE', `partition ${partitionName(leaderless)}`),
        )
    } catch (cause) {
      this.#backOff('metadata', what, asKafkaError(cause))
    }
    this.#isRefreshing = false
    this.wake()
  }

  #isBackingOff(key: number | string, now: number): boolean {
    return (this.#backoffs.get(key)?.until ?? 0) > now
  }

  #backOff(key: number | string, what: string, error: KafkaError): void {
    const { cluster } = this.#context
    if (cluster.scope.isCancelled) return
    if (finalCodes.has(error.code) || (isSecurityFailure(error) && !error.retriable))
      this.#listener.failed(error)
    cluster.dropStaleMetadata(error)
    this.#delay(key, what, error)
  }

  #delay(key: number | string, what: string, error: KafkaError): void {
    const { cluster } = this.#context
    const now = cluster.clock.monotonic()
    const { failures = 0, since = now } = this.#backoffs.get(key) ?? {}
    cluster.settings.logger.debug({ code: error.code }, `${what}: ${error.message}`)
    cluster.delays.retrying(what, error, since)
    this.#backoffs.set(key, {
      failures: failures + 1,
      since,
      until: now + cluster.retryDelayMs(error, failures),
    })
  }
}

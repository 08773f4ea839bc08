/** Runs the share sessions of a consumer: decides which broker gets which request next, and backs off after errors. */
import { asKafkaError, BrokerRefused, type KafkaError } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import { ScheduledTask } from '../base/scheduled-task.ts'
import { isSecurityFailure } from '../base/security-errors.ts'
import { type NamedPartition, partitionKey } from '../consumer/topic-names.ts'
import { planFetches, restMsOf } from './fetch-plan.ts'
import type { RecordLock } from './record-lock.ts'
import { type SessionContext, type SessionListener, ShareSession } from './share-session.ts'

export interface ShareFetcherListener {
  /** The number of records that the handlers can take now. */
  demand(): number
  acquired(locks: readonly RecordLock[]): void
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

const finalCodes = new Set<string>([
  'GROUP_AUTHORIZATION_FAILED',
  'TOPIC_AUTHORIZATION_FAILED',
  'UNSUPPORTED_VERSION',
  'INVALID_REQUEST',
])

export class ShareFetcher implements SessionListener {
  readonly #context: SessionContext
  readonly #listener: ShareFetcherListener
  readonly #task: ScheduledTask
  /** By node id. The session that has fetched last comes last. */
  readonly #sessions = new Map<number, ShareSession>()
  #assignment: ReadonlyMap<string, NamedPartition> = new Map()
  /** By node id or partition key; 'metadata' for the lookup of leaders. */
  readonly #backoffs = new Map<number | string, Backoff>()
  /** When each session has last begun a fetch, in monotonic ms. */
  readonly #fetchedAt = new WeakMap<ShareSession, number>()
  #isRefreshing = false
  #onStopped: (() => void) | null = null
  #onClosed: (() => void) | null = null

  constructor(context: SessionContext, listener: ShareFetcherListener) {
    this.#context = context
    this.#listener = listener
    const { clock, scope } = context.cluster
    this.#task = new ScheduledTask(clock, scope, () => this.#run())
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

  #run(): void {
    const { cluster, settings } = this.#context
    const now = cluster.clock.monotonic()
    const { byLeader, isComplete } = this.#partitionsByLeader(now)
    for (const nodeId of byLeader.keys()) {
      if (!this.#sessions.has(nodeId))
        this.#sessions.set(nodeId, new ShareSession(nodeId, this.#context, this))
    }
    const candidates: ShareSession[] = []
    let reserved = 0
    for (const session of this.#sessions.values()) {
      session.locks.expire(now)
      if (session.reserved.until > now) reserved += session.reserved.records
      if (this.#onClosed !== null && !session.isConnected) this.#sessions.delete(session.nodeId)
      if (session.isBusy) continue
      const partitions = byLeader.get(session.nodeId)
      if (this.#maintain(session, partitions, now)) continue
      if (partitions !== undefined) candidates.push(session)
      else if (this.#onClosed !== null || (isComplete && !session.locks.hasUndecided)) this.#retire(session)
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
    if (this.#sessions.size === 0) this.#onClosed?.()
    this.#task.runAt(this.#nextRunAt(now, restsEnd))
  }

  /** Starts the work that must precede a fetch. Returns false if none is needed. */
  #maintain(
    session: ShareSession,
    partitions: ReadonlyMap<string, unknown> | undefined,
    now: number,
  ): boolean {
    const { locks, nodeId } = session
    if (!session.isOpen) {
      if (partitions === undefined) return false
      if (this.#isBackingOff(nodeId, now)) return true
      if (!session.isConnected) session.connect()
      return session.isBusy
    }
    const renewals = locks.takeRenewals(now)
    if (renewals.length > 0) session.renew(renewals)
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
    for (const { locks, reserved } of this.#sessions.values()) {
      // A renewal that is due waits for the request in flight, and its lock may expire meanwhile.
      times.push(locks.checkAt > now ? locks.checkAt : now + expiryCheckMs, reserved.until)
    }
    return times.reduce((earliest, time) => (time > now ? Math.min(earliest, time) : earliest), Infinity)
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
      if (leader < 0 || this.#isBackingOff(key, now)) isComplete = false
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

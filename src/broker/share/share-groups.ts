/** The share sessions of this broker, and the deliveries in the partitions that it leads. */

import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { sumOf } from '../../base/sum.ts'
import { groupConfigOf, type ShareConfig } from '../../config/group-settings.ts'
import type { MemoryUse } from '../../config/memory-budget.ts'
import type { Settings } from '../../config/settings.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import type { Clock, Random } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { waitingCountOf } from '../../machines/share-state/state.ts'
import type { Partition } from '../partitions/partition.ts'
import type { DeadLetterSink } from './archiver.ts'
import { Delivery, type DeliveryHost, type ReadPreference, type SessionEnd } from './delivery.ts'
import { FailureLog } from './failure-log.ts'
import { type DeletedRecords, type ShareMetrics, zeroCounters } from './share-metrics.ts'
import { type SessionKey, ShareSession } from './share-session.ts'
import type { LoadedPartition } from './state-loader.ts'
import { StateStore, type StateStoreOptions } from './state-store.ts'
import { WaitingLimit, type WaitingLimitOptions } from './waiting-limit.ts'

export interface ShareGroupsOptions extends StateStoreOptions, WaitingLimitOptions {
  readonly random: Random
  readonly deadLetters: DeadLetterSink
  readonly onEvent: (event: BrokerEvent) => void
}

const noConfigs: ReadonlyMap<string, string> = new Map()
const keyOf = ({ groupId, memberId }: SessionKey) => `${memberId.length} ${memberId}${groupId}`

const sessionPartitionBytes = 300

export class ShareGroups implements DeliveryHost {
  readonly clock: Clock
  readonly random: Random
  readonly deadLetters: DeadLetterSink
  readonly store: StateStore
  readonly counters = zeroCounters()
  readonly failures = new FailureLog()
  readonly #settings: Settings
  readonly #image: Readonly<ClusterState>
  readonly #coordinators: ShareGroupsOptions['coordinators']
  readonly #waitingLimit: WaitingLimit
  readonly #events: EventLimiter<BrokerEvent>
  readonly #deleted = { waiting: 0, other: 0 }
  readonly #sessions = new Map<string, ShareSession>()
  readonly #byConnection = new Map<string, Set<ShareSession>>()
  /** The open deliveries, by group id and then by partition. */
  readonly #deliveries = new Map<string, Map<Partition, Delivery>>()
  /** Caches parsed configs. That is safe: the image replaces a changed map, and the broker's defaults are static. */
  readonly #configs = new WeakMap<ReadonlyMap<string, string>, ShareConfig>()
  #isClosed = false

  constructor(options: ShareGroupsOptions) {
    const { clock, onEvent } = options
    this.clock = clock
    this.random = options.random
    this.deadLetters = options.deadLetters
    this.#coordinators = options.coordinators
    this.#events = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: 60_000 })
    this.#waitingLimit = new WaitingLimit(options, () => this.#waitingCount())
    this.store = new StateStore(options, this.#waitingLimit)
    this.#settings = options.settings
    this.#image = options.image
  }

  get metrics(): ShareMetrics {
    const deliveries = this.#allDeliveries()
    return {
      ...this.counters,
      acknowledgedRecords: { ...this.counters.acknowledgedRecords },
      sessions: this.#sessions.size,
      partitions: deliveries.length,
      inFlightRecords: deliveries.reduce((sum, { inFlight }) => sum + inFlight, 0),
      waiting: {
        records: this.#waitingCount(),
        recordsMax: this.#waitingLimit.recordsMax,
        deleted: { ...this.#deleted },
      },
    }
  }

  get waitingUse(): MemoryUse {
    return this.#waitingLimit.memoryUse
  }

  get sessionsUse(): MemoryUse {
    return {
      bytes: this.#sessionPartitions() * sessionPartitionBytes,
      bytesMax: this.#settings.heapShare('share sessions'),
    }
  }

  configOf(groupId: string): ShareConfig {
    const configs = this.#image.groupConfigs.get(groupId) ?? noConfigs
    const config = this.#configs.get(configs) ?? groupConfigOf(this.#settings, configs).share
    this.#configs.set(configs, config)
    return config
  }

  /** Opens or replaces a member's session. The member keeps its locks. @throws Refused SHARE_SESSION_LIMIT_REACHED */
  openSession(key: SessionKey, connection: string): ShareSession {
    const earlier = this.#sessions.get(keyOf(key))
    const limit = this.#settings.get('group.share.max.share.sessions')
    if (earlier !== undefined) this.#remove(earlier)
    else if (this.#sessions.size >= limit) {
      throw new Refused(
        'SHARE_SESSION_LIMIT_REACHED',
        `this broker has ${limit} share sessions (group.share.max.share.sessions)`,
      )
    }
    const session = new ShareSession(key, connection)
    this.#sessions.set(keyOf(key), session)
    this.#byConnection.set(
      connection,
      (this.#byConnection.get(connection) ?? new Set<ShareSession>()).add(session),
    )
    return session
  }

  /** The most partitions that a share session may have. It equals the most partitions that the cluster can have. */
  get sessionPartitionsMax(): number {
    return Math.max(this.#image.topics.partitions, this.#settings.get('lograft.partitions.max'))
  }

  /** Ends a session that has grown beyond a limit. @throws Refused INVALID_REQUEST, SHARE_SESSION_LIMIT_REACHED */
  sessionGrew(session: ShareSession): void {
    const refusal = this.#sizeRefusal(session)
    if (refusal === null) return
    this.#remove(session)
    throw refusal
  }

  #sessionPartitions(): number {
    let partitions = 0
    for (const one of this.#sessions.values()) partitions += one.partitions.size
    return partitions
  }

  #sizeRefusal(session: ShareSession): Refused | null {
    const partitionsMax = this.sessionPartitionsMax
    if (session.partitions.size > partitionsMax)
      return new Refused('INVALID_REQUEST', `a share session can have at most ${partitionsMax} partitions`)
    const partitions = this.#sessionPartitions()
    if (partitions * sessionPartitionBytes <= this.#settings.heapShare('share sessions')) return null
    return new Refused(
      'SHARE_SESSION_LIMIT_REACHED',
      `the share sessions of this broker would have ${partitions} partitions, more than their share of its heap`,
    )
  }

  /** @throws Refused SHARE_SESSION_NOT_FOUND */
  session(key: SessionKey): ShareSession {
    const session = this.#sessions.get(keyOf(key))
    if (session !== undefined) return session
    throw new Refused('SHARE_SESSION_NOT_FOUND', 'this member has no share session on this broker')
  }

  /** Closes a session, and tells the deliveries in which its member may hold records. */
  closeSession(session: ShareSession, end: SessionEnd): void {
    if (session.isClosed) return
    // Remove the session first, so that its waiting fetch is not offered the released records.
    this.#remove(session)
    for (const delivery of this.#deliveries.get(session.groupId)?.values() ?? [])
      delivery.endSession(session.memberId, end)
  }

  connectionClosed(connection: string): void {
    for (const session of this.#byConnection.get(connection) ?? []) this.closeSession(session, 'disconnected')
  }

  find(groupId: string, partition: Partition): Delivery | undefined {
    return this.#deliveries.get(groupId)?.get(partition)
  }

  deliveriesOf(groupId: string): Delivery[] {
    return [...(this.#deliveries.get(groupId)?.values() ?? [])]
  }

  /** Finds or creates a delivery; attach a session at once. @throws Refused NOT_LEADER_OR_FOLLOWER during shutdown */
  open(groupId: string, partition: Partition, reader: ReadPreference | null = null): Delivery {
    if (this.#isClosed) throw new Refused('NOT_LEADER_OR_FOLLOWER', 'this broker is stopping')
    const ofGroup = this.#deliveries.get(groupId) ?? new Map<Partition, Delivery>()
    const delivery = ofGroup.get(partition) ?? new Delivery(this, groupId, partition, reader)
    this.#deliveries.set(groupId, ofGroup.set(partition, delivery))
    return delivery
  }

  waitingLimitReached({ groupId, partition, waiting }: Delivery): void {
    this.#events.reportLimited(groupId, {
      level: 'warn',
      event: 'share.waiting.limit',
      message:
        `share group '${groupId}' has ${waiting} delayed or backing-off records in ${partition.name}, and this broker or ` +
        "the group's coordinator has no memory for more. None is lost, but later records may have to wait until these " +
        'are delivered. Give all brokers a larger heap (NODE_OPTIONS=--max-old-space-size=MB), or delete unused share groups',
      partition: partition.name,
      groupId,
    })
  }

  startAssumed({ groupId, partition }: LoadedPartition): void {
    this.#events.reportLimited(groupId, {
      level: 'warn',
      event: 'share.start.assumed',
      message:
        `share group '${groupId}' gets the records that ${partition.name} had before the group subscribed, because an ` +
        "auto-created topic with a group's name may be its queue. To skip such records, set the group's " +
        'share.auto.offset.reset to latest before its first member starts',
      partition: partition.name,
      groupId,
    })
  }

  recordsDeleted({ groupId, partition }: Delivery, { waiting, other }: DeletedRecords): void {
    this.#deleted.waiting += waiting
    this.#deleted.other += other
    this.#events.reportLimited(`${partition.name} ${groupId}`, {
      level: 'warn',
      event: 'share.records.deleted',
      message:
        `${partition.name} has deleted records that share group '${groupId}' had not finished: ${waiting} that waited ` +
        `for their time, and up to ${other} others. They will not be delivered. Unless they were deleted on purpose, ` +
        "raise the topic's retention.bytes or retention.ms",
      partition: partition.name,
      groupId,
    })
  }

  deliveryClosed({ groupId, partition }: Delivery): void {
    const ofGroup = this.#deliveries.get(groupId)
    ofGroup?.delete(partition)
    if (ofGroup?.size === 0) this.#deliveries.delete(groupId)
  }

  /** Offers the records that a jump of the wall clock has made due, before a timer would notice it. */
  clockJumped(): void {
    for (const ofGroup of this.#deliveries.values())
      for (const delivery of ofGroup.values()) delivery.partitionChanged()
  }

  /** Call this while the coordinators still take writes. */
  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#allDeliveries().map((delivery) => delivery.stop()))
  }

  /** The waiting records that this broker holds as a leader, plus those that it holds as a coordinator. */
  #waitingCount(): number {
    return (
      sumOf(this.#allDeliveries(), ({ waiting }) => waiting) +
      sumOf(this.#coordinators.all(), (coordinator) =>
        coordinator.query(({ delivery }) => waitingCountOf(delivery)),
      )
    )
  }

  #allDeliveries(): Delivery[] {
    return [...this.#deliveries.values()].flatMap((ofGroup) => [...ofGroup.values()])
  }

  #remove(session: ShareSession): void {
    const ofConnection = this.#byConnection.get(session.connection)
    ofConnection?.delete(session)
    if (ofConnection?.size === 0) this.#byConnection.delete(session.connection)
    this.#sessions.delete(keyOf(session))
    session.close()
  }
}

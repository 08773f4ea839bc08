/**
 * The partitions that a consumer fetches from this broker, and what it was last told about each (KIP-227).
 *
 * A partition is *pending* or *idle*. An idle one has no error and no records for the consumer, which knows its
 * offsets, and it is watched: any change makes it pending. A fetch looks at the pending partitions only.
 *
 * A request without a session gets one too, which its client does not know of (implicit-sessions.ts).
 */

import { type Fetch, nextSessionEpoch } from '../../protocol/apis/fetch.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { topicNameLengthMax } from '../../protocol/topic-name.ts'
import type { Partition, PartitionWatcher } from '../partitions/partition.ts'

type FetchRequest = RequestOf<typeof Fetch>
export type PartitionToFetch = FetchRequest['topics'][number]['partitions'][number]
export type FetchedPartition = ResponseInput<typeof Fetch>['responses'][number]['partitions'][number]
type Watchable = Pick<Partition, 'watch' | 'unwatch'>

/** A topic in a fetch request. The version of the request decides whether the name or the id is set. */
export interface TopicToFetch {
  readonly topic: string
  readonly topicId: string
}

interface SessionTopic extends TopicToFetch {
  readonly partitions: Map<number, SessionEntry>
}

export interface ReportedOffsets {
  readonly highWatermark: number
  readonly lastStableOffset: number
  readonly logStartOffset: number
}

/** Everything outside the partitions that a response depends on. */
export interface FetchConditions {
  /** The isolation level, the client's rack and so on, in any form that can be compared. */
  readonly request: string
  /** See `AclIndex.version`. */
  readonly acls: object
}

/** The request that is using a session. */
export interface ActiveFetch {
  partitionChanged(entry: SessionEntry): void
  sessionClosed(): void
}

export class SessionEntry implements PartitionWatcher {
  readonly session: FetchSession
  readonly topic: SessionTopic
  requested: PartitionToFetch
  /** What the consumer was last sent, without the records; null when the next response must include this partition. */
  reported: (FetchedPartition & ReportedOffsets) | null = null
  /** The session's epoch at the last `replace` that listed this partition. */
  listedEpoch = 0
  #watched: Watchable | null = null

  constructor(session: FetchSession, topic: SessionTopic, requested: PartitionToFetch) {
    this.session = session
    this.topic = topic
    this.requested = requested
  }

  /** The partition's byte limit; at least 1, because the first batch is returned whatever the limits are. */
  get bytesMax(): number {
    return Math.max(1, this.requested.partitionMaxBytes)
  }

  watch(partition: Watchable | null): void {
    if (partition === this.#watched) return
    this.#watched?.unwatch(this)
    this.#watched = partition
    partition?.watch(this)
  }

  partitionChanged(): void {
    this.session.partitionChanged(this)
  }
}

export class FetchSession {
  readonly principal: string
  readonly usesTopicIds: boolean
  /** The epoch of the next request. */
  epoch = 1
  isClosed = false
  /** False once a request has named an overlong topic. Caching such names could fill the memory. */
  isCacheable = true
  readonly #topics = new Map<string, SessionTopic>()
  readonly #pending = new Set<SessionEntry>()
  #size = 0
  #bytesMax = 0
  #conditions: FetchConditions | null = null
  #fetch: ActiveFetch | null = null

  constructor(principal: string, usesTopicIds: boolean) {
    this.principal = principal
    this.usesTopicIds = usesTopicIds
  }

  /** The number of partitions. */
  get size(): number {
    return this.#size
  }

  /** The sum of the partitions' own limits. */
  get bytesMax(): number {
    return this.#bytesMax
  }

  /** The pending partitions, in the order in which they are to be read. */
  get pending(): ReadonlySet<SessionEntry> {
    return this.#pending
  }

  get isInUse(): boolean {
    return this.#fetch !== null
  }

  *partitions(): Generator<SessionEntry, void, void> {
    for (const { partitions } of this.#topics.values()) yield* partitions.values()
  }

  advanceEpoch(): void {
    this.epoch = nextSessionEpoch(this.epoch)
  }

  /** Adds or changes the partitions that a request lists. */
  update(topics: FetchRequest['topics']): void {
    for (const listed of topics) {
      if (listed.partitions.length === 0) continue
      const topic = this.#addTopic(listed)
      for (const requested of listed.partitions) this.#put(topic, requested)
    }
  }

  /**
   * Makes the session hold exactly the partitions of a full request, and returns them in the request's order, each once.
   * An idle partition stays idle if the request asks the same of it as before.
   */
  replace(topics: FetchRequest['topics']): SessionEntry[] {
    const entries: SessionEntry[] = []
    this.advanceEpoch()
    for (const listed of topics) {
      if (listed.partitions.length === 0) continue
      const topic = this.#addTopic(listed)
      for (const requested of listed.partitions) {
        let entry = topic.partitions.get(requested.partition)
        if (entry === undefined || !asksTheSame(entry.requested, requested))
          entry = this.#put(topic, requested)
        if (entry.listedEpoch !== this.epoch) entries.push(entry)
        entry.listedEpoch = this.epoch
      }
    }
    if (entries.length < this.#size)
      for (const entry of this.partitions()) if (entry.listedEpoch !== this.epoch) this.#remove(entry)
    return entries
  }

  #addTopic({ topic, topicId }: TopicToFetch): SessionTopic {
    if (topic.length > topicNameLengthMax) this.isCacheable = false
    const key = this.#keyOf({ topic, topicId })
    const known = this.#topics.get(key) ?? { topic, topicId, partitions: new Map() }
    this.#topics.set(key, known)
    return known
  }

  #put(topic: SessionTopic, requested: PartitionToFetch): SessionEntry {
    let entry = topic.partitions.get(requested.partition)
    if (entry === undefined) {
      entry = new SessionEntry(this, topic, requested)
      topic.partitions.set(requested.partition, entry)
      this.#size++
    } else this.#bytesMax -= entry.bytesMax
    entry.requested = requested
    this.#bytesMax += entry.bytesMax
    this.#pending.add(entry)
    return entry
  }

  forget(topics: FetchRequest['forgottenTopicsData']): void {
    for (const forgotten of topics) {
      const partitions = this.#topics.get(this.#keyOf(forgotten))?.partitions
      for (const index of forgotten.partitions) {
        const entry = partitions?.get(index)
        if (entry !== undefined) this.#remove(entry)
      }
    }
  }

  #remove(entry: SessionEntry): void {
    const { topic, requested } = entry
    entry.watch(null)
    topic.partitions.delete(requested.partition)
    if (topic.partitions.size === 0) this.#topics.delete(this.#keyOf(topic))
    this.#pending.delete(entry)
    this.#size--
    this.#bytesMax -= entry.bytesMax
  }

  #keyOf({ topic, topicId }: TopicToFetch): string {
    return this.usesTopicIds ? topicId : topic
  }

  /** Makes all partitions pending if the conditions differ from those of the last fetch. */
  beginFetch(fetch: ActiveFetch, conditions: FetchConditions): void {
    const before = this.#conditions ?? conditions
    this.#fetch = fetch
    this.#conditions = conditions
    if (before.request === conditions.request && before.acls === conditions.acls) return
    for (const entry of this.partitions()) {
      entry.reported = null
      this.#pending.add(entry)
    }
  }

  endFetch(): void {
    this.#fetch = null
  }

  markIdle(entry: SessionEntry, partition: Watchable): void {
    if (this.isClosed) return
    entry.watch(partition)
    this.#pending.delete(entry)
  }

  /**
   * Moves a partition that has returned records to the end of the pending ones, so that the response limit starves no
   * other partition. It stays pending, because the consumer may discard the records.
   */
  markServed(entry: SessionEntry): void {
    if (this.#pending.delete(entry)) this.#pending.add(entry)
  }

  /** Called by an entry whose partition has changed. */
  partitionChanged(entry: SessionEntry): void {
    this.#pending.add(entry)
    // Between fetches, stop watching a pending entry, so that an abandoned session does not slow down producers.
    if (this.#fetch === null) entry.watch(null)
    else this.#fetch.partitionChanged(entry)
  }

  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    for (const entry of this.partitions()) entry.watch(null)
    this.#fetch?.sessionClosed()
  }
}

function asksTheSame(one: PartitionToFetch, other: PartitionToFetch): boolean {
  return (
    one.fetchOffset === other.fetchOffset &&
    one.currentLeaderEpoch === other.currentLeaderEpoch &&
    one.lastFetchedEpoch === other.lastFetchedEpoch &&
    one.partitionMaxBytes === other.partitionMaxBytes
  )
}

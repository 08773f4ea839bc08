/** Tracks how much there is to read for one Fetch request, and waits for more. */

import type { ErrorName } from '../../base/error-codes.ts'
import type { PartitionId } from '../../broker/cluster/peer-calls.ts'
import type {
  ActiveFetch,
  FetchSession,
  SessionEntry,
  TopicToFetch,
} from '../../broker/fetch/fetch-session.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { Fetch } from '../../protocol/apis/fetch.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import type { RequestContext } from '../handler.ts'
import { type FetchStatus, fetchStatus, findReadableTopic } from './fetch-status.ts'

export class FetchPlan implements ActiveFetch {
  readonly #request: RequestOf<typeof Fetch>
  readonly #context: RequestContext
  readonly #session: FetchSession
  /** A cache, so that each topic is looked up and authorized only once per request. */
  readonly #topics = new Map<TopicToFetch, Topic | ErrorName>()
  readonly #statuses = new Map<SessionEntry, FetchStatus>()
  #availableBytes = 0
  #deniedPartitions = 0
  #downloadingPartitions = 0
  /** Some partition has an error or a redirection, so the response must not wait. */
  #isUrgent = false
  /** Time has passed since the statuses of all pending partitions were determined. */
  #hasWaited = false
  /** What the request waits for, while it is in the purgatory. */
  #waiting: { readonly minBytes: number; readonly onDue: () => void } | null = null

  /** Begins a fetch in the session. The caller must call `session.endFetch()`. */
  constructor(request: RequestOf<typeof Fetch>, context: RequestContext, session: FetchSession) {
    this.#request = request
    this.#context = context
    this.#session = session
    const { broker, listener, clientHost, version } = context
    const { isolationLevel, rackId } = request
    session.beginFetch(this, {
      request: `${version} ${isolationLevel} ${listener} ${clientHost} ${rackId}`,
      acls: broker.image.acls.version,
    })
    for (const entry of session.pending) this.#update(entry)
  }

  /** The sum of the bytes available in all partitions, each capped at its own limit. */
  get availableBytes(): number {
    return this.#availableBytes
  }

  /** The partitions for which the client is to be sent to another broker. */
  get misdirected(): PartitionId[] {
    if (!this.#isUrgent) return []
    return [...this.#statuses].flatMap(([{ requested }, { topic, error }]) =>
      topic !== null && (error === 'NOT_LEADER_OR_FOLLOWER' || error === 'FENCED_LEADER_EPOCH')
        ? { topicId: topic.id, index: requested.partition }
        : [],
    )
  }

  /**
   * Whether the request can stop waiting: there is an error, there is no readable partition, or there is enough to
   * read. Even `minBytes` 0 waits for a download, because an empty response would suggest that there are no records.
   * @source KIP-74, Kafka's DelayedFetch
   */
  isDue(minBytes: number): boolean {
    const neededBytes = this.#downloadingPartitions > 0 ? Math.max(1, minBytes) : minBytes
    return (
      this.#isUrgent || this.#deniedPartitions === this.#session.size || this.#availableBytes >= neededBytes
    )
  }

  /** Resolves when the request is due or has timed out, with false if the connection or the session was closed. */
  async wait(maxWaitMs: number, minBytes: number): Promise<boolean> {
    const { broker, connection } = this.#context
    for (const [entry, { partition }] of this.#statuses) entry.watch(partition)
    const woken = await broker.purgatory.park({
      connection,
      maxWaitMs,
      watch: (onDue) => {
        this.#waiting = { minBytes, onDue }
        return () => {
          this.#waiting = null
        }
      },
    })
    this.#hasWaited = true
    return woken !== 'abandoned' && !this.#session.isClosed
  }

  /** The current status of a partition. */
  statusOf(entry: SessionEntry): FetchStatus {
    return (this.#hasWaited ? undefined : this.#statuses.get(entry)) ?? this.#update(entry)
  }

  /** Marks the cached statuses as stale. Call it after any await other than `wait`. */
  timePassed(): void {
    this.#hasWaited = true
  }

  /** Recounts only this partition, so that a change costs the same however many partitions the fetch has. */
  partitionChanged(entry: SessionEntry): void {
    this.#update(entry)
    if (this.#waiting !== null && this.isDue(this.#waiting.minBytes)) this.#waiting.onDue()
  }

  sessionClosed(): void {
    this.#isUrgent = true
    this.#waiting?.onDue()
  }

  #update(entry: SessionEntry): FetchStatus {
    const before = this.#statuses.get(entry)
    const status = fetchStatus(this.#request, this.#context, this.#topicOf(entry), entry)
    this.#statuses.set(entry, status)
    if (status.partition === null) entry.watch(null)
    this.#availableBytes += status.availableBytes - (before?.availableBytes ?? 0)
    this.#downloadingPartitions += Number(status.isDownloading) - Number(before?.isDownloading ?? false)
    // As in Kafka, a denied topic does not end the wait for the others.
    if (status.error !== 'TOPIC_AUTHORIZATION_FAILED') this.#isUrgent ||= status.isUrgent
    else if (before === undefined) this.#deniedPartitions++
    return status
  }

  #topicOf({ topic }: SessionEntry): Topic | ErrorName {
    let found = this.#topics.get(topic)
    if (found === undefined) {
      found = findReadableTopic(this.#request, this.#context, topic)
      this.#topics.set(topic, found)
    }
    return found
  }
}

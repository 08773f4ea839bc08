/**
 * Removes the objects of deleted topics, on the active controller. The cluster's state lists such a topic until that is
 * done, so neither an outage of the store nor a restart leaves objects behind.
 *
 * The copies of the manifests go first. If this cluster is a copy of one that still has the topic, the leaders there
 * respond with new histories, and a topic with several histories keeps its objects. The objects wait for the delete
 * delay, so that an original that is stopped has time to respond too.
 */
import { assert } from '../../base/assert.ts'
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import { isOfHistory, readCopies, type StoredHistory } from '../histories.ts'
import { copiesPrefix } from '../manifest-copy.ts'
import { DeletionDelay, isDelayRecord } from './deletion-delay.ts'
import { discardCommand } from './history-events.ts'
import type { UploadContext } from './tiered-partition.ts'

type DeletionContext = Pick<
  UploadContext,
  'store' | 'world' | 'clusterId' | 'noticeMs' | 'deleteDelayMs' | 'totals' | 'onEvent'
>

export interface DeletedTopics {
  /** The ids of the deleted topics that may have objects; none unless this broker is the active controller. */
  pending(): readonly string[]
  /** Records that a topic has no objects left to remove. @throws Refused */
  forget(topicId: string): Promise<void>
}

interface Deletion {
  /** The first copies that were found, with which any later ones are compared. */
  readonly copies: readonly StoredHistory[]
  /** When something was last removed. */
  readonly removedMs: number
  readonly dueMs: number
  readonly delay: DeletionDelay
}

/** A prefix has to stay empty for this long, because the last uploads of its leaders may still arrive. */
const emptyMsMin = 600_000
const recheckMs = 30_000

export class TopicDeletions {
  readonly #context: DeletionContext
  readonly #topics: DeletedTopics
  readonly #events: EventLimiter<BrokerEvent>
  #deletions = new Map<string, Deletion>()

  constructor(context: DeletionContext, topics: DeletedTopics) {
    const { world, onEvent } = context
    this.#context = context
    this.#topics = topics
    this.#events = new EventLimiter({ clock: world.clock, onEvent, countMax: 1, intervalMs: emptyMsMin })
  }

  /** One attempt for each topic. The next call retries what has failed. */
  async run(): Promise<void> {
    const pending = new Set(this.#topics.pending())
    this.#deletions = new Map([...this.#deletions].filter(([topicId]) => pending.has(topicId)))
    for (const topicId of pending) {
      try {
        await this.#delete(topicId)
      } catch (error) {
        if (error instanceof Refused) return
        if (!(error instanceof StoreFaulted)) throw error
        this.#failed(topicId, error)
        if (error.failure === 'unavailable') return
      }
    }
  }

  async #delete(topicId: string): Promise<void> {
    const { world, clusterId, noticeMs, store } = this.#context
    assert(clusterId !== '' && topicId !== '', 'a deletion is limited to the prefix of one topic')
    const last = this.#deletions.get(topicId)
    if (last !== undefined && world.clock.monotonic() < last.dueMs) return
    const delay = last?.delay ?? new DeletionDelay(this.#context, topicId)
    if (delay.isUpToDate) return
    const found = await readCopies(store, copiesPrefix(clusterId, topicId))
    const copies = last?.copies.length ? last.copies : found
    // A recorded wait is stale if the topic has had a leader since, as when a copy of the cluster has recorded it.
    if (found.length > 0) await delay.reset()
    if (hasSeveralHistories([...copies, ...found])) return await this.#keep(topicId, [...copies, ...found])
    const wait = (ms: number, removedMs = world.clock.monotonic()): void =>
      void this.#deletions.set(topicId, { copies, removedMs, dueMs: world.clock.monotonic() + ms, delay })
    if (last === undefined || found.length > 0) {
      // A removal that fails may have taken effect too.
      await store.remove(found.map(({ stored }) => stored.key)).finally(() => wait(noticeMs))
    } else if (await delay.advance()) wait(0)
    else if (await this.#removeObjects(topicId)) wait(recheckMs)
    else if (world.clock.monotonic() - last.removedMs < emptyMsMin) wait(recheckMs, last.removedMs)
    else await this.#topics.forget(topicId)
  }

  /** Returns whether there were any. */
  async #removeObjects(topicId: string): Promise<boolean> {
    const { clusterId, store, totals, onEvent } = this.#context
    const objects = await this.#empty(`${clusterId}/${topicId}/`)
    if (objects === 0) return false
    totals.removedObjects += objects
    const message = `${objects} objects of the deleted topic with id ${topicId} were removed from ${store.url}`
    onEvent({ level: 'info', event: 'remote.topic.deleted', message, topicId, objects })
    return true
  }

  async #keep(topicId: string, copies: readonly StoredHistory[]): Promise<void> {
    const { store, onEvent } = this.#context
    const name = copies.findLast(({ copy }) => copy !== null)?.copy?.topicName ?? 'NAME'
    const message =
      `the objects of the deleted topic with id ${topicId} stay in ${store.url}, because it has a different history there, ` +
      'from before a recovery or from a cluster with the same id. When no cluster, restored topic or backup needs them, ' +
      `run ${discardCommand({ name, id: topicId })}`
    onEvent({ level: 'warn', event: 'remote.topic.kept', message, topicId })
    await this.#topics.forget(topicId)
  }

  /** Returns the number of objects that there were. */
  async #empty(prefix: string): Promise<number> {
    const { store } = this.#context
    for (let count = 0, after: string | undefined; ;) {
      const { objects, isTruncated } = await store.list(prefix, after)
      if (objects.length > 0) await store.remove(objects.map(({ key }) => key))
      count += objects.filter(({ key }) => !isDelayRecord(key)).length
      if (!isTruncated) return count
      after = objects.at(-1)?.key
    }
  }

  #failed(topicId: string, fault: StoreFaulted): void {
    const message = `objects of the deleted topic with id ${topicId} remain in ${this.#context.store.url}: ${fault.description}. The controller retries. Check the store`
    this.#events.reportLimited('', { level: 'warn', event: 'remote.deletion.failed', message, topicId })
  }
}

function hasSeveralHistories(copies: readonly StoredHistory[]): boolean {
  return [...Map.groupBy(copies, ({ stored }) => stored.index).values()].some((ofPartition) => {
    const id = ofPartition.find(({ copy }) => copy?.writer !== undefined)?.id ?? 0
    return !ofPartition.every((one) => isOfHistory(one, id))
  })
}

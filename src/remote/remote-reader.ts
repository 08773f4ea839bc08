/** Reads the remote tier for all partitions of a broker, which share one cache and its limits. */

import { type Faulted, Refused } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import type { MemoryUse } from '../config/memory-budget.ts'
import type { Settings } from '../config/settings.ts'
import { EventLimiter } from '../io/event-limiter.ts'
import { type ObjectStore, StoreFaulted } from '../io/object-store.ts'
import type { World } from '../io/world.ts'
import type { RemoteLog, RemoteLogOptions, RemoteLogs } from '../log/remote-log.ts'
import { ObjectCache } from './object-cache.ts'
import { ReadAhead } from './read-ahead.ts'
import type { RemoteReadMetrics } from './remote-metrics.ts'
import { RemotePartition, type RemoteReadContext } from './remote-partition.ts'

export interface RemoteReaderOptions {
  readonly store: Pick<ObjectStore, 'get' | 'url'>
  readonly world: Pick<World, 'clock' | 'buffers'>
  readonly settings: Settings
  /** The memory that this process may use. */
  readonly memoryBytes: number
  readonly onEvent: (event: BrokerEvent) => void
}

const eventIntervalMs = 60_000

export class RemoteReader implements RemoteLogs {
  readonly #url: string
  readonly #chunksBytesMax: number
  readonly #context: RemoteReadContext
  readonly #events: EventLimiter<BrokerEvent>
  readonly #counts = { downloads: 0, downloadedBytes: 0, failedReads: 0, damagedReads: 0 }
  /** A failed download is reported once, however many readers it fails. */
  readonly #reported = new WeakSet<Faulted>()
  #isClosed = false

  constructor({ store, world: { clock, buffers }, settings, memoryBytes, onEvent }: RemoteReaderOptions) {
    const chunksBytesMax = Math.min(
      settings.knobs.remoteCacheBytes,
      settings.bufferShare('tiered downloads', memoryBytes),
    )
    this.#chunksBytesMax = chunksBytesMax
    const bytesPerSecond = (): number => settings.get('remote.log.manager.fetch.max.bytes.per.second')
    const get: ObjectStore['get'] = async (key, into, position) => {
      this.#counts.downloads++
      const bytes = await store.get(key, into, position)
      this.#counts.downloadedBytes += bytes
      return bytes
    }
    this.#url = store.url
    this.#events = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: eventIntervalMs })
    this.#context = {
      buffers,
      cache: new ObjectCache({ store: { get }, clock, buffers, chunksBytesMax, bytesPerSecond }),
      // Under a low rate limit, download no more than a second ahead, so that readers take turns.
      readAhead: new ReadAhead({ clock, bytesMax: () => Math.min(chunksBytesMax / 2, bytesPerSecond()) }),
      refusalOf: (partition, fault) => this.#refusalOf(partition, fault),
    }
  }

  get memoryUse(): MemoryUse {
    return { bytes: this.#context.cache.bytes, bytesMax: this.#chunksBytesMax }
  }

  get metrics(): RemoteReadMetrics {
    const { cache } = this.#context
    return { ...this.#counts, cacheBytes: cache.bytes, queuedDownloads: cache.queued }
  }

  open(options: RemoteLogOptions): RemoteLog {
    return new RemotePartition(this.#context, options)
  }

  /** Fails the reads that wait, and frees the cache. */
  close(): void {
    this.#isClosed = true
    this.#context.cache.close()
  }

  /**
   * Clients retry KAFKA_STORAGE_ERROR silently, which suits an outage. They pass CORRUPT_MESSAGE on to the application,
   * which would otherwise wait forever for records that are lost. Neither code moves a consumer's position.
   */
  #refusalOf(partition: string, fault: Faulted): Refused {
    const isLost =
      fault instanceof StoreFaulted && (fault.failure === 'missing' || fault.failure === 'damaged')
    const cause = fault.message.replace(/^\w+: /, '')
    if (!this.#isClosed && !this.#reported.has(fault)) this.#report(partition, isLost, cause)
    this.#reported.add(fault)
    return isLost
      ? new Refused('CORRUPT_MESSAGE', `an object of ${partition} is missing or damaged in the object store`)
      : new Refused('KAFKA_STORAGE_ERROR', `records of ${partition} cannot be read from the object store`)
  }

  #report(partition: string, isLost: boolean, cause: string): void {
    this.#counts[isLost ? 'damagedReads' : 'failedReads']++
    if (isLost) {
      const message =
        `records of ${partition} are missing or damaged in ${this.#url}, and their consumers get an error: ${cause}. ` +
        'First check lograft.remote.url: with a wrong bucket or prefix the records are intact, and correcting it is enough. ' +
        'Otherwise restore the object. Only if it is lost, move the consumers past it, or remove its offsets with DeleteRecords'
      this.#events.reportLimited(partition, {
        level: 'error',
        event: 'remote.object.damaged',
        message,
        partition,
      })
      return
    }
    const message = `records of ${partition} cannot be read from ${this.#url}, and consumers of uploaded records retry until they can: ${cause}. Check the store`
    this.#events.reportLimited('', { level: 'warn', event: 'remote.read.failed', message, partition })
  }
}

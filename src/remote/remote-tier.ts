/** Composes the remote tier of one broker. Only a broker with `remote.log.storage.system.enable` loads this. */

import type { BrokerEvent } from '../base/event.ts'
import type { MemoryUse } from '../config/memory-budget.ts'
import type { Settings } from '../config/settings.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import type { ObjectStore } from '../io/object-store.ts'
import { TaskScope } from '../io/task-scope.ts'
import type { World } from '../io/world.ts'
import type { FilePool } from '../log/files/file-pool.ts'
import type { Manifest, RemoteRange, RemoteSnapshot } from '../log/state/manifest.ts'
import type { EndTransactionMarker } from '../records/end-transaction-marker.ts'
import { readIndex } from './object-format.ts'
import type { RemoteMetrics, RemoteTopicMetrics } from './remote-metrics.ts'
import { RemoteReader } from './remote-reader.ts'
import { RemoteTopics } from './remote-topics.ts'
import { unendedTransactions } from './restored-transactions.ts'
import { downloadSnapshot } from './snapshot-objects.ts'
import { KnownStore } from './stores/known-store.ts'
import { openObjectStore } from './stores/open.ts'
import { brokersUsing, checkStoreAccess, SharedStore, type StoreUsers } from './stores/store-checks.ts'
import { backlogBytes } from './upload/decisions.ts'
import { reportForgottenPartitions } from './upload/forgotten-partitions.ts'
import { readsObjectsUnder } from './upload/stored-ranges.ts'
import type { TieredPartition, UploadContext } from './upload/tiered-partition.ts'
import { type DeletedTopics, TopicDeletions } from './upload/topic-deletions.ts'
import { largeUploadsMax, UploadBudget } from './upload/upload-budget.ts'
import { Uploads } from './upload/uploads.ts'

export interface RemoteTierOptions {
  readonly world: World
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly files: FilePool
  readonly dataDir: string
  readonly nodeId: number
  /** The cluster of the data directory; '' for a new one. */
  readonly clusterId: string
  /** The memory that this process may use. */
  readonly memoryBytes: number
  readonly onEvent: (event: BrokerEvent) => void
}

/** The cluster, once the broker has joined it. */
export interface TieredCluster
  extends Pick<UploadContext, 'clusterId' | 'catchUp' | 'hasTopic' | 'snapshots' | 'wasTiered'> {
  /** The open partitions. */
  partitions(): Iterable<TieredPartition>
  readonly isController: () => boolean
  /** Whether the cluster's state knows that the partition is or was tiered. */
  readonly expectsObjects: (topicId: string, index: number) => boolean
  readonly deletedTopics: DeletedTopics
  readonly members: StoreUsers
}

const sampleKeysMax = 8
/** The rounds after a start come sooner than the interval, so that an old or copied data directory is noticed early. */
const firstRoundMs = 1000

export class RemoteTier {
  readonly store: ObjectStore
  readonly reader: RemoteReader
  readonly topics: RemoteTopics
  readonly #options: RemoteTierOptions
  readonly #known: KnownStore
  readonly #scope: TaskScope
  readonly #totals = { uploadedBytes: 0, uploadedObjects: 0, removedObjects: 0 }
  #cluster: TieredCluster | null = null
  #uploads: Uploads | null = null
  #budget: UploadBudget | null = null

  /** @throws Refused INVALID_CONFIG */
  static async open(options: RemoteTierOptions): Promise<RemoteTier> {
    const { world, files, dataDir, nodeId, clusterId, settings, onEvent } = options
    const known = new KnownStore({ disk: world.disk, files }, dataDir, settings)
    const store = await openObjectStore(world, settings)
    // The marker also covers a data directory of release 0.4, and a new address of the same store.
    const hasWorked = async (): Promise<boolean> =>
      known.isConfigured || (clusterId !== '' && (await brokersUsing(store, clusterId)).has(nodeId))
    try {
      // A store that the world provides has no settings that could be wrong.
      if (world.objectStore === undefined && (await checkStoreAccess(store, world, onEvent, hasWorked)))
        await known.remember()
    } catch (error) {
      store.close()
      throw error
    }
    return new RemoteTier(options, store, known)
  }

  private constructor(options: RemoteTierOptions, store: ObjectStore, known: KnownStore) {
    const { world, settings, memoryBytes, onEvent } = options
    this.store = store
    this.reader = new RemoteReader({ store, world, settings, memoryBytes, onEvent })
    this.topics = new RemoteTopics(store)
    this.#options = options
    this.#known = known
    this.#scope = new TaskScope(options.world.clock)
  }

  /** undefined before `start`. */
  get uploadsUse(): MemoryUse | undefined {
    return this.#budget?.memoryUse
  }

  start(cluster: TieredCluster): void {
    const { world, loopBudget, settings, memoryBytes, onEvent } = this.#options
    const scope = this.#scope
    const intervalMs = settings.get('remote.log.manager.task.interval.ms')
    const budget = new UploadBudget({
      clock: world.clock,
      scope,
      objectBytesMax: Math.min(
        settings.knobs.remoteObjectBytesMax,
        Math.floor(settings.bufferShare('tiered uploads', memoryBytes) / largeUploadsMax),
      ),
      bytesPerSecond: () => settings.get('remote.log.manager.copy.max.bytes.per.second'),
    })
    this.#budget = budget
    const { store } = this
    const { clusterId, members } = cluster
    const report = (event: BrokerEvent): void => {
      if (!scope.isCancelled) onEvent(event)
    }
    // A store that the world provides is the same for all brokers.
    const shared =
      world.objectStore === undefined
        ? new SharedStore({
            store,
            clusterId,
            members,
            onEvent: report,
            sampleKeys: () => sampleKeys(cluster),
            onUsed: () => this.#known.remember(),
          })
        : null
    const context: UploadContext = {
      store,
      world,
      loopBudget,
      clusterId,
      intervalMs,
      noticeMs: 2 * intervalMs + settings.knobs.remoteNoticeMarginMs,
      indexEntries: settings.knobs.remoteIndexEntries,
      budget,
      snapshots: cluster.snapshots,
      totals: this.#totals,
      deleteDelayMs: () => settings.get('lograft.remote.delete.delay.ms'),
      hasTopic: (topicId) => cluster.hasTopic(topicId),
      catchUp: () => cluster.catchUp(),
      wasTiered: (topicId) => cluster.wasTiered(topicId),
      checkStoreIsUsedBy: async (replicas) => await shared?.checkUsedBy(replicas),
      onEvent: report,
    }
    const uploads = new Uploads(context, scope, () => cluster.partitions())
    const deletions = new TopicDeletions(context, cluster.deletedTopics)
    shared?.start(scope)
    this.#cluster = cluster
    this.#uploads = uploads
    let hasReported = false
    const reportOnce = async (): Promise<void> => {
      if (!hasReported && cluster.isController())
        hasReported = await reportForgottenPartitions(context, cluster.expectsObjects)
    }
    for (const round of [
      () => uploads.queueAll(),
      () => uploads.watchCopies(),
      () => deletions.run(),
      reportOnce,
    ]) {
      let pauseMs = Math.min(firstRoundMs, intervalMs)
      scope.repeat(async () => {
        await round()
        await scope.sleep(pauseMs)
        pauseMs = Math.min(2 * pauseMs, intervalMs)
      })
    }
  }

  /** See `readsObjectsUnder`. Rejects with Faulted. */
  readsObjectsUnder({ entries }: Manifest, prefix: string, ownPrefix: string): Promise<boolean> {
    return readsObjectsUnder(this.store, entries, prefix, ownPrefix)
  }

  /** The markers that a restored manifest lacks at its end. Rejects with Faulted. */
  unendedTransactions(manifest: Manifest, topicId: string): Promise<EndTransactionMarker[]> {
    return unendedTransactions(this.store, manifest, topicId)
  }

  /** Yields the content of a snapshot. @throws StoreFaulted */
  downloadSnapshot(snapshot: RemoteSnapshot): AsyncIterable<Buffer> {
    return downloadSnapshot(this.store, snapshot)
  }

  /** See `Uploads.awaitSnapshot`. */
  async awaitSnapshot(
    partition: TieredPartition,
    offset: number,
    labels: readonly string[],
  ): Promise<number> {
    return (await this.#uploads?.awaitSnapshot(partition, offset, labels)) ?? 0
  }

  /** See `Uploads.queue`. */
  maintain(partition: TieredPartition): void {
    this.#uploads?.queue(partition)
  }

  /** The objects that an index object lists. Rejects with Faulted. */
  readIndex(range: RemoteRange): Promise<RemoteRange[]> {
    return readIndex(this.store, range)
  }

  /** For how long the attempts to upload the partition, or to maintain its objects, have failed; null if they succeed. */
  failingMs(partition: TieredPartition): number | null {
    return this.#uploads?.failingMs(partition) ?? null
  }

  get metrics(): RemoteMetrics {
    return {
      ...this.#totals,
      ...this.reader.metrics,
      uploadFailures: this.#uploads?.failures ?? 0,
      failingPartitions: this.#uploads?.failingPartitions ?? 0,
      pendingDeletions: this.#cluster?.deletedTopics.pending().length ?? 0,
      topics: topicMetrics(this.#cluster?.partitions() ?? []),
    }
  }

  /**
   * Cancels the calls to the object store. Tasks may still be waiting for the commit of a Raft entry that they
   * proposed. Resolves once each such entry is committed, or its replica has closed.
   */
  async close(): Promise<void> {
    this.#scope.cancel()
    this.reader.close()
    this.store.close()
    await this.#scope.close()
  }
}

function sampleKeys(cluster: TieredCluster): string[] {
  return [...cluster.partitions()]
    .flatMap(({ replica }) => replica.log.manifest.entries.at(-1)?.key ?? [])
    .filter((key) => key.startsWith(`${cluster.clusterId}/`))
    .slice(0, sampleKeysMax)
}

function topicMetrics(partitions: Iterable<TieredPartition>): Map<string, RemoteTopicMetrics> {
  const topics = new Map<string, RemoteTopicMetrics>()
  for (const { topic, replica, settings } of partitions) {
    const { entries } = replica.log.manifest
    if (!replica.isReady || (settings.remoteStorage === 'off' && entries.length === 0)) continue
    const sum = topics.get(topic.name) ?? { bytes: 0, backlogBytes: 0 }
    topics.set(topic.name, {
      bytes: entries.reduce((bytes, entry) => bytes + entry.bytes, sum.bytes),
      backlogBytes: sum.backlogBytes + (settings.remoteStorage === 'on' ? backlogBytes(replica.log) : 0),
    })
  }
  return topics
}

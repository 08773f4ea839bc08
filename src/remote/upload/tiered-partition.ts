/** What the writing side of the remote tier needs of a broker. */
import type { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { ObjectStore } from '../../io/object-store.ts'
import type { World } from '../../io/world.ts'
import type { Manifest, RemoteSnapshot } from '../../log/state/manifest.ts'
import type { Replica } from '../../replica/replica.ts'
import type { UploadBudget } from './upload-budget.ts'

export interface TieredPartition {
  /** '<topic name>-<index>', for messages. */
  readonly name: string
  readonly topic: {
    readonly id: string
    readonly name: string
    readonly placements: readonly unknown[]
    readonly configs: ReadonlyMap<string, string>
  }
  readonly index: number
  readonly replica: Pick<
    Replica,
    'log' | 'maintenance' | 'epoch' | 'isReady' | 'voters' | 'space' | 'changeManifest'
  >
  readonly settings: Pick<
    TopicSettings,
    | 'remoteStorage'
    | 'localRetentionMs'
    | 'localRetentionBytes'
    | 'keepsSnapshots'
    | 'snapshotsKept'
    | 'snapshotUndoMs'
  >
  readonly lastStableOffset: number
  readonly isClosed: boolean
  /** Starts the repair of a damaged log. */
  damaged(fault: Faulted): void
}

export interface SavedSnapshot extends Omit<RemoteSnapshot, 'key'> {
  /** Yields buffers that stay valid. @throws Refused */
  readonly content: () => AsyncIterable<Buffer>
}

export interface SnapshotsToUpload {
  /** The latest snapshots of each series in the order of their offsets, by the series' label in the manifest. */
  readonly bySeries: ReadonlyMap<string, readonly SavedSnapshot[]>
  /** The manifest's snapshots of series that the brokers have lost. */
  readonly lost: readonly RemoteSnapshot[]
  /** False if the brokers know of no snapshot, not even a deleted one. */
  readonly hasEverSaved: boolean
}

/** The snapshots that applications have saved in the cluster. */
export interface SavedSnapshots {
  /** Whether the topic has ever had cleanup.policy=snapshot. */
  mayExist(partition: TieredPartition): boolean
  /** Whether the topic's configs ask for its snapshots in the store. */
  areUploaded(partition: TieredPartition): boolean
  /** @throws Refused */
  of(partition: TieredPartition): Promise<SnapshotsToUpload>
  /**
   * Gives a partition the snapshots of a manifest, unless it has them. Without any, it records their loss if records are
   * gone. Resolves with the offset of the newest; 0 for none. @throws Refused
   */
  restore(partition: TieredPartition, manifest: Manifest): Promise<number>
}

/** What the uploaders of all partitions share. */
export interface UploadContext {
  readonly store: ObjectStore
  readonly world: Pick<World, 'clock' | 'random'>
  readonly loopBudget: LoopBudget
  readonly clusterId: string
  readonly intervalMs: number
  /**
   * The time within which a running leader notices that the copy of its manifest was replaced or removed, and writes one
   * of a new history. Whoever replaces or removes a copy waits this long before deleting objects.
   */
  readonly noticeMs: number
  /** How many entries of a manifest one index object replaces. */
  readonly indexEntries: number
  readonly budget: UploadBudget
  readonly snapshots: SavedSnapshots
  readonly totals: { uploadedBytes: number; uploadedObjects: number; removedObjects: number }
  /** How long expired objects are kept. */
  readonly deleteDelayMs: () => number
  hasTopic(topicId: string): boolean
  /** Resolves when the topics' configs include every change that was decided before. @throws Refused */
  catchUp(): Promise<void>
  /** Whether the cluster's state knows of a time when the topic was tiered, before its present configs. */
  wasTiered(topicId: string): boolean
  /** See `SharedStore.checkUsedBy`. @throws StoreFaulted */
  checkStoreIsUsedBy(replicas: readonly number[]): Promise<void>
  onEvent(event: BrokerEvent): void
}

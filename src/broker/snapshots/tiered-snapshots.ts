/**
 * Moves the snapshots of a tiered topic between its companion topic and the object store. The leader of the records
 * decides, because its manifest names them; the leader of the companion's partition reads and appends them.
 */
import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import type { Clock } from '../../io/world.ts'
import { type Manifest, type RemoteSnapshot, snapshotsMax, uploadedEnd } from '../../log/state/manifest.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { UnsupportedCall } from '../../peers/unsupported-call.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { chunkBytesMax, snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import type { RemoteTier } from '../../remote/remote-tier.ts'
import type { SavedSnapshot, SavedSnapshots, TieredPartition } from '../../remote/upload/tiered-partition.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { diskFull } from '../storage/space-plan.ts'
import { SettledLog } from './settled-log.ts'
import { appendSnapshot, checkedChunks, storedSnapshots } from './stored-snapshots.ts'

export interface TieredSnapshotsOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly calls: Pick<PeerCalls, 'serve' | 'callLeader'>
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly remoteTier: Pick<RemoteTier, 'downloadSnapshot' | 'awaitSnapshot' | 'maintain'> | null
  /** Runs `act` while no snapshot of the partition is published or trimmed. */
  readonly inTurn: <Result>(partition: Partition, act: () => Promise<Result>) => Promise<Result>
  readonly onEvent: (event: BrokerEvent) => void
}

export class TieredSnapshots implements SavedSnapshots {
  readonly #options: TieredSnapshotsOptions
  /** A restore may outlast the call that began it. */
  readonly #restoring = new WeakSet<Partition>()

  constructor(options: TieredSnapshotsOptions) {
    this.#options = options
    const { calls } = options
    calls.serve(peerCalls.savedSnapshots, (id) =>
      this.#asLeader(id, async (log) => {
        const logStart = log.partition.start
        const snapshots = (await storedSnapshots(log)).slice(-snapshotsMax)
        // The caller takes a missing snapshot for a discarded one, and a search may miss those that are being moved.
        if (log.start !== logStart)
          throw new Refused('OFFSET_NOT_AVAILABLE', 'the snapshots are being trimmed')
        return { snapshots, logStart }
      }),
    )
    calls.serve(peerCalls.snapshotRecords, ({ offset, boundOffset, ...id }) =>
      this.#asLeader(id, async ({ partition }) => {
        const read = await partition.read(offset, { boundOffset, maxBytes: chunkBytesMax, minOne: true })
        const records = Buffer.concat(read.batches)
        releaseAll(read.batches)
        return { records, nextOffset: read.nextOffset }
      }),
    )
    calls.serve(peerCalls.restoreSnapshots, ({ snapshots, logStart, ...id }) =>
      this.#asLeader(id, async (log) => ({ offset: await this.#restoreHere(log, snapshots, logStart) })),
    )
  }

  mayExist({ topic }: TieredPartition): boolean {
    return this.#options.image.topics.byName(snapshotsTopicOf(topic.name)) !== undefined
  }

  areUploaded({ settings }: TieredPartition): boolean {
    const isTiered = settings.cleanupPolicy === 'snapshot' && settings.remoteStorage === 'on'
    return isTiered && isEnabled(this.#options.image, 'tieredSnapshots')
  }

  async of(partition: TieredPartition): Promise<SavedSnapshot[] | null> {
    const { calls, loopBudget } = this.#options
    const id = this.#companionOf(partition)
    const read: Partition['read'] = async (offset, { boundOffset }) => {
      const { records, nextOffset } = await calls.callLeader(id, peerCalls.snapshotRecords, {
        ...id,
        offset,
        boundOffset,
      })
      return { batches: [Buffer.from(records)], bytes: records.length, nextOffset }
    }
    const { snapshots, logStart } = await calls.callLeader(id, peerCalls.savedSnapshots, id)
    if (snapshots.length === 0 && logStart === 0) return null
    return snapshots.map((stored) => {
      const { offset, sizeBytes, checksum, savedAtMs, at } = stored
      return {
        offset,
        sizeBytes,
        checksum,
        savedAtMs,
        content: () => checkedChunks({ read }, stored, at, loopBudget),
      }
    })
  }

  /** Limits a new log start to the newest snapshot that would survive the loss of all disks. */
  async limitLogStart(partition: Partition, offset: number): Promise<number> {
    if (partition.isBeingRestored) return 0
    if (!this.areUploaded(partition)) return offset
    if (offset <= partition.start) {
      // A save within the undo period and a discard delete no records, but the store should follow them soon.
      this.#options.remoteTier?.maintain(partition)
      return offset
    }
    return Math.min(offset, (await this.#options.remoteTier?.awaitSnapshot(partition, offset)) ?? 0)
  }

  async restore(partition: TieredPartition, manifest: Manifest): Promise<number> {
    if (!this.mayExist(partition)) return 0
    const id = this.#companionOf(partition)
    const { snapshots: all = [], start: logStart } = manifest
    // If records before the newest snapshot were never uploaded, no older one can be continued.
    const snapshots = all.some(({ offset }) => offset > uploadedEnd(manifest)) ? all.slice(-1) : all
    try {
      const request = { ...id, snapshots, logStart }
      return (await this.#options.calls.callLeader(id, peerCalls.restoreSnapshots, request)).offset
    } catch (error) {
      if (!(error instanceof UnsupportedCall)) throw error
      if (snapshots.length === 0 && logStart === 0) return 0
      throw new Refused(
        'INVALID_REQUEST',
        'a broker runs a release that cannot restore snapshots: upgrade it, and restore again',
      )
    }
  }

  /** @throws Refused if the topic was deleted, in which case its name may belong to a new one */
  #companionOf({ topic, index }: TieredPartition): PartitionId {
    const { topics } = this.#options.image
    const companion = topics.byId(topic.id) && topics.byName(snapshotsTopicOf(topic.name))
    if (companion === undefined) throw new Refused('UNKNOWN_TOPIC_OR_PARTITION')
    return { topicId: companion.id, index }
  }

  async #asLeader<Result>(
    { topicId, index }: PartitionId,
    act: (log: SettledLog) => Promise<Result>,
  ): Promise<Result> {
    const partition = this.#options.partitions.get(topicId, index)
    if (partition === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    try {
      return await act(await SettledLog.of(partition, this.#options.clock))
    } catch (error) {
      throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
    }
  }

  async #restoreHere(
    log: SettledLog,
    snapshots: readonly RemoteSnapshot[],
    logStart: number,
  ): Promise<number> {
    const { partition } = log
    if (this.#restoring.has(partition))
      throw new Refused('REQUEST_TIMED_OUT', `the snapshots of ${partition.name} are still being downloaded`)
    this.#restoring.add(partition)
    const restore = async (): Promise<number> => {
      await partition.replica.confirmLeadership()
      let newest = (await storedSnapshots(log)).at(-1)?.offset ?? -1
      for (const snapshot of snapshots)
        if (snapshot.offset > newest && (await this.#download(log, snapshot))) newest = snapshot.offset
      const isLost = newest < 0 && (logStart > 0 || snapshots.length > 0)
      if (isLost && log.start === 0) await this.#markLost(log, logStart)
      return Math.max(newest, 0)
    }
    return await this.#options.inTurn(partition, restore).finally(() => this.#restoring.delete(partition))
  }

  /** Returns false if the snapshot is missing or damaged, which must not keep the records from being restored. */
  async #download(log: SettledLog, snapshot: RemoteSnapshot): Promise<boolean> {
    const { remoteTier, space } = this.#options
    if (remoteTier === null) throw new Refused('INVALID_CONFIG', 'a broker has no object store')
    const { key: uploadId, ...description } = snapshot
    try {
      await appendSnapshot(log, { ...description, uploadId }, remoteTier.downloadSnapshot(snapshot), () => {
        if (space.allowance('records') === 0) throw diskFull('records')
      })
      return true
    } catch (error) {
      if (!(error instanceof StoreFaulted && (error.failure === 'missing' || error.failure === 'damaged')))
        throw error
      this.#reportMissing(log, `the one at offset ${snapshot.offset} is lost (${error.description})`)
      return false
    }
  }

  /** Clients take a log start above 0 without a snapshot as a loss, and refuse to build a state from the rest. */
  async #markLost(log: SettledLog, logStart: number): Promise<void> {
    await log.append('lost', Buffer.alloc(0), -1)
    await log.trim(1)
    this.#reportMissing(
      log,
      `none replaces the records below offset ${logStart}, and snapshot consumers get an error if any is gone`,
    )
  }

  #reportMissing({ partition: { name } }: SettledLog, detail: string): void {
    const message = `${name} was restored without a snapshot: in the object store, ${detail}. Save one from a copy with \`lograft snapshot save\`, or restore a backup`
    this.#options.onEvent({ level: 'warn', event: 'snapshot.restore.missing', message, partition: name })
  }
}

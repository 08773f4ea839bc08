/**
 * Snapshots of applications (docs/internals/snapshots.md). The leader of a partition that holds snapshots validates and
 * publishes each new one, and advances the log start of the application's partition to the oldest one kept.
 */

import type { ErrorName } from '../../base/error-codes.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import { decodeDescription, isSnapshotsTopic, topicOfSnapshots } from '../../protocol/snapshot-format.ts'
import * as batch from '../../records/batch.ts'
import { readRecords } from '../../records/records.ts'
import { sharedTopicSettings } from '../partitions/component-settings.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { AppendOptions, Partition } from '../partitions/partition.ts'
import { AbandonedUploads, type AbandonedUploadsOptions } from './abandoned-uploads.ts'
import type { PeerOffsets } from './peer-offsets.ts'
import { SettledLog } from './settled-log.ts'
import { snapshotLogStart } from './snapshot-log-start.ts'
import { checkedChunks, storedSnapshots, type Upload } from './stored-snapshots.ts'

export interface SnapshotsOptions extends AbandonedUploadsOptions {
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'onConfigured'>
  readonly offsets: Pick<PeerOffsets, 'of' | 'advanceLogStart' | 'committed'>
}

/** A trim that has deleted all that the snapshots cover. It holds until the leader or the settings change. */
interface CompleteTrim {
  readonly epoch: number
  readonly settings: TopicSettings
}

const descriptionBytesMax = 65_536
/** With prompt retention, an incomplete trim is repeated this often: nothing announces the commits of pinned groups. */
const retrimMs = 2000

/** Whether a produced batch describes a snapshot. Chunks have no timestamp. */
export function describesSnapshot(records: Buffer): boolean {
  return records.length >= batch.batchHeaderSize && batch.maxTimestamp(records, 0) >= 0
}

export class Snapshots extends BackgroundLoop {
  readonly #options: SnapshotsOptions
  readonly #abandoned: AbandonedUploads
  /** A mutex for each partition, so that only one publication or trim runs at a time. */
  readonly #turns = new WeakMap<Partition, Semaphore>()
  /** The partitions that hold snapshots here, each with its last trim if that was complete. */
  readonly #trims = new Map<Partition, CompleteTrim | null>()

  constructor(options: SnapshotsOptions) {
    super(options.clock)
    this.#options = options
    this.#abandoned = new AbandonedUploads(options, this.scope)
    options.partitions.onConfigured((partition) => {
      if (isSnapshotsTopic(partition.topic.name)) this.#trims.set(partition, null)
    })
  }

  override start(): void {
    super.start()
    this.scope.repeat(() => this.#trimPromptly())
  }

  /**
   * Checks a snapshot and appends its description, which publishes it. Resolves with the offset of the
   * description when that is committed and the log start has advanced, if it can.
   * @param records the produced batch with the description, which the log keeps
   * @throws Refused OFFSET_OUT_OF_RANGE below the log start offset or above the last stable offset,
   *   DUPLICATE_RESOURCE unless newer than the last, INVALID_RECORD for wrong chunks or a different topic id,
   *   POLICY_VIOLATION for a different cleanup.policy, NOT_ENOUGH_REPLICAS while the records have no leader,
   *   KAFKA_STORAGE_ERROR
   */
  async publish(partition: Partition, records: Buffer, options: AppendOptions): Promise<number> {
    try {
      return await this.inTurn(partition, async () => {
        const offset = await this.#publish(partition, records, options)
        await this.#maybeTrim(partition)
        return offset
      })
    } catch (error) {
      throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
    }
  }

  async #publish(partition: Partition, records: Buffer, options: AppendOptions): Promise<number> {
    await partition.replica.confirmLeadership()
    const log = await SettledLog.of(partition, this.#options.clock)
    const upload = readDescription(records)
    const stored = await storedSnapshots(log)
    // Detect a retry: the client sends the description again if the first response was lost.
    const same = stored.find(
      ({ uploadId, offset }) => uploadId === upload.uploadId && offset === upload.offset,
    )
    if (same !== undefined) return same.at
    const { topic } = this.#snapshotted(partition)
    if (upload.topicId !== undefined && upload.topicId !== topic.id) {
      throw new Refused(
        'INVALID_RECORD',
        `topic '${topic.name}' was deleted and created again since the state was read`,
      )
    }
    // Look for a description at this offset or later, which a lookup by time would find instead of the new one.
    const hiding = await partition.offsetForTime(upload.offset)
    if (hiding !== null && stored.length > 0) {
      const newest = Math.max(hiding.timestamp, stored.at(-1)?.offset ?? 0)
      throw new Refused(
        'DUPLICATE_RESOURCE',
        `a snapshot at offset ${newest} exists, and one at ${upload.offset} is not newer`,
      )
    }
    await this.#checkOffset(topic, partition.index, upload.offset)
    if (hiding !== null) await dropDescriptions(log, upload.offset)
    checkUntrimmed(log, upload)
    const { loopBudget } = this.#options
    for await (const _ of checkedChunks(partition, upload, partition.highWatermark, loopBudget))
      log.checkLeads()
    checkUntrimmed(log, upload)
    log.checkLeads()
    const appended = partition.append(records, options)
    await log.whenCommitted(appended)
    return appended.baseOffset
  }

  /** Checks that no record from `offset` on is deleted, and that no transaction below it is open. */
  async #checkOffset(topic: Topic, index: number, offset: number): Promise<void> {
    const offsets = await this.#options.offsets.of({ topicId: topic.id, index }).catch((error: unknown) => {
      if (!(error instanceof Refused)) throw error
      // The error concerns a different partition. Replace it by one that producers retry as "not stored".
      throw new Refused(
        'NOT_ENOUGH_REPLICAS',
        `the leader of ${topic.name}-${index} cannot confirm the offset: ${error.message}`,
      )
    })
    const { logStart, lastStableOffset, highWatermark } = offsets
    const outOfRange = (where: string, why = '') =>
      new Refused('OFFSET_OUT_OF_RANGE', `offset ${offset} is ${where} of ${topic.name}-${index}${why}`)
    if (offset > highWatermark) throw outOfRange(`above the high watermark ${highWatermark}`)
    if (offset > lastStableOffset) {
      const why =
        ', so the state may contain records of a transaction that is aborted later; read with read_committed'
      throw outOfRange(`above the last stable offset ${lastStableOffset}`, why)
    }
    if (offset < logStart) {
      throw outOfRange(
        `below the log start offset ${logStart}`,
        ', so the records between them would be missing',
      )
    }
  }

  /** Trims periodically, to pick up new commits of pinned groups and changed settings. */
  protected async runRound(): Promise<void> {
    await this.scope.sleep(this.#options.settings.get('log.retention.check.interval.ms'))
    for (const partition of this.#trims.keys()) {
      if (this.scope.isCancelled) return
      if (!partition.isReady) continue
      await this.inTurn(partition, () => this.#maybeTrim(partition))
      await this.inTurn(partition, () => this.#maybeRemoveAbandoned(partition))
      await this.#options.loopBudget.yieldIfSpent()
    }
  }

  /**
   * Frees space in topics with `cleanup.policy=snapshot` without waiting for the next periodic retention check. Deletes
   * the records that have become obsolete. If a disk is nearly full, also removes abandoned snapshot uploads. This
   * method runs often, so it logs no warnings.
   */
  async #trimPromptly(): Promise<void> {
    await this.scope.sleep(retrimMs)
    for (const [partition, last] of this.#trims) {
      if (this.scope.isCancelled) return
      if (partition.isClosed) this.#trims.delete(partition)
      const settings = partition.isClosed ? undefined : this.#ownerOf(partition)?.settings
      if (!partition.isReady || settings?.cleanupPolicy !== 'snapshot') continue
      const isUrgent = partition.replica.space.isShort
      if (isUrgent) await this.inTurn(partition, () => failureOf(this.#abandoned.remove(partition)))
      if (!isUrgent && !settings.actsAtDeadlines) continue
      if (last?.epoch === partition.replica.epoch && last.settings === settings) continue
      await this.inTurn(partition, () => failureOf(this.#trim(partition, () => {})))
      await this.#options.loopBudget.yieldIfSpent()
    }
  }

  /** Runs `act` when no other change of the partition's snapshots is in progress. */
  inTurn<T>(partition: Partition, act: () => Promise<T>): Promise<T> {
    const turn = this.#turns.get(partition) ?? new Semaphore(1)
    this.#turns.set(partition, turn)
    return turn.run(act)
  }

  /** Trims what the snapshots make superfluous. A failure only delays it until the next time. */
  async #maybeTrim(partition: Partition): Promise<void> {
    const failure = await failureOf(this.#trim(partition, this.#options.onEvent))
    if (failure === null) return
    this.#options.onEvent({
      level: 'warn',
      event: 'snapshot.trim.failed',
      message: `records that the snapshots in ${partition.name} cover still take up disk space: ${failure}`,
      partition: partition.name,
    })
  }

  async #maybeRemoveAbandoned(partition: Partition): Promise<void> {
    const failure = await failureOf(this.#abandoned.remove(partition))
    if (failure === null) return
    this.#options.onEvent({
      level: 'warn',
      event: 'snapshot.upload.kept',
      message:
        `abandoned uploads in ${partition.name} still take up disk space, and their removal is tried again: ${failure}; ` +
        'on a full disk, free some space or see "Abandoned uploads" in docs/retention.md',
      partition: partition.name,
    })
  }

  async #trim(partition: Partition, onEvent: SnapshotsOptions['onEvent']): Promise<void> {
    const { topic, settings } = this.#snapshotted(partition)
    const { index, replica } = partition
    const complete = { epoch: replica.epoch, settings }
    this.#trims.set(partition, null)
    const log = await SettledLog.of(partition, this.#options.clock)
    const kept = (await storedSnapshots(log)).slice(-settings.snapshotsKept)
    let logStart = 0
    if (kept.length > 0) {
      const pins = await this.#pins(topic, index, settings, onEvent)
      const start = snapshotLogStart(kept, settings.snapshotsKept, pins)
      log.checkLeads()
      logStart = await this.#options.offsets.advanceLogStart({ topicId: topic.id, index }, start)
      await log.trim(Math.min(...kept.map(({ firstChunk }) => firstChunk)))
    }
    if (logStart >= (kept[0]?.offset ?? 0)) this.#trims.set(partition, complete)
  }

  /** The committed offsets of the groups in `lograft.snapshot.pin.groups`; -1 for none. */
  async #pins(
    topic: Topic,
    index: number,
    { snapshotPinGroups }: TopicSettings,
    onEvent: SnapshotsOptions['onEvent'],
  ): Promise<number[]> {
    const pins: number[] = []
    for (const groupId of snapshotPinGroups) {
      const committed = await this.#options.offsets.committed(groupId, topic.name, index)
      pins.push(committed)
      if (committed >= 0) continue
      onEvent({
        level: 'warn',
        event: 'snapshot.pin.uncommitted',
        message:
          `no records of ${topic.name}-${index} are removed, because group ${groupId} of ` +
          'lograft.snapshot.pin.groups has committed no offset there',
        partition: `${topic.name}-${index}`,
        group: groupId,
      })
    }
    return pins
  }

  /** The topic whose snapshots a partition holds; undefined if it was deleted. */
  #ownerOf(partition: Partition): { topic: Topic; settings: TopicSettings } | undefined {
    const { topics } = this.#options.image
    // Check the id too: a deleted topic's partition stays open for a moment, while a new topic may take the name.
    if (topics.byId(partition.topic.id) === undefined) return undefined
    const topic = topics.byName(topicOfSnapshots(partition.topic.name))
    return topic && { topic, settings: sharedTopicSettings(this.#options.settings, topic) }
  }

  /** As `#ownerOf`. @throws Refused POLICY_VIOLATION if the topic keeps no snapshots now */
  #snapshotted(partition: Partition): { topic: Topic; settings: TopicSettings } {
    const name = topicOfSnapshots(partition.topic.name)
    const owner = this.#ownerOf(partition)
    if (owner === undefined) throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${name}'`)
    const { cleanupPolicy } = owner.settings
    if (cleanupPolicy !== 'snapshot')
      throw new Refused('POLICY_VIOLATION', `cleanup.policy of topic '${name}' is ${cleanupPolicy}`)
    return owner
  }
}

/** Errors that only mean that the work is no longer needed: the leader or policy changed, or the topic is deleted. */
const notFailures: readonly ErrorName[] = [
  'NOT_LEADER_OR_FOLLOWER',
  'POLICY_VIOLATION',
  'UNKNOWN_TOPIC_OR_PARTITION',
]

/** Why background work has failed; null when it has not, or is no longer needed here. */
async function failureOf(work: Promise<void>): Promise<string | null> {
  try {
    await work
    return null
  } catch (error) {
    if (!(error instanceof Refused || error instanceof Faulted)) throw error
    return error instanceof Refused && notFailures.includes(error.code) ? null : error.message
  }
}

/** Trims away all descriptions of snapshots at `offset` or later. Only for a log without a complete snapshot. */
async function dropDescriptions(log: SettledLog, offset: number): Promise<void> {
  for (;;) {
    const place = await log.partition.offsetForTime(offset)
    if (place === null) return
    await log.trim(place.offset + 1)
  }
}

/** @throws Refused INVALID_RECORD */
function checkUntrimmed(log: SettledLog, { firstChunk }: Upload): void {
  if (firstChunk >= log.start) return
  throw new Refused(
    'INVALID_RECORD',
    'the first chunks of the snapshot were trimmed, because a different one was saved meanwhile or the upload ' +
      'stalled for lograft.snapshot.upload.timeout.ms; save it again',
  )
}

/** @throws Refused INVALID_RECORD, CORRUPT_MESSAGE */
function readDescription(records: Buffer): Upload {
  if (batch.batchSize(records, 0) !== records.length || !batch.verifyCrc(records, 0)) {
    throw new Refused('CORRUPT_MESSAGE', 'the batch that describes the snapshot fails its checksum')
  }
  const [record, ...others] = readRecords(records, 0, { maxExpandedBytes: descriptionBytesMax })
  const description = decodeDescription(record?.value ?? null)
  if (record === undefined || others.length > 0 || description === null) {
    throw new Refused(
      'INVALID_RECORD',
      'a batch with timestamps must be a snapshot description, and this one is not',
    )
  }
  if (record.timestamp !== description.offset) {
    throw new Refused(
      'INVALID_RECORD',
      'the timestamp of a snapshot description must be the offset that the snapshot covers',
    )
  }
  return { ...description, uploadId: String(record.key) }
}

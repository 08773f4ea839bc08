/** Writes the logs of a restored broker. Each function continues where an interrupted call has stopped. */
import type { Log, NewStart } from '../../../log/log.ts'
import { type ManifestState, restoredManifest } from '../../../log/state/manifest.ts'
import * as batch from '../../../records/batch.ts'
import { emptyBatch, emptyBatchOffsetsMax } from '../../../records/empty-batch.ts'
import { buildEndTransactionMarker } from '../../../records/end-transaction-marker.ts'
import { retiredIdsOf } from '../../../records/retired-producer-ids.ts'
import { batchPositions } from '../../../records/scan.ts'
import { flush } from '../../../replica/force-voters.ts'
import { forceLog } from '../../recovery/apply.ts'
import type { StoppedBroker } from '../../recovery/stopped-broker.ts'
import type { BackupDirectory } from '../format/backup-directory.ts'
import {
  type PartitionCopy,
  type RemoteReference,
  rangesOf,
  type UnmarkedTransaction,
} from '../format/documents.ts'
import type { BackupProgress } from '../progress.ts'

/** The lowest epoch that a record can have. */
const firstEpoch = 1

/** The objects keep their keys, which begin with the old cluster's id, so the new cluster never deletes them. */
function manifestOf(remote: RemoteReference): ManifestState {
  return restoredManifest({ ...remote, entries: rangesOf(remote) })
}

/** An unmarked transaction gets a producer id of its own, so that only the marker at the end of the log decides it. */
function ownIdOf({ topicId }: PartitionCopy, { baseOffset }: UnmarkedTransaction): number {
  return retiredIdsOf(`${topicId}@${baseOffset}`)(0)
}

function separateIfUnmarked(chunk: Buffer, at: number, copy: PartitionCopy): void {
  if (!batch.isTransactional(chunk, at)) return
  const [id, offset] = [batch.producerId(chunk, at), batch.baseOffset(chunk, at)]
  const unmarked = copy.unmarked?.find(
    (one) => one.producerId === id && one.baseOffset <= offset && offset < one.endOffset,
  )
  if (unmarked !== undefined) batch.setProducerId(chunk, at, ownIdOf(copy, unmarked))
}

export class LogRestorer {
  private readonly broker: StoppedBroker
  private readonly directory: Pick<BackupDirectory, 'readObject'>
  private readonly progress: Pick<BackupProgress, 'advance'>

  constructor(
    broker: StoppedBroker,
    directory: Pick<BackupDirectory, 'readObject'>,
    progress: Pick<BackupProgress, 'advance'>,
  ) {
    this.broker = broker
    this.directory = directory
    this.progress = progress
  }

  /** Starts a log with the image of its machine, as a leader does for a follower. @throws Faulted */
  async restoreImage(name: string, image: Buffer): Promise<void> {
    await this.broker.withLog(name, async (log) => {
      if (log.base.offset === 0) await this.#reset(log, 1, 1, { image })
      await forceLog(this.broker, log, { member: this.broker.nodeId, revision: 0 })
    })
  }

  /** @throws BackupDamaged, Faulted */
  async restoreRecords(
    name: string,
    copy: PartitionCopy,
    configs: ReadonlyMap<string, string>,
  ): Promise<void> {
    const write = async (log: Log): Promise<void> => {
      const { startOffset, remote } = copy
      if (remote !== undefined && log.endPosition === 0)
        await this.#reset(log, startOffset, startOffset, { manifest: manifestOf(remote) })
      for (const chunk of copy.chunks) {
        if (chunk.endOffset > log.end) await this.#append(log, await this.directory.readObject(chunk), copy)
        this.progress.advance(chunk.bytes)
      }
      await this.#begin(log, startOffset, startOffset)
      this.#fillGap(log, copy.endOffset)
      // Advance to the old leader's epoch. The new epoch must exceed those that groups have stored with their offsets,
      // or consumers cannot tell which records are new.
      this.#enterEpoch(log, copy.leaderEpoch ?? 0)
      await forceLog(this.broker, log, { member: this.broker.nodeId, revision: 0 })
      this.#endOpenTransactions(log, copy)
      await flush(log)
    }
    await this.broker.withLog(name, write, configs)
  }

  /** Appends a chunk. Batches keep their leader epochs, which consumers have committed with their offsets. */
  async #append(log: Log, chunk: Buffer, copy: PartitionCopy): Promise<void> {
    const { startOffset } = copy
    for (const at of batchPositions(chunk)) {
      if (batch.nextOffset(chunk, at) <= Math.max(startOffset, log.end)) continue
      const baseOffset = batch.baseOffset(chunk, at)
      if (log.endPosition === 0) await this.#begin(log, Math.min(baseOffset, startOffset), startOffset)
      this.#fillGap(log, baseOffset)
      // A tiered log forgets the epochs of its oldest records.
      if (batch.leaderEpoch(chunk, at) < 0)
        batch.setLeaderEpoch(chunk, at, Math.max(firstEpoch, log.lastEpoch))
      this.#enterEpoch(log, batch.leaderEpoch(chunk, at))
      separateIfUnmarked(chunk, at, copy)
      log.append(chunk.subarray(at, at + batch.batchSize(chunk, at)))
    }
    await flush(log)
  }

  /** @param baseOffset of the batch that holds `startOffset` */
  async #begin(log: Log, baseOffset: number, startOffset: number): Promise<void> {
    if (log.endPosition === 0 && startOffset > 0) await this.#reset(log, baseOffset, startOffset)
  }

  #reset(
    log: Log,
    offset: number,
    start: number,
    { image, manifest }: Pick<NewStart, 'image' | 'manifest'> = {},
  ): Promise<void> {
    const { nodeId } = this.broker.directory.identity
    const voters = { kind: 'voters', voters: [nodeId], outgoing: [], revision: 0 } as const
    // `position` is the index in the Raft log. It counts the records, and also Raft's internal entries, which have no
    // offset. Assume two internal entries: the first entry of a leader's epoch, and the list of voters.
    const position = offset + 2
    return log.reset({
      offset,
      start,
      position,
      epoch: manifest?.epochs.at(-1)?.epoch ?? firstEpoch,
      voters,
      producers: Buffer.alloc(0),
      image,
      manifest,
    })
  }

  #enterEpoch(log: Log, epoch: number): void {
    if (epoch > log.lastEpoch)
      log.appendControlEntry({ kind: 'epochStart', leaderId: this.broker.nodeId }, epoch)
  }

  /** Appends empty batches up to `endOffset`, because a log's offsets have no gaps (docs/internals/storage.md#empty-batches). */
  #fillGap(log: Log, endOffset: number): void {
    while (log.end < endOffset) {
      this.#enterEpoch(log, firstEpoch)
      log.append(emptyBatch(log.end, Math.min(endOffset, log.end + emptyBatchOffsetsMax), log.lastEpoch))
    }
  }

  /**
   * Ends open transactions: no coordinator knows them any more, so they would block read_committed consumers forever.
   * They are aborted unless the object store had them as committed.
   */
  #endOpenTransactions(log: Log, copy: PartitionCopy): void {
    const committed = new Set(
      copy.unmarked?.filter(({ isCommit }) => isCommit).map((one) => ownIdOf(copy, one)),
    )
    for (const { producerId, producerEpoch, currentTransactionStart } of log.producers.list()) {
      if (currentTransactionStart < 0) continue
      const outcome = { producerId, producerEpoch, coordinatorEpoch: 0, isCommit: committed.has(producerId) }
      const marker = buildEndTransactionMarker(outcome, Math.round(this.broker.world.clock.now()))
      batch.stamp(marker, 0, { baseOffset: log.end, leaderEpoch: log.lastEpoch })
      log.append(marker)
    }
  }
}

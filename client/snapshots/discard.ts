/** Undoes the newest snapshot of a partition. */

import { errorName } from '../../src/base/error-codes.ts'
import { DiscardSnapshot } from '../../src/protocol/apis/discard-snapshot.ts'
import { snapshotsTopicOf } from '../../src/protocol/snapshot-format.ts'
import * as batch from '../../src/records/batch.ts'
import { batchPositions } from '../../src/records/scan.ts'
import { BrokerRefused, KafkaError } from '../base/errors.ts'
import { checkOptions, checkWholeNumber } from '../base/options.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { describeSeries, type SnapshotName, seriesIdOf, snapshotsIn } from './series.ts'
import { findSnapshottedTopic } from './snapshotted-topic.ts'
import { fetchBatch, logStartOf } from './stored-snapshots.ts'

const scanBytes = 1024 * 1024

/** @throws as `Admin.discardSnapshot` */
export async function discardSnapshot(
  cluster: Cluster,
  target: TopicPartition & SnapshotName & { readonly offset: number },
  options: { readonly allowGaps?: boolean },
): Promise<void> {
  checkOptions('discardSnapshot', options, ['allowGaps'])
  checkOptions('discardSnapshot', target, [
    'topic',
    'partition',
    'offset',
    'sizeBytes',
    'savedAtMs',
    'name',
    'version',
  ])
  const { partition, offset } = target
  checkWholeNumber('offset', offset)
  const id = seriesIdOf(target)
  const topic = await findSnapshottedTopic(cluster, target)
  const { name, topicId } = topic
  const stored = snapshotsIn((await describeSeries(cluster, topic, partition)).series, id)
  const snapshot = stored.findLast((one) => one.offset === offset)
  if (snapshot === undefined)
    throw new KafkaError('SNAPSHOT_NOT_FOUND', `${partitionName(target)} has no snapshot at offset ${offset}`)
  const what = `discarding the snapshot of ${partitionName(target)} at offset ${offset}`
  const from = stored.findLast((one) => one.offset < offset)?.offset ?? 0
  const gap =
    options.allowGaps === true
      ? null
      : await findGap(cluster, { topic: name, partition, topicId }, from, offset)
  if (gap !== null)
    throw new BrokerRefused(
      'POLICY_VIOLATION',
      what,
      `it may contain records that the log has lost, from offset ${gap} on`,
      'if the state does not need them, pass allowGaps (--allow-gaps)',
    )
  const request = { topicId, index: partition, offset, uploadId: snapshot.uploadId }
  const attempt = async (timeoutMs: number): Promise<void> => {
    const { leader } = await cluster.metadata.leader(snapshotsTopicOf(name), partition)
    // The broker copies the remaining snapshots, which may take longer than an ordinary request.
    const { errorCode, errorMessage } = await cluster.request(leader, DiscardSnapshot, request, { timeoutMs })
    if (errorCode !== 0) throw new BrokerRefused(errorName(errorCode), what, errorMessage, '')
  }
  await cluster.retry(what, attempt, { isFinal: ({ code }) => code === 'KAFKA_STORAGE_ERROR' })
}

/**
 * Returns an offset from which records below `end` are missing, as after compaction, a repair or a recovery; null if
 * there is none. A trimmed start does not count, because only the broker can check it atomically.
 */
async function findGap(
  cluster: Cluster,
  partition: TopicPartition & { readonly topicId: string },
  from: number,
  end: number,
): Promise<number | null> {
  for (let offset = from; offset < end;) {
    const fetched = await fetchBatch(cluster, partition, offset, scanBytes)
    if (fetched === null) return offset < (await logStartOf(cluster, partition)) ? null : offset
    const { bytes } = fetched
    for (const at of batchPositions(bytes)) {
      if (offset >= end) break
      if (
        batch.baseOffset(bytes, at) > offset ||
        batch.recordCount(bytes, at) <= batch.lastOffsetDelta(bytes, at)
      )
        return offset
      offset = batch.nextOffset(bytes, at)
    }
  }
  return null
}

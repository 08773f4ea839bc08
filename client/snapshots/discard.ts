/** Undoes the newest snapshot of a partition. */

import { errorName } from '../../src/base/error-codes.ts'
import { DiscardSnapshot } from '../../src/protocol/apis/discard-snapshot.ts'
import { snapshotsTopicOf } from '../../src/protocol/snapshot-format.ts'
import * as batch from '../../src/records/batch.ts'
import { BrokerRefused, KafkaError } from '../base/errors.ts'
import { checkOptions, checkWholeNumber } from '../base/options.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { findSnapshottedTopic } from './snapshotted-topic.ts'
import { fetchBatch, findSnapshots, logStartOf } from './stored-snapshots.ts'

/** @throws as `Admin.discardSnapshot` */
export async function discardSnapshot(
  cluster: Cluster,
  target: TopicPartition & { readonly offset: number },
): Promise<void> {
  checkOptions('discardSnapshot', target, ['topic', 'partition', 'offset', 'sizeBytes', 'savedAtMs'])
  const { partition, offset } = target
  checkWholeNumber('offset', offset)
  const topic = await findSnapshottedTopic(cluster, target)
  const { name, topicId } = topic
  const snapshot = (await findSnapshots(cluster, topic, [partition])).find((one) => one.offset === offset)
  if (snapshot === undefined)
    throw new KafkaError('SNAPSHOT_NOT_FOUND', `${partitionName(target)} has no snapshot at offset ${offset}`)
  const what = `discarding the snapshot of ${partitionName(target)} at offset ${offset}`
  if (await isSkipped(cluster, { topic: name, partition, topicId }, offset - 1))
    throw new BrokerRefused('POLICY_VIOLATION', what, 'it contains records that the log has lost', '')
  const request = { topicId, index: partition, offset, uploadId: snapshot.uploadId }
  const attempt = async (timeoutMs: number): Promise<void> => {
    const { leader } = await cluster.metadata.leader(snapshotsTopicOf(name), partition)
    if (!(await cluster.supports(leader, DiscardSnapshot)))
      throw new BrokerRefused('UNSUPPORTED_VERSION', what, 'that needs lograft 0.8', 'upgrade the cluster')
    // The broker copies the remaining snapshots, which may take longer than an ordinary request.
    const { errorCode, errorMessage } = await cluster.request(leader, DiscardSnapshot, request, { timeoutMs })
    if (errorCode !== 0) throw new BrokerRefused(errorName(errorCode), what, errorMessage, '')
  }
  await cluster.retry(what, attempt, { isFinal: ({ code }) => code === 'KAFKA_STORAGE_ERROR' })
}

/** Whether the log has a gap at this offset, as after a recovery from older disks or from the object store. */
async function isSkipped(
  cluster: Cluster,
  partition: TopicPartition & { readonly topicId: string },
  offset: number,
): Promise<boolean> {
  if (offset < (await logStartOf(cluster, partition))) return false
  const fetched = await fetchBatch(cluster, partition, offset)
  if (fetched === null) return true
  return batch.baseOffset(fetched.bytes, 0) > offset || batch.recordCount(fetched.bytes, 0) === 0
}

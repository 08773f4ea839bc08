/** Retires a name of snapshots, or one of its versions, in all partitions or in some. */
import { seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { BrokerRefused, InvalidArgument, KafkaError } from '../base/errors.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { checkBoolean, checkList, checkOptions } from '../base/options.ts'
import { checkPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import {
  alterSeries,
  describeAllSeries,
  type PartitionSeries,
  type StoredSeries,
  seriesIdOf,
} from './series.ts'
import { findSnapshottedTopic } from './snapshotted-topic.ts'

export interface RetiredSnapshots {
  readonly topic: string
  readonly name: string
  /** Defaults to all versions. */
  readonly version?: number
  /** Defaults to all. Name the added partitions that its application does not read. */
  readonly partitions?: readonly number[]
  /** Retires it even if it has the only copy of a state, or is the last that keeps the history. */
  readonly allowLoss?: boolean
}

/** @throws as `Admin.retireSnapshots` */
export async function retireSnapshots(cluster: Cluster, target: RetiredSnapshots): Promise<void> {
  checkOptions('retireSnapshots', target, ['topic', 'name', 'version', 'partitions', 'allowLoss'])
  const { topic, name, version = -1, partitions, allowLoss = false } = target
  checkBoolean('allowLoss', allowLoss)
  checkList('partitions', partitions ?? [])
  for (const partition of partitions ?? []) checkPartition(partition)
  if (name === undefined)
    throw new InvalidArgument("retireSnapshots needs a name; unnamed snapshots have 'default'")
  seriesIdOf(target)
  const label = version === -1 ? name : seriesLabel({ name, version })
  const isRetired = (one: StoredSeries) => one.name === name && (version === -1 || one.version === version)
  const found = await findSnapshottedTopic(cluster, { topic, partition: Math.max(0, ...(partitions ?? [])) })
  const affected = (await describeAllSeries(cluster, found, partitions)).filter(({ series }) =>
    series.some(isRetired),
  )
  if (affected.length === 0)
    throw new KafkaError(
      'SNAPSHOT_NOT_FOUND',
      `topic ${topic} has no snapshots named ${label}${partitions === undefined ? '' : ' in these partitions'}`,
    )
  const losesState = ({ logStart, series }: PartitionSeries): boolean => {
    const saved = series.filter((one) => one.name === name && one.snapshots.length > 0)
    return logStart > 0 && saved.length > 0 && saved.every(isRetired)
  }
  const lost = affected.find(losesState)
  if (lost !== undefined && version !== -1)
    throw new BrokerRefused(
      'POLICY_VIOLATION',
      `retiring ${label}`,
      `no other version has a snapshot of ${topic}-${lost.partition}, whose first records are deleted`,
      'to give up the state, retire the name without a version',
    )
  const losesHistory = ({ series }: PartitionSeries): boolean => {
    const keepers = series.filter(({ keepsHistory }) => keepsHistory)
    // A partition without any series deletes nothing.
    return keepers.length > 0 && keepers.every(isRetired) && !series.every(isRetired)
  }
  const losses: string[] = []
  if (lost !== undefined)
    losses.push(
      `its state would be lost, because the records of ${topic}-${lost.partition} below offset ${lost.logStart} are deleted`,
    )
  if (affected.some(losesHistory))
    losses.push(
      `only it keeps the history of ${topic}, so the records that the other snapshots cover would be deleted`,
    )
  if (losses.length > 0 && !allowLoss)
    throw new BrokerRefused(
      'POLICY_VIOLATION',
      `retiring ${label}`,
      losses.join('; '),
      'this cannot be undone: to accept it, pass allowLoss (--allow-loss)',
    )
  await mapConcurrently(affected, ({ partition }) =>
    alterSeries(cluster, { topic, partition, topicId: found.topicId }, 'retire', { name, version }),
  )
}

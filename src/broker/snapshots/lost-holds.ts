/**
 * Protects a partition's records when its catalog is lost. Nothing then tells which names were holding the log, and the
 * first application to save would delete the records of those that are not running. So whatever gives up a catalog
 * leaves one with the single name `lost-holds`, which needs every record until an operator retires it.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { isTiered } from '../../config/tiered-configs.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { isSnapshotsTopic, topicOfSnapshots } from '../../protocol/snapshot-format.ts'
import { lostHoldsName } from '../../protocol/snapshot-series.ts'
import { BatchBuilder } from '../../records/records.ts'
import type { Partition } from '../partitions/partition.ts'
import { catalogKey, encodeCatalog, searchCatalog } from './catalog-record.ts'
import { emptyCatalog, isIndexed, newSeries, type SeriesCatalog } from './series.ts'

/** Replaces all series. They do not count as retired, so an object store or a standby keeps its copies of them. */
export function withLostHolds(catalog: SeriesCatalog): SeriesCatalog {
  return { ...catalog, series: [newSeries({ name: lostHoldsName, version: 1 })], notes: [] }
}

/** Returns the batch with which a partition of snapshots starts over. The caller stamps its offset and epoch. */
export function lostHoldsBatch(): Buffer {
  const builder = new BatchBuilder({ codec: 'none' })
  builder.append({
    key: Buffer.from(catalogKey),
    value: encodeCatalog(withLostHolds(emptyCatalog)),
    timestamp: -1,
  })
  return builder.build()
}

/** Whether a topic stores holds that have no other copy. A tiered topic gets its holds back from the object store. */
export function hasOnlyCopyOfHolds(image: Readonly<ClusterState>, topic: string): boolean {
  const owner = isSnapshotsTopic(topic) ? image.topics.byName(topicOfSnapshots(topic)) : undefined
  return owner !== undefined && !isTiered(owner.configs)
}

/**
 * Returns the offset of the catalog if its deletion would put records at risk, and otherwise Infinity. An unnamed series
 * on its own is not at risk, because only its next snapshot can delete records. It waits for no commit, which a full
 * disk may block.
 */
export async function offsetOfHolds(partition: Partition): Promise<number> {
  try {
    const { catalog, at } = await searchCatalog({ partition, start: partition.start })
    return catalog.series.some((one) => one.keepsHistory || !isIndexed(catalog, one)) ? at : Infinity
  } catch (error) {
    // Deleting damaged records has to stay possible.
    if (error instanceof Faulted && error.source === 'bytes') return Infinity
    throw error instanceof Faulted ? new Refused('KAFKA_STORAGE_ERROR', error.message) : error
  }
}

export function lostHoldsEvent(topic: string, index: number): BrokerEvent {
  const partition = `${topic}-${index}`
  const message =
    `the names of the snapshots of ${partition} were lost, so all of its records are kept. When every application has ` +
    `started or saved again, run \`lograft snapshot retire ${topic} --name ${lostHoldsName}\``
  return { level: 'warn', event: 'snapshot.holds.lost', message, partition }
}

/**
 * Makes the names of a topic hold its added partitions too. A stopped application cannot hold such a partition itself,
 * so the first snapshot of another one would delete records that it has not read.
 */
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { seriesLabel } from '../../protocol/snapshot-series.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { diskFull } from '../storage/space-plan.ts'
import { canWriteCatalog, readInventory, writeCatalog } from './catalog-record.ts'
import { findSeries, partitionSeriesMax, type Series, withSeries } from './series.ts'
import type { SettledLog } from './settled-log.ts'

export interface InheritanceOptions {
  readonly calls: Pick<PeerCalls, 'callLeader'>
  readonly space: Pick<DiskSpace, 'allowance'>
}

/** Whether the partition was added while the topic kept snapshots. */
export function wasAdded({ configs }: Topic, index: number): boolean {
  const initial = Number(configs.get(initialPartitionsConfig))
  return initial > 0 && index >= initial
}

/**
 * Adds the series of the lower partitions that this one lacks, unless they were retired here. Returns whether there
 * were any: they need every record. Call it within `SnapshotRetention.inTurn`, before the first records are deleted.
 * @throws Refused while a lower partition has no leader, or the disk is full; Faulted
 */
export async function inheritHolds(options: InheritanceOptions, log: SettledLog): Promise<boolean> {
  const { topic, index } = log.partition
  const byLabel = new Map<string, Series>()
  for (let lower = 0; lower < index; lower++) {
    const id = { topicId: topic.id, index: lower }
    const { series } = await options.calls.callLeader(id, peerCalls.savedSeries, id)
    for (const one of series)
      if (!byLabel.get(seriesLabel(one))?.keepsHistory) byLabel.set(seriesLabel(one), one)
  }
  const { catalog, series } = await readInventory(log)
  const missing = [...byLabel.values()].filter(
    (one) => !findSeries(series, one) && !catalog.retired.includes(seriesLabel(one)),
  )
  if (missing.length === 0) return false
  // Those that exceed the limit follow when others are retired. No record is deleted until then.
  const held = missing
    .slice(0, Math.max(0, partitionSeriesMax - catalog.series.length))
    .reduce(
      (all, { name, version, keepsHistory }) => withSeries(all, { name, version }, { keepsHistory }),
      catalog,
    )
  if (held === catalog) return true
  if (!canWriteCatalog(options.space)) throw diskFull('upload')
  await writeCatalog(log, held)
  return true
}

import { isEnabled } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import { allSeries, emptyCatalog, type SeriesCatalog } from './series.ts'

export interface SavedSeries extends Pick<SeriesCatalog, 'series' | 'indexedVersion' | 'retired'> {
  readonly hasCatalog: boolean
  /** The log start offset of the partition that holds the snapshots. */
  readonly logStart: number
}

export interface Asker {
  readonly image: Readonly<ClusterState>
  readonly calls: Pick<PeerCalls, 'callLeader'>
}

/** Asks the leader of a partition that holds snapshots, with the call that the feature level allows. @throws Refused */
export async function askForSeries(
  { image, calls }: Asker,
  id: PartitionId,
  timeoutMs?: number,
): Promise<SavedSeries> {
  if (isEnabled(image, 'snapshotNames'))
    return await calls.callLeader(id, peerCalls.savedSeries, id, timeoutMs)
  const { snapshots, logStart } = await calls.callLeader(id, peerCalls.savedSnapshots, id, timeoutMs)
  const { indexedVersion, retired } = emptyCatalog
  return { series: allSeries(emptyCatalog, snapshots), indexedVersion, retired, hasCatalog: false, logStart }
}

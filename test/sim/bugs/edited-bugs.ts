/** The bugs that edit the source. Nothing here may import the product, which is loaded only after the edits. */
import { accidentBugs } from './accidents.ts'
import { asyncWriteBugs } from './async-writes.ts'
import { balancerBugs } from './balancer.ts'
import { bufferReuseBugs } from './buffer-reuse.ts'
import type { Bug } from './bug.ts'
import { clusterBugs } from './cluster.ts'
import { compactionBugs } from './compaction.ts'
import { damageBugs } from './damage.ts'
import { disasterBugs } from './disasters.ts'
import { fetchBugs } from './fetch.ts'
import { fullDiskBugs } from './full-disk.ts'
import { fullMajorityBugs } from './full-majority.ts'
import { groupBugs } from './groups.ts'
import { hungDiskBugs } from './hung-disk.ts'
import { jobBugs } from './jobs.ts'
import { lifeCycleBugs } from './life-cycle.ts'
import { lostStateBugs } from './lost-state.ts'
import { partialCopyBugs } from './partial-copies.ts'
import { recoveryPointBugs } from './recovery-points.ts'
import { recreationBugs } from './recreation.ts'
import { replacedDiskBugs } from './replaced-disks.ts'
import { retentionBugs } from './retention.ts'
import { snapshotBugs } from './snapshots.ts'
import { tieringBugs } from './tiering.ts'
import { transactionBugs } from './transactions.ts'
import { writeAheadLogBugs } from './write-ahead-log.ts'
import { writeBehindBugs } from './write-behind.ts'

export const editedBugs: readonly Bug[] = [
  ...clusterBugs,
  ...bufferReuseBugs,
  ...asyncWriteBugs,
  ...fullDiskBugs,
  ...hungDiskBugs,
  ...fullMajorityBugs,
  ...transactionBugs,
  ...snapshotBugs,
  ...compactionBugs,
  ...retentionBugs,
  ...lostStateBugs,
  ...recreationBugs,
  ...replacedDiskBugs,
  ...partialCopyBugs,
  ...lifeCycleBugs,
  ...groupBugs,
  ...jobBugs,
  ...disasterBugs,
  ...fetchBugs,
  ...writeAheadLogBugs,
  ...writeBehindBugs,
  ...recoveryPointBugs,
  ...tieringBugs,
  ...balancerBugs,
  ...accidentBugs,
  ...damageBugs,
]

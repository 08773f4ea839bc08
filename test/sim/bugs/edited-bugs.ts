/** The bugs that edit the source. Nothing here may import the product, which is loaded only after the edits. */
import { accidentBugs } from './accidents.ts'
import { balancerBugs } from './balancer.ts'
import type { Bug } from './bug.ts'
import { clusterBugs } from './cluster.ts'
import { compactionBugs } from './compaction.ts'
import { damageBugs } from './damage.ts'
import { disasterBugs } from './disasters.ts'
import { fetchBugs } from './fetch.ts'
import { fullDiskBugs } from './full-disk.ts'
import { fullMajorityBugs } from './full-majority.ts'
import { groupBugs } from './groups.ts'
import { jobBugs } from './jobs.ts'
import { lifeCycleBugs } from './life-cycle.ts'
import { retentionBugs } from './retention.ts'
import { snapshotBugs } from './snapshots.ts'
import { storageBugs } from './storage.ts'
import { tieringBugs } from './tiering.ts'
import { transactionBugs } from './transactions.ts'

export const editedBugs: readonly Bug[] = [
  ...clusterBugs,
  ...storageBugs,
  ...fullDiskBugs,
  ...fullMajorityBugs,
  ...transactionBugs,
  ...snapshotBugs,
  ...compactionBugs,
  ...retentionBugs,
  ...lifeCycleBugs,
  ...groupBugs,
  ...jobBugs,
  ...disasterBugs,
  ...fetchBugs,
  ...tieringBugs,
  ...balancerBugs,
  ...accidentBugs,
  ...damageBugs,
]

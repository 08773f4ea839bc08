/**
 * Checks a data directory against `lograft.cluster.id` before anything is written to it. An empty one that passes
 * connects only to members of that cluster (peers/local-peer.ts), so it can neither found a cluster nor join another.
 */
import type { Settings } from '../../config/settings.ts'
import type { Disk } from '../../io/world.ts'
import { DataFolderRefused, readIdentity, type Voter } from '../storage/identity.ts'

export interface ClusterStart {
  readonly nodeId: number
  readonly dataDir: string
  readonly settings: Settings
  readonly voters: readonly Voter[]
  readonly join: readonly unknown[]
}

/** @throws DataFolderRefused; Faulted */
export function checkExpectedCluster(disk: Disk, start: ClusterStart): void {
  const { nodeId, dataDir, settings, join } = start
  const expected = settings.get('lograft.cluster.id')
  if (expected === '') return
  const { clusterId = '', voters = start.voters, seeds = [] } = readIdentity(disk, dataDir) ?? {}
  if (clusterId === expected) return
  if (clusterId !== '') {
    throw new DataFolderRefused(
      `the data directory ${dataDir} belongs to cluster ${clusterId}, but lograft.cluster.id is ${expected}: mount ` +
        'the right volume, or correct the setting if this is a fork or a restored backup',
    )
  }
  if (join.length > 0 || [...voters, ...seeds].some(({ id }) => id !== nodeId)) return
  throw new DataFolderRefused(
    `the data directory ${dataDir} holds no data of cluster ${expected}, and lograft.cluster.id forbids founding a new ` +
      'one: mount its volume, or name a running broker with --join. To found a new cluster, remove the setting',
  )
}

import type { KitCluster } from '../../../client/internal.ts'
import type { AdvancingClock } from './advancing-clock.ts'
import type { ClusterView } from './cluster-view.ts'
import type { ForcedRebalances } from './faults/forced-rebalances.ts'
import type { RequestFaults } from './faults/request-faults.ts'
import type { KitStore } from './kit-store.ts'
import type { Platform } from './platform.ts'
import type { SeenFetches } from './seen-fetches.ts'
import type { StaleMembers } from './stale-members.ts'
import type { Waits } from './waits.ts'

/** What the parts of one cluster's kit share. */
export interface KitContext extends KitCluster {
  readonly platform: Platform
  readonly clock: AdvancingClock
  readonly view: ClusterView
  readonly waits: Waits
  readonly fetches: SeenFetches
  readonly requestFaults: RequestFaults
  readonly staleMembers: StaleMembers
  readonly rebalances: ForcedRebalances
  /** null without the option `tieredStorage`. */
  readonly store: KitStore | null
}

/** @throws TypeError when the cluster has none */
export function storeOf({ store }: KitContext, method: string): KitStore {
  if (store === null)
    throw new TypeError(`${method}: the cluster has no store in memory; start it with tieredStorage: true`)
  return store
}

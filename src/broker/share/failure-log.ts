/** The newest failed deliveries of each share group on this broker, in memory. */
import { BoundedMap } from '../../base/maps.ts'
import type { DeliveryFailure } from './share-metrics.ts'

/** The limit applies to discarded and to retried records separately, so that many retries displace no lost job. */
export const failuresMax = 50
export const failingGroupsMax = 500

export class FailureLog {
  /** By group id, in the order of their last failures. */
  readonly #groups = new BoundedMap<string, Record<'discarded' | 'retried', DeliveryFailure[]>>(
    failingGroupsMax,
  )

  add(groupId: string, failure: DeliveryFailure): void {
    const group = this.#groups.get(groupId) ?? { discarded: [], retried: [] }
    const failures = failure.isDiscarded ? group.discarded : group.retried
    if (failures.push(failure) > failuresMax) failures.shift()
    this.#groups.set(groupId, group)
  }

  of(groupId: string): DeliveryFailure[] {
    const { retried = [], discarded = [] } = this.#groups.get(groupId) ?? {}
    return [...retried, ...discarded]
  }
}

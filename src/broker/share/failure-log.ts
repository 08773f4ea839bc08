/** The newest failed deliveries of each share group on this broker, in memory. */
import type { DeliveryFailure } from './share-metrics.ts'

/** The limit applies to discarded and to retried records separately, so that many retries displace no lost job. */
export const failuresMax = 50
export const failingGroupsMax = 500

export class FailureLog {
  /** By group id, in the order of their last failures. */
  readonly #groups = new Map<string, Record<'discarded' | 'retried', DeliveryFailure[]>>()

  add(groupId: string, failure: DeliveryFailure): void {
    const group = this.#groups.get(groupId) ?? { discarded: [], retried: [] }
    const failures = failure.isDiscarded ? group.discarded : group.retried
    if (failures.push(failure) > failuresMax) failures.shift()
    this.#groups.delete(groupId)
    this.#groups.set(groupId, group)
    if (this.#groups.size <= failingGroupsMax) return
    const [oldest = groupId] = this.#groups.keys()
    this.#groups.delete(oldest)
  }

  of(groupId: string): DeliveryFailure[] {
    const { retried = [], discarded = [] } = this.#groups.get(groupId) ?? {}
    return [...retried, ...discarded]
  }
}

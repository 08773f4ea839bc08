/** The total lags that `group list` shows. */
import type { Admin } from '../../../client/admin/admin.ts'
import type { GroupListing } from '../../../client/admin/group-descriptions.ts'
import { messageOf } from '../../base/errors.ts'
import { count } from './format.ts'
import { printWarning } from './terminal.ts'

const concurrentGroups = 16

/** 'none' is for a group without offsets. A sum that lacks a partition would mislead, so it is 'unknown'. */
export type TotalLag = number | 'none' | 'unknown'

/** A group whose offsets cannot be read does not fail the others. */
export async function totalLags(
  admin: Admin,
  groups: readonly GroupListing[],
): Promise<Map<string, TotalLag>> {
  const lags = new Map<string, TotalLag>()
  const failures: unknown[] = []
  const queue = groups.values()
  const work = async (): Promise<void> => {
    for (const group of queue) {
      try {
        lags.set(group.groupId, await totalLag(admin, group))
      } catch (error) {
        failures.push(error)
        lags.set(group.groupId, 'unknown')
      }
    }
  }
  await Promise.all(Array.from({ length: concurrentGroups }, work))
  if (failures.length > 0)
    printWarning(`the lag of ${count(failures.length, 'group')} is unknown: ${messageOf(failures[0])}`)
  return lags
}

async function totalLag(admin: Admin, { groupId, type }: GroupListing): Promise<TotalLag> {
  const offsets = await admin.groupOffsets({ groupId, members: [], ...(type === 'share' && { type }) })
  const lags = offsets.filter(({ committed }) => committed >= 0).map(({ lag }) => lag)
  if (lags.length === 0) return 'none'
  return lags.some((lag) => lag < 0) ? 'unknown' : lags.reduce((sum, lag) => sum + lag)
}

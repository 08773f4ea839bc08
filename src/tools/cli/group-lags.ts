/** The total lags that `group list` shows. */

import type { Admin, Client, GroupListing } from '../../../client/client.ts'
import { messageOf } from '../../base/errors.ts'
import { sumOf } from '../../base/sum.ts'
import { count } from './format.ts'
import { waitingIn, withLogStarts } from './overtaken-group.ts'
import { printWarning } from './terminal.ts'

const concurrentGroups = 16
const waitMsMax = 5_000

/** 'none' is for a group without offsets. A sum that lacks a partition would mislead, so it is 'unknown'. */
export type TotalLag = number | 'none' | 'unknown'

/**
 * A group whose offsets cannot be read does not fail the others.
 * @param isRequested false when no flag has asked for the lags, which then must not delay the list for long
 */
export async function totalLags(
  client: Client,
  groups: readonly GroupListing[],
  isRequested: boolean,
): Promise<Map<string, TotalLag>> {
  const limit = isRequested ? {} : { signal: AbortSignal.timeout(waitMsMax) }
  const admin = client.admin(limit)
  const lags = new Map<string, TotalLag>()
  const failures: string[] = []
  const queue = groups.values()
  const work = async (): Promise<void> => {
    for (const group of queue) {
      try {
        lags.set(group.groupId, await totalLag(admin, group))
      } catch (error) {
        failures.push(limit.signal?.aborted ? 'it took too long; --lag waits for it' : messageOf(error))
        lags.set(group.groupId, 'unknown')
      }
    }
  }
  await Promise.all(Array.from({ length: concurrentGroups }, work))
  if (failures.length > 0)
    printWarning(`the lag of ${count(failures.length, 'group')} is unknown: ${failures[0]}`)
  return lags
}

async function totalLag(admin: Admin, { groupId, type }: GroupListing): Promise<TotalLag> {
  const offsets = await admin.groupOffsets({ groupId, members: [], ...(type === 'share' && { type }) })
  const lags = offsets.filter(({ committed }) => committed >= 0).map(({ lag }) => lag)
  if (lags.length === 0) return 'none'
  const unstarted = await withLogStarts(
    admin,
    offsets.filter(({ committed }) => committed < 0),
  )
  const isUnknown =
    lags.some((lag) => lag < 0) || unstarted.some(({ end, logStart }) => end !== 0 && logStart < 0)
  return isUnknown ? 'unknown' : sumOf(lags, (lag) => lag) + sumOf(unstarted, waitingIn)
}

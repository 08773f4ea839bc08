/** The warnings of `topic retention --set`: who would lose records that they have not processed. */
import type { Client, GroupListing, PartitionRetention, Snapshot } from '../../../client/client.ts'
import { messageOf } from '../../base/errors.ts'
import { sumOf } from '../../base/sum.ts'
import {
  delayedJobsOf,
  deletionOf,
  logStartBySnapshots,
  pinnedGroups,
  shortensRetention,
  type TopicConfigs,
} from '../../services/http/admin/retention-preview.ts'
import { count } from './format.ts'

export interface RetentionPreview {
  readonly topic: string
  readonly present: TopicConfigs
  readonly proposed: TopicConfigs
  readonly partitions: readonly PartitionRetention[]
  readonly snapshots: readonly Snapshot[]
}

/** The offsets that a partition would lose. */
interface DeletedRange {
  readonly from: number
  readonly to: number
}

const concurrentGroups = 16

/** A group that cannot be read gets a warning of its own, and does not fail the others. */
export async function previewWarnings(client: Client, preview: RetentionPreview): Promise<string[]> {
  const deleted = await deletedRanges(client, preview)
  const records = sumOf([...deleted.values()], ({ from, to }) => to - from)
  const isShorter = shortensRetention(preview.present, preview.proposed)
  if (records === 0 && !isShorter) return []
  const groups = (await client.admin().listGroups()).filter(({ type }) => records > 0 || type === 'share')
  const warnings: string[] = []
  const queue = groups.values()
  const work = async (): Promise<void> => {
    for (const group of queue) {
      try {
        warnings.push(...(await lossesOf(client, group, preview.topic, deleted, isShorter)))
      } catch (error) {
        warnings.push(`it is unknown what group ${group.groupId} would lose: ${messageOf(error)}`)
      }
    }
  }
  await Promise.all(Array.from({ length: concurrentGroups }, work))
  return [...(records > 0 ? [`this would delete ${count(records, 'record')} now`] : []), ...warnings.sort()]
}

async function deletedRanges(client: Client, preview: RetentionPreview): Promise<Map<number, DeletedRange>> {
  const { topic, proposed, partitions, snapshots } = preview
  const pinned = snapshots.length === 0 ? [] : pinnedGroups(proposed)
  const commits = await Promise.all(pinned.map((groupId) => client.admin().committedOffsets(groupId)))
  return new Map(
    partitions.map((retention) => {
      const isOwn = ({ partition }: { partition: number }) => partition === retention.partition
      const pins = commits.map(
        (offsets) => offsets.find((one) => one.topic === topic && isOwn(one))?.offset ?? -1,
      )
      const { logStart } = deletionOf(retention, logStartBySnapshots(snapshots.filter(isOwn), proposed, pins))
      return [retention.partition, { from: retention.logStart, to: logStart }]
    }),
  )
}

async function lossesOf(
  client: Client,
  { groupId, type }: GroupListing,
  topic: string,
  deleted: ReadonlyMap<number, DeletedRange>,
  isShorter: boolean,
): Promise<string[]> {
  const isQueue = type === 'share'
  const all = await client.admin().groupOffsets({ groupId, members: [], ...(isQueue && { type }) })
  const offsets = all.filter((one) => one.topic === topic && one.committed >= 0)
  const unread = sumOf(offsets, ({ partition, committed, lag }) => {
    const { from = 0, to = 0 } = deleted.get(partition) ?? {}
    return Math.min(Math.max(0, to - Math.max(from, committed)), lag < 0 ? Infinity : lag)
  })
  if (!isQueue) return unread > 0 ? [`group ${groupId} would lose ${count(unread, 'unread record')}`] : []
  const delayed = isShorter && offsets.length > 0 ? await delayedJobsOf(client, groupId, topic) : 0
  return [
    // The offsets do not tell which records above the start offset are done.
    ...(unread > 0 ? [`share group ${groupId} would lose up to ${count(unread, 'waiting job')}`] : []),
    ...(delayed > 0
      ? [
          `share group ${groupId} has ${count(delayed, 'delayed job')}; any that is not due within the new retention is lost`,
        ]
      : []),
  ]
}

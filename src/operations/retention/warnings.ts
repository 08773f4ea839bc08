/** Warns of a change of retention: which records are deleted when, and which groups have not processed them. */

import type { Client, GroupListing } from '../../../client/client.ts'
import { mapConcurrently, type RetentionForecast } from '../../../client/internal.ts'
import {
  hasSnapshotPolicy,
  isLimit,
  isLimitedSnapshotPolicy,
  retentionLimits,
} from '../../base/cleanup-policy.ts'
import { messageOf } from '../../base/errors.ts'
import { sumOf } from '../../base/sum.ts'
import { formatDuration } from '../../base/units.ts'
import { count, named } from '../../base/wording.ts'
import { keepPendingConfig, queueConfig } from '../../protocol/queues.ts'
import { describeHold } from './holds.ts'
import {
  delayedJobsOf,
  type ExplainedRetention,
  endangersDelayedJobs,
  type Forecasts,
  forecastsOf,
  type RetentionPreview,
  settingsRefusalOf,
  type TopicConfigs,
  uncoveredBelow,
} from './preview.ts'

/** All warnings about a change, of which a failure to forecast it is one. */
export async function changeWarnings(client: Client, explained: ExplainedRetention): Promise<string[]> {
  if (explained.refusal !== null) return [`this change would be refused: ${explained.refusal}`]
  const warnings = await previewWarnings(client, explained).catch(unknownLosses)
  return [...kindRisks(explained.present, explained.proposed), ...warnings, ...queueLimitWarnings(explained)]
}

const unknownLosses = (error: unknown) => [`it is unknown who would lose records: ${messageOf(error)}`]

/**
 * Returns warnings about a proposed retention change: which records would be deleted, and which groups have not read
 * them yet. Reading the groups can fail, because it needs extra permissions and a response from every broker. The
 * warnings about deleted records are returned even then.
 */
export async function previewWarnings(client: Client, preview: RetentionPreview): Promise<string[]> {
  const refusal = settingsRefusalOf(preview.partitions)
  if (refusal !== null) return [`this change would be refused: ${refusal}`]
  const forecasts = await forecastsOf(client, preview)
  const losses = await groupWarnings(client, preview, forecasts).catch(unknownLosses)
  return [
    ...deletionWarnings(preview, [...forecasts.values()]),
    ...stateWarnings(preview, forecasts),
    ...losses,
  ]
}

function deletionWarnings(
  { present, proposed }: RetentionPreview,
  forecasts: readonly RetentionForecast[],
): string[] {
  const warnings: string[] = []
  const warn = (deletions: readonly { readonly records: number }[], when: string): void => {
    const records = sumOf(deletions, (deletion) => deletion.records)
    if (records > 0) warnings.push(`this would delete ${count(records, 'record')} ${when}`)
  }
  const inMs = forecasts.reduce((most, { soon }) => Math.max(most, soon.inMs), 0)
  warn(
    forecasts.map(({ now }) => now),
    'now',
  )
  warn(
    forecasts.map(({ soon }) => soon),
    `in the next ${formatDuration(inMs)}`,
  )
  for (const [heldBy, held] of Map.groupBy(
    forecasts.map((one) => one.held),
    (one) => one.heldBy ?? '',
  ))
    warn(held, `after the hold by ${describeHold(heldBy)}`)
  const isCompacted = (configs: TopicConfigs) => configs['cleanup.policy']?.includes('compact') === true
  if (isCompacted(proposed) && !isCompacted(present))
    warnings.push('compaction would remove every record whose key has a newer record')
  return warnings
}

/** What a change means for snapshots and queues, for a caller that shows the deleted records by itself. */
export const risksOfChange = (preview: RetentionPreview, forecasts: Forecasts): string[] => [
  ...kindRisks(preview.present, preview.proposed),
  ...stateWarnings(preview, forecasts),
  ...queueLimitWarnings(preview),
]

function keepsDeadLetters({ [keepPendingConfig]: keep = 'auto', ...configs }: TopicConfigs): boolean {
  return (keep === 'auto' ? configs['errors.deadletterqueue.group.enable'] : keep) === 'true'
}

/** The protections that a change removes. They matter even if nothing is due for deletion yet. */
export function kindRisks(present: TopicConfigs, proposed: TopicConfigs): string[] {
  const risks: string[] = []
  if (present[queueConfig] === 'true' && proposed[queueConfig] !== 'true')
    risks.push(`without ${queueConfig}, retention also deletes unfinished jobs`)
  if (keepsDeadLetters(present) && !keepsDeadLetters(proposed))
    risks.push('retention also deletes dead letters that are neither replayed nor dismissed')
  if (hasSnapshotPolicy(present['cleanup.policy']) && !hasSnapshotPolicy(proposed['cleanup.policy']))
    risks.push('without the policy snapshot, records that no snapshot covers are no longer protected')
  return risks
}

/** A queue deletes no unfinished job for its size limit, and refuses producers instead. */
export function queueLimitWarnings({ present, proposed, partitions }: RetentionPreview): string[] {
  const limitOf = ({ [queueConfig]: isQueue, 'retention.bytes': bytes }: TopicConfigs): number =>
    isQueue === 'true' && isLimit(bytes) ? Number(bytes) : Infinity
  const limit = limitOf(proposed)
  if (limit >= limitOf(present)) return []
  const full = partitions.filter(({ segments }) => {
    // This is an upper bound, because the first of these segments may begin with finished jobs.
    const bytes = sumOf(segments, (one) => (one.holdAtExpiry === 'unfinished jobs' ? one.bytes : 0))
    return bytes > 0 && bytes >= limit
  })
  if (full.length === 0) return []
  const where = named(
    'partition',
    full.map(({ partition }) => partition),
  )
  return [
    `unfinished jobs may already fill retention.bytes in ${where}, so producers would be refused until workers catch up`,
  ]
}

/** Warns when the limits of cleanup.policy=snapshot,delete overrule the snapshots. */
function stateWarnings(
  { present, proposed, partitions, snapshots }: RetentionPreview,
  forecasts: Forecasts,
): string[] {
  const hasLimit = (configs: TopicConfigs): boolean =>
    isLimitedSnapshotPolicy(configs['cleanup.policy']) &&
    retentionLimits.some((name) => isLimit(configs[name]))
  if (!hasLimit(proposed)) return []
  const uncovered = sumOf(partitions, (retention) => {
    const own = snapshots.filter(({ partition }) => partition === retention.partition)
    return uncoveredBelow(forecasts.get(retention.partition)?.soon.logStart ?? 0, retention, own)
  })
  const warnings: string[] = []
  if (uncovered > 0)
    warnings.push(
      `no snapshot covers ${uncovered} of these records, so a state that needs them could not be restored`,
    )
  if (hasSnapshotPolicy(present['cleanup.policy']) && !hasLimit(present))
    warnings.push(
      'the limits would also delete records that no snapshot covers, so tables would refuse this topic',
    )
  return warnings
}

/** Warns about the groups that would lose unread records. A group that cannot be read gets a warning of its own. */
async function groupWarnings(
  client: Client,
  preview: RetentionPreview,
  forecasts: Forecasts,
): Promise<string[]> {
  const records = sumOf([...forecasts.values()], ({ now, soon }) => now.records + soon.records)
  const endangersDelays = endangersDelayedJobs(preview)
  if (records === 0 && !endangersDelays) return []
  const groups = (await client.admin().listGroups()).filter(({ type }) => records > 0 || type === 'share')
  const losses = await mapConcurrently(groups, (group) =>
    lossesOf(client, group, preview.topic, forecasts, endangersDelays).catch((error: unknown) => [
      `it is unknown what group ${group.groupId} would lose: ${messageOf(error)}`,
    ]),
  )
  return losses.flat().sort()
}

async function lossesOf(
  client: Client,
  { groupId, type }: GroupListing,
  topic: string,
  forecasts: Forecasts,
  endangersDelays: boolean,
): Promise<string[]> {
  const isQueue = type === 'share'
  const all = await client.admin().groupOffsets({ groupId, members: [], ...(isQueue && { type }) })
  const offsets = all.filter((one) => one.topic === topic && one.committed >= 0)
  const lossOf = (when: 'now' | 'soon', condition: string): string[] => {
    const unread = sumOf(offsets, ({ partition, committed, lag }) => {
      const { logStart: to = 0, records = 0 } = forecasts.get(partition)?.[when] ?? {}
      return Math.min(Math.max(0, to - Math.max(to - records, committed)), lag < 0 ? Infinity : lag)
    })
    if (unread === 0) return []
    // For a share group, `unread` is only an upper bound. Its consumers acknowledge records out of order, so they may
    // already have processed some of the counted records.
    return isQueue
      ? [`share group ${groupId} would lose up to ${count(unread, 'waiting job')}${condition}`]
      : [`group ${groupId} would lose ${count(unread, 'unread record')}${condition}`]
  }
  const delayed =
    isQueue && endangersDelays && offsets.length > 0 ? await delayedJobsOf(client, groupId, topic) : 0
  return [
    ...lossOf('now', ''),
    ...lossOf('soon', ' unless it catches up in time'),
    ...(delayed > 0
      ? [
          `share group ${groupId} has ${count(delayed, 'delayed job')}; any that is not due within the new retention is lost`,
        ]
      : []),
  ]
}

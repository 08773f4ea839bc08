/** `lograft topic retention TOPIC`: what removes each segment, when, and what holds it back. */

import type { PartitionRetention, SegmentRetention } from '../../../../client/client.ts'
import { hasSnapshotPolicy } from '../../../base/cleanup-policy.ts'
import {
  describeHold,
  describeHolder,
  explainHold,
  type LogHolder,
} from '../../../operations/retention/holds.ts'
import {
  type ExplainedPartition,
  explainRetention,
  type TopicConfigs,
  undoMsOf,
} from '../../../operations/retention/preview.ts'
import { changeWarnings } from '../../../operations/retention/warnings.ts'
import { describeHolders } from '../../../protocol/compaction-holders.ts'
import { seriesLabel } from '../../../protocol/snapshot-series.ts'
import { byteSize, count, duration, named } from '../format.ts'
import { warnOfGap } from '../snapshot-gaps.ts'
import { printStalls } from '../stalled-holds.ts'
import { print, printJson, printTable, printWarning } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface RetentionFlags extends ClientFlags {
  readonly set?: Readonly<Record<string, string>>
}

const shownSettings = ['cleanup.policy', 'retention.ms', 'retention.bytes']
const tierSettings = ['local.retention.ms', 'local.retention.bytes']

export function runTopicRetention(name: string, flags: RetentionFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const [topic] = await admin.describeTopics([name])
    const partitions = (topic?.partitions ?? []).map(({ index }) => ({ topic: name, partition: index }))
    const assumed = flags.set ?? {}
    const described = await admin.describeRetention(partitions, { settings: assumed })
    const explained = await explainRetention(
      admin,
      { topic: name, partitions: described },
      assumed,
      (configs) => (hasSnapshotPolicy(configs['cleanup.policy']) ? client : null),
    )
    const { partitions: found, proposed, snapshots, snapshotsError } = explained
    if (snapshotsError) printWarning(`the snapshots of ${name} are unknown: ${snapshotsError.message}`)
    if (flags.json === true) for (const partition of found) await printJson(partition)
    else await printRetention(name, found, proposed, Object.keys(assumed))
    for (const warning of explained.ineffective) printWarning(warning)
    for (const series of snapshots) warnOfGap(series)
    if (flags.set !== undefined)
      for (const warning of await changeWarnings(client, explained)) printWarning(warning)
  })
}

async function printRetention(
  name: string,
  found: readonly ExplainedPartition[],
  configs: TopicConfigs,
  assumed: readonly string[],
): Promise<void> {
  const isTiered = found.some(({ tiers }) => tiers !== undefined)
  const hasSnapshots = hasSnapshotPolicy(configs['cleanup.policy'])
  const hasUndo = hasSnapshots && undoMsOf(configs) > 0
  const shown = new Set([...shownSettings, ...(isTiered ? tierSettings : []), ...assumed])
  if (hasUndo) shown.add('lograft.snapshot.undo.ms')
  const settings = Object.entries(configs).filter(([setting]) => shown.has(setting))
  await print([`topic ${name}`, `  ${settings.map((pair) => pair.join('=')).join(' ')}`])
  const isCompacted = found.some(({ segments }) => segments.some(({ compaction }) => compaction !== null))
  await printTable(
    [
      ...['  PARTITION', 'OFFSETS', 'BYTES', 'AGE', 'REMOVED', 'HELD BACK BY'],
      ...(isCompacted ? ['COMPACTION'] : []),
      ...(isTiered ? ['TIER', 'LEAVES THE DISK'] : []),
    ],
    found.flatMap(({ partition, logStart, segments, holders }) =>
      segments.map((segment, i) => [
        `  ${partition}`,
        `${Math.min(Math.max(logStart, segment.baseOffset), segment.endOffset)}-${segment.endOffset}`,
        segment.bytes,
        duration(segment.ageMs),
        hasSnapshots
          ? removalWithSnapshots(segment, i === segments.length - 1, { hasUndo, holders })
          : removal(segment, i === segments.length - 1),
        segment.heldBy ?? '-',
        ...(isCompacted ? [compactionOf(segment)] : []),
        ...(isTiered ? [segment.tier ?? '-', evictionOf(segment)] : []),
      ]),
    ),
  )
  for (const partition of found) {
    if (process.stdout.isTTY || addsToTable(partition))
      await print(`  partition ${partition.partition}: ${summaryOf(partition)}`)
    for (const holder of partition.holders ?? [])
      await print(
        `  partition ${partition.partition}: ${seriesLabel(holder)} holds the log ${describeHolder(holder, !process.stdout.isTTY)}`,
      )
    await printTiers(partition)
    await printTombstones(partition)
  }
  await printStalls(found)
  const hasLimit = found.some(({ segments }) =>
    segments.some((one) => (one.expiresInMs ?? one.bytesLeft) !== null),
  )
  if (hasLimit && found.some(({ outlook }) => outlook?.isPrompt === false))
    await print([
      '  This topic deletes records late: a segment stays open for up to a week, or until it is full.',
      `  To delete them on time: lograft topic alter ${name} --config lograft.retention.prompt=true`,
    ])
}

/** Scripts read the table, so a pipe gets the summary only if the table alone would mislead. */
function addsToTable({ logStart, outlook, snapshots = [], segments: [first] }: ExplainedPartition): boolean {
  const isOlder =
    first !== undefined && duration(outlook?.oldestAgeMs ?? first.ageMs) !== duration(first.ageMs)
  return logStart > 0 || snapshots.length > 0 || isOlder || typeof outlook?.heldBy === 'string'
}

function summaryOf({ logStart, highWatermark, outlook, snapshots = [] }: ExplainedPartition): string {
  const { oldestAgeMs = null, nextDeletionInMs = null, heldBy = null, overdueMs = 0 } = outlook ?? {}
  return [
    `log start ${logStart}`,
    logStart === highWatermark
      ? 'no records'
      : oldestAgeMs !== null && `oldest record ${duration(oldestAgeMs)} old`,
    snapshots.length > 0 &&
      `${count(snapshots.length, 'snapshot')}, at ${named(
        'offset',
        snapshots.map(({ offset }) => offset),
      )}`,
    nextDeletionInMs !== null &&
      `next deletion ${nextDeletionInMs === 0 ? 'now' : `in ${duration(nextDeletionInMs)}`}`,
    overdueMs > 0 && `overdue by ${duration(overdueMs)}`,
    heldBy !== null && (process.stdout.isTTY ? explainHold(heldBy) : `held back by ${describeHold(heldBy)}`),
  ]
    .filter(Boolean)
    .join('; ')
}

async function printTombstones({ partition, tombstones }: PartitionRetention): Promise<void> {
  if (tombstones === undefined || tombstones.heldBy.length === 0) return
  await print(
    `  partition ${partition}: removal of tombstones and transaction markers is held back ` +
      `from offset ${tombstones.removalOffset} on, because ${describeHolders(tombstones.heldBy)}`,
  )
}

async function printTiers(retention: PartitionRetention): Promise<void> {
  const { partition, logStart, highWatermark, tiers, isUploadFailing } = retention
  if (tiers === undefined) return
  const extent = (from: number, to: number, bytes: number): string =>
    from < to ? `offsets ${from}-${to} (${byteSize(bytes)})` : 'nothing'
  await print(
    `  partition ${partition}: ${extent(logStart, tiers.uploadedEnd, tiers.remoteBytes)} in the object store, ` +
      `${extent(tiers.localStart, highWatermark, tiers.localBytes)} on disk`,
  )
  if (isUploadFailing === true)
    await print(`  partition ${partition}: UPLOADS FAIL; see remote.upload.failed in the log of its leader`)
}

function evictionOf({ eviction }: SegmentRetention): string {
  if (eviction === undefined) return '-'
  const { rule, heldBy, expiresInMs, bytesLeft } = eviction
  if (rule !== null) return `${heldBy === null ? 'at the next check' : `after the ${heldBy}`}, by ${rule}`
  const byTime = expiresInMs === null ? [] : [`in ${duration(expiresInMs)}`]
  const bySize = bytesLeft === null ? [] : [`after ${bytesLeft} more bytes`]
  return [...byTime, ...bySize].join('; ') || 'when it is removed'
}

function compactionOf({ compaction }: SegmentRetention): string {
  if (compaction === 'compacted' || compaction === null) return compaction ?? '-'
  return compaction === 'due' ? 'in the next round' : `waits for ${compaction}`
}

/** A segment goes by a snapshot or, with cleanup.policy=snapshot,delete, by a limit: whichever comes first. */
function removalWithSnapshots(
  segment: SegmentRetention,
  isActive: boolean,
  { hasUndo, holders = [] }: { hasUndo: boolean; holders: readonly LogHolder[] | undefined },
): string {
  const hasLimit = (segment.expiresInMs ?? segment.bytesLeft) !== null
  const keeper = holders.find(({ reason }) => reason === 'history')
  if (segment.rule !== null || (hasLimit && keeper !== undefined)) return removal(segment, isActive)
  if (keeper !== undefined) return `never: ${seriesLabel(keeper)} keeps its history`
  const bySnapshot = `when the oldest snapshot kept contains it${hasUndo ? ', after its undo period' : ''}`
  return hasLimit ? `${bySnapshot}; at the latest ${removal(segment, isActive)}` : bySnapshot
}

function removal(segment: SegmentRetention, isActive: boolean): string {
  const { rule, heldBy, expiresInMs, bytesLeft, compaction } = segment
  if (rule !== null) return heldBy === null ? `at the next check, by ${rule}` : `later, by ${rule}`
  const byTime =
    expiresInMs === null
      ? []
      : [`in ${duration(expiresInMs)}${isActive ? ' without new records' : ''}, by retention.ms`]
  const bySize = bytesLeft === null ? [] : [`after ${bytesLeft} more bytes, by retention.bytes`]
  return (
    [...byTime, ...bySize].join('; ') ||
    (compaction === null ? 'never: there is no limit' : 'never as a whole')
  )
}

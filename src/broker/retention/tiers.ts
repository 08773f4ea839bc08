/** Describes where the records of a tiered partition are, and what retention does with them, for operators. */
import { Faulted } from '../../base/errors.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { SegmentSummary } from '../../log/log.ts'
import { decideRetention, type SegmentRetention, segmentsOfBothTiers } from '../../log/retention.ts'
import type { AgedSegment } from '../../log/segment/summary.ts'
import { type RemoteRange, uploadedEnd } from '../../log/state/manifest.ts'
import { soonMs } from '../../protocol/apis/describe-retention.ts'
import type { Partition } from '../partitions/partition.ts'
import type { RetentionPlan } from './outlook.ts'

export interface TierExtents {
  readonly localStart: number
  readonly uploadedEnd: number
  readonly localBytes: number
  readonly remoteBytes: number
}

/** What local retention does with a segment. */
export interface Eviction extends Pick<SegmentRetention, 'expiresMs' | 'bytesLeft'> {
  readonly rule: string | null
  readonly heldBy: string | null
}

export interface TieredRetention extends SegmentRetention<AgedSegment> {
  readonly tier: 'remote' | 'both' | 'local'
  /** null for what is only remote. */
  readonly eviction: Eviction | null
}

/** Remote entries with the same verdict are joined, into about this many rows. */
const remoteRowsMax = 16

/** Returns null for a partition without tiered storage. */
export function tierExtentsOf(partition: Partition, settings: TopicSettings): TierExtents | null {
  const { manifest, sizeBytes } = partition.replica.log
  if (settings.remoteStorage === 'off' && manifest.entries.length === 0) return null
  return {
    localStart: Math.max(partition.start, partition.localStart),
    uploadedEnd: Math.max(partition.start, uploadedEnd(manifest)),
    localBytes: sizeBytes,
    remoteBytes: remoteBytesOf(partition),
  }
}

export function remoteBytesOf({ replica }: Partition): number {
  return replica.log.manifest.entries.reduce((sum, { bytes }) => sum + bytes, 0)
}

export type DecideRetention = (segments: readonly SegmentSummary[]) => RetentionPlan

/** The objects that index objects list, by the key of the index. */
export type ListedObjects = ReadonlyMap<string, readonly RemoteRange[]>

/**
 * Finds out exactly which objects in the object store retention would delete, for a preview. An *index object* lists
 * many data objects, so this downloads each index object within which deletion would stop, now or soon. If the object
 * store is unavailable, the preview treats an index object's data objects as one unit.
 */
export async function listAtBoundary(
  partition: Partition,
  decide: DecideRetention,
  readIndex: (range: RemoteRange) => Promise<RemoteRange[]>,
): Promise<ListedObjects> {
  const listed = new Map<string, RemoteRange[]>()
  for (;;) {
    const segments = segmentsOf(partition, listed)
    const { nowMs, decisions } = decide(segments)
    const kept = [
      decisions.findIndex(({ rule }) => rule === null),
      decisions.findIndex((decision) => !isDueSoon(decision, nowMs)),
    ]
      .flatMap((at) => segments[at] ?? [])
      .find(isIndex)
    if (kept === undefined) return listed
    try {
      listed.set(kept.key, await readIndex(kept))
    } catch (error) {
      if (error instanceof Faulted) return listed
      throw error
    }
  }
}

/** Adds the tier to each decision. The number of rows does not grow with the number of objects. */
export function decideForTiers(
  partition: Partition,
  settings: TopicSettings,
  { nowMs, decisions }: RetentionPlan,
): TieredRetention[] {
  const { start, localStart, replica } = partition
  const uploaded = uploadedEnd(replica.log.manifest)
  const limits = { retentionMs: settings.localRetentionMs, retentionBytes: settings.localRetentionBytes }
  const local = decideRetention(replica.log.segmentSummaries, limits, nowMs, partition)
  let at = 0
  const rows = decisions.map((decision): TieredRetention => {
    const { baseOffset, endOffset } = decision.segment
    if (Math.max(start, baseOffset) < localStart) return { ...decision, tier: 'remote', eviction: null }
    while ((local[at]?.segment.endOffset ?? Infinity) < endOffset) at++
    const tier =
      baseOffset < endOffset && endOffset <= uploaded && replica.log.manifest.entries.length > 0
        ? 'both'
        : 'local'
    const holding = local[at]
    return { ...decision, tier, eviction: holding === undefined ? null : evictionOf(holding, uploaded) }
  })
  return joinRemote(rows, nowMs)
}

const isDueSoon = ({ rule, expiresMs }: SegmentRetention, nowMs: number): boolean =>
  rule !== null || expiresMs - nowMs <= soonMs

const isIndex = (segment: SegmentSummary): segment is RemoteRange =>
  'kind' in segment && segment.kind === 'index'

/** The segments of both tiers, with the listed objects in place of their index objects. */
export function segmentsOf({ replica, start }: Partition, listed: ListedObjects): readonly SegmentSummary[] {
  const expanded = (segment: SegmentSummary): readonly SegmentSummary[] => {
    const ranges = isIndex(segment) ? listed.get(segment.key) : undefined
    return ranges?.filter(({ endOffset }) => endOffset > start).flatMap(expanded) ?? [segment]
  }
  return segmentsOfBothTiers(replica.log).flatMap(expanded)
}

function evictionOf(
  { segment, rule, heldBy, expiresMs, bytesLeft }: SegmentRetention,
  uploaded: number,
): Eviction {
  if (rule === null) return { rule, heldBy, expiresMs, bytesLeft }
  return {
    rule: `local.${rule}`,
    heldBy: segment.endOffset > uploaded ? 'upload' : heldBy,
    expiresMs,
    bytesLeft,
  }
}

/** A joined row has the limits of its last part. The first row stays alone, because retention removes it next. */
function joinRemote(rows: readonly TieredRetention[], nowMs: number): TieredRetention[] {
  const remoteBytes = rows.reduce(
    (sum, { tier, segment }) => sum + (tier === 'remote' ? segment.bytes : 0),
    0,
  )
  const isFew = rows[remoteRowsMax]?.tier !== 'remote'
  const joined: TieredRetention[] = []
  for (const row of rows) {
    const last = joined.length > 1 && !isFew ? joined.at(-1) : undefined
    const isAlike =
      row.tier === 'remote' &&
      last?.rule === row.rule &&
      last.heldBy === row.heldBy &&
      isDueSoon(last, nowMs) === isDueSoon(row, nowMs)
    if (!isAlike || last.segment.bytes >= remoteBytes / remoteRowsMax) {
      joined.push(row)
      continue
    }
    const segment = {
      ...last.segment,
      endOffset: row.segment.endOffset,
      bytes: last.segment.bytes + row.segment.bytes,
      lastAppendMs: Math.max(last.segment.lastAppendMs, row.segment.lastAppendMs),
      agreedAgeMs: Math.min(last.segment.agreedAgeMs, row.segment.agreedAgeMs),
      maxTimestamp: Math.max(last.segment.maxTimestamp, row.segment.maxTimestamp),
    }
    joined[joined.length - 1] = { ...row, segment }
  }
  return joined
}

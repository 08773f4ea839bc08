/** `lograft topic retention TOPIC`: what removes each segment, when, and what holds it back. */
import type { PartitionRetention, SegmentRetention } from '../../../../client/client.ts'
import { describeHolders } from '../../../protocol/compaction-holders.ts'
import { byteSize, duration } from '../format.ts'
import { print, printJson, printTable } from '../terminal.ts'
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
    const found = await admin.describeRetention(partitions, { settings: assumed })
    if (flags.json === true) {
      for (const partition of found) await printJson(partition)
      return
    }
    const isTiered = found.some(({ tiers }) => tiers !== undefined)
    const shown = [...shownSettings, ...(isTiered ? tierSettings : [])]
    const present = await admin.describeConfigs({ type: 'topic', name }, shown)
    const settings = { ...Object.fromEntries(present.map((one) => [one.name, one.value])), ...assumed }
    await print(
      `topic ${name}\n  ${Object.entries(settings)
        .map(([setting, value]) => `${setting}=${value}`)
        .join(' ')}\n`,
    )
    const hasSnapshots = settings['cleanup.policy'] === 'snapshot'
    const isCompacted = found.some(({ segments }) => segments.some(({ compaction }) => compaction !== null))
    await printTable(
      [
        ...['  PARTITION', 'OFFSETS', 'BYTES', 'AGE', 'REMOVED', 'HELD BACK BY'],
        ...(isCompacted ? ['COMPACTION'] : []),
        ...(isTiered ? ['TIER', 'LEAVES THE DISK'] : []),
      ],
      found.flatMap(({ partition, segments }) =>
        segments.map((segment, i) => [
          `  ${partition}`,
          `${segment.baseOffset}-${segment.endOffset}`,
          segment.bytes,
          duration(segment.ageMs),
          hasSnapshots
            ? 'when the oldest snapshot kept contains it'
            : removal(segment, i === segments.length - 1),
          segment.heldBy ?? '-',
          ...(isCompacted ? [compactionOf(segment)] : []),
          ...(isTiered ? [segment.tier ?? '-', evictionOf(segment)] : []),
        ]),
      ),
    )
    for (const partition of found) await printTiers(partition)
    for (const { partition, tombstones } of found) {
      if (tombstones === undefined || tombstones.heldBy.length === 0) continue
      await print(
        `  partition ${partition}: removal of tombstones and transaction markers is held back ` +
          `from offset ${tombstones.removalOffset} on, because ${describeHolders(tombstones.heldBy)}\n`,
      )
    }
  })
}

async function printTiers(retention: PartitionRetention): Promise<void> {
  const { partition, logStart, highWatermark, tiers, isUploadFailing } = retention
  if (tiers === undefined) return
  const extent = (from: number, to: number, bytes: number): string =>
    from < to ? `offsets ${from}-${to} (${byteSize(bytes)})` : 'nothing'
  await print(
    `  partition ${partition}: ${extent(logStart, tiers.uploadedEnd, tiers.remoteBytes)} in the object store, ` +
      `${extent(tiers.localStart, highWatermark, tiers.localBytes)} on disk\n`,
  )
  if (isUploadFailing === true)
    await print(`  partition ${partition}: UPLOADS FAIL; see remote.upload.failed in the log of its leader\n`)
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

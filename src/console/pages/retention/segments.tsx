/** The timeline of one partition as tables: its positions, and what removes each of its segments. */
import { linkWith, navigate } from '../../address.ts'
import { asSentence, formatCount, formatDuration, formatSize, formatTime } from '../../text/format.ts'
import { Dialog } from '../../ui/dialog.tsx'
import { Card } from '../../ui/page.tsx'
import { Notice } from '../../ui/states.tsx'
import { currentPaging, PagedTable } from '../../ui/table.tsx'
import { NameLink, Size } from '../../ui/text.tsx'
import type { PartitionTimeline, Segment } from './bar-layout.ts'

type Tier = NonNullable<Segment['tier']>

export const tierTitles: Readonly<Record<Tier, string>> = {
  remote: 'Remote',
  both: 'Remote and on disk',
  local: 'On disk',
}

export function PartitionDialog({ timeline }: { timeline: PartitionTimeline }) {
  const { partition, segments, logStart, highWatermark, snapshots, groups, tombstones, tiers } = timeline
  const positions = [
    { offset: logStart, what: 'Log start' },
    ...(tiers === undefined
      ? []
      : [
          { offset: tiers.localStart, what: 'Start on disk' },
          { offset: tiers.uploadedEnd, what: 'End in the object store' },
        ]),
    ...snapshots.map(({ offset, bytes, savedAtMs, name, version }) => ({
      offset,
      what: `Snapshot ${name === undefined ? '' : `${name}/${version} `}of ${formatSize(bytes)}, saved ${formatTime(savedAtMs)}`,
    })),
    ...groups.map(({ offset, groupId }) => ({
      offset,
      what: (
        <>
          Group <NameLink section="groups" name={groupId} />
        </>
      ),
    })),
    { offset: highWatermark, what: 'High watermark' },
  ]
  const close = (): void =>
    navigate(linkWith({ segments: null, 'segment-page': null, 'position-page': null }))
  return (
    <Dialog title={`Partition ${partition}`} shape="drawer" onClose={close}>
      <div class="dialog-body">
        {tombstones !== undefined && tombstones.heldBy.length > 0 && (
          <Notice tone="info">
            Tombstones from offset {formatCount(tombstones.removalOffset)} on are kept for{' '}
            {tombstones.heldBy.map(({ nodeId, reason }) => `broker ${nodeId} (${reason})`).join(', ')}.
          </Notice>
        )}
        <Card title="Positions">
          <PagedTable
            label="Positions"
            rows={positions
              .sort((a, b) => a.offset - b.offset)
              .map((position, key) => ({ ...position, key }))}
            keyOf={({ key }) => key}
            paging={currentPaging({ prefix: 'position-', limit: 10 })}
            columns={[
              { title: 'Position', layout: 'wrap', cell: ({ what }) => what },
              { title: 'Offset', layout: 'number', cell: ({ offset }) => formatCount(offset) },
            ]}
          />
        </Card>
        <Card title="Segments">
          <PagedTable
            label="Segments"
            rows={segments}
            keyOf={({ baseOffset }) => baseOffset}
            paging={currentPaging({ prefix: 'segment-', limit: 20 })}
            columns={[
              { title: 'First offset', layout: 'number', cell: ({ baseOffset }) => formatCount(baseOffset) },
              { title: 'Size', layout: 'number', cell: ({ bytes }) => <Size bytes={bytes} /> },
              {
                title: 'Age',
                layout: 'number',
                isOptional: true,
                cell: ({ ageMs }) => formatDuration(ageMs),
              },
              {
                title: 'Removed',
                layout: 'wrap',
                cell: (segment) =>
                  asSentence(removalOf(segment, segment === segments.at(-1))) + evictionOf(segment),
              },
              ...(tiers === undefined
                ? []
                : [{ title: 'Stored', cell: ({ tier = 'local' }: Segment) => tierTitles[tier] }]),
            ]}
          />
        </Card>
      </div>
    </Dialog>
  )
}

function removalOf({ rule, heldBy, expiresInMs, bytesLeft, compaction }: Segment, isActive: boolean): string {
  if (rule !== null)
    return heldBy === null ? `at the next check, by ${rule}` : `later, by ${rule}: held back by ${heldBy}`
  const reasons = [
    expiresInMs !== null &&
      `in ${formatDuration(expiresInMs)}${isActive ? ' without new records' : ''}, by retention.ms`,
    bytesLeft !== null && `after ${formatSize(bytesLeft)} more, by retention.bytes`,
    compaction !== null && (compactionTexts[compaction] ?? `compaction waits for ${compaction}`),
  ]
  return reasons.filter(Boolean).join('; ') || 'not by age or size'
}

function evictionOf({ eviction }: Segment): string {
  if (eviction === undefined) return ''
  const { rule, heldBy, expiresInMs, bytesLeft } = eviction
  const limits = [
    expiresInMs !== null && `in ${formatDuration(expiresInMs)}`,
    bytesLeft !== null && `after ${formatSize(bytesLeft)} more`,
  ]
  const due = heldBy === null ? 'at the next check' : `after the ${heldBy}`
  const when = rule === null ? limits.filter(Boolean).join(' or ') : due
  return when && ` Leaves the disk ${when}.`
}

const compactionTexts: Readonly<Record<string, string>> = {
  compacted: 'already compacted',
  due: 'compacted in the next round',
}

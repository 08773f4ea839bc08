/** Each partition as a bar of segments from its log start to its high watermark, with snapshots and groups. */
import { integerParameter, linkWith } from '../../address.ts'
import { formatCount, formatDuration, formatSize, plural, sum } from '../../text/format.ts'
import { Card } from '../../ui/page.tsx'
import { currentPaging, Pager, pageRows } from '../../ui/table.tsx'
import { NameLink } from '../../ui/text.tsx'
import { PartitionDialog, type PartitionTimeline } from './segments.tsx'

const groupsShownMax = 3
/** More would be narrower than the gaps between them, so neighbours are drawn as one. */
const blocksMax = 80

export function Timelines({
  partitions,
  isPreview,
}: {
  partitions: readonly PartitionTimeline[]
  isPreview: boolean
}) {
  const paging = currentPaging({ limit: 12 })
  const opened = partitions.find(({ partition }) => partition === integerParameter('segments'))
  const legend = (
    <ul class="legend">
      <li>
        <span class="swatch segment" /> Kept
      </li>
      <li>
        <span class="swatch segment held" /> Held back
      </li>
      <li>
        <span class="swatch segment deleted" /> {isPreview ? 'Would be deleted' : 'Deleted next'}
      </li>
      <li>
        <span class="swatch snapshot" /> Snapshot
      </li>
      <li>
        <span class="swatch position" /> Group position
      </li>
    </ul>
  )
  return (
    <Card title="Timeline" aside={legend}>
      {pageRows(partitions, paging).map((timeline) => (
        <TimelineRow key={timeline.partition} timeline={timeline} />
      ))}
      <Pager paging={paging} total={partitions.length} />
      {opened !== undefined && <PartitionDialog timeline={opened} />}
    </Card>
  )
}

interface Block {
  readonly state: 'kept' | 'held' | 'deleted'
  readonly from: number
  to: number
  bytes: number
  segments: number
}

function blocksOf({ segments, deletion, logStart, highWatermark }: PartitionTimeline): Block[] {
  const offsetsMin = segments.length > blocksMax ? (highWatermark - logStart) / blocksMax : 0
  const blocks: Block[] = []
  segments.forEach(({ baseOffset, endOffset, bytes, heldBy }, at) => {
    const state = at < deletion.segments ? 'deleted' : heldBy === null ? 'kept' : 'held'
    const last = blocks.at(-1)
    if (last?.state === state && last.to - last.from < offsetsMin)
      Object.assign(last, { to: endOffset, bytes: last.bytes + bytes, segments: last.segments + 1 })
    else if (endOffset > baseOffset)
      blocks.push({ state, from: baseOffset, to: endOffset, bytes, segments: 1 })
  })
  return blocks
}

function TimelineRow({ timeline }: { timeline: PartitionTimeline }) {
  const { partition, logStart, highWatermark, segments, snapshots, groups, deletion } = timeline
  const fraction = (offset: number): number =>
    Math.min(1, Math.max(0, (offset - logStart) / (highWatermark - logStart || 1)))
  const percent = (part: number): string => `${part * 100}%`
  const slowest = groups.toSorted((a, b) => a.offset - b.offset).slice(0, groupsShownMax)
  const details = linkWith({ segments: partition })
  const isEmpty = highWatermark === logStart
  const age = (at: number) =>
    !isEmpty && <span class="optional"> · {formatDuration(segments.at(at)?.ageMs)} ago</span>
  return (
    <div class="timeline">
      <div class="timeline-name">
        <h3>Partition {partition}</h3>
        <a href={details}>{plural(segments.length, 'segment')}</a>
        <span class="muted">{formatSize(sum(segments.map(({ bytes }) => bytes)))}</span>
      </div>
      <div class="timeline-plot">
        <div class="timeline-ends">
          <span>
            Log start <b>{formatCount(logStart)}</b>
            {age(0)}
          </span>
          <span>
            High watermark <b>{formatCount(highWatermark)}</b>
            {age(-1)}
          </span>
        </div>
        <div
          class="timeline-bar"
          role="img"
          aria-label={`${formatCount(deletion.segments)} of ${plural(segments.length, 'segment')} to delete, ${plural(snapshots.length, 'snapshot')}`}
        >
          {isEmpty && 'No records'}
          {blocksOf(timeline).map(({ state, from, to, bytes, segments: count }) => (
            <span
              key={from}
              class={`segment ${state}`}
              style={{ left: percent(fraction(from)), width: percent(fraction(to) - fraction(from)) }}
              title={`${plural(count, 'segment')}: offsets ${formatCount(from)} to ${formatCount(to - 1)}, ${formatSize(bytes)}`}
            />
          ))}
          {snapshots.map(({ offset }) => (
            <span
              key={offset}
              class="snapshot"
              style={{ left: percent(fraction(offset)) }}
              title={`Snapshot at ${formatCount(offset)}`}
            />
          ))}
        </div>
        {slowest.map(({ groupId, offset, unreadDeleted }, lane) => {
          const part = fraction(offset)
          // The label is placed on the side that has more space.
          const style = part > 0.5 ? { marginRight: percent(1 - part) } : { marginLeft: percent(part) }
          return (
            <div
              key={groupId}
              class={`timeline-group ${part > 0.5 ? 'flipped' : ''} ${unreadDeleted > 0 ? 'bad' : ''}`}
              style={{ ...style, '--lane': lane }}
            >
              <NameLink section="groups" name={groupId} />
              <span>{formatCount(offset)}</span>
            </div>
          )
        })}
        {groups.length > slowest.length && (
          <a href={details}>{plural(groups.length - slowest.length, 'more group')}</a>
        )}
      </div>
    </div>
  )
}

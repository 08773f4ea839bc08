/** Each partition as a bar of segments from its log start to its high watermark, with snapshots and groups. */

import { describeHold } from '../../../http/operations/retention-holds.ts'
import { integerParameter, linkWith } from '../../address.ts'
import { formatCount, formatDuration, formatSize, plural, sum } from '../../text/format.ts'
import { Card } from '../../ui/page.tsx'
import { currentPaging, Pager, pageRows } from '../../ui/table.tsx'
import { NameLink } from '../../ui/text.tsx'
import { PartitionDialog, type PartitionTimeline, type Tier, tierTitles } from './segments.tsx'
import { TimeAxis } from './time-axis.tsx'

const groupsShownMax = 3
/** The most blocks in a bar. More would be narrower than the gaps between them, so neighbours are drawn as one. */
const blocksMax = 80
const tierLegend = Object.entries(tierTitles)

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
      {(partitions.some(({ tiers }) => tiers !== undefined) ? tierLegend : [['', 'Kept']]).map(
        ([tier, title]) => (
          <li key={tier}>
            <span class={`swatch segment ${tier}`} /> {title}
          </li>
        ),
      )}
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
  readonly tier: Tier | undefined
  readonly from: number
  to: number
  bytes: number
  segments: number
}

function blocksOf({ segments, deletion, logStart, highWatermark }: PartitionTimeline): Block[] {
  const offsetsMin = segments.length > blocksMax ? (highWatermark - logStart) / blocksMax : 0
  const blocks: Block[] = []
  segments.forEach(({ baseOffset, endOffset, bytes, heldBy, tier }, at) => {
    const state = at < deletion.segments ? 'deleted' : heldBy === null ? 'kept' : 'held'
    const last = blocks.at(-1)
    if (last?.state === state && last.tier === tier && last.to - last.from < offsetsMin)
      Object.assign(last, { to: endOffset, bytes: last.bytes + bytes, segments: last.segments + 1 })
    else if (endOffset > baseOffset)
      blocks.push({ state, tier, from: baseOffset, to: endOffset, bytes, segments: 1 })
  })
  return blocks
}

function titleOf({ tier, from, to, bytes, segments }: Block): string {
  const what = tier === 'remote' ? tierTitles.remote : plural(segments, 'segment')
  return `${what}: offsets ${formatCount(from)} to ${formatCount(to - 1)}, ${formatSize(bytes)}`
}

function TimelineRow({ timeline }: { timeline: PartitionTimeline }) {
  const { partition, logStart, highWatermark, segments, snapshots, groups, deletion, tiers } = timeline
  const fraction = (offset: number): number =>
    Math.min(1, Math.max(0, (offset - logStart) / (highWatermark - logStart || 1)))
  const percent = (part: number): string => `${part * 100}%`
  const slowest = groups.toSorted((a, b) => a.offset - b.offset).slice(0, groupsShownMax)
  const details = linkWith({ segments: partition })
  const isEmpty = highWatermark === logStart
  const oldestAgeMs = timeline.outlook?.oldestAgeMs ?? segments[0]?.ageMs ?? 0
  const age = (ms: number | undefined) =>
    !isEmpty && <span class="optional"> · {formatDuration(ms)} ago</span>
  return (
    <div class="timeline">
      <div class="timeline-name">
        <h3>Partition {partition}</h3>
        <a href={details}>{plural(segments.length, 'segment')}</a>
        {tiers === undefined ? (
          <span class="muted">{formatSize(sum(segments.map(({ bytes }) => bytes)))}</span>
        ) : (
          <>
            <span class="muted">{formatSize(tiers.remoteBytes)} remote</span>
            <span class="muted">{formatSize(tiers.localBytes)} on disk</span>
          </>
        )}
      </div>
      <div class="timeline-plot">
        <div class="timeline-ends">
          <span>
            Log start <b>{formatCount(logStart)}</b>
            {age(oldestAgeMs)}
          </span>
          {tiers !== undefined && tiers.localStart > logStart && (
            <span class="optional">
              On disk from <b>{formatCount(tiers.localStart)}</b>
            </span>
          )}
          <span>
            High watermark <b>{formatCount(highWatermark)}</b>
            {age(segments.at(-1)?.ageMs)}
          </span>
        </div>
        <div
          class="timeline-bar"
          role="img"
          aria-label={`${formatCount(deletion.segments)} of ${plural(segments.length, 'segment')} to delete, ${plural(snapshots.length, 'snapshot')}`}
        >
          {isEmpty && 'No records'}
          {blocksOf(timeline).map((block) => (
            <span
              key={block.from}
              class={`segment ${block.tier ?? ''} ${block.state}`}
              style={{
                left: percent(fraction(block.from)),
                width: percent(fraction(block.to) - fraction(block.from)),
              }}
              title={titleOf(block)}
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
        {!isEmpty && <TimeAxis timeline={timeline} oldestAgeMs={oldestAgeMs} />}
        <Outlook timeline={timeline} />
      </div>
    </div>
  )
}

function Outlook({ timeline: { outlook } }: { timeline: PartitionTimeline }) {
  if (outlook === undefined || outlook.oldestAgeMs === null) return null
  const { oldestAgeMs, nextDeletionInMs, heldBy, overdueMs } = outlook
  return (
    <p class="timeline-outlook">
      The oldest record is {formatDuration(oldestAgeMs)} old.
      {nextDeletionInMs !== null &&
        ` Next deletion ${nextDeletionInMs === 0 ? 'now' : `in ${formatDuration(nextDeletionInMs)}`}.`}
      {overdueMs > 0 && <b> Overdue by {formatDuration(overdueMs)}.</b>}
      {heldBy !== null && ` Held back by ${describeHold(heldBy)}.`}
    </p>
  )
}

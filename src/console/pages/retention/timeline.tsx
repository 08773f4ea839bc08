/** Draws each partition as a bar of segments on a common time axis, with markers for snapshots and groups. */

import { explainHold } from '../../../operations/retention/holds.ts'
import { integerParameter, linkWith } from '../../address.ts'
import { formatCount, formatDuration, formatSize, plural, sum } from '../../text/format.ts'
import { Card } from '../../ui/page.tsx'
import { currentPaging, Pager, pageRows } from '../../ui/table.tsx'
import { NameLink } from '../../ui/text.tsx'
import { type Block, blocksOf, type PartitionTimeline, positionOfOffset } from './bar-layout.ts'
import { PartitionDialog, tierTitles } from './segments.tsx'
import { ageTicks } from './ticks.ts'
import { TimeAxis } from './time-axis.tsx'

const groupsShownMax = 3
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
  const ticks = ageTicks(
    partitions.reduce(
      (most, { outlook, segments }) =>
        Math.max(most, outlook === undefined ? (segments[0]?.ageMs ?? 0) : (outlook.oldestAgeMs ?? 0)),
      0,
    ),
  )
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
        <span class="swatch segment soon" /> Expires within an hour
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
        <TimelineRow key={timeline.partition} timeline={timeline} ticks={ticks} />
      ))}
      <Pager paging={paging} total={partitions.length} />
      {opened !== undefined && <PartitionDialog timeline={opened} />}
    </Card>
  )
}

function titleOf({ state, tier, baseOffset, endOffset, oldestAgeMs, ageMs, bytes, segments }: Block): string {
  const what = tier === 'remote' ? tierTitles.remote : plural(segments, 'segment')
  return (
    `${what}${state === 'held' ? ', held back' : ''}: offsets ${formatCount(baseOffset)} to ${formatCount(endOffset - 1)}, ` +
    `${formatSize(bytes)}, written ${formatDuration(oldestAgeMs)} to ${formatDuration(ageMs)} ago`
  )
}

function TimelineRow({ timeline, ticks }: { timeline: PartitionTimeline; ticks: readonly number[] }) {
  const { partition, logStart, highWatermark, segments, snapshots, groups, deletion, tiers } = timeline
  const blocks = blocksOf(timeline, ticks[0] ?? 1)
  const fraction = (offset: number): number => positionOfOffset(blocks, offset)
  const percent = (part: number): string => `${part * 100}%`
  const slowest = groups.toSorted((a, b) => a.offset - b.offset).slice(0, groupsShownMax)
  const details = linkWith({ segments: partition })
  const held = sum(blocks.map(({ state, segments }) => (state === 'held' ? segments : 0)))
  const isEmpty = highWatermark === logStart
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
        <div class="timeline-offsets">
          <span>
            Log start <b>{formatCount(logStart)}</b>
          </span>
          {tiers !== undefined && tiers.localStart > logStart && (
            <span class="optional">
              On disk from <b>{formatCount(tiers.localStart)}</b>
            </span>
          )}
          <span>
            High watermark <b>{formatCount(highWatermark)}</b>
          </span>
        </div>
        <TimeAxis ticks={ticks} />
        <div
          class="timeline-bar"
          role="img"
          aria-label={`${formatCount(deletion.segments)} of ${plural(segments.length, 'segment')} to delete, ${formatCount(held)} held back, ${plural(snapshots.length, 'snapshot')}`}
        >
          {isEmpty && 'No records'}
          {blocks.map((block) => (
            <span
              key={block.baseOffset}
              class={`segment ${block.tier ?? ''} ${block.state}`}
              style={{
                left: percent(block.left),
                width: percent(block.right - block.left),
              }}
              title={titleOf(block)}
            />
          ))}
          {snapshots.map(({ offset, name, version }) => (
            <span
              key={`${name}/${version}/${offset}`}
              class="snapshot"
              style={{ left: percent(fraction(offset)) }}
              title={`Snapshot ${name === undefined ? '' : `${name}/${version} `}at ${formatCount(offset)}`}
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
      {heldBy !== null && ` The oldest records are ${explainHold(heldBy)}.`}
    </p>
  )
}

/** A partition's segments by the time at which they were written, from its oldest record to the present. */
import { formatDuration } from '../../text/format.ts'
import type { PartitionTimeline } from './segments.tsx'
import { ageTicks } from './ticks.ts'

/** Segments that are closer than this part of the axis are drawn as one. */
const gapMin = 1 / 200

interface Span {
  readonly state: 'kept' | 'held' | 'deleted'
  readonly fromAgeMs: number
  toAgeMs: number
}

function spansOf({ segments, deletion }: PartitionTimeline, axisMs: number): Span[] {
  const spans: Span[] = []
  segments.forEach(({ ageMs, oldestAgeMs = ageMs, heldBy, bytes }, at) => {
    const state = at < deletion.segments ? 'deleted' : heldBy === null ? 'kept' : 'held'
    const last = spans.at(-1)
    if (last?.state === state && last.toAgeMs - oldestAgeMs < axisMs * gapMin) last.toAgeMs = ageMs
    else if (bytes > 0) spans.push({ state, fromAgeMs: oldestAgeMs, toAgeMs: ageMs })
  })
  return spans
}

export function TimeAxis({ timeline, oldestAgeMs }: { timeline: PartitionTimeline; oldestAgeMs: number }) {
  const ticks = ageTicks(oldestAgeMs)
  const axisMs = ticks[0] ?? 1
  const percent = (ms: number): string => `${(100 * Math.min(axisMs, Math.max(0, ms))) / axisMs}%`
  return (
    <div class="time-axis" role="img" aria-label={`Written over the last ${formatDuration(oldestAgeMs)}`}>
      <div class="time-spans">
        {spansOf(timeline, axisMs).map(({ state, fromAgeMs, toAgeMs }) => (
          <span
            key={fromAgeMs}
            class={`segment ${state}`}
            style={{ right: percent(toAgeMs), width: percent(fromAgeMs - toAgeMs) }}
            title={`Written ${formatDuration(fromAgeMs)} to ${formatDuration(toAgeMs)} ago`}
          />
        ))}
      </div>
      <div class="time-ticks">
        {ticks.map((ageMs) => (
          <span key={ageMs} style={{ right: percent(ageMs) }}>
            {ageMs === 0 ? 'now' : `${formatDuration(ageMs)} ago`}
          </span>
        ))}
      </div>
    </div>
  )
}

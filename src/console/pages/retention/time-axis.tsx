/** The labels of an axis of time that ends at the present. */
import { formatDuration } from '../../text/format.ts'

/** @param ticks the ages to label, in milliseconds, from the oldest down to 0 (now) */
export function TimeAxis({ ticks }: { ticks: readonly number[] }) {
  const [axisMs = 1] = ticks
  return (
    <div class="time-ticks">
      {ticks.map((ageMs) => (
        <span key={ageMs} style={{ right: `${(100 * ageMs) / axisMs}%` }}>
          {ageMs === 0 ? 'now' : `${formatDuration(ageMs)} ago`}
        </span>
      ))}
    </div>
  )
}

/** Names the offsets that were deleted before they could be shown. */
import type { Gap } from '../../api/tail.ts'
import { formatCount, plural } from '../../text/format.ts'
import { Notice } from '../../ui/states.tsx'

const listedMax = 5

export function Gaps({ gaps }: { gaps: readonly Gap[] }) {
  if (gaps.length === 0) return null
  return (
    <Notice tone="warning">
      {gaps.slice(0, listedMax).map(({ partition, from, to }) => (
        <p key={`${partition}-${from}`}>
          Offsets {formatCount(from)} to {formatCount(to - 1)} of partition {partition} have been deleted.
        </p>
      ))}
      {gaps.length > listedMax && <p>So have {plural(gaps.length - listedMax, 'more range')}.</p>}
    </Notice>
  )
}

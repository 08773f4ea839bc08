import { useState } from 'preact/hooks'
import { useApi } from '../api.ts'
import { Table } from '../parts.tsx'

interface Segment {
  readonly baseOffset: number
  readonly endOffset: number
  readonly bytes: number
  readonly ageMs: number
  readonly rule: string | null
  readonly heldBy: string | null
  readonly expiresInMs: number | null
  /** In a compacted topic: 'compacted', 'due', or what the segment waits for. */
  readonly compaction: string | null
  readonly bytesLeft: number | null
}

const pollMs = 5000

/** Segments that are shown of a partition: the oldest, which are removed first. */
const shownMax = 20

/** What removes the records of a topic, when, and what it would be with other limits. */
export function Retention({ path }: { path: string }) {
  const [assumed, setAssumed] = useState('')
  const { value, error } = useApi<{ partition: number; segments: readonly Segment[] }[]>(
    `${path}/retention${assumed}`,
    pollMs,
  )
  const assume = (event: SubmitEvent): void => {
    event.preventDefault()
    const form = [...new FormData(event.target as HTMLFormElement)]
    const given = form.filter(([, limit]) => limit !== '').map(([name, limit]) => ['set', `${name}=${limit}`])
    setAssumed(given.length === 0 ? '' : `?${new URLSearchParams(given)}`)
  }
  const rows = (value ?? []).flatMap(({ partition, segments }) =>
    segments.slice(0, shownMax).map((segment) => [
      partition,
      <span class="short">{`${segment.baseOffset} – ${segment.endOffset}`}</span>,
      <span class="short">{size(segment.bytes)}</span>,
      <span class="short">{duration(segment.ageMs)}</span>,
      <span class="sentence">
        {removal(segment, segment === segments.at(-1))}
        {segment.heldBy !== null && <span class="warning"> (held back by {segment.heldBy})</span>}
      </span>,
    ]),
  )
  return (
    <>
      <h2>Retention, by segment</h2>
      <form onSubmit={assume}>
        <label>
          What if retention.ms were
          <input name="retention.ms" type="number" min="-1" />
        </label>
        <label>
          and retention.bytes
          <input name="retention.bytes" type="number" min="-1" />
        </label>
        <button type="submit">Show</button>
      </form>
      {error !== null && <p class="warning">{error.message}</p>}
      {assumed !== '' && (
        <p class="muted" role="status">
          with other limits; nothing has been changed
        </p>
      )}
      {error?.status !== 403 && (
        <Table head={['Partition', 'Offsets', 'Size', 'Age', 'Removed']} rows={rows} />
      )}
    </>
  )
}

function removal(segment: Segment, isActive: boolean): string {
  const { rule, heldBy, expiresInMs, bytesLeft, compaction } = segment
  if (rule !== null) return heldBy === null ? `at the next check, by ${rule}` : `later, by ${rule}`
  const byTime =
    expiresInMs === null
      ? []
      : [`in ${duration(expiresInMs)}${isActive ? ' without new records' : ''}, by retention.ms`]
  const bySize = bytesLeft === null ? [] : [`after ${size(bytesLeft)} more, by retention.bytes`]
  return [...byTime, ...bySize, ...compactionText(compaction)].join('; ') || 'never: there is no limit'
}

function compactionText(compaction: string | null): string[] {
  if (compaction === null || compaction === 'compacted') return compaction === null ? [] : [compaction]
  return [compaction === 'due' ? 'compacted in the next round' : `compaction waits for ${compaction}`]
}

function duration(ms: number): string {
  const units = [
    [86_400_000, 'd'],
    [3_600_000, 'h'],
    [60_000, 'min'],
    [1000, 's'],
  ] as const
  const [each, name] = units.find(([each]) => ms >= each * 2) ?? [1, 'ms']
  return `${Math.round(ms / each)} ${name}`
}

function size(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  const rounded = bytes / 1024 ** power
  return `${rounded.toFixed(power === 0 || rounded >= 10 ? 0 : 1)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

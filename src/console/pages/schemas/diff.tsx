import { useMemo, useState } from 'preact/hooks'
import { formatCount, plural } from '../../text/format.ts'
import { type DiffRow, diffRows } from '../../text/line-diff.ts'
import { Badge, Notice } from '../../ui/states.tsx'
import { withEscapes } from '../../ui/text.tsx'

const rowsStep = 1000

export function Diff({ before, after }: { before: string; after: string }) {
  const rows = useMemo(() => diffRows(before, after), [before, after])
  const [shown, setShown] = useState(rowsStep)
  const [added = 0, removed = 0] = ['added', 'removed'].map(
    (kind) => rows.filter((row) => row.kind === kind).length,
  )
  if (added + removed === 0) return <Notice tone="info">The texts of the schemas are the same.</Notice>
  return (
    <>
      <p class="badges">
        <Badge tone="good">{plural(added, 'line')} added</Badge>
        <Badge tone="bad">{formatCount(removed)} removed</Badge>
      </p>
      <div class="code">
        <table class="diff" aria-label="Differences">
          <tbody>
            {rows.slice(0, shown).map((row, at) => (
              <Row key={at} row={row} />
            ))}
          </tbody>
        </table>
        {rows.length > shown && (
          <p class="code-more">
            The first {formatCount(shown)} of {plural(rows.length, 'line')}.
            <button type="button" class="small" onClick={() => setShown(shown * 2)}>
              Show more
            </button>
          </p>
        )}
      </div>
    </>
  )
}

function Row({ row }: { row: DiffRow }) {
  if (row.kind === 'folded') {
    return (
      <tr class="folded">
        <td colSpan={4}>{plural(row.lines, 'unchanged line')}</td>
      </tr>
    )
  }
  const Mark = row.kind === 'added' ? 'ins' : 'del'
  return (
    <tr class={row.kind}>
      <td>{row.oldLine}</td>
      <td>{row.newLine}</td>
      <td>{{ added: '+', removed: '−', same: '' }[row.kind]}</td>
      <td class="line">
        {row.parts.map(({ text, isMarked }) =>
          isMarked ? <Mark>{withEscapes(text, true)}</Mark> : withEscapes(text, true),
        )}
      </td>
    </tr>
  )
}

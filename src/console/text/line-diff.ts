/** The rows of a unified diff, with the changed words marked and unchanged stretches folded. */
import { diffArrays, diffWordsWithSpace } from 'diff'

export interface DiffPart {
  readonly text: string
  readonly isMarked: boolean
}

export type DiffRow =
  | { readonly kind: 'folded'; readonly lines: number }
  | {
      readonly kind: 'same' | 'added' | 'removed'
      readonly oldLine: number | null
      readonly newLine: number | null
      readonly parts: readonly DiffPart[]
    }

const contextLines = 8
/** The cost of a diff is quadratic in these. Beyond them, everything counts as changed. */
const changedLinesMax = 1000
const changedWordsMax = 40

/** A comma at the end of a line is ignored: a field that is appended does not change the one before it. */
const comparator = (left: string, right: string): boolean =>
  left === right || left === `${right},` || right === `${left},`

export function diffRows(before: string, after: string): DiffRow[] {
  const [oldLines, newLines] = [before.split(/\r?\n/), after.split(/\r?\n/)]
  const changes = diffArrays(oldLines, newLines, { comparator, maxEditLength: changedLinesMax }) ?? [
    { value: oldLines, removed: true, added: false },
    { value: newLines, removed: false, added: true },
  ]
  let [oldLine, newLine] = [0, 0]
  return changes.flatMap(({ value, added, removed }, at): DiffRow[] => {
    const neighbour = changes[added ? at - 1 : at + 1]
    const isReplaced = added ? neighbour?.removed : removed && neighbour?.added
    const counterparts = isReplaced && neighbour?.value.length === value.length ? neighbour.value : []
    const rows = value.map(
      (line, index): DiffRow => ({
        kind: added ? 'added' : removed ? 'removed' : 'same',
        oldLine: added ? null : ++oldLine,
        newLine: removed ? null : ++newLine,
        parts: markedWords(line, counterparts[index]),
      }),
    )
    if (added || removed) return rows
    const head = at === 0 ? 0 : contextLines
    const tail = at === changes.length - 1 ? 0 : contextLines
    const lines = rows.length - head - tail
    if (lines <= contextLines) return rows
    return [...rows.slice(0, head), { kind: 'folded', lines }, ...rows.slice(head + lines)]
  })
}

function markedWords(line: string, counterpart: string | undefined): DiffPart[] {
  const words =
    counterpart === undefined
      ? undefined
      : diffWordsWithSpace(counterpart, line, { maxEditLength: changedWordsMax })
  if (words === undefined) return [{ text: line, isMarked: false }]
  return words.filter((word) => !word.removed).map((word) => ({ text: word.value, isMarked: word.added }))
}

/** Lays out a table, and fits it to the width of a terminal. */

const gap = 2
/** Text in a narrower column is harder to read than a list of fields. */
const columnWidthMin = 12

/**
 * Returns the lines of the table. If it is too wide, the `abbreviated` columns lose the middle of their text, and then
 * the widest columns wrap. Numbers and IP addresses stay whole. If that is not enough, each row becomes a list of fields.
 * @param widthMax Infinity for a pipe
 */
export function layOutTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
  widthMax: number,
  abbreviated: readonly string[] = [],
): string[] {
  const columns = head.map((title, at) => {
    const width = rows.reduce((max, row) => Math.max(max, widthOf(row[at] ?? '')), title.length)
    const isNumeric = rows.every((row) => /^ *[\d.:?-]*$/.test(row[at] ?? ''))
    const widthMin = isNumeric ? width : Math.max(title.length, columnWidthMin)
    return { width: Math.min(width, widthMax), widthMin, isAbbreviated: abbreviated.includes(title) }
  })
  for (let total = columns.reduce((sum, { width }) => sum + width + gap, -gap); total > widthMax; total--) {
    const [widest] = columns
      .filter(({ width, widthMin }) => width > widthMin)
      .sort((a, b) => Number(b.isAbbreviated) - Number(a.isAbbreviated) || b.width - a.width)
    if (widest === undefined) return rows.flatMap((row) => ['', ...fieldsOf(head, row, widthMax)]).slice(1)
    widest.width--
  }
  const widths = columns.map(({ width }) => width)
  return [head, ...rows].flatMap((row) =>
    linesOf(
      columns.map(({ width, isAbbreviated }, at) =>
        abbreviate(row[at] ?? '', isAbbreviated ? width : Infinity),
      ),
      widths,
    ),
  )
}

function fieldsOf(head: readonly string[], row: readonly string[], widthMax: number): string[] {
  const titleWidth = Math.max(...head.map((title) => title.trim().length))
  const widths = [titleWidth, Math.max(columnWidthMin, widthMax - titleWidth - gap)]
  return head.flatMap((title, at) => linesOf([title.trim(), row[at]?.trim() ?? ''], widths))
}

function linesOf(row: readonly string[], widths: readonly number[]): string[] {
  const cells = widths.map((width, at) => ({ width, lines: wrap(row[at] ?? '', width) }))
  const pad = (text: string, width: number): string =>
    text + ' '.repeat(Math.max(0, width + gap - widthOf(text)))
  return Array.from({ length: Math.max(...cells.map(({ lines }) => lines.length)) }, (_, line) =>
    cells
      .map(({ width, lines }) => pad(lines[line] ?? '', width))
      .join('')
      .trimEnd(),
  )
}

/** Breaks lines after a blank or a comma where there is one. All lines have the indentation of the first. */
function wrap(text: string, width: number): string[] {
  if (widthOf(text) <= width) return [text]
  const indent = text.startsWith('  ') ? '  ' : ''
  const lines: string[] = []
  for (let rest = text.slice(indent.length); rest !== '';) {
    const fitting = take(rest, width - indent.length).join('')
    const line = fitting === rest ? rest : (/^.+[ ,;]/.exec(fitting)?.[0] ?? fitting)
    lines.push(indent + line)
    rest = rest.slice(line.length)
  }
  return lines
}

function abbreviate(text: string, width: number): string {
  if (widthOf(text) <= width) return text
  const half = Math.floor(width / 2)
  return [...take(text, half), '…', ...take(Array.from(text).reverse(), width - half - 1).reverse()].join('')
}

/** Returns the leading characters that fit in `width` cells. It returns at least one, so that wrapping advances. */
function take(characters: Iterable<string>, width: number): string[] {
  const taken: string[] = []
  let used = 0
  for (const character of characters) {
    used += widthOf(character)
    if (used > width && taken.length > 0) break
    taken.push(character)
  }
  return taken
}

const emojiSequence = /\p{RGI_Emoji}/gv
const wide = /[\p{sc=Han}\p{sc=Hangul}\p{Emoji_Presentation}\u3000-\u30ff\uff01-\uff60]/gu

/** East Asian characters and emoji take two cells of a terminal, and combining marks take none. */
function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length
  return Array.from(
    text
      .replace(emojiSequence, '  ')
      .replace(/[\p{Mn}\p{Me}\p{Cf}]/gu, '')
      .replace(wide, '  '),
  ).length
}

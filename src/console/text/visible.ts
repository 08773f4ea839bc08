/** Characters that cannot be seen, or that reorder the text around them, are shown as escapes. */

/** Format characters include the direction marks. The two joiners stay: emoji and several scripts need them. */
const invisible = /((?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}])/u
const invisibleInBlock = new RegExp(`(?![\\n\\t])${invisible.source}`, 'u')
const shortEscapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

export interface TextRun {
  readonly text: string
  readonly isEscape: boolean
}

export function visibleRuns(text: string, isBlock = false): TextRun[] {
  return text
    .split(isBlock ? invisibleInBlock : invisible)
    .map((part, at) =>
      at % 2 === 0 ? { text: part, isEscape: false } : { text: escaped(part), isEscape: true },
    )
    .filter((run) => run.text !== '')
}

function escaped(character: string): string {
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase()
  return shortEscapes[character] ?? `U+${code.padStart(4, '0')}`
}

/** At most `lengthMax` code units and an ellipsis. It never splits a surrogate pair. */
export function clipped(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax).replace(/[\ud800-\udbff]$/u, '')}…`
}

/** For places that accept only a string: titles, labels and options. */
export const visibleText = (text: string, lengthMax = 300): string =>
  visibleRuns(clipped(text, lengthMax))
    .map((run) => (run.isEscape ? `‹${run.text}›` : run.text))
    .join('')

/** Quoting for bash, which unlike zsh and fish leaves it to the completion function. */

interface SplitLine {
  /** Without quotes. The last word is the one at the cursor, and may be empty. */
  readonly words: readonly string[]
  readonly openQuote: string | null
}

export function splitBashLine(line: string): SplitLine {
  const words: string[] = []
  let word: string | null = null
  let openQuote: string | null = null
  for (let at = 0; at < line.length; at++) {
    const character = line.charAt(at)
    if (openQuote === null && /[ \t\n]/.test(character)) {
      if (word !== null) words.push(word)
      word = null
      continue
    }
    word ??= ''
    if (character === openQuote) openQuote = null
    else if (openQuote === null && `'"`.includes(character)) openQuote = character
    else word += character === '\\' && openQuote !== "'" ? line.charAt(++at) : character
  }
  return { words: [...words, word ?? ''], openQuote }
}

/**
 * Returns the texts to insert for the candidates that continue the last word of the line.
 * @param replaced the end of the line that readline replaces: it begins after a blank, an open quote, a : or a =
 */
export function bashReplacements(line: string, replaced: string, candidates: readonly string[]): string[] {
  const typed = splitBashLine(line).words.at(-1) ?? ''
  const { words, openQuote } = splitBashLine(line.slice(0, line.length - replaced.length))
  const rests = candidates
    .filter((text) => text.startsWith(typed))
    .map((text) => text.slice(words.at(-1)?.length))
  if (openQuote === null) return rests.map((text) => text.replace(/[^\w./+\P{ASCII}-]/gu, '\\$&'))
  // Readline merges quotes at the ends of a replacement with the typed ones, so nothing can be escaped reliably here.
  return rests.filter((text) => !(openQuote === "'" ? /'/ : /["$`\\!]/).test(text))
}

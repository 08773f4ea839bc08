/**
 * JSON is formatted token by token and never converted to values, so that numbers keep all their digits, and keys their
 * order and their duplicates.
 */
import { createScanner } from 'jsonc-parser'

export interface JsonToken {
  readonly kind: 'key' | 'string' | 'number' | 'literal' | 'punctuation'
  readonly text: string
}

/** Without a limit, the output would be quadratic in the depth. */
const indentLevelsMax = 32

export function jsonSyntaxError(text: string): string | null {
  try {
    JSON.parse(text)
    return null
  } catch (error) {
    return (error as Error).message
  }
}

/** The tokens of JSON, or of a prefix of it. White space is returned as punctuation. */
export function jsonTokens(text: string, layout: 'indented' | 'inline'): JsonToken[] {
  const scanner = createScanner(text, true)
  const words: string[] = []
  for (scanner.scan(); scanner.getTokenOffset() < text.length; scanner.scan())
    words.push(text.slice(scanner.getTokenOffset(), scanner.getPosition()))

  const tokens: JsonToken[] = []
  let depth = 0
  words.forEach((word, at) => {
    const previous = words[at - 1] ?? ''
    const hasOpened = previous === '{' || previous === '['
    const closes = word === '}' || word === ']'
    depth = Math.max(0, depth + Number(hasOpened) - Number(closes))
    if (layout === 'indented' && (previous === ',' || hasOpened !== closes))
      tokens.push({ kind: 'punctuation', text: `\n${'  '.repeat(Math.min(depth, indentLevelsMax))}` })
    else if (previous === ',' || previous === ':') tokens.push({ kind: 'punctuation', text: ' ' })
    tokens.push({ kind: kindOf(word, words[at + 1]), text: word })
  })
  return tokens
}

function kindOf(word: string, next: string | undefined): JsonToken['kind'] {
  if (word.startsWith('"')) return next === ':' ? 'key' : 'string'
  if (/^[-\d]/.test(word)) return 'number'
  return /^[a-z]/.test(word) ? 'literal' : 'punctuation'
}

/** Python's `json.dumps` escapes every character beyond ASCII, which makes most languages unreadable. */
export const withoutUnicodeEscapes = (token: string): string =>
  token.replace(/\\(?:u(?!00[0-7])([\da-fA-F]{4})|.)/g, (sequence, code?: string) =>
    code === undefined ? sequence : String.fromCharCode(Number.parseInt(code, 16)),
  )

/** Text that is not JSON is returned as it is. */
export function indentedJson(text: string): string {
  if (jsonSyntaxError(text) !== null) return text
  return jsonTokens(text, 'indented')
    .map((token) => token.text)
    .join('')
}

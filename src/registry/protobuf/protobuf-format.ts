/**
 * The layout in which releases up to 0.3 stored Protobuf schemas. A repeated registration finds them by this text.
 */
import { protobufTokens } from '../../formats/protobuf/protobuf-statements.ts'

/** Two spaces a level, a statement a line. Comments stay where they were, after a statement or above one. */
export function formatProtobuf(source: string): string {
  const lines: string[] = []
  let line = ''
  let depth = 0
  /** The depth of square brackets. Inside them, a brace belongs to a value and opens no block. */
  let brackets = 0
  const endLine = (): void => {
    if (line !== '') lines.push('  '.repeat(depth) + line)
    line = ''
  }
  for (const [, space = '', token = ''] of source.trimEnd().matchAll(protobufTokens)) {
    if (/^\/[/*]/.test(token)) {
      const isBehind = line === '' && lines.length > 0 && !space.includes('\n')
      if (isBehind) lines.push(`${lines.pop()} ${token.trimEnd()}`)
      else {
        endLine()
        line = token.trimEnd()
        endLine()
      }
      continue
    }
    const last = lines.at(-1)
    if (token === ';' && line === '' && last?.endsWith('}') === true) {
      lines[lines.length - 1] = `${last};`
      continue
    }
    if (token === '}' && brackets === 0) {
      endLine()
      depth = Math.max(0, depth - 1)
    }
    line += line === '' || isJoined(line, token) ? token : ` ${token}`
    if (token === '[') brackets++
    if (token === ']') brackets--
    if (brackets > 0 || !['{', '}', ';'].includes(token)) continue
    endLine()
    if (token === '{') depth++
  }
  endLine()
  return lines.join('\n')
}

export const joinTokens = (tokens: readonly string[]): string =>
  tokens
    .map((token, at) => (at === 0 || isJoined(tokens[at - 1] ?? '', token) ? token : ` ${token}`))
    .join('')

function isJoined(before: string, token: string): boolean {
  return (
    /^[;:,)\]>]/.test(token) ||
    /[([<-]$/.test(before) ||
    (token === '<' && /\w$/.test(before)) ||
    (/\)$/.test(before) && token.startsWith('.'))
  )
}

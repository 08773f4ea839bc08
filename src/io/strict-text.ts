import { decodeText, isWellEncoded } from './text-encoding.ts'

const replacement = '\uFFFD'

/**
 * As `decodeText`, with every line end as a line feed. It rejects a legacy encoding instead of replacing characters.
 * @throws SyntaxError that names the line
 */
export function decodeStrictText(bytes: Buffer): string {
  const text = decodeText(bytes).replace(/\r\n?/g, '\n')
  if (isWellEncoded(bytes)) return text
  const at = text.indexOf(replacement)
  throw new SyntaxError(`line ${text.slice(0, at).split('\n').length} is not UTF-8; save the file as UTF-8`)
}

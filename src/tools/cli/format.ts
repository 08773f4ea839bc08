/** Small pieces of text that several commands print. */
import { isUtf8 } from 'node:buffer'
import { named } from '../../base/wording.ts'

export { formatDuration as duration } from '../../base/units.ts'
export { count, named } from '../../base/wording.ts'

/** Turns '1 bytes' into '1 byte' on a terminal. A pipe keeps the plurals of `log verify`, which scripts match. */
export function withSingulars(text: string, { isTTY }: { readonly isTTY?: boolean }): string {
  return isTTY === true
    ? text.replace(/\b(1 (?:segment|record|byte|finding))s\b/g, '$1').replace(/\b1 batches\b/g, '1 batch')
    : text
}

export const brokerNames = (ids: readonly number[]): string => named('broker', ids)

/** Characters that control a terminal or the direction of text, which a name chosen by a client may contain. */
const controls = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu

const hexOf = (character: string, digits: number): string =>
  character.charCodeAt(0).toString(16).padStart(digits, '0')
const escaped = (character: string): string =>
  character > '\xff' ? `\\u${hexOf(character, 4)}` : `\\x${hexOf(character, 2)}`

/** Escapes all control characters. */
export function visible(text: string): string {
  return text.replace(controls, escaped)
}

/** As `visible`, but keeps tabs and line ends. */
function visibleLines(text: string): string {
  return text.replace(controls, (character, at: number) =>
    /^(\t|\r?\n)/.test(text.slice(at, at + 2)) ? character : escaped(character),
  )
}

/** As `visibleLines` for UTF-8 text. Binary data becomes one line, with all but printable ASCII escaped. */
export function visibleBytes(bytes: Buffer): string {
  return isUtf8(bytes) && !bytes.includes(0)
    ? visibleLines(bytes.toString())
    : bytes.toString('latin1').replace(/[^ -~]/g, escaped)
}

/** Escapes the control characters that JSON allows in strings. The value stays the same. */
export function visibleJson(json: string): string {
  return json.replace(controls, (character) => (character < ' ' ? character : `\\u${hexOf(character, 4)}`))
}

/** The client uses -1 for unknown numbers. JSON output uses null. */
export function nullIfUnknown(number: number): number | null {
  return number < 0 ? null : number
}

/** Tables show unknown numbers as a dash. */
export function dashIfUnknown(number: number): string {
  return number < 0 ? '-' : String(number)
}

/** Returns a size in decimal units: '512 B', '1.5 MB'. */
export function byteSize(bytes: number): string {
  const names = ['B', 'kB', 'MB', 'GB', 'TB']
  const power = Math.min(Math.floor(Math.log10(Math.max(1, bytes)) / 3), names.length - 1)
  return `${(bytes / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${names[power]}`
}

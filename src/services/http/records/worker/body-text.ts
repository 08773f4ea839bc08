/** Decodes a request body without ever replacing a character. */
import { TextDecoder } from 'node:util'
import { encodingOf } from '../../../../io/text-encoding.ts'
import { RecordFault } from '../../../notation/record-fault.ts'

/** A byte-order mark or UTF-16 overrides `charset`. @throws RecordFault 400, or 415 for an unknown charset */
export function bodyText(bytes: Buffer, charset = 'utf-8'): string {
  const label = encodingOf(bytes) ?? (/^(us-)?ascii$/i.test(charset) ? 'utf-8' : charset)
  // Decode Latin-1 directly, because TextDecoder treats this label as windows-1252.
  if (/^(iso-?8859-1|latin-?1)$/i.test(label)) return bytes.toString('latin1')
  const decoder = decoderOf(label)
  try {
    return decoder.decode(bytes)
  } catch {
    const line = firstInvalidLine(bytes, label)
    throw new RecordFault(
      `line ${line} is not valid ${decoder.encoding.toUpperCase()}: name the charset in Content-Type, ` +
        'or send binary data with encoding=base64',
      { line },
    )
  }
}

function decoderOf(label: string): TextDecoder {
  try {
    return new TextDecoder(label, { fatal: true })
  } catch {
    throw new RecordFault(`the charset '${label}' is not supported: send UTF-8`, { status: 415 })
  }
}

function firstInvalidLine(bytes: Buffer, label: string): number {
  const decoder = decoderOf(label)
  let line = 1
  try {
    for (let at = 0; at < bytes.length; ) {
      const end = bytes.indexOf('\n', at) + 1 || bytes.length
      line += decoder.decode(bytes.subarray(at, end), { stream: true }).split('\n').length - 1
      at = end
    }
  } catch {
    // `line` is now the number of the invalid line.
  }
  return line
}

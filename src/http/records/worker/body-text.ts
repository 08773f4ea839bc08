// This import adds the charsets of East Asia, whose tables are too large to load for every command.
import '@exodus/bytes/encoding.js'
import { decodeText, InvalidText } from '../../../io/text-encoding.ts'
import { RecordFault } from '../../../notation/record-fault.ts'

/** Decodes a request body without ever replacing a character. @throws RecordFault 400, or 415 for an unknown charset */
export function bodyText(bytes: Buffer, charset?: string): string {
  try {
    return decodeText(bytes, charset)
  } catch (error) {
    if (error instanceof InvalidText) {
      throw new RecordFault(
        `the body cannot be read: ${error.message}, name its charset in Content-Type, or send binary data with encoding=base64`,
      )
    }
    if (!(error instanceof RangeError)) throw error
    throw new RecordFault(`the charset '${charset}' is not supported: send UTF-8`, { status: 415 })
  }
}

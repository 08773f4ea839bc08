/** Splits a stream into lines. Lines stay bytes, which is how they are sent. */
import { isUtf8 } from 'node:buffer'
import { CommandError } from './errors.ts'

/** Bounds the memory for a line. No broker accepts a record of this size. */
export const lineBytesMax = 64 * 1024 * 1024

/**
 * Yields the lines that each chunk completes. One promise for each line would cost more than the line itself.
 * @param keepCr a line that ends with CRLF keeps its carriage return
 */
export async function* readLines(
  chunks: AsyncIterable<Buffer>,
  keepCr = false,
): AsyncGenerator<Buffer[], void, void> {
  const withoutCr = (line: Buffer): Buffer => (!keepCr && line.at(-1) === 13 ? line.subarray(0, -1) : line)
  let parts: Buffer[] = []
  let partsBytes = 0
  let hasLineFeed = false
  for await (const chunk of chunks) {
    const lines: Buffer[] = []
    let from = 0
    for (let end = chunk.indexOf(10); end >= 0; end = chunk.indexOf(10, from)) {
      const part = chunk.subarray(from, end)
      lines.push(withoutCr(parts.length === 0 ? part : Buffer.concat([...parts, part])))
      parts = []
      partsBytes = 0
      from = end + 1
    }
    if (from < chunk.length) {
      parts.push(chunk.subarray(from))
      partsBytes += chunk.length - from
      if (partsBytes > lineBytesMax) {
        throw new CommandError(
          `the input has a line of more than ${lineBytesMax} bytes, which no broker accepts`,
        )
      }
    }
    if (lines.length === 0) continue
    hasLineFeed = true
    yield lines
  }
  // The last line may lack its newline.
  if (parts.length === 0) return
  const last = withoutCr(Buffer.concat(parts))
  if (!hasLineFeed && !keepCr && last.includes(13) && isUtf8(last)) {
    throw new CommandError(
      'the input has carriage returns and no line feeds, as old Mac files: convert it with tr, or send it as one record with --keep-cr',
    )
  }
  yield [last]
}

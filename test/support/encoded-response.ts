import { sizeOf } from '../../src/base/bytes.ts'
import { isInMemory } from '../../src/io/deferred-bytes.ts'
import type { EncodedResponse } from '../../src/server/dispatch.ts'

/** The bytes that a connection would send. */
export async function bytesOf(response: EncodedResponse): Promise<Buffer> {
  const buffers: Buffer[] = []
  for (const chunk of response?.buffers ?? []) {
    for (let left = chunk.length; left > 0;) {
      const piece = isInMemory(chunk) ? [chunk] : await chunk.next(left)
      buffers.push(...piece)
      left -= sizeOf(piece)
    }
  }
  return Buffer.concat(buffers)
}

/** Content-MD5, the only checksum that all S3 servers verify. It takes 1.5 ms for a MiB, so large bodies go to a thread. */
import { createHash, type Hash } from 'node:crypto'
import type { TaskProgram, Workers } from '../../../io/workers.ts'

const inlineBytesMax = 256 * 1024
/** The event loop copies this much at a time, which takes well under a millisecond. */
const pieceBytes = 2 * 1024 * 1024

interface Piece {
  readonly id: number
  readonly bytes: Uint8Array
  readonly isFirst: boolean
  readonly isLast: boolean
}

const hashes = new Map<number, Hash>()
let nextId = 0

const tasks = {
  /** Returns the digest after the last piece. Null after any other, or if a new thread lacks the earlier pieces. */
  update({ id, bytes, isFirst, isLast }: Piece): string | null {
    if (isFirst) hashes.set(id, createHash('md5'))
    const hash = hashes.get(id)?.update(bytes)
    if (!isLast) return null
    hashes.delete(id)
    return hash?.digest('base64') ?? null
  },
}

export const md5Program: TaskProgram<typeof tasks> = {
  name: 'lograft-md5',
  path: 'remote/stores/s3/md5-thread.ts',
  errors: [],
  timeoutMs: 60_000,
  load: async () => tasks,
}

/** Resolves with the digest in base64, or with null if the thread was replaced meanwhile. @throws TaskFailed */
export async function contentMd5(
  workers: Workers,
  content: readonly Buffer[],
  size: number,
): Promise<string | null> {
  if (size <= inlineBytesMax)
    return content.reduce((hash, part) => hash.update(part), createHash('md5')).digest('base64')
  const id = nextId++
  const shared = Buffer.from(new SharedArrayBuffer(Math.min(pieceBytes, size)))
  let [copied, filled] = [0, 0]
  let digest: string | null = null
  for (const part of content) {
    for (let at = 0; at < part.length;) {
      const count = part.copy(shared, filled, at)
      at += count
      filled += count
      copied += count
      if (filled < shared.length && copied < size) continue
      const piece = {
        id,
        bytes: shared.subarray(0, filled),
        isFirst: copied === filled,
        isLast: copied === size,
      }
      digest = await workers.run(md5Program, 'update', piece)
      filled = 0
    }
  }
  return digest
}

import { ReusedBuffer } from '../../records/scratch.ts'
import { Scan, type ScanOptions } from '../segment/scan.ts'
import { damaged, type OffsetPosition, type Segment } from '../segment/segment.ts'

/** Whole batches of a segment, which have been checked. The buffer is valid until the next chunk is requested. */
export interface Chunk {
  readonly buffer: Buffer
  /** Where the batches begin in the buffer. */
  readonly positions: readonly number[]
}

/**
 * Two buffers that take turns: one for the chunk in use, and one for the chunk that is being read. A round keeps them
 * for all segments, because new ones would cause full garbage collections.
 */
export class ChunkMemory {
  readonly #buffers: [ReusedBuffer, ReusedBuffer] = [new ReusedBuffer(), new ReusedBuffer()]

  take(bytes: number): Buffer {
    this.#buffers.reverse()
    return this.#buffers[0].take(bytes)
  }
}

/** Aborts a round because the log was truncated, reset or closed meanwhile. It is always caught inside src/log. */
export class LogChanged extends Error {
  override name = 'LogChanged'
}

/**
 * Reads the batches of a closed segment, starting at or shortly before the one that holds `offset`. The next chunk
 * is read while the caller works on the current one.
 * @throws Faulted 'bytes' when a batch is damaged: cleaning would give it a new checksum
 */
export function chunksOf(
  segment: Segment,
  offset = segment.baseOffset,
  memory = new ChunkMemory(),
  misplaced?: ScanOptions['misplaced'],
): AsyncGenerator<Chunk, void> {
  const from =
    offset <= segment.baseOffset ? { offset: segment.baseOffset, position: 0 } : segment.locate(offset)
  return chunksBetween(segment, from, segment.bytes, memory, misplaced)
}

/** As `chunksOf`, from the batch at `from` up to the file position `endPosition`. */
export async function* chunksBetween(
  segment: Segment,
  from: OffsetPosition,
  endPosition: number,
  memory = new ChunkMemory(),
  misplaced?: ScanOptions['misplaced'],
): AsyncGenerator<Chunk, void> {
  let buffer: Buffer = Buffer.alloc(0)
  let positions: number[] = []
  const scan = new Scan({
    ...from,
    fileSize: endPosition,
    misplaced,
    allocate: (bytes) => memory.take(bytes),
    onBatch: (bytes, at) => {
      buffer = bytes
      positions.push(at)
    },
  })
  const read = async (): Promise<Chunk | { readonly error: unknown } | null> => {
    if (scan.isDone) return null
    positions = []
    // The promise must not reject, because nothing awaits it while the caller works.
    return await scan.next(segment).then(
      () => ({ buffer, positions }),
      (error: unknown) => ({ error }),
    )
  }
  let reading = read()
  try {
    for (let chunk = await reading; chunk !== null; chunk = await reading) {
      if (segment.isRemoved) throw new LogChanged()
      if ('error' in chunk) throw chunk.error
      reading = read()
      if (chunk.positions.length > 0) yield chunk
    }
  } finally {
    // No read may outlive this call, because the caller may reuse `memory` or close the log.
    await reading
  }
  if (scan.problem !== null) throw damaged(segment.file.path, scan.problem.position, scan.problem.detail)
}

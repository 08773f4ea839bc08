/** Moves the stray bytes of a closed segment to a `*.cut` file, which leaves the segment as it was written. */
import { Faulted } from '../../base/errors.ts'
import type { File } from '../../io/world.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import { segmentPath, setAsideSuffix } from '../files/names.ts'
import { replaceWholeFile } from '../files/whole-file.ts'
import type { LogContext } from '../log-context.ts'
import type { Hole } from '../segment/segment.ts'

export interface SegmentWithStrays {
  readonly baseOffset: number
  readonly fileBytes: number
  readonly strays?: readonly Pick<Hole, 'from' | 'to'>[]
}

type StrayContext = Pick<LogContext, 'disk' | 'files' | 'clock' | 'directory' | 'onEvent'>
type ByteRange = readonly [from: number, to: number]
type Read = (file: File, into: Buffer, position: number) => Promise<number>

const chunkBytes = 1_048_576

/** The segment's file must not be open. After a crash, the next scan of the segment finds the bytes again. @throws Faulted */
export async function removeStrayBytes(
  context: StrayContext,
  { baseOffset, fileBytes, strays = [] }: SegmentWithStrays,
): Promise<void> {
  const { disk, files, clock, directory, onEvent } = context
  const path = segmentPath(directory, baseOffset)
  const ranges = strays.map(({ from, to }): ByteRange => [from.position, to.position])
  let nowMs = Math.floor(clock.now())
  while (disk.stat(`${path}.${nowMs}${setAsideSuffix}`) !== null) nowMs++
  const keptPath = `${path}.${nowMs}${setAsideSuffix}`
  await copyRanges(context, path, ranges, keptPath, readAroundBadSectorsAsync)
  await disk.syncFolder(directory)
  const [first = [0, 0]] = ranges
  if (first[1] === fileBytes) {
    const file = files.open(path, 'write', 'control')
    try {
      file.truncate(first[0])
      await file.sync()
    } finally {
      file.close()
    }
  } else {
    const starts = [0, ...ranges.map(([, to]) => to)]
    const others = starts.map((from, at): ByteRange => [from, ranges[at]?.[0] ?? fileBytes])
    // A bad sector fails this copy, because zeros in its place would discard bytes that nothing has replaced.
    await copyRanges(context, path, others, path, (file, into, position) => file.readAsync(into, position))
    await disk.syncFolder(directory)
  }
  const message = `${path} had stray bytes, which were moved to ${keptPath}. Nothing was lost. Check the disk`
  onEvent({ level: 'warn', event: 'log.file.rewritten', message, folder: directory, file: path })
}

async function copyRanges(
  context: StrayContext,
  path: string,
  ranges: readonly ByteRange[],
  target: string,
  read: Read,
): Promise<void> {
  const chunk = Buffer.allocUnsafe(chunkBytes)
  const write = async (copy: File): Promise<void> => {
    const source = context.files.open(path, 'read')
    let written = 0
    try {
      for (const [from, to] of ranges) {
        for (let position = from; position < to; position += chunkBytes) {
          const bytes = chunk.subarray(0, to - position)
          const got = await read(source, bytes, position)
          if (got < bytes.length)
            throw new Faulted('disk', `read ${path}: ${got} of ${bytes.length} bytes at ${position}`)
          await copy.writeAsync([bytes], written)
          written += got
        }
      }
    } finally {
      source.close()
    }
  }
  await replaceWholeFile(context, target, write, 'rewrite')
}

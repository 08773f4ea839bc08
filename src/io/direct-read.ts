/**
 * Reads with O_DIRECT, which gets the device's bytes and neither uses nor fills the page cache. The kernel first writes
 * the dirty pages of the range, so the read sees all earlier writes.
 * @source open(2), "O_DIRECT": buffer, position and length must be aligned, or the read fails with EINVAL
 */
import * as fs from 'node:fs'
import { diskFault } from '../base/errors.ts'
import { Semaphore } from './waiting.ts'
import type { Disk } from './world.ts'

const pageBytes = 4096
const chunkBytes = 512 * 1024

/** The process has one chunk for all reads, because aligned memory reserves gigabytes of address space. */
let sharedChunk: Buffer | undefined
const chunkUse = new Semaphore(1)

/** See `Disk.readDirect`. */
export async function readDirect(
  disk: Pick<Disk, 'allocateAligned'>,
  path: string,
  into: Buffer,
  position: number,
): Promise<number | null> {
  if (process.platform !== 'linux') return null
  sharedChunk ??= disk.allocateAligned?.(chunkBytes)
  const chunk = sharedChunk
  if (chunk === undefined) return null
  try {
    return await chunkUse.run(() => readThrough(chunk, path, into, position))
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'EINVAL') return null
    throw diskFault(`read ${path}`, cause)
  }
}

async function readThrough(chunk: Buffer, path: string, into: Buffer, position: number): Promise<number> {
  const file = await fs.promises.open(path, fs.constants.O_RDONLY | fs.constants.O_DIRECT)
  try {
    let done = 0
    while (done < into.length) {
      const skipped = (position + done) % pageBytes
      const pages = Math.ceil((skipped + into.length - done) / pageBytes)
      const length = Math.min(chunk.length, pages * pageBytes)
      const { bytesRead } = await file.read(chunk, 0, length, position + done - skipped)
      if (bytesRead <= skipped) break
      done += chunk.copy(into, done, skipped, bytesRead)
    }
    return done
  } finally {
    await file.close()
  }
}

/** Temporary storage for the data of a command that do not fit into its memory. */
import { randomUUID } from 'node:crypto'
import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { messageOf } from '../base/errors.ts'

/** Where a block is: a range of the file, or memory if the file could not be written. */
export type ScratchBlock = { readonly position: number; readonly length: number } | Float64Array

/** Bounds the blocks that stay in memory because the temporary directory is read-only or full, as in many containers. */
const unwrittenBytesMax = 256 * 1024 * 1024

/** The file is created by the first write, and unlinked at once, so that a killed process leaves nothing behind. */
export class ScratchFile {
  #file: Promise<FileHandle> | undefined
  #size = 0
  #unwrittenBytes = 0

  /** @throws Error if the block fits neither into the file nor into memory */
  async write(numbers: Float64Array): Promise<ScratchBlock> {
    const position = this.#size
    this.#size += numbers.byteLength
    try {
      const { bytesWritten } = await (await this.#open()).writev([numbers], position)
      if (bytesWritten < numbers.byteLength) throw new Error('the disk is full')
      return { position, length: numbers.length }
    } catch (cause) {
      this.#unwrittenBytes += numbers.byteLength
      if (this.#unwrittenBytes <= unwrittenBytesMax) return numbers
      const what = `cannot write a temporary file in ${tmpdir()} (${messageOf(cause)})`
      throw new Error(`${what}: set TMPDIR to a directory with free disk space`, { cause })
    }
  }

  async read(block: ScratchBlock): Promise<Float64Array> {
    if (block instanceof Float64Array) return block
    const numbers = new Float64Array(block.length)
    const { bytesRead } = await (await this.#open()).readv([numbers], block.position)
    if (bytesRead < numbers.byteLength) throw new Error(`a temporary file in ${tmpdir()} was truncated`)
    return numbers
  }

  async close(): Promise<void> {
    await this.#file?.then((file) => file.close()).catch(() => {})
  }

  #open(): Promise<FileHandle> {
    this.#file ??= openUnlinked(join(tmpdir(), `lograft-${randomUUID()}`))
    return this.#file
  }
}

async function openUnlinked(path: string): Promise<FileHandle> {
  const file = await open(path, 'wx+', 0o600)
  await unlink(path).catch(async (error: unknown) => {
    await file.close()
    throw error
  })
  return file
}

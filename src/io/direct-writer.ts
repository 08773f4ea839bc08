/**
 * Durable writes in one system call, with O_DIRECT and O_DSYNC. Compared with a write and an fdatasync, that saves a
 * copy into the page cache and the write-back of its pages.
 * @source open(2), "O_DIRECT": buffer, position and length must be aligned, or the write fails with EINVAL
 */

import * as fs from 'node:fs'
import { withErrnoName } from '../base/system-errors.ts'
import { closeDescriptor } from './close-descriptor.ts'

const pageBytes = 4096
/** The statfs(2) types of ext4 and XFS. Other file systems, such as FUSE and NFS, may not honour the flags. */
const trustedFileSystems = [0xef53, 0x58465342]
/** After these errors an ordinary write either succeeds, or reports that the disk is full. */
const declines: readonly unknown[] = ['EINVAL', 'ENOSPC', 'EDQUOT']

export class DirectWriter {
  readonly #fd: number
  #isAvailable = true

  /** Opens the file of `fd` a second time, even if it was renamed. null where direct writes are not available. */
  static open(fd: number): DirectWriter | null {
    if (process.platform !== 'linux') return null
    const { O_DIRECT, O_DSYNC, O_WRONLY } = fs.constants
    const path = `/proc/self/fd/${fd}`
    try {
      if (!trustedFileSystems.includes(fs.statfsSync(path).type)) return null
      return new DirectWriter(fs.openSync(path, O_WRONLY | O_DIRECT | O_DSYNC))
    } catch {
      return null
    }
  }

  private constructor(fd: number) {
    this.#fd = fd
  }

  accepts(bytes: number, position: number): boolean {
    return this.#isAvailable && bytes % pageBytes === 0 && position % pageBytes === 0
  }

  /** Writes bytes that `accepts` allows. If `isWritten` is false without an error, fall back to an ordinary write. */
  write(bytes: Buffer, position: number, done: (error: Error | null, isWritten: boolean) => void): void {
    fs.write(this.#fd, bytes, 0, bytes.length, position, (error, written) => {
      const isWritten = error === null && written === bytes.length
      if (error?.code === 'EINVAL') this.#isAvailable = false
      done(declines.includes(withErrnoName(error)?.code) ? null : error, isWritten)
    })
  }

  /** Closes the descriptor. An error can be ignored, because every write has already reported its own outcome. */
  close(isInPool = false): void {
    if (isInPool) fs.close(this.#fd, () => {})
    else closeDescriptor(this.#fd)
  }
}

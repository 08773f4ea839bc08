/** The calls of node:fs that `NodeDisk` leaves to the thread pool, and a variant of them that does without it. */
import * as fs from 'node:fs'

type Done = (error: Error | null) => void
type Transferred = (error: Error | null, bytes: number) => void

export interface PoolCalls {
  writev(fd: number, buffers: readonly Buffer[], position: number, done: Transferred): void
  read(fd: number, into: Buffer, at: number, length: number, position: number, done: Transferred): void
  fdatasync(fd: number, done: Done): void
  fsync(fd: number, done: Done): void
  close(fd: number, done: Done): void
}

/** These block the calling thread. All threads share one pool, which a few calls to a hung device would fill. */
export const blockingCalls: PoolCalls = {
  writev: (fd, buffers, position, done) => settle(() => fs.writevSync(fd, buffers, position), done),
  read: (fd, into, at, length, position, done) =>
    settle(() => fs.readSync(fd, into, at, length, position), done),
  fdatasync: (fd, done) => settle(() => fs.fdatasyncSync(fd), done),
  fsync: (fd, done) => settle(() => fs.fsyncSync(fd), done),
  close: (fd, done) => settle(() => fs.closeSync(fd), done),
}

function settle(call: () => unknown, done: Transferred): void {
  let result: unknown
  try {
    result = call()
  } catch (error) {
    done(error as Error, 0)
    return
  }
  done(null, typeof result === 'number' ? result : 0)
}

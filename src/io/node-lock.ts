/**
 * A lock that ends with its process.
 *
 * Windows, macOS and the BSDs lock a file as they open it.
 *
 * Elsewhere Node has no flock(2). The command `flock` locks an open file that it inherits. Such a lock belongs to the
 * open file and not to the process that asked for it: this process keeps it after the command has ended, and
 * the kernel releases it when this process ends, in whatever way. That costs 3 ms at the start.
 *
 * A file with a pid is only used where neither works, because two containers on one volume cannot
 * see each other's processes.
 */

import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { closeDescriptor } from './close-descriptor.ts'

const { O_CREAT, O_NONBLOCK, O_RDWR } = fs.constants
/**
 * The open(2) flags that lock a file as it is opened, by platform.
 * @source UV_FS_O_EXLOCK in uv/win.h of libuv, and O_EXLOCK in the fcntl.h of the others; Node exports neither
 */
const lockingFlags: { readonly [P in NodeJS.Platform]?: number } = {
  win32: 0x1000_0000,
  darwin: 0x20 | O_NONBLOCK,
  freebsd: 0x20 | O_NONBLOCK,
  openbsd: 0x20 | O_NONBLOCK,
}
/** Ends a lock file that is held through `lockingFlags`. Earlier releases lock by pid alone, and omit it. */
const openedLockedMark = '\n\n'

/** Returns null when another live process, or another part of this one, holds the lock at `path`. */
export function lockFile(path: string): { release(): void } | null {
  const flag = lockingFlags[process.platform] ?? 0
  const fd = openUnlessLocked(path, flag)
  if (fd === null) return null
  const isOpenedLocked = flag !== 0 && isLocked(path, flag)
  const byFlock = isOpenedLocked ? null : flock(fd)
  const isHeld = isOpenedLocked
    ? textOf(fd).endsWith(openedLockedMark) || holdByPid(fd, path)
    : (byFlock ?? holdByPid(fd, path))
  if (!isHeld) {
    closeDescriptor(fd)
    return null
  }
  // Write the pid and start time for operators and for `holdByPid`.
  const holder = `${process.pid} ${startOf(process.pid) ?? ''}${isOpenedLocked ? openedLockedMark : '\n'}`
  try {
    fs.ftruncateSync(fd, 0)
    fs.writeSync(fd, holder, 0)
  } catch (error) {
    // An operating system lock does not depend on them, and a broker on a full disk has to start to free space.
    if (!isOpenedLocked && byFlock === null) {
      closeDescriptor(fd)
      throw error
    }
  }
  heldByUs.add(path)
  let released = false
  return {
    release: () => {
      if (released) return
      released = true
      heldByUs.delete(path)
      fs.ftruncateSync(fd, 0)
      closeDescriptor(fd)
    },
  }
}

const heldByUs = new Set<string>()

function openUnlessLocked(path: string, flag: number): number | null {
  try {
    return fs.openSync(path, O_RDWR | O_CREAT | flag, 0o640)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (flag !== 0 && (code === 'EAGAIN' || code === 'EBUSY')) return null
    if (flag !== 0 && code === 'ENOTSUP') return openUnlessLocked(path, 0)
    throw error
  }
}

/** Checks that the lock is in effect by opening the file again, because a network file system may ignore `flag`. */
function isLocked(path: string, flag: number): boolean {
  const second = openUnlessLocked(path, flag)
  if (second !== null) closeDescriptor(second)
  return second === null
}

function textOf(fd: number): string {
  const bytes = Buffer.alloc(64)
  return bytes.toString('latin1', 0, fs.readSync(fd, bytes, 0, bytes.length, 0))
}

/** Whether the lock was taken; null when the command does not exist, or the file system has no locks. */
function flock(fd: number): boolean | null {
  const tried = spawnSync('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'ignore', fd] })
  // Exit code 1 means that the lock is held. Codes from 64 on (sysexits.h, shells) mean that locking is unavailable.
  if (tried.error !== undefined || (tried.status ?? 0) >= 64) return null
  return tried.status === 0
}

function holdByPid(fd: number, path: string): boolean {
  if (heldByUs.has(path)) return false
  const [pid, start] = textOf(fd).trim().split(' ')
  if (pid === undefined || pid === '' || Number(pid) === process.pid) return true
  try {
    process.kill(Number(pid), 0)
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code === 'ESRCH'
  }
  // The pid is alive. The lock is free only if that process has a different start time, so the pid was reused.
  return start !== undefined && startOf(Number(pid)) !== start
}

/** The time at which a process started, in ticks since boot; undefined where /proc does not tell. */
function startOf(pid: number): string | undefined {
  try {
    const stat = fs.readFileSync(`/proc/${pid}/stat`, 'latin1')
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19]
  } catch {
    return undefined
  }
}

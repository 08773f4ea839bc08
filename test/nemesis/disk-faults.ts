/** Faults of real disks: no space, syncs that fail, and damaged files. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  closeSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { randomFor } from '../support/random.ts'
import { until } from '../support/until.ts'
import { sleep } from './context.ts'

const random = randomFor('disk faults')

const ballast = 'ballast'
/** A broker that writes directly may sync nothing before its next checkpoint. */
const firstCallTimeoutMs = 90_000

/** Fills the disk of `directory` to the last byte. */
export function fillDisk(directory: string): void {
  const file = openSync(join(directory, ballast), 'w')
  // Writes of decreasing size fill the disk to the last byte.
  for (let piece = 1 << 20; piece >= 1; piece >>= 1) {
    const bytes = Buffer.alloc(piece, 1)
    try {
      while (writeSync(file, bytes) > 0);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
    }
  }
  closeSync(file)
}

export function emptyDisk(directory: string): void {
  rmSync(join(directory, ballast), { force: true })
}

/** Makes these system calls of a process fail with EIO, until `durationMs` after the first failure. @throws Error if none is made */
export async function failCalls(pid: number, calls: string, durationMs: number): Promise<void> {
  const inject = ['-e', `trace=${calls}`, '-e', `inject=${calls}:error=EIO`]
  const strace = spawn('strace', ['-f', '-qq', '-p', `${pid}`, ...inject], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const exited = once(strace, 'exit')
  let hasFired = false
  createInterface(strace.stderr).on('line', (line) => {
    hasFired ||= line.includes('(INJECTED)')
  })
  try {
    await until(`one of ${calls} fails`, () => hasFired, firstCallTimeoutMs)
    await sleep(durationMs)
  } finally {
    strace.kill('SIGINT')
    const late = setTimeout(() => strace.kill('SIGKILL'), 3000)
    await exited
    clearTimeout(late)
  }
}

export type Damage = 'flip' | 'truncate'

/**
 * Damages one segment in a directory that no broker has open: flips a bit, or truncates the file. Returns what
 * was done, or null when there is no segment.
 */
export function damage(partitions: string, topicId: string, kind: Damage): string | null {
  const segments = readdirSync(partitions)
    .filter((name) => name.startsWith(topicId))
    .flatMap((name) => readdirSync(join(partitions, name)).map((file) => join(partitions, name, file)))
    .filter((path) => path.endsWith('.log') && statSync(path).size > 1000)
  const path = segments[random.below(segments.length)]
  if (path === undefined) return null
  const { size } = statSync(path)
  const at = Math.floor(random.float() * size * 0.9)
  if (kind === 'truncate') {
    truncateSync(path, at)
    return `${path} was cut from ${size} to ${at} bytes`
  }
  const file = openSync(path, 'r+')
  const byte = Buffer.alloc(1)
  readSync(file, byte, 0, 1, at)
  byte.writeUInt8(byte.readUInt8(0) ^ (1 << random.below(8)))
  writeSync(file, byte, 0, 1, at)
  closeSync(file)
  return `one bit of ${path} at ${at} of ${size} was flipped`
}

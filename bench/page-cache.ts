/** Controls what the page cache holds before a turn. */
import { spawnSync } from 'node:child_process'
import {
  closeSync,
  existsSync,
  ftruncateSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  statSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Read beyond the free memory, so that the kernel begins to recycle. */
const surplusBytes = 256e6
/** With less free memory than this, the kernel recycles already. */
const freeBytesMin = 400e6
const evictedBytesMin = 1e6

let isEnabled = false

/**
 * `--fill-page-cache`. In a virtual machine, the first use of a page can cost ten times as much as writing to it, and
 * freed pages return to the host within seconds. So a turn pays for what the turn before has deleted. If the page cache
 * is full of clean pages, every write recycles one of them, at the same cost for all contestants.
 */
export function keepPageCacheFull(): void {
  isEnabled = true
}

/** Reads a sparse file until memory is full. Does nothing before `keepPageCacheFull`. */
export function refillPageCache(): void {
  if (!isEnabled) return
  const freeBytes = Number(/MemFree:\s+(\d+)/.exec(readFileSync('/proc/meminfo', 'utf8'))?.[1] ?? 0) * 1024
  if (freeBytes < freeBytesMin) return
  const bytes = freeBytes + surplusBytes
  const file = openSync(join(mkdtempSync(join(tmpdir(), 'fill-')), 'zeros'), 'w+')
  ftruncateSync(file, bytes)
  const buffer = Buffer.alloc(1 << 20)
  for (let at = 0; at < bytes;) at += readSync(file, buffer, 0, buffer.length, at)
  closeSync(file)
}

/** Evicts the large files that these processes have open. Only clean pages are evicted, so sync first. */
export function evictLogs(pids: readonly number[]): void {
  const paths = pids.flatMap((pid) => readdirSync(`/proc/${pid}/fd`).map((fd) => `/proc/${pid}/fd/${fd}`))
  for (const path of paths) {
    const { size = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {}
    if (size < evictedBytesMin) continue
    // Node has no posix_fadvise. A broker may close a file meanwhile.
    const { status, stderr } = spawnSync('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none'])
    if (status !== 0 && existsSync(path)) throw new Error(`dd could not evict ${path}: ${stderr}`)
  }
}

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'

/** The limit that is assumed when it cannot be read: the default on macOS, the lowest among common systems. */
const openFilesFallback = 256
/** The limit assumed on Windows. Logs get half, which fits the C runtime's 8192 descriptors; sockets need none. */
const openFilesOnWindows = 15_360

let limitWithoutProc: number | undefined

/** The number of files and sockets that this process may open. Node has raised its soft limit to the hard one. */
export function openFilesLimit(): number {
  if (process.platform === 'win32') return openFilesOnWindows
  try {
    return lowestOf(/^Max open files\s+(\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1] ?? '')
  } catch {
    limitWithoutProc ??= askShell()
    return limitWithoutProc
  }
}

/** Reads the limit from a shell, which inherits it. On macOS, the kernel's per-process limit applies if it is lower. */
function askShell(): number {
  const script = 'ulimit -n; /usr/sbin/sysctl -n kern.maxfilesperproc'
  try {
    return lowestOf(spawnSync('/bin/sh', ['-c', script], { encoding: 'utf8', timeout: 5000 }).stdout ?? '')
  } catch {
    // Node's permission model may forbid child processes.
    return openFilesFallback
  }
}

function lowestOf(lines: string): number {
  const limits = lines.match(/^(\d+|unlimited)$/gm) ?? [String(openFilesFallback)]
  return Math.min(...limits.map((limit) => (limit === 'unlimited' ? Number.MAX_SAFE_INTEGER : Number(limit))))
}

/** The memory that this process may use, its part of the page cache included, in bytes. */
export function memoryLimit(): number {
  const ofGroup = process.constrainedMemory() // 0 without a limit, or with one above the machine's memory
  return ofGroup > 0 ? Math.min(ofGroup, totalmem()) : totalmem()
}

/** The heap for long-lived objects, in bytes. V8's own limit includes the young generation, of up to 192 MB. */
export function heapLimit(): number {
  return Math.min(heapFlagBytes() ?? Infinity, getHeapStatistics().heap_size_limit, memoryLimit())
}

/** The flags with which Node was started, from its command line and from NODE_OPTIONS. */
export function givenNodeFlags(): string {
  return [process.env.NODE_OPTIONS ?? '', ...process.execArgv].join(' ')
}

/** The heap that --max-old-space-size asks for; null without that flag. */
export function heapFlagBytes(): number | null {
  const megabytes = Number([...givenNodeFlags().matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1])
  return megabytes * 2 ** 20 || null
}

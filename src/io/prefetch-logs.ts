/** Reads what the opening of logs will need into the page cache. It blocks, so it runs on a thread of its own. */
import * as fs from 'node:fs'

export interface PrefetchTask {
  readonly directories: readonly string[]
}

/** How many directories are assumed to be cached after one that was. */
const skippedAfterHit = 16
const discarded = Buffer.allocUnsafeSlow(16_384)

/**
 * Returns the number of bytes read.
 * @param deviceReads a counter that grows whenever a read of this process misses the page cache
 */
export function prefetchLogs({ directories }: PrefetchTask, deviceReads: () => number): number {
  let bytes = 0
  let next = 0
  for (const [at, directory] of directories.entries()) {
    if (at < next) continue
    const before = deviceReads()
    try {
      const names = fs.readdirSync(directory).sort()
      for (const name of filesToOpen(names)) bytes += readBothEnds(`${directory}/${name}`)
      // Recovery compares the size of every segment, which needs its inode.
      for (const name of names) if (name.endsWith('.log')) fs.accessSync(`${directory}/${name}`)
    } catch {
      // The broker may have removed the file meanwhile. Recovery reports any fault that matters.
    }
    if (deviceReads() === before) next = at + 1 + skippedAfterHit
  }
  return bytes
}

/** The state files, whose names have no suffix, and the last segment with its index. */
function filesToOpen(names: readonly string[]): string[] {
  const last = ['.log', '.index'].map((suffix) => names.findLast((name) => name.endsWith(suffix)))
  return names.filter((name) => !name.includes('.') || last.includes(name))
}

function readBothEnds(path: string): number {
  const { length } = discarded
  const fd = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK)
  try {
    const head = fs.readSync(fd, discarded, 0, length, 0)
    if (head < length) return head
    return head + fs.readSync(fd, discarded, 0, length, Math.max(length, fs.fstatSync(fd).size - length))
  } finally {
    fs.closeSync(fd)
  }
}

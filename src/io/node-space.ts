/** The size and the free space of a file system. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'

/** By the type and `bsize` of a file system. */
const blockSizes = new Map<string, number>()

export function spaceOf(path: string): { readonly freeBytes: number; readonly totalBytes: number } {
  const found = fs.statfsSync(path)
  const blockBytes = blockBytesOf(found, path)
  return { freeBytes: found.bavail * blockBytes, totalBytes: found.blocks * blockBytes }
}

/**
 * Blocks are counted in `frsize`, which Node reports only with libuv 1.52 or later. `bsize` is the same on local file
 * systems, but 256 times as much on the directories that Docker Desktop shares with a Mac. `df` knows the difference.
 */
function blockBytesOf(
  { frsize, bsize, blocks, type }: fs.StatsFs & { frsize?: number },
  path: string,
): number {
  if (frsize !== undefined && frsize > 0) return frsize
  if (bsize <= 4096 || process.platform === 'win32') return bsize
  const key = `${type} ${bsize}`
  const known = blockSizes.get(key)
  if (known !== undefined) return known
  const { stdout } = spawnSync('df', ['-Pk', '--', path], { encoding: 'utf8', timeout: 2000 })
  const totalKiB = Number(/(\d+)\s+\d+\s+-?\d+\s+\d+%/.exec(stdout ?? '')?.[1])
  const measured = 2 ** Math.round(Math.log2((totalKiB * 1024) / blocks))
  const blockBytes = measured >= 512 && measured < bsize ? measured : bsize
  blockSizes.set(key, blockBytes)
  return blockBytes
}

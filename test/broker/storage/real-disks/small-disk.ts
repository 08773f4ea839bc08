/** A real file system with little free space, which a test mounts and fills. */
import { execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { notInstalled } from '../../../install/cache.ts'
import { unprivileged } from '../../../support/processes.ts'

export type FileSystem = 'ext4' | 'xfs' | 'tmpfs' | 'btrfs'

export const mebibyte = 1024 * 1024
/** The smallest size that XFS accepts. A filler file occupies the space that the test does not want to be free. */
const imageBytesMin = 320 * mebibyte

/** The reason to skip a test on this file system, or false. */
export function unavailable(fileSystem: FileSystem): string | false {
  if (process.platform !== 'linux' || process.getuid?.() !== 0)
    return 'platform: mounting needs root on Linux'
  const isMissing = fileSystem !== 'tmpfs' && spawnSync(`mkfs.${fileSystem}`, ['-V']).status !== 0
  return isMissing && notInstalled(`mkfs.${fileSystem}`)
}

function run(program: string, ...args: (string | number)[]): void {
  execFileSync(program, args.map(String), { stdio: 'pipe' })
}

export class SmallDisk {
  readonly path: string

  /** On btrfs, files are compressed, and the limit is a quota that `statfs` does not show. */
  constructor(path: string, fileSystem: FileSystem, freeBytes: number, imageBytes = imageBytesMin) {
    this.path = path
    mkdirSync(path)
    if (fileSystem === 'tmpfs') run('mount', '-t', 'tmpfs', '-o', 'size=128m', 'lograft-small', path)
    else {
      const image = `${path}.img`
      writeFileSync(image, '')
      truncateSync(image, imageBytes)
      run(`mkfs.${fileSystem}`, '-q', image)
      run('mount', '-o', fileSystem === 'btrfs' ? 'loop,compress-force=zstd' : 'loop', image, path)
    }
    chmodSync(path, 0o777)
    if (fileSystem === 'btrfs') {
      run('btrfs', 'quota', 'enable', path)
      run('btrfs', 'quota', 'rescan', '-w', path)
      run('btrfs', 'qgroup', 'limit', freeBytes, path)
    } else run('fallocate', '-l', this.freeBytes - freeBytes, join(path, 'ballast'))
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.path)
    return bavail * bsize
  }

  /** Acts as another program that takes every block which it can get. */
  fill(user: 'nobody' | 'root' = 'nobody'): void {
    const append = ['dd', 'if=/dev/zero', `of=${join(this.path, 'other')}`, 'oflag=append', 'conv=notrunc']
    for (const bytes of [mebibyte, 1024]) {
      const command = ['LC_ALL=C', ...(user === 'root' ? [] : unprivileged), ...append, `bs=${bytes}`]
      const { stderr } = spawnSync('env', command, { encoding: 'utf8' })
      if (!stderr.includes('No space left')) throw new Error(`the disk was not filled: ${stderr}`)
    }
  }

  /** Frees the space that `fill` took, by deleting the file that it wrote. */
  unfill(): void {
    rmSync(join(this.path, 'other'))
  }

  unmount(): void {
    run('umount', this.path)
  }
}

/**
 * A real file system on a block device that can be slow or hang: a loop device over the file of device-server.ts.
 * Unlike a frozen file system, it needs no thaw. When the server is killed, the kernel fails the pending requests.
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, mkdtempSync, openSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export type FileSystem = 'ext4' | 'xfs'

export interface Device {
  readonly mountPoint: string
  delayFlushes(ms: number): void
  /** The device completes no read, write or flush until `resume`. */
  hang(): void
  resume(): void
}

const serverProgram = fileURLToPath(new URL('device-server.ts', import.meta.url))
/** The image is sparse. */
const imageBytes = 16 * 2 ** 30

/** The device lasts as long as the caller's mount and PID namespaces. */
export async function mountDevice(fileSystem: FileSystem): Promise<Device> {
  const directory = mkdtempSync(join(tmpdir(), 'device-'))
  const emptyFile = (name: string) => {
    writeFileSync(join(directory, name), '')
    return join(directory, name)
  }
  const [image, served, delay] = [emptyFile('image'), emptyFile('served'), emptyFile('delay')]
  truncateSync(image, imageBytes)
  // By default, ext4 would write its inode tables during the measurement.
  execFileSync(`mkfs.${fileSystem}`, [
    '-q',
    ...(fileSystem === 'ext4' ? ['-E', 'lazy_itable_init=0'] : []),
    image,
  ])

  const fuse = openSync('/dev/fuse', 'r+')
  // The server must not see the mounts: as the last process of their namespace, it would wait for itself to unmount them.
  const server = spawn('unshare', ['--mount', process.execPath, serverProgram, image, delay], {
    stdio: ['pipe', 'pipe', 'inherit', fuse],
  })
  await once(server.stdout ?? server, 'data', { signal: AbortSignal.timeout(60_000) })
  const options = 'fd=3,rootmode=100000,user_id=0,group_id=0,allow_other'
  execFileSync('mount', ['-icn', '-t', 'fuse', '-o', options, 'device', served], {
    stdio: ['ignore', 'ignore', 'inherit', fuse],
  })
  closeSync(fuse)
  await new Promise<void>((resolve) => server.stdin?.end(resolve))

  const mountPoint = join(directory, 'mounted')
  mkdirSync(mountPoint)
  execFileSync('mount', ['-n', '-t', fileSystem, '-o', 'loop', served, mountPoint])
  return {
    mountPoint,
    delayFlushes: (ms) => writeFileSync(delay, `${ms}`),
    hang: () => void server.kill('SIGSTOP'),
    resume: () => void server.kill('SIGCONT'),
  }
}

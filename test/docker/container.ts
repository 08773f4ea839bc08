/**
 * Runs a command as a container engine would: as process 1, in namespaces of its own, and under the root directory of
 * an image.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { until } from '../support/until.ts'
import type { Host } from './host.ts'

export interface Mount {
  readonly source: string
  readonly target: string
  readonly isWritable?: boolean
}

export interface Image {
  readonly root: string
  readonly mounts: readonly Mount[]
  readonly env: Readonly<Record<string, string>>
  readonly workdir: string
  /** UID:GID. */
  readonly user: string
  readonly entrypoint: readonly string[]
  readonly cmd: readonly string[]
  readonly healthcheck: readonly string[]
}

export interface ContainerOptions {
  readonly hostname?: string
  /** On the host's bridge. Without one, the container has no network at all. */
  readonly address?: string
  readonly args?: readonly string[] | undefined
  readonly env?: Readonly<Record<string, string>>
  readonly mounts?: readonly Mount[]
  /** Only build steps may write to the root directory. */
  readonly isWritable?: boolean
}

export interface Result {
  readonly code: number | null
  readonly output: string
}

/** Generous, because the machine may be busy. */
export const patienceMs = 120_000

export const devices: readonly Mount[] = ['/dev/null', '/dev/urandom'].map((path) => ({
  source: path,
  target: path,
  isWritable: true,
}))

const quoted = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`

export class Container {
  readonly address: string
  /** Resolves when the process has ended and its address is free. */
  readonly ended: Promise<Result>
  output = ''
  readonly #child: ChildProcess
  readonly #image: Image
  readonly #env: Readonly<Record<string, string>>
  #hasEnded = false

  constructor(host: Host, image: Image, options: ContainerOptions = {}) {
    const { address, args = image.cmd, hostname = 'container' } = options
    this.address = address ?? ''
    this.#image = image
    this.#env = { ...image.env, ...options.env }
    const hosts = `127.0.0.1 localhost\n${address === undefined ? '' : `${address} ${hostname}\n`}`
    const mounts = [
      ...image.mounts,
      { source: host.file(hosts), target: '/etc/hosts' },
      ...(options.mounts ?? []),
    ]
    for (const mount of mounts) createMountPoint(image.root, mount)
    const root = quoted(image.root)
    const script = [
      `echo ${quoted(hostname)} > /proc/sys/kernel/hostname`,
      `mount --bind -o ${options.isWritable === true ? 'rw' : 'ro'} ${root} ${root}`,
      `mount -t proc proc ${root}/proc`,
      ...mounts.map(
        ({ source, target, isWritable }) =>
          `mount --bind -o ${isWritable === true ? 'rw' : 'ro'} ${quoted(source)} ${root}${quoted(target)}`,
      ),
      `exec ${this.#underRoot([...image.entrypoint, ...args])
        .map(quoted)
        .join(' ')}`,
    ]
    const network = address === undefined ? null : host.plug(address)
    const unshare = ['unshare', '--mount', '--uts', '--pid', '--fork', '--kill-child']
    const [program = '', ...words] =
      network === null ? [...unshare, '--net'] : ['nsenter', `--net=${network.path}`, ...unshare]
    this.#child = spawn(program, [...words, 'sh', '-ec', script.join('\n')], {
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.on('data', (chunk: Buffer) => {
        this.output += chunk.toString()
      })
    this.ended = once(this.#child, 'close').then(([code]) => {
      this.#hasEnded = true
      network?.unplug()
      return { code: code as number | null, output: this.output }
    })
    host.atEnd(() => this.stop('SIGKILL'))
  }

  /** The fields of /proc/PID/status of process 1. */
  get status(): string {
    return readFileSync(`/proc/${this.#pid}/status`, 'utf8')
  }

  /** Sends the signal to process 1, as `docker stop` and `docker kill` do. */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<Result> {
    const pid = this.#hasEnded ? 0 : this.#pid
    if (pid > 0) process.kill(pid, signal)
    return await this.ended
  }

  /** As `docker exec`. */
  async exec(...command: readonly string[]): Promise<Result> {
    const enter = [`--target=${this.#pid}`, '--mount', '--uts', '--pid', '--net']
    try {
      const { stdout, stderr } = await promisify(execFile)('nsenter', [...enter, ...this.#underRoot(command)])
      return { code: 0, output: stdout + stderr }
    } catch (error) {
      const { code, stdout, stderr } = error as { code: number; stdout: string; stderr: string }
      return { code, output: stdout + stderr }
    }
  }

  /** Runs the HEALTHCHECK of the image. */
  checkHealth(): Promise<Result> {
    return this.exec(...this.#image.healthcheck)
  }

  /** The status of a GET request, or null without a response. */
  async probe(path: string, port = 8081): Promise<number | null> {
    try {
      const signal = AbortSignal.timeout(patienceMs / 4)
      const response = await fetch(`http://${this.address}:${port}${path}`, {
        headers: { connection: 'close' },
        signal,
      })
      await response.arrayBuffer()
      return response.status
    } catch {
      return null
    }
  }

  /** Fails with the output of the container, and at once when it has ended. */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const check = async (): Promise<boolean> => {
      if (this.#hasEnded) throw new Error(`the container ended before ${what}:\n${this.output}`)
      if (await condition()) return true
      // The condition may be a request or a process, which would take the processor from the broker.
      return await setTimeout(100, false)
    }
    await until(() => `${what}:\n${this.output}`, check, patienceMs)
  }

  untilReady(): Promise<void> {
    return this.until('it is ready', async () => (await this.probe('/health/ready')) === 200)
  }

  /** Of process 1, as the host sees it; 0 while there is none. */
  get #pid(): number {
    const { pid } = this.#child
    const path = `/proc/${pid}/task/${pid}/children`
    return existsSync(path) ? Number(readFileSync(path, 'utf8')) : 0
  }

  #underRoot(command: readonly string[]): string[] {
    const { root, user, workdir } = this.#image
    const variables = Object.entries(this.#env).map(([name, value]) => `${name}=${value}`)
    return [
      'chroot',
      `--userspec=${user}`,
      root,
      '/usr/bin/env',
      '-i',
      `--chdir=${workdir}`,
      ...variables,
      ...command,
    ]
  }
}

function createMountPoint(root: string, { source, target }: Mount): void {
  const path = join(root, target)
  if (existsSync(path)) return
  const isDirectory = statSync(source).isDirectory()
  mkdirSync(isDirectory ? path : dirname(path), { recursive: true })
  if (!isDirectory) writeFileSync(path, '')
}

/** `lograft start` in a process of its own, which can be started, stopped, killed and paused. */
import type { Figures } from '../../src/main.ts'
import { executable, hasExited, nextLine, type Server, spawnServer, stop } from './processes.ts'

export type Settings = Readonly<Record<string, string | number | boolean>>

export interface BrokerOptions {
  readonly dataDir: string
  readonly id?: number
  readonly host?: string
  /** By default a free port, which later starts keep. */
  readonly port?: number
  readonly peerPort?: number
  /** Without it there is no HTTP; 0 takes a free port. */
  readonly httpPort?: number
  /** The value of --voters. Without it and `join`, the broker is alone. */
  readonly voters?: string
  readonly join?: string
  readonly settings?: Settings
  /** The `lograft.js` of a different build. */
  readonly executable?: string
  /** Default: the Node of this process. */
  readonly node?: string
  readonly nodeFlags?: readonly string[]
  /** The command that runs Node, such as `ip netns exec NAME`. */
  readonly prefix?: readonly string[]
  readonly env?: NodeJS.ProcessEnv
}

/** Puts one broker of a cluster into its own network namespace, or on its own disk. */
export type BrokerPlace = Partial<Pick<BrokerOptions, 'host' | 'prefix' | 'dataDir'>>

export interface LoggedEvent {
  readonly event: string
  readonly msg: string
  readonly level: number
  readonly time: number
  readonly [detail: string]: unknown
}

/** A program that stands in for `lograft`, with the same arguments and the same ready line. */
const substitute = process.env.LOGRAFT_TEST_COMMAND
const timeoutMs = 30_000
const eventsKept = 5_000
const textKept = 32 * 1024

export class BrokerProcess {
  readonly id: number
  readonly dataDir: string
  /** The newest events of all starts. */
  readonly events: LoggedEvent[] = []
  /** How often each event was logged. */
  readonly counts = new Map<string, number>()
  /** Output that was no event: usually why the broker did not start, or why it died. */
  text = ''
  /** The URL of the HTTP port, once the broker has been ready. */
  http = ''
  /** How long the last start took. */
  readyMs = 0
  #options: BrokerOptions
  #server: Server | null = null
  /** What the caller has asked for last. The process may have ended since. */
  #intent: 'running' | 'paused' | 'down' = 'down'

  constructor(options: BrokerOptions) {
    this.#options = options
    this.id = options.id ?? 1
    this.dataDir = options.dataDir
  }

  get bootstrap(): string {
    return `${this.#options.host ?? '127.0.0.1'}:${this.#options.port}`
  }

  get pid(): number {
    return this.#server?.child.pid ?? -1
  }

  get isRunning(): boolean {
    return this.#server !== null && !hasExited(this.#server.child)
  }

  get exitCode(): number | null {
    return this.#server?.child.exitCode ?? null
  }

  get isPaused(): boolean {
    return this.#intent === 'paused'
  }

  /** Whether the process ended without a request. */
  get hasDied(): boolean {
    return !this.isRunning && this.#intent !== 'down'
  }

  /** Changes the options of the following starts. */
  configure(changes: Omit<BrokerOptions, 'id' | 'dataDir'>): void {
    this.#options = { ...this.#options, ...changes }
  }

  /** @throws when the process ends before it is ready, or takes too long and is killed */
  async start(withinMs = timeoutMs): Promise<void> {
    const startMs = performance.now()
    const server = spawnServer(commandOf(this.#options), this.#options.env)
    server.stderr.on('line', (line) => this.#record(line))
    this.#server = server
    this.#intent = 'running'
    const line = await nextLine(server, /"event": ?"ready"/, withinMs)
    if (line === null) {
      if (this.#server === server) this.#intent = 'down'
      throw new Error(`broker ${this.id} ended before it was ready; it said:\n${this.tail()}`)
    }
    this.readyMs = performance.now() - startMs
    const ready = JSON.parse(line) as { bootstrap: string; http: string | null }
    this.http = ready.http ?? ''
    if (!this.#options.port) this.configure({ port: Number(ready.bootstrap.split(':').at(-1)) })
  }

  /** Sends SIGKILL. The page cache survives. */
  async kill(): Promise<void> {
    this.#intent = 'down'
    if (this.#server !== null) await stop(this.#server.child, 'SIGKILL')
  }

  /** Sends SIGTERM and resolves with the exit code. @throws when the broker takes too long and is killed */
  async stop(): Promise<number | null> {
    this.resume()
    this.#intent = 'down'
    const child = this.#server?.child
    if (child === undefined || hasExited(child)) return this.exitCode
    const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
    await stop(child)
    clearTimeout(timer)
    if (child.signalCode === 'SIGKILL')
      throw new Error(`SIGTERM did not end broker ${this.id}:\n${this.tail()}`)
    return child.exitCode
  }

  pause(): void {
    if (this.#server?.child.kill('SIGSTOP')) this.#intent = 'paused'
  }

  resume(): void {
    if (!this.isPaused) return
    this.#server?.child.kill('SIGCONT')
    this.#intent = 'running'
  }

  /** Asks for the broker's metrics with SIGUSR2. */
  async figures(): Promise<Figures> {
    const server = this.#server
    const line = server?.child.kill('SIGUSR2') ? await nextLine(server, /"figures"/, timeoutMs) : null
    if (line === null) throw new Error(`broker ${this.id} is not running:\n${this.tail()}`)
    return JSON.parse(line) as Figures
  }

  countOf(event: string): number {
    return this.counts.get(event) ?? 0
  }

  /** Returns the last events and the last output, for error messages. */
  tail(): string {
    const last = this.events.slice(-15).map(({ event, msg }) => `  ${event}: ${msg}`)
    return [...last, this.text.slice(-2000)].join('\n')
  }

  #record(line: string): void {
    const event = eventIn(line)
    if (event === null) {
      this.text = `${this.text}${line}\n`.slice(-textKept)
      return
    }
    this.counts.set(event.event, this.countOf(event.event) + 1)
    if (this.events.push(event) > eventsKept) this.events.splice(0, eventsKept / 2)
  }
}

function commandOf(options: BrokerOptions): string[] {
  const { id, dataDir, host, port = 0, peerPort, httpPort, voters, join, settings = {} } = options
  const flag = (name: string, value?: string | number) => (value === undefined ? [] : [name, `${value}`])
  const lograft = [
    options.node ?? process.execPath,
    ...(options.nodeFlags ?? []),
    options.executable ?? executable,
  ]
  return [
    options.prefix ?? [],
    substitute ?? lograft,
    ['start', '--json', '--data-dir', dataDir, '--port', `${port}`],
    flag('--node-id', id),
    flag('--host', host),
    httpPort === undefined ? '--no-http' : flag('--http-port', httpPort),
    (join ?? voters) === undefined ? [] : flag('--peer-port', peerPort),
    join === undefined ? flag('--voters', voters) : flag('--join', join),
    Object.entries(settings).flatMap(([name, value]) => ['--set', `${name}=${value}`]),
  ].flat()
}

function eventIn(line: string): LoggedEvent | null {
  if (!line.startsWith('{')) return null
  try {
    return JSON.parse(line) as LoggedEvent
  } catch {
    return null // A kill may cut a line short.
  }
}

/** A broker in a process of its own, which can be started, stopped, killed and paused. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { environment, executable } from '../wire/broker.ts'

const steppedClock = new URL('./stepped-clock.js', import.meta.url).href

export interface NodeOptions {
  readonly id: number
  readonly dataDir: string
  readonly host: string
  readonly port: number
  readonly peerPort: number
  /** Absent: no HTTP. */
  readonly httpPort?: number
  /** The value of --voters; null for a single broker. */
  readonly voters: string | null
  /** The value of --join, instead of `voters`. */
  readonly join?: string
  readonly settings: Readonly<Record<string, string>>
  /** The command that runs the program on its host. */
  readonly prefix: readonly string[]
}

export interface NodeEvent {
  readonly event: string
  readonly msg: string
  readonly level: number
  readonly time: number
  readonly [detail: string]: unknown
}

const readyWithinMs = 30_000
const eventsKept = 5_000
const textKept = 32 * 1024

export class BrokerNode {
  readonly id: number
  readonly dataDir: string
  /** The newest events of all starts. */
  readonly events: NodeEvent[] = []
  /** How often each event was logged. */
  readonly counts = new Map<string, number>()
  onEvent: (event: NodeEvent) => void = () => {}
  /** Output that was no event: usually why the broker did not start, or why it died. */
  text = ''
  /** The program of the next start. */
  executable = executable
  /** Further settings of the next start. */
  addedSettings: Readonly<Record<string, string>> = {}
  readonly #options: NodeOptions
  #child: ChildProcess | null = null
  #isPaused = false
  /** Whether the test ended the process. */
  #isExpected = true

  constructor(options: NodeOptions) {
    this.#options = options
    this.id = options.id
    this.dataDir = options.dataDir
  }

  get bootstrap(): string {
    return `${this.#options.host}:${this.#options.port}`
  }

  get http(): string {
    return `http://${this.#options.host}:${this.#options.httpPort}`
  }

  get #clockFile(): string {
    return `${this.dataDir}.clock`
  }

  get pid(): number {
    return this.#child?.pid ?? -1
  }

  get isRunning(): boolean {
    return this.#child !== null && this.#child.exitCode === null && this.#child.signalCode === null
  }

  get exitCode(): number | null {
    return this.#child?.exitCode ?? null
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Whether the process ended without a request. */
  get hasDied(): boolean {
    return !this.isRunning && !this.#isExpected
  }

  /**
   * Starts the broker. Resolves with the time until it was ready, in ms. @throws Error when the process ends
   * before, or takes too long and is killed
   */
  async start(withinMs = readyWithinMs): Promise<number> {
    const { id, host, port, peerPort, httpPort, voters, join, settings, prefix } = this.#options
    const sets = Object.entries({ ...settings, ...this.addedSettings }).flatMap(([name, value]) => [
      '--set',
      `${name}=${value}`,
    ])
    const tp = ['--node-id', `${id}`, '--data-dir', this.dataDir, '--host', host, '--port', `${port}`]
    const others = join === undefined ? ['--voters', voters ?? ''] : ['--join', join]
    const peers = (join ?? voters) === null ? [] : ['--peer-port', `${peerPort}`, ...others]
    const args = [
      '--import',
      steppedClock,
      this.executable,
      'start',
      '--json',
      ...(httpPort === undefined ? ['--no-http'] : ['--http-port', `${httpPort}`]),
      ...tp,
      ...peers,
      ...sets,
    ]
    const [program = '', ...programArgs] = [...prefix, process.execPath, ...args]
    const begun = performance.now()
    const child = spawn(program, programArgs, {
      env: { ...environment(), LOGRAFT_LOG_LEVEL: 'debug', LOGRAFT_NEMESIS_CLOCK: this.#clockFile },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    this.#child = child
    this.#isExpected = false
    this.#isPaused = false
    createInterface({ input: child.stderr }).on('line', (line) => this.#take(line))
    const late = setTimeout(() => child.kill('SIGKILL'), withinMs)
    try {
      for await (const line of createInterface({ input: child.stdout })) {
        if ((JSON.parse(line) as { event?: string }).event !== 'ready') continue
        child.stdout.resume() // a full pipe would block the broker
        return performance.now() - begun
      }
    } finally {
      clearTimeout(late)
    }
    this.#isExpected = true
    throw new Error(`broker ${id} ended before it was ready; it said:\n${this.tail()}`)
  }

  /** Sends SIGKILL. The page cache survives. */
  async kill(): Promise<void> {
    await this.#end('SIGKILL')
  }

  /** Sends SIGTERM. Resolves with the exit code and the time that the shutdown took. */
  async stop(): Promise<{ code: number | null; tookMs: number }> {
    const begun = performance.now()
    this.resume()
    const child = this.#child
    await this.#end('SIGTERM')
    return { code: child?.exitCode ?? null, tookMs: performance.now() - begun }
  }

  pause(): void {
    this.#isPaused = this.#child?.kill('SIGSTOP') ?? false
  }

  resume(): void {
    if (this.#isPaused) this.#child?.kill('SIGCONT')
    this.#isPaused = false
  }

  /** Steps the wall clock of the broker to `offsetMs` from that of the machine. */
  stepClock(offsetMs: number): void {
    writeFileSync(this.#clockFile, String(offsetMs))
  }

  /** Keeps the process from opening more files and sockets than it has now. Returns a function that ends that. */
  exhaustDescriptors(): () => void {
    const folder = `/proc/${this.pid}`
    const before = /^Max open files +(\d+)/m.exec(readFileSync(`${folder}/limits`, 'utf8'))?.[1] ?? ''
    const limit = (most: string): void => {
      execFileSync('prlimit', ['--pid', `${this.pid}`, `--nofile=${most}:`])
    }
    limit(String(readdirSync(`${folder}/fd`).length))
    return () => limit(before)
  }

  countOf(event: string): number {
    return this.counts.get(event) ?? 0
  }

  /** Returns the CPU time of the process since its start. */
  cpuSeconds(): number {
    const fields = readFileSync(`/proc/${this.pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
    return (Number(fields[11]) + Number(fields[12])) / 100
  }

  memoryMiB(): number {
    const status = readFileSync(`/proc/${this.pid}/status`, 'utf8')
    return Math.round(Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024)
  }

  /** Returns the last events and the last output, for error messages. */
  tail(): string {
    const last = this.events.slice(-15).map(({ event, msg }) => `  ${event}: ${msg}`)
    return [...last, this.text.slice(-2000)].join('\n')
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child
    this.#isExpected = true
    this.#isPaused = false
    if (child === null || !this.isRunning) return
    const exited = once(child, 'exit')
    child.kill(signal)
    await exited
  }

  #take(line: string): void {
    const event = eventIn(line)
    if (event === null) {
      this.text = `${this.text}${line}\n`.slice(-textKept)
      return
    }
    this.counts.set(event.event, this.countOf(event.event) + 1)
    this.events.push(event)
    if (this.events.length > eventsKept) this.events.splice(0, eventsKept / 2)
    this.onEvent(event)
  }
}

function eventIn(line: string): NodeEvent | null {
  if (!line.startsWith('{')) return null
  try {
    return JSON.parse(line) as NodeEvent
  } catch {
    return null // a kill may cut a line short
  }
}

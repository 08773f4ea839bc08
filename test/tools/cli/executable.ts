/** Runs the executable as a shell would. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { environment, executable } from '../../support/processes.ts'

export { executable }

export interface Outcome {
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

export interface RunOptions {
  readonly stdin?: string | Buffer
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
  /** The descriptor of a file that gets stderr, which the outcome then lacks. */
  readonly stderr?: number
}

export function start(words: readonly string[], options: Omit<RunOptions, 'stdin'> = {}): ChildProcess {
  return spawn(process.execPath, [executable, ...words], {
    env: { ...environment(), ...options.env },
    ...(options.cwd !== undefined && { cwd: options.cwd }),
    ...(options.stderr !== undefined && { stdio: ['pipe', 'pipe', options.stderr] }),
  })
}

/** Resolves when the process has exited and its output has been read. */
export async function outcomeOf(child: ChildProcess): Promise<Outcome> {
  const [stdout, stderr]: [Buffer[], Buffer[]] = [[], []]
  child.stdout?.on('data', (chunk: Buffer) => stdout.push(chunk))
  child.stderr?.on('data', (chunk: Buffer) => stderr.push(chunk))
  const [code] = (await once(child, 'close')) as [number | null]
  return { code, stdout: Buffer.concat(stdout).toString(), stderr: Buffer.concat(stderr).toString() }
}

/** Runs `lograft` with these arguments until it exits. */
export async function lograft(words: readonly string[], options: RunOptions = {}): Promise<Outcome> {
  const child = start(words, options)
  child.stdin?.on('error', () => {})
  child.stdin?.end(options.stdin ?? '')
  return outcomeOf(child)
}

/** Parses stdout as JSON, one value per line. */
export function jsonLines(outcome: Outcome): Record<string, unknown>[] {
  if (outcome.stdout === '') return []
  if (!outcome.stdout.endsWith('\n')) throw new Error('the last line has no end')
  return outcome.stdout
    .slice(0, -1)
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
}

export interface Commands {
  /** Runs a command that must succeed within two minutes. */
  run(...words: string[]): Promise<Outcome>
  /** Runs a command with this text on stdin. */
  runWithInput(input: string | Buffer, ...words: string[]): Promise<Outcome>
  /** Runs a command with --json and returns the values that it prints. */
  json(...words: string[]): Promise<Record<string, unknown>[]>
}

/** Runs commands against this cluster. */
export function commandsFor(bootstrap: string): Commands {
  const runWithInput = async (input: string | Buffer, ...words: string[]): Promise<Outcome> => {
    const child = start([...words, '--bootstrap', bootstrap])
    child.stdin?.on('error', () => {})
    child.stdin?.end(input)
    const late = setTimeout(() => child.kill('SIGKILL'), 120_000)
    const outcome = await outcomeOf(child)
    clearTimeout(late)
    if (outcome.code === 0) return outcome
    throw new Error(`lograft ${words.join(' ')}: exit ${outcome.code}: ${outcome.stderr}`)
  }
  const run = (...words: string[]): Promise<Outcome> => runWithInput('', ...words)
  return { run, runWithInput, json: async (...words) => jsonLines(await run(...words, '--json')) }
}

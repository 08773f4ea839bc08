/** Runs programs in a real terminal, which util-linux's `script` provides. */
import { type ChildProcess, spawn } from 'node:child_process'
import { environment, executable } from '../../support/processes.ts'
import { until } from '../../support/until.ts'
import { outcomeOf } from './executable.ts'

export const noTerminal = process.platform !== 'linux' && "platform: needs util-linux's script"

export const shellLine = (words: readonly string[]): string =>
  words.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ')
export const lograftLine = (...words: string[]): string => shellLine([process.execPath, executable, ...words])

interface TerminalOptions {
  readonly columns?: number
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
}

export class PseudoTerminal {
  readonly finished: Promise<{ readonly code: number | null; readonly screen: string }>
  readonly #child: ChildProcess
  #unread = ''

  constructor(command: string, { columns = 100, env, cwd }: TerminalOptions = {}) {
    this.#child = spawn('script', ['-qec', `stty cols ${columns} rows 50; ${command}`, '/dev/null'], {
      env: { ...environment(), CI: '', SHELL: '/bin/sh', LC_ALL: 'C.UTF-8', ...env },
      cwd,
      timeout: 120_000,
    })
    const decoder = new TextDecoder()
    this.#child.stdout?.on('data', (chunk: Buffer) => {
      this.#unread += decoder.decode(chunk, { stream: true })
    })
    this.finished = outcomeOf(this.#child).then(({ code, stdout }) => ({
      code,
      screen: stdout.replaceAll('\r\n', '\n'),
    }))
  }

  /** Waits for this text, and returns what has appeared between the previous one and it. */
  async readUntil(text: string): Promise<string> {
    await until(
      () => `'${text}' in ${JSON.stringify(this.#unread)}`,
      () => this.#unread.includes(text),
    )
    const [before = '', ...after] = this.#unread.split(text)
    this.#unread = after.join(text)
    return before
  }

  type(keys: string): void {
    this.#child.stdin?.write(keys)
  }
}

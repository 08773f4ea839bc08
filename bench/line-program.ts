/** A long-lived child process that responds to each line of its input with one line of output. */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { endProcess } from './process.ts'

/** The path of a file in bench/ that the build does not compile. */
export function sourcePath(source: string): string {
  return fileURLToPath(new URL(`../../bench/${source}`, import.meta.url))
}

export class LineProgram {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>
  readonly #lines: AsyncIterator<string, undefined>

  /** The program must exit at the end of its input, so that it does not outlive this process. */
  constructor(command: string, args: readonly string[]) {
    this.#child = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    // `request` reports the end of the program.
    this.#child.stdin.on('error', () => {})
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]()
  }

  /** @throws when the program exits instead of responding */
  async request(command: string, ...args: readonly (string | number)[]): Promise<string> {
    this.#child.stdin.write(`${[command, ...args].join(' ')}\n`)
    const { value } = await this.#lines.next()
    if (value === undefined)
      throw new Error(`${this.#child.spawnfile} has exited during '${command}': see its output above`)
    return value
  }

  async stop(): Promise<void> {
    await endProcess(this.#child)
  }
}

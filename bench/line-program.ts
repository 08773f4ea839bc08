/** Client programs in other languages, which a benchmark drives line by line. */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'

/** A child process that responds to each line of its input with one line of output. */
export class LineProgram {
  readonly child: ChildProcessByStdio<Writable, Readable, null>
  readonly #lines: AsyncIterator<string, undefined>

  constructor(command: string, args: readonly string[]) {
    this.child = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    // Ignore write errors: `request` already throws if the program has exited.
    this.child.stdin.on('error', () => {})
    this.#lines = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]()
  }

  /** @throws when the program exits instead of responding */
  async request(command: string, ...args: readonly (string | number)[]): Promise<string> {
    this.child.stdin.write(`${[command, ...args].join(' ')}\n`)
    const { value } = await this.#lines.next()
    if (value === undefined)
      throw new Error(`${this.child.spawnfile} has exited during '${command}': see its output above`)
    return value
  }
}

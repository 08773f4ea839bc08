/** A Java source file of bench/ in a JVM of its own, which responds to each line of its input with a number. */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { endProcess } from './process.ts'

const options = ['-Xms512m', '-Xmx512m', '-XX:+UseSerialGC', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']

export class JavaProgram {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>
  readonly #lines: AsyncIterator<string>

  /** The JVM ends with its input, so it does not outlive this process. */
  constructor(classPath: string, source: string, args: readonly string[] = []) {
    const path = fileURLToPath(new URL(`../../bench/${source}`, import.meta.url))
    this.#child = spawn('java', [...options, '-cp', classPath, path, ...args], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    // `call` reports the end of the JVM.
    this.#child.stdin.on('error', () => {})
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]()
  }

  async call(command: string, ...args: readonly (string | number)[]): Promise<number> {
    this.#child.stdin.write(`${[command, ...args].join(' ')}\n`)
    const { value } = await this.#lines.next()
    const result = Number(value)
    if (Number.isNaN(result))
      throw new Error(`the Java client has failed in '${command}': ${value ?? 'see above'}`)
    return result
  }

  async stop(): Promise<void> {
    await endProcess(this.#child)
  }
}

/** Load.java in a JVM of its own, which serves both brokers in turns. */
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import type { Throughput } from '../load/produce.ts'
import { endProcess } from '../process.ts'

const source = fileURLToPath(new URL('../../../bench/security/Load.java', import.meta.url))

export interface JavaCommand {
  readonly bootstrap: string
  readonly topic: string
  readonly records: number
  readonly recordBytes: number
}

export class JavaLoad {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>
  readonly #lines: AsyncIterator<string>

  /** The JVM ends with its input, so it does not outlive this process. */
  constructor(classPath: string, clientProperties: string) {
    const options = [
      '-Xms512m',
      '-Xmx512m',
      '-XX:+UseSerialGC',
      '-Dorg.slf4j.simpleLogger.defaultLogLevel=error',
      '-cp',
      classPath,
    ]
    this.#child = spawn('java', [...options, source, clientProperties], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]()
  }

  async run(command: 'create' | 'delete' | 'produce' | 'consume', load: JavaCommand): Promise<Throughput> {
    const { bootstrap, topic, records, recordBytes } = load
    this.#child.stdin.write(`${command} ${bootstrap} ${topic} ${records} ${recordBytes}\n`)
    const { value } = await this.#lines.next()
    const seconds = Number(value)
    if (Number.isNaN(seconds))
      throw new Error(`the Java client has failed to ${command}: ${value ?? 'see above'}`)
    return { seconds, records, bytes: records * recordBytes }
  }

  async stop(): Promise<void> {
    await endProcess(this.#child)
  }
}

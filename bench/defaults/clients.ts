/**
 * The client programs, which stay alive between turns so that they stay warm. Each reads lines of `COMMAND BOOTSTRAP TOPIC ARGUMENT...` and
 * responds with a line of JSON. A workload's own command opens a load; `run SECONDS`, `count` and `close` are the methods of `Load`.
 */
import { spawnSync } from 'node:child_process'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { JavaProgram } from '../java-program.ts'
import { LineProgram, sourcePath } from '../line-program.ts'
import type { Workload } from './workloads.ts'

/** What a client reports about one turn. */
export interface ClientReport {
  readonly seconds: number
  /** Acknowledged records, and the bytes of their values before compression. */
  readonly records: number
  readonly bytes: number
  /** Produce requests. Valid after `Load.count`. */
  readonly requests: number
  /** Latency in ms, of the workloads with a fixed rate. */
  readonly p50: number
  readonly p99: number
}

/** A workload's clients, connected to one topic. */
export interface Load {
  run(seconds: number): Promise<ClientReport>
  /** Makes the client count its requests from now on, which may slow it down. */
  count(): Promise<unknown>
  close(): Promise<unknown>
}

export class Clients {
  readonly #programs = new Map<Workload['client'], LineProgram>()

  /** @throws when a client of the workloads is not installed */
  constructor(classPath: string, workloads: readonly Workload[]) {
    const needed = new Set(workloads.map(({ client }) => client))
    if (needed.has('librdkafka'))
      this.#programs.set('librdkafka', new LineProgram(findPython(), [sourcePath('defaults/keyed_load.py')]))
    if (needed.has('java'))
      this.#programs.set('java', new JavaProgram(classPath, 'defaults/DefaultLoad.java'))
  }

  async open(
    { client, command: [command, ...args] }: Workload,
    bootstrap: string,
    topic: string,
  ): Promise<Load> {
    const program = this.#programs.get(client)
    if (program === undefined) throw new Error(`the ${client} client was not started`)
    await program.request(command, bootstrap, topic, ...args)
    return {
      run: async (seconds) =>
        JSON.parse(await program.request('run', bootstrap, topic, seconds)) as ClientReport,
      count: () => program.request('count', bootstrap, topic),
      close: () => program.request('close', bootstrap, topic),
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#programs.values()].map((program) => program.stop()))
  }
}

function findPython(): string {
  const { LOGRAFT_PYTHON, LOGRAFT_TEST_TOOLS, XDG_CACHE_HOME } = process.env
  const tools = LOGRAFT_TEST_TOOLS ?? join(XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'lograft')
  const candidates =
    LOGRAFT_PYTHON === undefined ? [join(tools, 'python/bin/python'), 'python3'] : [LOGRAFT_PYTHON]
  const found = candidates.find((python) => spawnSync(python, ['-c', 'import confluent_kafka']).status === 0)
  if (found !== undefined) return found
  throw new Error(
    `the librdkafka workload needs confluent-kafka, which ${candidates.join(' or ')} cannot import: run \`npm run test:install -- python\`, or set LOGRAFT_PYTHON`,
  )
}

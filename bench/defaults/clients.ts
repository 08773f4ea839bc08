/**
 * The client programs, which stay alive between turns so that they stay warm. Each reads lines of
 * `COMMAND BOOTSTRAP TOPIC ARGUMENT...`, responds with a line of JSON, and exits at the end of its input. A workload's
 * own command opens a load; `run SECONDS` and `close` are the methods of `Load`, and `fill` writes a backlog.
 */
import { fileURLToPath } from 'node:url'
import { stop } from '../../test/support/processes.ts'
import { kafkaClassPath } from '../clusters.ts'
import { LineProgram } from '../line-program.ts'
import type { Latency, Transfer } from '../samples.ts'
import { cpuSecondsOf } from '../usage.ts'
import type { ClientLoad, Program } from './workloads.ts'

/** What a client reports about one turn. Only workloads with a fixed rate measure latency. */
export interface ClientReport extends Transfer, Latency {
  /** The time until the producer has its acknowledgement, in ms. */
  readonly ackP50: number
  readonly ackP99: number
  /** Produce requests. */
  readonly requests: number
  /** With acks 0 and 1: the share of the sent records that reached the log. Only those count in `records` and `bytes`. */
  readonly storedShare?: number
  readonly clientCpuSeconds: number
}

/** A workload's clients, connected to one topic. */
export interface Load {
  run(seconds: number): Promise<ClientReport>
  close(): Promise<unknown>
}

const sourceOf = (file: string) => fileURLToPath(new URL(`./${file}`, import.meta.url))

/** A reader of a backlog has up to two responses of 50 MB, and each of its threads a direct buffer of that size. */
const heaps = {
  java: ['-Xms512m', '-Xmx512m'],
  'java-readers': ['-Xms1g', '-Xmx4g', '-XX:MaxDirectMemorySize=8g'],
}
const jvmFlags = ['-XX:+UseSerialGC', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']

/** @throws when the client is not installed */
function startProgram(client: Program, node: string): LineProgram {
  if (client === 'lograft')
    return new LineProgram(node, [fileURLToPath(new URL('./node-load.ts', import.meta.url))])
  const flags = [...heaps[client], ...jvmFlags, '-cp', kafkaClassPath()]
  return new LineProgram('java', [...flags, sourceOf('DefaultLoad.java')])
}

export class Clients implements AsyncDisposable {
  readonly #programs = new Map<Program, LineProgram>()
  readonly #node: string

  /** @param node runs lograft's client */
  constructor(node = process.execPath) {
    this.#node = node
  }

  /** Writes records of 1 kB with the Java producer. */
  async fill(bootstrap: string, topic: string, records: number): Promise<void> {
    await this.#program('java').request('fill', bootstrap, topic, 1000, records)
  }

  async open({ topic, client, command: [command, ...args] }: ClientLoad, bootstrap: string): Promise<Load> {
    const program = this.#program(client)
    await program.request(command, bootstrap, topic, ...args)
    return {
      async run(seconds) {
        const pids = [program.child.pid ?? -1]
        const before = cpuSecondsOf(pids)
        const report = JSON.parse(await program.request('run', bootstrap, topic, seconds)) as ClientReport
        return { ...report, clientCpuSeconds: cpuSecondsOf(pids) - before }
      },
      close: () => program.request('close', bootstrap, topic),
    }
  }

  #program(client: Program): LineProgram {
    const program = this.#programs.get(client) ?? startProgram(client, this.#node)
    this.#programs.set(client, program)
    return program
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#programs.values()].map(({ child }) => stop(child)))
  }
}

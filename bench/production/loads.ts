/**
 * Drives ProductionLoad.java, which serves all products and turns so that it stays warm. It reads lines of
 * `COMMAND TOPIC ARGUMENT...`, and responds to each with a line of JSON.
 */
import { fileURLToPath } from 'node:url'
import { formatProperties } from '../../test/support/java.ts'
import { stop } from '../../test/support/processes.ts'
import { type Cluster, createTopic, deleteTopic, kafkaClassPath } from '../clusters.ts'
import { LineProgram } from '../line-program.ts'
import { cpuSecondsOf } from '../usage.ts'

export interface LoadSpec {
  readonly command:
    | readonly [kind: 'flood', recordBytes: number, keys: number]
    | readonly [kind: 'services' | 'commits' | 'transactions', clients: number]
    | readonly [kind: 'backlog', records: number]
    | readonly [kind: 'changelog', records: number, codec: string, segmentBytes: number]
    | readonly [kind: 'day', producers: number, groups: number, groupSize: number]
  readonly partitions: number
  readonly configs?: Readonly<Record<string, string>>
}

export interface Report {
  readonly operations: number
  readonly seconds: number
}

/** A new topic and its clients. Disposal closes the clients and deletes the topic. */
export interface Load<R extends Report = Report> extends AsyncDisposable {
  readonly topic: string
  /** Starts a turn. @param amount its seconds or, for `day`, the records per second until `finish` is called */
  start(amount?: number): Promise<unknown>
  /** Resolves when the work of the turn is complete. */
  finish(): Promise<R>
  /** @throws unless the brokers hold the results of all turns so far */
  check(): Promise<unknown>
}

const source = fileURLToPath(new URL('./ProductionLoad.java', import.meta.url))
const jvmFlags = ['-Xms1g', '-Xmx1g', '-XX:+UseSerialGC', '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']
/** Given a choice, a host's OpenSSL configuration can make Node demand a costlier key exchange than Kafka does. */
const keyExchange = '-Djdk.tls.namedGroups=x25519'

export class Loads implements AsyncDisposable {
  readonly #program = new LineProgram('java', [...jvmFlags, keyExchange, '-cp', kafkaClassPath(), source])
  #opened = 0

  get cpuSeconds(): number {
    return cpuSecondsOf([this.#program.child.pid ?? -1])
  }

  async open<R extends Report>(
    cluster: Cluster,
    { command, partitions, configs }: LoadSpec,
  ): Promise<Load<R>> {
    const program = this.#program
    const topic = `${command[0]}-${++this.#opened}`
    await createTopic(cluster, topic, partitions, configs)
    const connection = { 'bootstrap.servers': cluster.bootstrap, ...cluster.security?.javaProperties }
    await program.request('open', topic, encodeURIComponent(formatProperties(connection)), ...command)
    return {
      topic,
      start: (amount = 0) => program.request('start', topic, amount),
      finish: async () => JSON.parse(await program.request('finish', topic)) as R,
      check: () => program.request('check', topic),
      async [Symbol.asyncDispose]() {
        await program.request('close', topic)
        await deleteTopic(cluster, topic)
      },
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return stop(this.#program.child)
  }
}

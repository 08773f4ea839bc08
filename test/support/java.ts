/** Runs Java programs for tests, from the jars that test/install/install.sh downloads. */

import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { attempt, type Finished } from '../wire/clients.ts'
import type { Settings } from './broker-process.ts'
import { newDirectory } from './directory.ts'
import { freePort } from './ports.ts'
import { stop } from './processes.ts'
import { until } from './until.ts'

/** A JVM starts within a minute on a busy machine. */
export const patienceMs = 180_000
const logKept = 8 * 1024

/** The optimizing compiler and a parallel collector cost a short run more than they save. */
export const shortRunFlags = [
  '-Xmx512M',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
]

class Jars {
  /** Why a test that needs these jars is skipped; false when they are there. */
  readonly skip: string | false
  readonly classPath: string
  readonly #flags: readonly string[]

  /**
   * @param variable names different directories, separated by colons: another version, say
   * @param flags are options of the JVM that these jars need
   */
  constructor(name: string, variable: string, flags: readonly string[] = []) {
    this.#flags = flags
    const directories = process.env[variable]?.split(':') ?? [join(toolsDirectory, name)]
    this.skip =
      !directories.every((directory) => existsSync(directory)) && notInstalled(`the jars of ${name}`)
    this.classPath = directories.map((directory) => `${directory}/*`).join(':')
  }

  /** The arguments of `java` for a class or a source file. */
  javaArguments(main: string, args: readonly string[]): string[] {
    return [...shortRunFlags, ...this.#flags, '-cp', this.classPath, main, ...args]
  }

  /** Runs a tool, such as org.apache.kafka.tools.TopicCommand, until it exits. The caller checks the exit code. */
  run(main: string, args: readonly string[], input = ''): Promise<Finished> {
    return attempt('java', this.javaArguments(main, args), { input, timeoutMs: patienceMs })
  }

  /** Starts a class or a source file whose only argument is a file of properties. */
  start(t: Test, main: string, properties: Settings): ChildProcess {
    const directory = newDirectory(t)
    const file = join(directory, 'program.properties')
    writeFileSync(file, formatProperties(properties))
    const program = spawn('java', [`-Djava.io.tmpdir=${directory}`, ...this.javaArguments(main, [file])])
    let log = ''
    for (const stream of [program.stdout, program.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        log = (log + text).slice(-logKept)
      })
    }
    t.teardown(async () => {
      await stop(program, 'SIGKILL')
      if (!t.passing()) process.stderr.write(`The end of the output of ${main}:\n${log}\n`)
    })
    return program
  }
}

/** Apache Kafka: the broker, its tools, Connect, MirrorMaker 2 and Streams. */
export const kafkaJars = new Jars('kafka', 'LOGRAFT_TEST_KAFKA_LIBS')
/** The Java client of the newest Kafka. */
export const nextKafkaJars = new Jars('kafka-next', 'LOGRAFT_TEST_KAFKA_NEXT_LIBS')
/** The Java client of Confluent's registry. */
export const confluentJars = new Jars('confluent', 'LOGRAFT_TEST_CONFLUENT_LIBS')
export const flinkJars = new Jars('flink', 'LOGRAFT_TEST_FLINK_LIBS')
/** Spark uses internals of the JDK, which its launcher would open. */
export const sparkJars = new Jars(
  'spark',
  'LOGRAFT_TEST_SPARK_LIBS',
  [
    'java.lang',
    'java.lang.invoke',
    'java.net',
    'java.nio',
    'java.util',
    'sun.nio.ch',
    'sun.util.calendar',
  ].map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
)

export const formatProperties = (properties: Settings): string =>
  Object.entries(properties)
    .map(([name, value]) => `${name}=${value}\n`)
    .join('')

export interface ConnectWorker {
  start(): ChildProcess
  /** Waits until the worker serves, and adds a connector with one task. */
  add(name: string, config: Readonly<Record<string, string>>): Promise<void>
}

/** Configures a distributed worker of Kafka Connect, which keeps its address when it is started again. */
export async function connectWorker(t: Test, properties: Settings): Promise<ConnectWorker> {
  const address = `http://127.0.0.1:${await freePort()}`
  const storage = (what: string) => ({
    [`${what}.storage.topic`]: what,
    [`${what}.storage.replication.factor`]: -1,
  })
  const converter = 'org.apache.kafka.connect.storage.StringConverter'
  return {
    start: () =>
      kafkaJars.start(t, 'org.apache.kafka.connect.cli.ConnectDistributed', {
        'group.id': 'connect',
        'key.converter': converter,
        'value.converter': converter,
        ...{ ...storage('offset'), ...storage('config'), ...storage('status') },
        'offset.flush.interval.ms': 200,
        'plugin.discovery': 'service_load',
        listeners: address,
        ...properties,
      }),
    async add(name, config) {
      const url = `${address}/connectors`
      const isUp = async () => (await fetch(url).catch(() => null))?.status === 200
      await until('the worker serves', isUp, patienceMs)
      const body = JSON.stringify({ name, config: { 'tasks.max': '1', ...config } })
      const headers = { 'content-type': 'application/json' }
      t.equal((await fetch(url, { method: 'POST', headers, body })).status, 201)
    },
  }
}

/** Runs Java programs for tests, from the jars that test/tools/install.sh downloads. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { freePort } from '../ports.ts'
import { notInstalled, toolsFolder } from '../tools/cache.ts'
import { until } from '../until.ts'
import { attempt, type Finished } from './clients.ts'

type Properties = Readonly<Record<string, string | number>>

/** A JVM starts within a minute on a busy machine. */
export const patienceMs = 180_000
const logKept = 8 * 1024

class Jars {
  /** Why a test that needs these jars is skipped; false when they are there. */
  readonly skip: string | false
  readonly #classPath: string

  /** @param variable names different folders, separated by colons: another version, say */
  constructor(name: string, variable: string) {
    const folders = process.env[variable]?.split(':') ?? [join(toolsFolder, name)]
    this.skip = !folders.every((folder) => existsSync(folder)) && notInstalled(`the jars of ${name}`)
    this.#classPath = folders.map((folder) => `${folder}/*`).join(':')
  }

  /** The arguments of `java` for a class or a source file. */
  javaArguments(main: string, args: readonly string[]): string[] {
    // The optimizing compiler and a parallel collector cost these short runs more than they save.
    const options = ['-Xmx512M', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']
    const logging = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn'
    return [...options, logging, '-cp', this.#classPath, main, ...args]
  }

  /** Runs a tool, such as org.apache.kafka.tools.TopicCommand, until it exits. The caller checks the exit code. */
  run(main: string, args: readonly string[], input = ''): Promise<Finished> {
    return attempt('java', this.javaArguments(main, args), { input, timeoutMs: patienceMs })
  }

  /** Starts a class or a source file whose only argument is a file of properties. */
  start(t: Test, main: string, properties: Properties): ChildProcess {
    const folder = newFolder(t)
    const file = join(folder, 'program.properties')
    const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
    writeFileSync(file, lines.join(''))
    const program = spawn('java', [`-Djava.io.tmpdir=${folder}`, ...this.javaArguments(main, [file])])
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

export async function stop(program: ChildProcess, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  if (program.exitCode !== null || program.signalCode !== null) return
  const exited = once(program, 'exit')
  program.kill(signal)
  await exited
}

export function newFolder(t: Test): string {
  const folder = mkdtempSync(join(tmpdir(), 'lograft-java-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  return folder
}

export interface ConnectWorker {
  start(): ChildProcess
  /** Waits until the worker serves, and adds a connector with one task. */
  add(name: string, config: Readonly<Record<string, string>>): Promise<void>
}

/** Configures a distributed worker of Kafka Connect, which keeps its address when it is started again. */
export async function connectWorker(t: Test, properties: Properties): Promise<ConnectWorker> {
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

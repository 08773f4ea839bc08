/** The work of the soak: three libraries write and read the ledger, while the operations of the slope tests churn. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { Client } from '../../client/client.ts'
import { operations, start, withRetries } from '../slopes/operations.ts'
import { kafkaJars } from '../support/java.ts'
import type { ProcessCluster } from '../support/process-cluster.ts'
import { hasExited, stop } from '../support/processes.ts'
import { until } from '../support/until.ts'
import { Ledger, type Library, libraries, topicOf } from './ledger.ts'

const churnPauseMs = 15_000
/** For operations that fill a bounded table for longer than the soak lasts. */
const retainingPauseMs = 60_000
const drainMs = 180_000
const failuresMax = 1000

export class Workload {
  readonly ledger = new Ledger()
  /** The completed steps of each task that writes. */
  readonly steps: Record<string, number> = {}
  /** A failed step fails the soak only at its end, so that hours of samples are not lost. */
  readonly failures: string[] = []
  readonly #cluster: ProcessCluster
  readonly #client: Client
  readonly #fail: (error: Error) => void
  readonly #children = new Set<ChildProcessWithoutNullStreams>()
  readonly #writing = new Set<string>()
  #isEnding = false

  constructor(cluster: ProcessCluster, fail: (error: Error) => void) {
    this.#cluster = cluster
    this.#client = new Client({ bootstrap: cluster.bootstrap })
    this.#fail = fail
  }

  async start(): Promise<void> {
    const [client, { bootstrap, nodes }] = [this.#client, this.#cluster]
    const [admin, producer, topics] = [client.admin(), client.producer(), libraries.map(topicOf)]
    const tiered = { 'remote.storage.enable': true, 'local.retention.ms': 30_000, 'segment.ms': 20_000 }
    await admin.createTopics(topics.map((name) => ({ name, partitions: 1, configs: tiered })))
    const kcat = (...args: string[]) => ['kcat', '-b', bootstrap, '-q', ...args]
    const java = (tool: string, ...args: string[]) => [
      'java',
      ...kafkaJars.javaArguments(`org.apache.kafka.tools.${tool}`, [
        '--bootstrap-server',
        bootstrap,
        ...args,
      ]),
    ]
    const member = (group: string) => kcat('-X', 'auto.offset.reset=earliest', '-G', group)

    client
      .consumer({ topics, groupId: 'lograft', from: 'beginning' })
      .run(({ offset, value }) => this.#check('lograft', offset, `${value}`))
      .catch(this.#fail)
    this.#read('librdkafka', [...member('librdkafka'), '-u', '-f', 'Offset:%o\\t%s\\n', ...topics])
    this.#read(
      'java',
      java(
        'consumer.ConsoleConsumer',
        '--include',
        'ledger-.*',
        '--from-beginning',
        '--formatter-property',
        'print.offset=true',
      ),
    )

    this.#repeat('lograft writer', 5, () =>
      producer.send({ topic: topicOf('lograft'), value: this.ledger.next('lograft') }),
    )
    this.#write('librdkafka', 200, kcat('-P', '-t', topicOf('librdkafka'), '-X', 'enable.idempotence=true'))
    this.#write(
      'java',
      6_000,
      java(
        'ConsoleProducer',
        '--topic',
        topicOf('java'),
        '--sync',
        '--timeout',
        '0',
        '--message-send-max-retries',
        '1000',
      ),
    )
    this.#repeat('librdkafka groups', churnPauseMs, () =>
      this.#run([...member(`once-${Date.now()}`), '-c', '1', ...topics], (child) => child.stdout.resume()),
    )
    this.#repeat('ledger leaders', churnPauseMs, () =>
      withRetries(async () => {
        const transfers = (await admin.describeTopics(topics)).flatMap(({ name: topic, partitions }) =>
          partitions.map(({ index: partition, leader: from, replicas }) => ({
            topic,
            partition,
            from,
            to: (from % 3) + 1,
            replicas,
          })),
        )
        await admin.transferLeadership(transfers.filter(({ from }) => from >= 0))
      }),
    )

    const kafkajsOptions = { brokers: bootstrap.split(','), logLevel: 1, connectionTimeout: 30_000 }
    const stage = {
      client,
      admin,
      producer,
      clientOptions: { bootstrap },
      kafkajsOptions,
      http: nodes[0]?.http ?? '',
    }
    for (const [topic, operation] of Object.entries(operations))
      this.#repeat(
        topic,
        'retains' in operation ? retainingPauseMs : churnPauseMs,
        await start(operation, { ...stage, topic }),
      )
  }

  /** Stops writing, and waits until every reader has every record. */
  async finish(): Promise<void> {
    this.#isEnding = true
    await until(
      () => `${[...this.#writing].join(', ')} end`,
      () => this.#writing.size === 0,
      drainMs,
    )
    await until(
      () => `${this.ledger.behind.join(', ')} read all records`,
      () => this.ledger.behind.length === 0,
      drainMs,
    )
  }

  async close(): Promise<void> {
    this.#isEnding = true
    await Promise.all([...this.#children].map((child) => stop(child, 'SIGKILL')))
    await this.#client.close({ timeoutMs: 1_000 })
  }

  #repeat(name: string, pauseMs: number, step: () => Promise<unknown>): void {
    const run = async (): Promise<void> => {
      for (let steps = 1; !this.#isEnding; steps++) {
        this.#writing.add(name)
        await step().catch((cause: unknown) => this.#stepFailed(new Error(`${name} has failed`, { cause })))
        this.#writing.delete(name)
        this.steps[name] = steps
        await sleep(pauseMs)
      }
    }
    run().catch(this.#fail)
  }

  #stepFailed(error: Error): void {
    process.stdout.write(`${inspect(error)}\n`)
    if (this.failures.push(error.message) === failuresMax) throw error
  }

  /** Starts a new process, and so a new producer, after each `records`. */
  #write(writer: Library, records: number, command: readonly string[]): void {
    this.#repeat(`${writer} writer`, 0, () =>
      this.#run(command, async (child) => {
        child.stdout.resume()
        for (let n = 0; n < records && !this.#isEnding && !hasExited(child); n++) {
          await new Promise((resolve) => child.stdin.write(`${this.ledger.next(writer)}\n`, resolve))
          await sleep(50)
        }
        child.stdin.end()
      }),
    )
  }

  #read(reader: Library, command: readonly string[]): void {
    this.#run(command, ({ stdout }) =>
      createInterface(stdout).on('line', (line) => {
        const [, offset, value] = /^Offset:(\d+)\t(.*)/.exec(line) ?? []
        if (value !== undefined) this.#check(reader, Number(offset), value)
      }),
    ).catch(this.#fail)
  }

  #check(reader: Library, offset: number, value: string): void {
    try {
      this.ledger.check(reader, offset, value)
    } catch (cause) {
      this.#fail(new Error('the ledger is wrong', { cause }))
    }
  }

  async #run(
    [program = '', ...args]: readonly string[],
    use: (child: ChildProcessWithoutNullStreams) => unknown,
  ): Promise<void> {
    const child = spawn(program, args)
    let errors = ''
    child.stderr.on('data', (text) => {
      errors = `${errors}${text}`.slice(-2_000)
    })
    // The exit code reports a program that has ended early.
    child.stdin.on('error', () => {})
    this.#children.add(child)
    const [[code]] = await Promise.all([once(child, 'close'), use(child)]).finally(() =>
      this.#children.delete(child),
    )
    if (code !== 0) throw new Error(`${program} has exited with ${code}: ${errors}`)
  }
}

// @needs kafka flink
// @release
/**
 * Kafka Streams, Kafka Connect and Flink in their exactly-once modes, unmodified. Each is killed while it has an open
 * transaction with records, and started again. Its output must be the numbers from 1 on, each once.
 */
import type { ChildProcess } from 'node:child_process'
import { appendFileSync, readdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { newDirectory } from '../support/directory.ts'
import { connectWorker, flinkJars, kafkaJars, patienceMs } from '../support/java.ts'
import { stop } from '../support/processes.ts'
import { until } from '../support/until.ts'

const timeout = 10 * patienceMs
t.setTimeout(timeout)

/** Transactions stay open for long enough that the kill falls into one. */
const commitIntervalMs = 2000

interface Application {
  readonly program: ChildProcess
  readonly outputTopic: string
  /** Gives it the input whose output is this number. */
  write(number: number): unknown
  numberOf(value: Buffer | null): number
  restart(): void
}

async function start(t: Test, nodes: number, topics: string[]) {
  const cluster = await startCluster({ nodes })
  const bootstrap = cluster.bootstrap.join(',')
  const client = new Client({ bootstrap })
  t.teardown(async () => {
    await client.close()
    await cluster.stop()
  })
  await client.admin().createTopics(topics.map((name) => ({ name })))
  return { bootstrap, client, producer: client.producer() }
}

async function checkAcrossKill(t: Test, client: Client, application: Application): Promise<void> {
  const follow = (isolation: 'read_committed' | 'read_uncommitted'): number[] => {
    const numbers: number[] = []
    const consumer = client.consumer({ topics: [application.outputTopic], from: 'beginning', isolation })
    const reading = (async () => {
      for await (const { value } of consumer) numbers.push(application.numberOf(value))
    })()
    t.teardown(() => consumer.close().then(() => reading))
    return numbers
  }
  const [committed, stored] = [follow('read_committed'), follow('read_uncommitted')]
  const written: number[] = []
  const writeUntil = (what: string, isReached: () => boolean) => {
    const writeNext = async () => {
      written.push(written.length + 1)
      await application.write(written.length)
      return isReached()
    }
    return until(what, writeNext, patienceMs)
  }
  await writeUntil('a transaction is committed', () => committed.length > 0)
  const next = written.length + 1
  await writeUntil('another transaction has records', () => stored.includes(next))
  await stop(application.program, 'SIGKILL')
  const afterKill = written.length + 1
  application.restart()
  await writeUntil('the application goes on', () => committed.includes(afterKill))
  await until('all is committed', () => committed.includes(written.length), patienceMs)
  t.strictSame(committed, written)
  t.comment(`${committed.length} records are committed, ${stored.length - committed.length} aborted`)
}

/** Flink writes JOB/chk-N/_metadata when checkpoint N is complete. */
function newestCheckpoint(directory: string): string {
  const [newest = ''] = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('/_metadata'))
    .sort((a, b) => b.localeCompare(a, 'en', { numeric: true }))
  return join(directory, dirname(newest))
}

for (const nodes of [1, 3]) {
  const brokers = nodes === 1 ? 'one broker' : 'three brokers'

  t.test(`Kafka Streams counts a word, ${brokers}`, { skip: kafkaJars.skip, timeout }, async (t) => {
    const [input, outputTopic] = ['streams-plaintext-input', 'streams-wordcount-output']
    const { bootstrap, client, producer } = await start(t, nodes, [input, outputTopic])
    const stateDirectory = newDirectory(t)
    const run = () =>
      kafkaJars.start(t, 'org.apache.kafka.streams.examples.wordcount.WordCountDemo', {
        'bootstrap.servers': bootstrap,
        'state.dir': stateDirectory,
        'processing.guarantee': 'exactly_once_v2',
        'commit.interval.ms': commitIntervalMs,
        'session.timeout.ms': 10_000,
      })
    await checkAcrossKill(t, client, {
      program: run(),
      outputTopic,
      write: () => producer.send({ topic: input, value: 'raft' }),
      numberOf: (value) => Number(value?.readBigInt64BE()),
      restart: run,
    })
  })

  t.test(
    `a source of Kafka Connect reads a file, ${brokers}`,
    { skip: kafkaJars.skip, timeout },
    async (t) => {
      const { bootstrap, client } = await start(t, nodes, ['lines'])
      const file = join(newDirectory(t), 'lines.txt')
      writeFileSync(file, '')
      const worker = await connectWorker(t, {
        'bootstrap.servers': bootstrap,
        'exactly.once.source.support': 'enabled',
        'offset.flush.interval.ms': commitIntervalMs,
      })
      const program = worker.start()
      await worker.add('source', {
        ...{ 'connector.class': 'FileStreamSource', file, topic: 'lines' },
        ...{ 'exactly.once.support': 'required', 'transaction.boundary': 'interval' },
      })
      await checkAcrossKill(t, client, {
        program,
        outputTopic: 'lines',
        write: (number) => appendFileSync(file, `${number}\n`),
        numberOf: Number,
        restart: () => worker.start(),
      })
    },
  )

  // Flink finds the transactions to abort by trying their ids, or with ListTransactions (FLIP-511).
  for (const naming of ['INCREMENTING', 'POOLING']) {
    t.test(
      `Flink copies a topic, ${naming} ids, ${brokers}`,
      { skip: flinkJars.skip, timeout },
      async (t) => {
        const { bootstrap, client, producer } = await start(t, nodes, ['source', 'target'])
        const checkpoints = newDirectory(t)
        const job = fileURLToPath(new URL('./java/FlinkCopy.java', import.meta.url))
        const properties = {
          'bootstrap.servers': bootstrap,
          naming,
          'execution.checkpointing.interval': commitIntervalMs,
          'execution.checkpointing.dir': `file://${checkpoints}`,
        }
        await checkAcrossKill(t, client, {
          program: flinkJars.start(t, job, properties),
          outputTopic: 'target',
          write: (number) => producer.send({ topic: 'source', value: `${number}` }),
          numberOf: Number,
          restart: () =>
            flinkJars.start(t, job, {
              ...properties,
              'execution.state-recovery.path': newestCheckpoint(checkpoints),
            }),
        })
      },
    )
  }
}

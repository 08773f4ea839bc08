/** The test kit: a start, a restore, and a suite of kafkajs tests compared with Apache Kafka. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Client } from '../../client/client.ts'
import { type Benchmark, type Options, oneByOne, type Samples, type Scenario } from '../benchmark.ts'
import { startProductionKafka } from '../clusters.ts'
import { inTurns } from '../turns.ts'

interface KitScenario extends Scenario {
  measure(options: Options): Promise<Samples>
}

export const kit: Benchmark<KitScenario> = {
  summary: 'the test kit: its start, a restore of 10,000 records, and a kafkajs suite compared with Kafka',
  flags: ['alone'],
  scenarios: [
    { name: 'one', title: 'one broker', measure: (options) => startAndRestore(1, options) },
    { name: 'three', title: 'three brokers', measure: (options) => startAndRestore(3, options) },
    { name: 'suite', title: '20 kafkajs tests', measure: (options) => suite('default', options) },
    {
      name: 'suite-100',
      title: '20 kafkajs tests, maxWaitTimeInMs: 100',
      measure: (options) => suite('100', options),
    },
  ],
  run: oneByOne(({ measure }, options) => measure(options)),
}

const records = 10_000
const recordsPerBatch = 100

async function millisecondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

async function startAndRestore(nodes: number, { quick }: Options): Promise<Samples> {
  // No other benchmark needs a broker in this process.
  const { startCluster } = await import('../../src/testkit/embedded/embedded.ts')
  const options = { nodes, topics: [{ name: 'orders', partitions: 3 }] }
  await using cluster = await startCluster(options)
  const client = new Client({ bootstrap: cluster.bootstrap })
  const producer = client.producer()
  const batch = Array.from({ length: recordsPerBatch }, (_, key) => ({
    topic: 'orders',
    key: `${key}`,
    value: 'x'.repeat(100),
  }))
  for (let sent = 0; sent < records; sent += recordsPerBatch) await producer.sendAll(batch)
  await client.close()
  const checkpoint = await cluster.checkpoint()
  return await inTurns([{ name: 'lograft' }], { rounds: 41, quick }, async () => {
    const beforeMs = performance.now()
    await using _empty = await startCluster(options)
    const startMs = performance.now() - beforeMs
    return { 'start, ms': startMs, 'restore, ms': await millisecondsOf(() => checkpoint.restore()) }
  })
}

/** The time includes the start of the broker and of the tests' process. */
function suite(fetchWaitMs: string, { alone, quick }: Options): Promise<Samples> {
  const contestants = [
    { name: 'lograft', run: () => runTests(fetchWaitMs, '') },
    ...(alone ? [] : [{ name: 'Kafka', run: () => runTestsOnKafka(fetchWaitMs) }]),
  ]
  return inTurns(contestants, { rounds: 3, quick }, async ({ run }) => ({ seconds: (await run()) / 1000 }))
}

/** Kafka gets the settings that Testcontainers gives it. Formatting its directory and stopping it are not counted. */
async function runTestsOnKafka(fetchWaitMs: string): Promise<number> {
  const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }
  const kafka = await startProductionKafka(1, { settings })
  try {
    return kafka.readyMs + (await runTests(fetchWaitMs, kafka.bootstrap))
  } finally {
    await kafka.close()
  }
}

/** Without a bootstrap address, the tests start an embedded cluster. Resolves with their time in ms. */
function runTests(fetchWaitMs: string, bootstrap: string): Promise<number> {
  const args = ['--test-reporter=tap', fileURLToPath(new URL('./kafkajs-tests.js', import.meta.url))]
  const env = { ...process.env, FETCH_WAIT_MS: fetchWaitMs, KAFKA_BROKERS: bootstrap }
  return millisecondsOf(() =>
    promisify(execFile)(process.execPath, args, { env }).catch((error: Error & { stdout?: string }) => {
      // A test fails on Kafka now and then, which must not cost the whole measurement.
      const failed = error.stdout?.match(/^not ok .*/gm) ?? []
      if (bootstrap === '' || failed.length === 0) throw error
      process.stderr.write(`failed on Kafka, and still counted: ${failed.join('; ')}\n`)
    }),
  )
}

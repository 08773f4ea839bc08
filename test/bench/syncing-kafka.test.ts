// @needs kafka linux
// @slow starts three brokers of Kafka
// @release
/** Counts the syncs of each log, to show that the syncing Kafka of the benchmarks gives lograft's guarantee. */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { connectTo, createTopic } from '../../bench/clusters.ts'
import { whileSyncing } from '../../bench/syncing-kafka.ts'
import { kafkaJars, patienceMs } from '../support/java.ts'
import { startKafka } from '../support/kafka.ts'
import { nextLine, spawnServer, stop } from '../support/processes.ts'

const timeout = 600_000
const skip = kafkaJars.skip || (spawnSync('strace', ['true']).status !== 0 && 'platform: strace cannot trace')
const topics = ['orders', '__consumer_offsets', '__transaction_state']
const transactions = 5

t.test('every replica syncs each write, also in the internal topics', { skip, timeout }, async (test) => {
  t.setTimeout(timeout)
  const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }
  const kafka = await startKafka({ count: 3, settings }, test)
  await createTopic(kafka, 'orders', 1)
  await using client = connectTo(kafka)
  const producer = client.producer({ transactionalId: 'shop' })
  const directory = test.testdir()

  async function write(count: number): Promise<void> {
    for (let done = 0; done < count; done++) {
      await producer.transaction((transaction) => transaction.send({ topic: 'orders', value: 'desk' }))
      await client.admin().resetOffsets('billing', { topics: ['orders'], to: 'end' })
    }
  }

  /** Returns the number of syncs for each broker and topic. */
  async function countSyncs(): Promise<number[]> {
    const tracers = kafka.pids.map((pid) => {
      const file = join(directory, `${pid}`)
      const flags = ['-f', '-y', '-e', 'trace=fsync,fdatasync', '-o', file, '-p', `${pid}`]
      return { file, ...spawnServer(['strace', ...flags]) }
    })
    await Promise.all(tracers.map((one) => nextLine({ ...one, stdout: one.stderr }, /attached/, patienceMs)))
    await write(transactions)
    await Promise.all(tracers.map(({ child }) => stop(child)))
    return tracers.flatMap(({ file }) => {
      const trace = readFileSync(file, 'utf8')
      return topics.map((topic) => trace.match(new RegExp(`/${topic}-0/\\d+\\.log>`, 'g'))?.length ?? 0)
    })
  }

  // This creates the internal topics, which therefore have to follow a change of the setting.
  await write(1)
  const syncs = await whileSyncing(kafka, countSyncs)
  test.ok(Math.min(...syncs) >= transactions, `syncing: ${syncs.join(' ')}`)
  test.strictSame(await countSyncs(), Array(9).fill(0), 'with the defaults again')
})

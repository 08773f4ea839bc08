// @needs kafka debian
// @release
/** Three brokers under load repair a partition of 2 GB whose replicas are all damaged. The comments report the cost. */
import { execFile } from 'node:child_process'
import { closeSync, openSync, readdirSync, readSync, statSync, writeSync } from 'node:fs'
import { promisify } from 'node:util'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { kafkaJars } from '../../support/java.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { executable } from '../../support/processes.ts'
import { until } from '../../support/until.ts'
import { missing } from '../../wire/clients.ts'

t.setTimeout(900_000)

const [records, recordBytes] = [20_000, 100_000]
const placesPerReplica = 5
const settings = { 'lograft.scrub.interval.ms': '1000', 'lograft.scrub.bytes.per.second': '200000000' }
const run = (program: string, args: string[]) => promisify(execFile)(program, args, { maxBuffer: 1 << 26 })

/** Damages five segments, with flipped bits and zeroed pages in turn. Returns a test of whether their bytes are back. */
function damage(directory: string, id: number): () => boolean {
  const segments = readdirSync(directory)
    .filter((name) => name.endsWith('.log'))
    .sort()
  const checks = Array.from({ length: placesPerReplica }, (_, n) => {
    const path = `${directory}/${segments[3 * n + 1]}`
    const position = Math.floor((statSync(path).size * id) / 4)
    const access = (action: typeof readSync, bytes: Buffer) => {
      const file = openSync(path, 'r+')
      action(file, bytes, 0, bytes.length, position)
      closeSync(file)
      return bytes
    }
    const read = () => access(readSync, Buffer.alloc(n % 2 === 0 ? 1 : 2 * recordBytes))
    const intact = read()
    access(
      writeSync as typeof readSync,
      n % 2 === 0 ? Buffer.of(intact.readUInt8(0) ^ 1) : Buffer.alloc(intact.length),
    )
    return () => read().equals(intact)
  })
  return () => checks.every((check) => check())
}

t.test(
  'every record is read again, and no write fails',
  { skip: kafkaJars.skip || missing('kcat'), timeout: 900_000 },
  async (t) => {
    const cluster = await startProcessCluster({ count: 3, settings }, t)
    const { bootstrap, nodes } = cluster
    const client = new Client({ bootstrap })
    t.teardown(() => client.close({ timeoutMs: 0 }))
    const [topic] = await client
      .admin()
      .createTopics([{ name: 'ledger', partitions: 1, replicationFactor: 3 }])
    const producer = client.producer()
    const large = { topic: 'ledger', value: Buffer.alloc(recordBytes, 'x') }
    for (let n = 0; n < records; n += 100)
      await Promise.all(Array.from({ length: 100 }, () => producer.send(large)))

    let [count, isLoaded] = [records, true]
    const load = (async () => {
      for (; isLoaded; count++) await producer.send({ topic: 'ledger', value: Buffer.alloc(1000, 'y') })
    })()
    const startMs = performance.now()
    const checks = nodes.map(({ dataDir }, at) => damage(`${dataDir}/partitions/${topic?.topicId}-0`, at + 1))
    await until('all bytes are back', () => checks.every((check) => check()), 300_000).finally(() => {
      isLoaded = false
    })
    const repairMs = Math.round(performance.now() - startMs)
    await load

    const offsets = Array.from({ length: count }, (_, offset) => `${offset}\n`).join('')
    const kcat = await run('kcat', [
      '-C',
      '-e',
      '-b',
      bootstrap,
      '-t',
      'ledger',
      '-X',
      'check.crcs=true',
      '-f',
      '%o\n',
    ])
    t.ok(kcat.stdout === offsets, 'librdkafka reads every record')
    const java = await kafkaJars.run('org.apache.kafka.tools.consumer.ConsoleConsumer', [
      ...['--bootstrap-server', bootstrap, '--topic', 'ledger', '--partition', '0', '--offset', 'earliest'],
      ...['--max-messages', `${count}`, '--formatter-property', 'print.offset=true'],
      ...['--formatter-property', 'print.value=false'],
    ])
    t.ok(String(java.stdout).replaceAll('Offset:', '') === offsets, 'Java reads every record')
    for (const { dataDir } of nodes)
      t.match((await run(process.execPath, [executable, 'log', 'verify', dataDir])).stderr, / 0 findings/)

    const events = nodes.flatMap((node) => node.events)
    t.notOk(events.some(({ event }) => event === 'partition.quarantined'))
    const bytes = events.reduce(
      (sum, one) => sum + (one.event === 'partition.repaired' ? Number(one.bytes) : 0),
      0,
    )
    t.ok(bytes > 0 && bytes < 0.02 * records * recordBytes)
    t.comment(`found and repaired in ${repairMs} ms, with ${bytes} bytes, during ${count - records} writes`)
  },
)

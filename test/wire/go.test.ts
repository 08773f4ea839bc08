// @needs go
// @release
/** franz-go, kafka-go and sarama against three brokers. test/wire/go has the program that drives them. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { notInstalled } from '../install/cache.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { run } from './clients.ts'

interface GoRecord {
  readonly partition: number
  readonly offset: number
  readonly key: string
  readonly value: string | null
  readonly trace?: string
}

const skip = spawnSync('go', ['version']).status !== 0 && notInstalled('Go')
const program = join(t.testdir(), 'clients')
if (!skip) {
  const source = fileURLToPath(new URL('./go', import.meta.url))
  await run('go', ['-C', source, 'build', '-buildvcs=false', '-o', program, '.'], { timeoutMs: 240_000 })
}

const cluster = await startCluster({ nodes: 3, settings: { 'log.cleaner.backoff.ms': 20 } })
t.teardown(() => cluster.stop())
const bootstrap = cluster.bootstrap.join(',')
const client = new Client({ bootstrap })
t.teardown(() => client.close())
const admin = client.admin()

async function go(
  library: string,
  command: string,
  topic: string,
  input: object[] = [],
): Promise<GoRecord[]> {
  const { stdout } = await run(program, [library, command, bootstrap, topic], {
    input: input.map((record) => JSON.stringify(record)).join('\n'),
  })
  const lines = stdout.toString().split('\n').slice(0, -1)
  return lines.map((line) => JSON.parse(line) as GoRecord)
}

/** Reads partition 0 with lograft's client, up to the key "end". */
async function readBack(
  topic: string,
  isolation: 'read_committed' | 'read_uncommitted',
): Promise<GoRecord[]> {
  const records: GoRecord[] = []
  await using consumer = client.consumer({ topics: [topic], from: 'beginning', isolation })
  for await (const { partition, offset, key, value } of consumer) {
    records.push({ partition, offset, key: String(key), value: value?.toString() ?? null })
    if (String(key) === 'end') break
  }
  return records
}

/**
 * Each producer overwrites the keys of the one before, and every third aborts. Compaction keeps the last batch of a
 * producer even when it has no records left, so the log has consecutive empty batches between transaction markers.
 * @returns the records that are left
 */
async function writeAndCompact(topic: string): Promise<GoRecord[]> {
  const configs = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.bytes': '2048' }
  await admin.createTopics([{ name: topic, partitions: 1, configs }])
  const plain = client.producer()
  await plain.send({ topic, key: 'once', value: 'first' })
  for (let i = 0; i < 4; i++) {
    await using idempotent = client.producer()
    await idempotent.send({ topic, key: 'a', value: `outside a transaction ${i}` })
  }
  for (let i = 0; i < 12; i++) {
    await using producer = client.producer({ transactionalId: `${topic}-${i}` })
    const transaction = producer.transaction()
    await Promise.all(['a', 'b'].map((key) => transaction.send({ topic, key, value: `${i}` })))
    await (i % 3 === 2 ? transaction.abort() : transaction.commit())
  }
  await plain.send({ topic, key: 'deleted', value: 'soon' })
  await plain.send({ topic, key: 'deleted', value: null })
  // The active segment is not compacted, so a large last record gets one of its own.
  await plain.send({ topic, key: 'end', value: 'x', headers: { padding: 'x'.repeat(2048) } })
  const latest = 'once=first a=10 b=10 deleted=null end=x'
  const stored = async () => (await readBack(topic, 'read_uncommitted')).map((r) => `${r.key}=${r.value}`)
  await until(`only ${latest} is left`, async () => (await stored()).join(' ') === latest)
  return readBack(topic, 'read_committed')
}

const compacted = skip ? [] : await writeAndCompact('accounts')

for (const library of ['franz-go', 'kafka-go', 'sarama']) {
  t.test(`${library} produces, consumes in a group and commits`, { skip }, async (t) => {
    const topic = `round-trip-${library}`
    await admin.createTopics([{ name: topic, partitions: 3 }])
    const sent = Array.from({ length: 300 }, (_, n) => ({
      key: `key-${n % 30}`,
      value: n % 50 === 49 ? null : `${n} ${'größe '.repeat(n % 20)}`,
      trace: `${n}`,
    }))
    await go(library, 'produce', topic, sent)
    const ends = await client
      .producer()
      .sendAll([0, 1, 2].map((partition) => ({ topic, partition, key: 'end', value: '' })))

    const read = await go(library, 'consume', topic)
    const byKey = (records: readonly Omit<GoRecord, 'partition' | 'offset'>[]) =>
      records
        .filter(({ key }) => key !== 'end')
        .map(({ key, value, trace }) => ({ key, value, trace }))
        .sort((a, b) => a.key.localeCompare(b.key))
    t.strictSame(byKey(read), byKey(sent), 'each record once, and in order for its key')
    t.ok(
      ends.every(({ offset }) => offset > 0),
      'every partition has records',
    )
    const committed = await admin.committedOffsets(topic)
    t.strictSame(
      committed.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => offset),
      ends.map(({ offset }) => offset + 1),
    )
  })

  t.test(`${library} ignores the mark of a batch with delayed records`, { skip }, async (t) => {
    const topic = `delayed-${library}`
    await admin.createTopics([{ name: topic, partitions: 1 }])
    await client.producer().send({ topic, key: 'plain', value: 'a', delayMs: 3_600_000 })
    await client.producer({ compression: 'gzip' }).send({ topic, key: 'end', value: 'b', delayMs: 3_600_000 })
    t.match(await go(library, 'read', topic), whole([{ value: 'a' }, { value: 'b' }]))
  })

  t.test(`${library} reads a compacted topic that was written with transactions`, { skip }, async (t) => {
    const read = await go(library, 'read', 'accounts')
    // The Reader of kafka-go ignores the control flag of a batch, and returns transaction markers as records.
    const markerKeys = library === 'kafka-go' ? ['\0\0\0\0', '\0\0\0\x01'] : []
    t.strictSame(
      read.filter(({ key }) => !markerKeys.includes(key)),
      compacted,
    )
  })
}

// @needs previous
// @release
/** Keys and values of the Avro schema "bytes", which the client of 0.10 has written with their length. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import * as currentAvro from '../../client/avro/avro.ts'
import * as currentClient from '../../client/client.ts'
import { until } from '../support/until.ts'
import { clusterFor } from '../testkit/embedded/fixture.ts'
import { release } from './releases.ts'

const { directory, skip } = release('5a5c1411')
type Library = Pick<
  typeof currentClient & typeof currentAvro,
  'Client' | 'SchemaRegistry' | 'avro' | 'nullable'
>

/** The client of one release. */
interface Side {
  readonly library: Library
  readonly client: currentClient.Client
  readonly registry: currentClient.SchemaRegistry
  blob(this: void, options?: { bytesLengthPrefix?: boolean }): currentClient.Serde<Buffer>
}

/** Some begin with a byte that could be a length. */
const samples = ['', '00', '0207', '0a68656c6c6f', 'ff', '61'.repeat(200)].map((hex) =>
  Buffer.from(hex, 'hex'),
)
const prefixed = { bytesLengthPrefix: true }
const quiet = () => {}

async function setUp(t: Test) {
  const cluster = await clusterFor(t, { http: true })
  const load = (name: string) => import(pathToFileURL(join(directory, `build/bundle/client/${name}.js`)).href)
  const connect = (library: Library): Side => {
    const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet }
    const client = new library.Client({ bootstrap: cluster.bootstrap, logger })
    t.teardown(() => client.close({ timeoutMs: 0 }))
    const registry = new library.SchemaRegistry({ url: cluster.brokers[0]?.http ?? '' })
    const blob = (options: { bytesLengthPrefix?: boolean } = {}) => library.avro(registry, 'bytes', options)
    return { library, client, registry, blob }
  }
  return {
    cluster,
    old: connect({ ...(await load('client')), ...(await load('avro')) }),
    now: connect({ ...currentClient, ...currentAvro }),
  }
}

/** Without the option, not even a table that may skip records opens. */
const refusal = { code: 'SERDE_FAILED', message: /needs the option bytesLengthPrefix/ }
const lenient = { partitions: 4, isolateKeys: true, skip: () => true }

t.test('a table of latest values keeps its state and the partitions of its keys', { skip }, async (t) => {
  const { cluster, old, now } = await setUp(t)
  const open = ({ client, library, blob }: Side, keyOptions = {}, valueOptions = keyOptions) =>
    client
      .typed({ files: { key: blob(keyOptions), value: library.nullable(blob(valueOptions)) } })
      .table('files', lenient)
  const before = await open(old)
  for (const sample of samples) await before.put(sample, sample)
  await before.close()

  await t.rejects(open(now), refusal)
  await t.rejects(open(now, prefixed, {}), refusal)
  const evolved = { key: now.blob(prefixed), value: now.library.avro(now.registry, ['null', 'bytes']) }
  await t.rejects(now.client.typed({ files: evolved }).table('files', lenient), refusal)

  const after = await open(now, prefixed)
  t.strictSame(
    samples.map((key) => after.get(key)),
    samples,
  )
  for (const sample of samples) {
    await after.delete(sample)
    await after.put(sample, sample)
  }
  const places = (await cluster.records('files')).map(
    ({ partition, key }) => `${partition} ${key?.toString('hex')}`,
  )
  t.strictSame([places.length, new Set(places).size], [3 * samples.length, samples.length])
})

t.test('a table continues from the snapshots of its keys', { skip }, async (t) => {
  const { cluster, old, now } = await setUp(t)
  const open = ({ client, blob }: Side, options = {}) =>
    client.typed({ sizes: { key: blob(options), value: blob(options) } }).table('sizes', {
      ...lenient,
      initial: () => '',
      evolve: (text, event) => `${text}${event.toString('hex')};`,
      snapshot: { name: 'sizes', every: 1, keepHistory: false },
    })
  const before = await open(old)
  for (const sample of samples) await before.update(sample, () => [sample])
  await until(
    'snapshots cover every event',
    async () => {
      const saved = await now.client.snapshots.list('sizes', { name: 'sizes' })
      return (await cluster.records('sizes')).every(({ partition, offset }) =>
        saved.some((snapshot) => snapshot.partition === partition && snapshot.offset > offset),
      )
    },
    60_000,
  )
  await before.close()

  await t.rejects(open(now), refusal)
  const after = await open(now, prefixed)
  for (const sample of samples)
    t.equal(await after.update(sample, () => [Buffer.of(1)]), `${sample.toString('hex')};01;`)
})

t.test('a new table chooses its form before it writes', { skip }, async (t) => {
  const { cluster, now } = await setUp(t)
  const open = (options = {}) => now.client.typed({ fresh: { value: now.blob(options) } }).table('fresh')
  await using undecided = await open()
  await t.rejects(undecided.put('a', Buffer.of(7)), refusal)
  await undecided.close()
  await (await open({ bytesLengthPrefix: false })).put('a', Buffer.of(7))
  t.strictSame(
    (await cluster.records('fresh')).map(({ value }) => value?.toString('hex', 5)),
    ['07'],
  )
})

t.test("a typed consumer and producer copy a topic into Confluent's form", { skip }, async (t) => {
  const { cluster, old, now } = await setUp(t)
  await using writer = old.client.typed({ files: { key: old.blob(), value: old.blob() } }).producer()
  for (const sample of samples) await writer.send('files', sample, { key: sample, partition: 0 })

  const { client, blob } = now
  const from = client.typed({ files: { key: blob(prefixed), value: blob(prefixed) } })
  await using to = client.typed({ 'files-2': { key: blob(), value: blob() } }).producer()
  for await (const { key, value, headers, timestamp } of from.consumer({
    topics: ['files'],
    from: 'beginning',
    stopAtEnd: true,
  }))
    await to.send('files-2', value, { key, headers, timestamp })

  const copies = (await cluster.records('files-2')).map(({ key, value }) => [
    key?.subarray(5),
    value?.subarray(5),
  ])
  t.strictSame(
    copies,
    samples.map((sample) => [sample, sample]),
  )
})

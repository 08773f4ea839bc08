/**
 * What a user does with lograft, as one program that needs nothing but Node. Each step builds on the ones before it, and
 * the first failure ends the job. To try a new platform, build the checkout there and run:
 *
 *     node test/platforms/main-job.ts EMPTY_DIRECTORY
 */
import assert from 'node:assert/strict'
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { addDesktopFiles } from '../support/desktop-files.ts'
import { until } from '../support/until.ts'
import { patienceMs, type Service, Workspace } from './workspace.ts'

const [directory] = process.argv.slice(2)
assert(directory, 'usage: main-job.ts EMPTY_DIRECTORY')
mkdirSync(directory, { recursive: true })
assert.deepEqual(readdirSync(directory), [], `${directory} is not empty`)

const workspace = new Workspace(resolve(directory))
const isWindows = process.platform === 'win32'
/** UV_FS_O_EXLOCK, with which libuv on Windows shares a file with no other process. */
const unshared = 0x1000_0000
const settings = [
  'log.cleaner.backoff.ms=1s',
  'group.initial.rebalance.delay.ms=0',
  'remote.log.storage.system.enable=true',
  `lograft.remote.url=${pathToFileURL(workspace.path('store'))}`,
].flatMap((setting) => ['--set', setting])
/** Topic names that would collide, be reserved or be too long as names of files. */
const awkwardNames = ['Orders', 'orders', 'CON', 'nul', 'aux.txt', 'dot.', 'x'.repeat(249)]
const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const recordsPerCodec = 600

const valuesOf = (tag: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${tag}-${at}-é`.padEnd(500, `${at}`))
const eventually = (what: string, condition: () => boolean | Promise<boolean>) =>
  until(what, condition, patienceMs)

async function step(name: string, action: () => Promise<void>): Promise<void> {
  await action()
  console.log(`passed: ${name}`)
}

console.log(`Node ${process.version} on ${process.platform}, user ${process.getuid?.() ?? 'unknown'}`)
let broker = await workspace.serve(['start', ...settings])

const command = (line: string, stdin?: string): Promise<string> =>
  workspace.run([...line.split(' '), '--bootstrap', broker.bootstrap], stdin)

/** Creates a topic, and sends each value in a batch of its own, under one of three keys. Resolves with its directory. */
async function fill(
  name: string,
  configs: Record<string, string>,
  values: readonly string[],
): Promise<string> {
  const { client } = broker
  const [topic] = await client
    .admin()
    .createTopics([{ name, partitions: 1, configs: { 'segment.bytes': '1KiB', ...configs } }])
  const producer = client.producer()
  for (const [at, value] of values.entries()) await producer.send({ topic: name, key: `${at % 3}`, value })
  return workspace.path('data', 'partitions', `${topic?.topicId}-0`)
}

async function assertRecords(service: Service): Promise<void> {
  const sent = codecs.flatMap((codec) => valuesOf(codec, recordsPerCodec))
  assert.deepEqual((await service.read('codecs')).sort(), sent.sort())
  for (const name of awkwardNames) assert.deepEqual(await service.read(name), [name])
}

await step('the data directory is locked', () =>
  assert.rejects(workspace.run(['start', '--port', '0', '--no-http']), /data directory .* in use/),
)

await step('awkward topic names, all codecs, and a consumer group', async () => {
  for (const name of awkwardNames) await fill(name, {}, [name])
  await broker.client.admin().createTopics([{ name: 'codecs', partitions: 3 }])
  for (const compression of codecs) {
    const records = valuesOf(compression, recordsPerCodec).map((value, at) => ({
      topic: 'codecs',
      key: `${at}`,
      value,
    }))
    await broker.client.producer({ compression }).sendAll(records)
  }
  await assertRecords(broker)
  assert.equal((await broker.read('codecs', { groupId: 'readers' })).length, codecs.length * recordsPerCodec)
})

await step('the command line with CRLF, HTTP, and the registry', async () => {
  await command('topic create lines')
  await command('produce lines', 'a\r\né\r\n')
  assert.equal(await command('consume lines --exit-at-end'), 'a\né\n')
  const page = async (path: string): Promise<string> => await (await fetch(broker.http + path)).text()
  assert.match(await page('/console/'), /<html/)
  assert.match(await page('/metrics'), /^lograft_/m)
  assert.equal(await page('/subjects'), '[]')
  writeFileSync(workspace.path('name.avsc'), '{"type":"string"}\r\n')
  await workspace.run(['schema', 'register', 'names-value', 'name.avsc', '--registry', broker.http])
  assert.equal(await page('/subjects'), '["names-value"]')
})

await step('tiered storage in a directory', async () => {
  const values = valuesOf('tiered', 8)
  const partition = await fill(
    'tiered',
    { 'remote.storage.enable': 'true', 'local.retention.bytes': '1000' },
    values,
  )
  await eventually(
    'only the store has the first segment',
    () => !existsSync(`${partition}/${'0'.repeat(20)}.log`),
  )
  assert.deepEqual(await broker.read('tiered'), values)
})

await step('a kill, and a restart among the files of desktop programs', async () => {
  await broker.end('SIGKILL')
  addDesktopFiles(workspace.path())
  broker = await workspace.serve(['start', ...settings])
  await assertRecords(broker)
  assert.deepEqual(await broker.read('tiered'), valuesOf('tiered', 8))
  assert.deepEqual(await broker.read('codecs', { groupId: 'readers' }), [])
})

await step('retention by time, and compaction', async () => {
  const values = valuesOf('kept', 15)
  await fill('aged', { 'retention.ms': '2s' }, values)
  await fill('keys', { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1s' }, values)
  await eventually('compaction', async () => (await broker.read('keys')).length === 3)
  assert.deepEqual(await broker.read('keys'), values.slice(-3))
  await eventually('retention', async () => (await broker.read('aged')).length === 0)
})

await step('retention by snapshot, while another program holds a file', async () => {
  const partition = await fill(
    'ledger',
    { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
    valuesOf('ledger', 8),
  )
  const oldest = `${partition}/${readdirSync(partition)
    .sort()
    .find((name) => name.endsWith('.producers'))}`
  const holder = openSync(oldest, isWindows ? unshared : 'r')
  writeFileSync(workspace.path('sum'), '30')
  await command('snapshot save ledger --partition 0 --offset 7 --file sum')
  await eventually('trimming', async () => (await broker.read('ledger')).length === 1)
  await command('produce ledger', 'x'.repeat(800))
  if (isWindows) assert(existsSync(oldest), 'Windows protects the held file')
  closeSync(holder)
  await eventually('the released file is deleted', () => !existsSync(oldest))
  await command('snapshot restore ledger --partition 0 --file restored-sum')
  assert.equal(readFileSync(workspace.path('restored-sum'), 'utf8'), '30')
})

await step('backup and restore', async () => {
  for (const name of ['backup', 'restored']) addDesktopFiles(workspace.path(name))
  await command('backup create backup')
  addDesktopFiles(workspace.path('backup'))
  await workspace.run(['backup', 'restore', 'backup', '--data-dir', 'restored'])
  const restored = await workspace.serve(['start', '--data-dir', 'restored', ...settings])
  await assertRecords(restored)
  await restored.end('SIGKILL')
})

await step('deletion of topics', async () => {
  const admin = broker.client.admin()
  const names = ['codecs', 'keys', 'Orders']
  const directories = (await admin.describeTopics(names)).flatMap(({ topicId }) =>
    ['partitions', 'deleted'].map((parent) => workspace.path('data', parent, `${topicId}-0`)),
  )
  assert.equal(directories.filter(existsSync).length, names.length)
  await admin.deleteTopics(names)
  await eventually('the files are deleted', () => !directories.some(existsSync))
  assert.deepEqual(await broker.read('orders'), ['orders'])
})

await step('a shutdown without warnings, and verification of the files', async () => {
  const { code, stderr } = await broker.end('SIGINT')
  // On Windows, a signal from another process ends the broker by force.
  if (!isWindows) assert.equal(code, 0)
  // A busy machine stalls the broker, and the kill may have torn a write.
  assert.doesNotMatch(stderr, /"event":"(?!loop\.stalled|log\.tail\.cut)/)
  await workspace.run(['log', 'verify', 'data'])
})

await step('lograft dev: a failover, and a second start', async () => {
  const words = ['dev', '--nodes', '3', '--restart-delay', '2s', '--data-dir', 'dev']
  const first = await workspace.serve(words)
  await first.client.admin().createTopics([{ name: 'orders', partitions: 3, replicationFactor: 3 }])
  const values = valuesOf('order', 60)
  const records = values.map((value, at) => ({ topic: 'orders', partition: at % 3, value }))
  const producer = first.client.producer()
  await producer.sendAll(records.slice(0, 30))
  const victim = first.brokers?.at(-1)
  assert(victim)
  process.kill(victim.pid, 'SIGKILL')
  await producer.sendAll(records.slice(30))
  await first.printed('restarted')
  await first.end('SIGINT')
  addDesktopFiles(workspace.path('dev'))
  const second = await workspace.serve(words)
  assert.deepEqual((await second.read('orders')).sort(), values.sort())
  await second.end('SIGINT')
})

for (const dataDir of [undefined, workspace.path('embedded')]) {
  await step(`startCluster ${dataDir === undefined ? 'in memory' : 'on disk'}`, async () => {
    await using cluster = await startCluster({ nodes: 3, topics: ['orders'], dataDir })
    await using client = new Client({ bootstrap: cluster.bootstrap })
    const producer = client.producer()
    await producer.send({ topic: 'orders', value: 'before' })
    await (await cluster.leader('orders')).kill()
    await producer.send({ topic: 'orders', value: 'after' })
    assert.equal((await cluster.records('orders')).length, 2)
    await cluster.clock.advance('8d')
    assert.deepEqual(await cluster.records('orders'), [])
  })
}

await step('lograft run', async () => {
  const brokers = await workspace.run(['run', '--', process.execPath, '-p', 'process.env.KAFKA_BROKERS'])
  assert.match(brokers, /^127\.0\.0\.1:\d+/)
})

console.log('all steps have passed')

// @slow runs a dozen commands, each in a shell
/**
 * `cluster status` suggests commands when a broker's disk is full. Tests that these commands run exactly as printed,
 * and that they free disk space.
 */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { Client } from '../../../../client/client.ts'
import { sumOf } from '../../../../src/base/sum.ts'
import type { FullBroker } from '../../../../src/operations/space/full-brokers.ts'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { send } from '../../../http/send.ts'
import { environment } from '../../../support/processes.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, executable } from '../executable.ts'

async function start(t: Test) {
  const cluster = await startCluster({
    http: true,
    tieredStorage: true,
    settings: { 'lograft.disk.free.bytes.min': 65_536 },
  })
  const client = new Client({ bootstrap: cluster.bootstrap })
  t.teardown(async () => {
    await client.close()
    await cluster.stop()
  })
  const cwd = t.testdir()
  const { run, json } = commandsFor(cluster.bootstrap.join())
  const producer = client.producer()
  const bytesOf = async (name: string): Promise<number> => {
    const [disk] = await client.admin().describeLogDirs()
    return sumOf(disk?.partitions ?? [], ({ topic, bytes }) => (topic === name ? bytes : 0))
  }
  return {
    ...{ cluster, client, cwd, run, bytesOf },
    /** Creates a topic with eight records of one key, by default in eight segments. */
    async fill(name: string, configs: Record<string, string | number> = {}, bytes = 3000): Promise<void> {
      await client.admin().createTopics([{ name, configs: { 'segment.bytes': 4096, ...configs } }])
      for (let n = 0; n < 8; n++) await producer.send({ topic: name, key: 'key', value: 'x'.repeat(bytes) })
    },
    async advice(): Promise<FullBroker['topics']> {
      const [status] = await json('cluster', 'status')
      return (status as { fullBrokers: FullBroker[] }).fullBrokers[0]?.topics ?? []
    },
    async follow({ name, bytes, command }: FullBroker['topics'][number]): Promise<void> {
      const script = `lograft() { "$NODE" "$LOGRAFT" "$@"; }; ${command}`
      const env = { ...environment(), NODE: process.execPath, LOGRAFT: executable }
      await promisify(execFile)('sh', ['-c', script], { cwd, env })
      await until(`${name} has lost a third of its size`, async () => {
        await cluster.clock.advance('10s')
        return (await bytesOf(name)) < (bytes * 2) / 3
      })
    },
  }
}

const commandsOf = (topics: FullBroker['topics']) =>
  Object.fromEntries(topics.map(({ name, command }) => [name, command?.replaceAll(/ --bootstrap \S+/g, '')]))

t.test('topics that are deleted, compacted or tiered', async (t) => {
  const { cluster, fill, advice, follow, run } = await start(t)
  const oneSegment = { 'segment.bytes': '1GiB' }
  await fill('--clicks')
  await fill('small', oneSegment)
  await fill('burst', oneSegment, 10_000)
  await fill('prices', { ...oneSegment, 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '1d' })
  await fill('events', { 'remote.storage.enable': 'true' })
  t.strictSame(await advice(), [], 'a broker with space gets no advice')
  cluster.faults.fillDisk()
  const topics = await advice()
  t.strictSame(commandsOf(topics), {
    '--clicks': 'lograft topic alter --config retention.bytes=9210 -- --clicks',
    small: 'lograft topic empty small',
    burst: 'lograft topic trim burst --before 50%',
    prices:
      'lograft topic alter prices --config max.compaction.lag.ms=10000 --config min.compaction.lag.ms=0',
    events: 'lograft topic alter events --config local.retention.bytes=12000',
  })
  t.match(
    (await run('cluster', 'status')).stdout,
    /\n {2}small, 24\.\d kB: Deletes all records.*\n {4}lograft topic empty small -/,
  )
  const { body } = await send(cluster.brokers[0]?.http ?? '', 'GET', '/api/cluster/full-brokers')
  t.hasStrict(body, whole([{ topics }]), 'the console gets the same advice')
  for (const topic of topics) await follow(topic)
  t.match(
    (await advice()).find(({ name }) => name === 'prices'),
    { command: null, explanation: /compacted already/ },
  )
})

t.test('queues and topics with snapshots', async (t) => {
  const { cluster, client, cwd, fill, advice, follow } = await start(t)
  await fill('done', { 'lograft.queue': 'true' })
  await client.admin().resetOffsets('done', { topics: ['done'], to: 'end', type: 'share' })
  await fill('waiting', { 'lograft.queue': 'true' })
  await fill('ledger', { 'cleanup.policy': 'snapshot' })
  await fill('pinned', {
    'cleanup.policy': 'snapshot',
    'lograft.snapshot.undo.ms': '0',
    'lograft.snapshot.keep': 2,
    'lograft.snapshot.pin.groups': 'audit',
  })
  for (const offset of [1, 6]) {
    await client.snapshots.save({ topic: 'pinned', partition: 0, offset, content: randomBytes(8000) })
    await cluster.clock.advance('2s')
  }
  await until('the leader knows the finished jobs', async () => {
    await cluster.clock.advance('1s')
    const [done] = await client.admin().describeRetention([{ topic: 'done', partition: 0 }])
    return done?.segments[0]?.holdAtExpiry === undefined
  })
  const fault = cluster.faults.fillDisk()
  const topics = await advice()
  t.strictSame(commandsOf(topics), {
    done: 'lograft topic alter done --config retention.ms=10000',
    waiting: 'lograft topic trim waiting --before 50%',
    ledger:
      'lograft snapshot save ledger --partition 0 --offset 8 --file ./ledger-0.snapshot && lograft topic alter ledger --config lograft.snapshot.undo.ms=0',
    pinned:
      'lograft topic alter pinned --config lograft.snapshot.keep=1 --config lograft.snapshot.pin.groups=',
    '__snapshots.pinned': 'lograft topic alter pinned --config lograft.snapshot.keep=1',
  })
  // The injected fault rejects every Produce request. Undo the fault now, because saving a snapshot also uses Produce.
  fault.undo()
  await writeFile(`${cwd}/ledger-0.snapshot`, 'state')
  for (const topic of topics) await follow(topic)
})

t.test('the undo period of named snapshots', async (t) => {
  const { cluster, client, fill, advice, follow } = await start(t)
  for (const [topic, offsets] of Object.entries({ usage: [8, 6], stalled: [8, 0] })) {
    await fill(topic, { 'cleanup.policy': 'snapshot' })
    for (const [n, offset] of offsets.entries())
      await client.snapshots.save({ topic, partition: 0, name: `group-${n}`, offset, content: 'state' })
  }
  cluster.faults.fillDisk()
  const topics = await advice()
  t.match(
    topics.find(({ name }) => name === 'stalled'),
    { command: null, explanation: /hold its log.*topic alter stalled --config lograft.snapshot.undo.ms=0/ },
  )
  t.equal(commandsOf(topics).usage, 'lograft topic alter usage --config lograft.snapshot.undo.ms=0')
  for (const topic of topics.filter(({ name }) => name === 'usage')) await follow(topic)
})

t.test('a trim says when it frees no disk space', async (t) => {
  const { cluster, fill, run, bytesOf } = await start(t)
  await fill('large', { 'segment.bytes': '1GiB' }, 50_000)
  await t.rejects(run('topic', 'trim', 'large', '--before', '101%'), /between 0% and 100%/)
  t.equal((await run('topic', 'trim', 'large', '--before', '25%', '--dry-run')).stderr, '')
  cluster.faults.fillDisk()
  t.match(await run('topic', 'trim', 'large', '--before', '25%'), {
    code: 0,
    stdout: /\n0 +0 +2 +8\n/,
    stderr: /may free no disk space.*about offset 7 frees it\n.*broker 1 is still out of disk space/,
  })
  await run('topic', 'trim', 'large', '--before', '7')
  await until('the advised trim has freed the segment', async () => (await bytesOf('large')) < 150_000)
})

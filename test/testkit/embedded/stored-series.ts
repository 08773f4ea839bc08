/** The checks of what test/fixtures/releases/d99da572.mjs adds. Later releases have the same data. */
import type { Test } from 'tap'
import { type Client, type Position, partitionOfKey } from '../../../client/client.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { type Running, values } from './stored-data.ts'
import type { AddedData } from './stored-tables.ts'

const sums = { initial: () => 0, evolve: (sum: number, amount: number) => sum + amount }

async function offsetAt(client: Client, topic: string, at: Position, partition = 0) {
  const [found] = await client.admin().listOffsets([{ topic, partition, at }])
  return found?.offset
}

async function checkNamedSnapshots(t: Test, client: Client): Promise<void> {
  const series = await client.snapshots.series('accounts')
  t.strictSame(
    series.map(({ name, version, snapshots }) => `${name}/${version} at ${snapshots.at(-1)?.offset}`).sort(),
    ['counts/1 at 4', 'sums/1 at 2', 'sums/2 at 4'],
  )
  t.strictSame(await values(client, 'accounts'), ['5', '7'], 'the log starts where the old version needs it')
  await using counts = await client.table('accounts', {
    initial: () => 0,
    evolve: (count) => count + 1,
    snapshot: { name: 'counts', keepHistory: false, every: 2 },
  })
  t.equal(counts.get('ada'), 4)
  await using second = await client.table('accounts', {
    initial: () => ({ sum: 0 }),
    evolve: (state, amount: number) => ({ ...state, sum: state.sum + amount }),
    snapshot: { name: 'sums', keepHistory: false, version: 2, minVersion: () => 2, every: 2 },
  })
  t.strictSame(second.get('ada'), { sum: 42, migrated: true })
  await using first = await client.table('accounts', {
    ...sums,
    snapshot: { name: 'sums', keepHistory: false, every: 2 },
  })
  t.throws(() => first.get('ada'), /offset 2 .* needs version 2/, 'version 2 has not declared its events')
}

async function checkSegmentLists(t: Test, client: Client): Promise<void> {
  const numbers = Array.from({ length: 12 }, (_, n) => `${n}`)
  for (const partition of [0, 1, 2]) {
    t.strictSame(await values(client, 'lines', partition), numbers)
    t.equal(await offsetAt(client, 'lines', { timestamp: 4500 }, partition), 4)
  }
}

/** These records are beyond their topics' `retention.ms`. */
async function checkHeldRecords(t: Test, client: Client): Promise<void> {
  t.strictSame(await values(client, 'visits'), ['1', '1', '1', '1'], 'no snapshot covers the events')
  t.strictSame((await values(client, 'mails')).slice(-2), ['delayed', 'ready'], 'the jobs are unfinished')
  t.match((await client.admin().jobCounts('mails')).topics, whole([{ ready: 1, delayed: 1 }]))
}

async function checkAddedPartitions(t: Test, client: Client): Promise<void> {
  await t.rejects(
    client.table('visits', { ...sums, skip: () => true }),
    /belongs in partition/,
    'keys from before the partitions were added are not skipped',
  )
  await using visits = await client.table('visits', { ...sums, partitionOf: (key) => partitionOfKey(key, 1) })
  t.strictSame(Object.fromEntries(visits), { a: 1, b: 1, c: 1, d: 1 })
}

async function checkWhole(t: Test, client: Client): Promise<void> {
  await checkNamedSnapshots(t, client)
  await checkSegmentLists(t, client)
  await checkHeldRecords(t, client)
  t.strictSame(await values(client, 'audit'), ['first', 'second'])
}

async function checkContinues(t: Test, { cluster, client }: Running): Promise<void> {
  await client.admin().createTopics([{ name: 'control', partitions: 1, configs: { 'retention.ms': '1s' } }])
  await client.producer().send({ topic: 'control', value: 'expires' })
  await cluster.clock.advance('3d')
  await until('retention has run', async () => (await offsetAt(client, 'control', 'beginning')) === 1)
  await checkHeldRecords(t, client)
  await checkAddedPartitions(t, client)

  await client.snapshots.save({ topic: 'audit', partition: 0, offset: 1, content: 'state' })
  await cluster.clock.advance('25h')
  await until(
    'a long retention.ms keeps no covered record',
    async () => (await offsetAt(client, 'audit', 'beginning')) === 1,
  )

  const worker = client.shareConsumer({ groupId: 'mails', topics: ['mails'] })
  const jobs: string[] = []
  const working = worker.run(({ value }) => void jobs.push(`${value}`))
  await until('a job runs', () => jobs.length > 0)
  await worker.close()
  await working
  t.strictSame(jobs, ['ready'])
}

export const storedSeries: AddedData = { checkWhole, checkContinues }

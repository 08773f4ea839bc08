// @slow
/** Data directories of 718c09a open with all their records, log starts, configs and committed offsets. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import { type BrokerEvent, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { unpack } from '../../support/release-data.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { configOf, levelOf, numbers, start } from './stored-data.ts'

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

/** What the recording script sent to one partition of `orders`. */
const expected = (partition: number): string[] =>
  codecs.flatMap((codec) =>
    [0, 1, 2, 3].flatMap((batch) =>
      Array.from({ length: 25 }, (_, n) => n)
        .filter((n) => n % 2 === partition)
        .map(
          (n) =>
            `${codec}-${batch} ${codec} ${1_700_000_000_000 + batch * 1000 + n} order ${n} ${'x'.repeat(n * 8)}`,
        ),
    ),
  )

for (const [directory, nodes] of [
  ['one', 1],
  ['killed', 1],
  ['three', 3],
] as const) {
  t.test(`${directory} opens whole, accepts new records, and can be finalized`, async (t) => {
    const dataDir = unpack(t, '718c09a', directory)
    const complaints: BrokerEvent[] = []
    await using cluster = await startCluster({
      nodes,
      dataDir,
      onEvent: (event) => void (event.level === 'error' && complaints.push(event)),
    })
    await using client = new Client({ bootstrap: cluster.bootstrap.join(',') })
    const admin = client.admin()

    const topics = await admin.listTopics()
    t.strictSame(topics.map(({ name, partitions }) => [name, partitions.length]).sort(), [
      ['orders', 2],
      ['trimmed', 1],
    ])
    const configs = await admin.describeConfigs({ type: 'topic', name: 'orders' }, [
      'retention.ms',
      'segment.bytes',
    ])
    t.strictSame(configs.map(({ name, value }) => [name, value]).sort(), [
      ['retention.ms', '-1'],
      ['segment.bytes', '4096'],
    ])

    for (const partition of [0, 1]) {
      const records: string[] = []
      const consumer = client.consumer({
        assignments: [{ topic: 'orders', partition }],
        from: 'beginning',
        stopAtEnd: true,
      })
      for await (const { key, value, headers, timestamp } of consumer) {
        const codec = headers.find((header) => header.key === 'codec')?.value
        records.push(`${key} ${codec} ${timestamp} ${value}`)
      }
      t.strictSame(records, expected(partition))
    }

    const trimmed = { topic: 'trimmed', partition: 0 }
    const [first] = await admin.listOffsets([{ ...trimmed, at: 'beginning' }])
    const [end] = await admin.listOffsets([{ ...trimmed, at: 'end' }])
    t.match([first?.offset, end?.offset], whole([4, 10]))

    const committed = await admin.committedOffsets('billing')
    t.equal(
      committed.reduce((sum, { offset }) => sum + offset, 0),
      99,
      'the hundredth record was not yet processed',
    )

    await using producer = client.producer()
    t.match(await producer.send({ ...trimmed, value: 'new' }), { offset: 10 })
    t.equal(await levelOf(client), baseLevel)
    await admin.updateFeatures({ 'lograft.version': newestLevel })
    await admin.alterConfigs({ type: 'topic', name: 'orders' }, { 'cleanup.policy': 'compact' })
    t.strictSame(complaints, [])
  })
}

t.test('groups of both newer types work on the old coordinator log, also after a restart', async (t) => {
  const dataDir = unpack(t, '718c09a', 'one')
  for (const value of numbers(2)) {
    await using running = await start(dataDir, 1)
    const { client } = running
    if (value === '0') await client.admin().createTopics([{ name: 'jobs', partitions: 1 }])
    await client.producer().send({ topic: 'jobs', value })
    const subscription = { topics: ['jobs'], from: 'beginning' } as const
    const delivered: string[] = []
    const consumer = client.consumer({
      ...subscription,
      groupId: 'readers',
      groupProtocol: 'consumer',
      stopAtEnd: true,
    })
    for await (const record of consumer) delivered.push(`${record.value}`)
    const worker = client.shareConsumer({ ...subscription, groupId: 'workers', discardFailed: true })
    const working = worker.run((record) => void delivered.push(`${record.value}`))
    await until('the job is delivered', () => delivered.length >= 2)
    await worker.close()
    await working
    t.strictSame(delivered, [value, value])
    t.equal((await client.admin().committedOffsets('billing')).length, 2)
    t.equal(
      await configOf(client, 'orders', 'lograft.retention.prompt'),
      'false',
      'an old topic keeps its default',
    )
    t.equal(await configOf(client, 'jobs', 'lograft.retention.prompt'), 'true')
    t.strictSame(running.errors, [])
  }
})

/** /metrics, as Prometheus reads it. */
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { startHttp } from '../fixture.ts'

t.test('requests, topics and groups are counted', async (t) => {
  const { request, client } = await startHttp(t)
  await client.admin().createTopics([{ name: 'orders', partitions: 1 }])
  await client.producer().sendAll(['a', 'b', 'c'].map((value) => ({ topic: 'orders', value })))
  const consumer = client.consumer({ topics: ['orders'], groupId: 'billing "1"\n', from: 'beginning' })
  for await (const { offset } of consumer) if (offset === 1) break
  await consumer.close()

  const { status, headers, body } = await request('GET', '/metrics')
  t.equal(status, 200)
  t.match(headers.get('content-type'), /^text\/plain; version=0\.0\.4/)
  const text = String(body)
  const value = (sample: string): number =>
    Number(
      text
        .split('\n')
        .find((line) => line.startsWith(`${sample} `))
        ?.split(' ')
        .at(-1),
    )
  t.equal(value('lograft_records_committed_total{topic="orders"}'), 3)
  t.equal(value('lograft_partitions_led{topic="orders"}'), 1)
  t.equal(value('lograft_group_lag_records{group="billing \\"1\\"\\n",topic="orders"}'), 2)
  t.ok(value('lograft_request_duration_seconds_count{api="Produce"}') >= 1)
  t.equal(
    value('lograft_request_duration_seconds_bucket{api="Produce",le="+Inf"}'),
    value('lograft_request_duration_seconds_count{api="Produce"}'),
  )
  t.ok(value('lograft_disk_sync_duration_seconds_count') >= 1, 'acks=all waits for a sync')
  t.ok(value('process_resident_memory_bytes') > 1e6)
})

t.test('a partition without a leader does not hold up the others', async (t) => {
  const cluster = await startCluster({ nodes: 3, http: true })
  t.teardown(() => cluster.stop())
  const client = new Client({ bootstrap: cluster.bootstrap })
  t.teardown(() => client.close())
  const admin = client.admin()
  await admin.createTopics([{ name: 'orders', partitions: 3, replicationFactor: 1 }])
  const partitions = [0, 1, 2].map((partition) => ({ topic: 'orders', partition }))
  await client.producer().sendAll(partitions.map((one) => ({ ...one, value: 'a' })))
  const consumer = client.consumer({
    topics: ['orders'],
    groupId: 'billing',
    from: 'beginning',
    stopAtEnd: true,
  })
  for await (const _ of consumer);
  await consumer.close()
  const lost = cluster.brokers[2]
  await lost?.stop()
  while ((await admin.describeTopics(['orders']))[0]?.partitions.every(({ leader }) => leader >= 0))
    await setTimeout(100)

  const signal = AbortSignal.timeout(20_000)
  const texts = cluster.brokers.slice(0, 2).map(async ({ http }) => {
    const response = await fetch(`${http}/metrics`, { signal })
    return response.text()
  })
  t.match((await Promise.all(texts)).join(''), /lograft_group_lag_records{group="billing",topic="orders"} 0/)
  const group = await fetch(`${cluster.brokers[0]?.http}/api/groups/billing`, { signal })
  const { partitions: offsets } = (await group.json()) as { partitions: { lag: number }[] }
  t.strictSame(offsets.map(({ lag }) => lag).sort(), [-1, 0, 0])
  const retention = await fetch(`${cluster.brokers[0]?.http}/api/topics/orders/retention`, { signal })
  t.equal(((await retention.json()) as unknown[]).length, 2)
})

t.test('the write-ahead log counts its syncs and bytes', async (t) => {
  const cluster = await startCluster({ dataDir: t.testdir(), http: true, topics: ['orders'] })
  const client = new Client({ bootstrap: cluster.bootstrap })
  try {
    const producer = client.producer()
    // The first write is synced in its new segment.
    for (const value of ['a', 'b', 'c']) await producer.send({ topic: 'orders', value })
    const text = await (await fetch(`${cluster.brokers[0]?.http}/metrics`)).text()
    t.strictSame(text.match(/^lograft_wal_.*/gm), [
      'lograft_wal_commits_total 2',
      'lograft_wal_written_bytes_total 8192',
      'lograft_wal_fallbacks_total 0',
    ])
  } finally {
    await client.close()
    await cluster.stop()
  }
})

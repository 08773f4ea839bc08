// @needs debian kafka
// @slow runs kcat and a JVM
// @release
/** HTTP, the test kit, librdkafka and Java read uploaded records, and notice a lost object. */
import t, { type Test } from 'tap'
import { settingsOf } from '../../client/base/settings.ts'
import { Cluster } from '../../client/connection/cluster.ts'
import { ListOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { getPage, records, startTail, valuesOf as valuesIn } from '../http/records/fixture.ts'
import { kafkaJars } from '../support/java.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { clientFor, clusterFor, valuesOf } from '../testkit/embedded/fixture.ts'
import { attempt, missing } from '../wire/clients.ts'

/** Record n has the timestamp n, and is in partition n modulo `partitions`. Each partition has 24, most of them remote. */
async function start(t: Test, partitions: number) {
  const cluster = await clusterFor(t, {
    tieredStorage: true,
    http: true,
    settings: { 'log.segment.bytes': 1024 },
  })
  const client = clientFor(t, cluster)
  const configs = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1', 'retention.ms': '-1' }
  await client.admin().createTopics([{ name: 'orders', partitions, configs }])
  const values = Array.from({ length: 24 * partitions }, (_, n) => `${n}`.padEnd(200, '.'))
  const producer = client.producer()
  for (const [n, value] of values.entries())
    await producer.send({ topic: 'orders', partition: n % partitions, value, timestamp: n })
  const kafka = new Cluster(settingsOf({ bootstrap: cluster.bootstrap }))
  t.teardown(() => kafka.close())
  const connection = await kafka.brokers.anyConnection()
  const localStarts = Array.from({ length: partitions }, (_, partitionIndex) => ({
    partitionIndex,
    timestamp: -4,
  }))
  await until('the records are evicted', async () => {
    const request = { replicaId: -1, topics: [{ name: 'orders', partitions: localStarts }] }
    const { topics } = await connection.request(ListOffsets, request, 30_000)
    return topics[0]?.partitions.every(({ offset }) => offset >= 21) === true
  })
  return { cluster, values, url: String(cluster.brokers[0]?.http), bootstrap: String(cluster.bootstrap) }
}

t.test('pages in both orders, searches, tails and the test kit cross the boundary', async (t) => {
  const { cluster, values, url } = await start(t, 2)
  cluster.faults.delayStore({ operation: 'get', ms: 5 })
  for (const [order, wanted] of [
    ['newest', values.toReversed()],
    ['oldest', values],
  ] as const) {
    const seen: unknown[] = []
    for (let cursor = '', more = true; more;) {
      const page = await getPage(url, `order=${order}&limit=10${cursor}`)
      seen.push(...valuesIn(page.records))
      ;[cursor, more] = [`&cursor=${page.next}`, page.more]
    }
    t.strictSame(seen, wanted, order)
  }
  t.strictSame(valuesIn((await getPage(url, 'since=7&limit=2')).records), values.slice(7, 9))
  t.strictSame(valuesIn((await getPage(url, 'search=13.')).records), [values[13]])
  const tail = await startTail(url, 'partition=1&from=0')
  for (let n = 1; n < values.length; n += 2) t.equal((await tail.next()).data.value, values[n])
  await tail.close()
  t.strictSame((await valuesOf(cluster, 'orders')).toSorted(), values.toSorted())
})

t.test('a lost object is an error for HTTP and the test kit, and is counted', async (t) => {
  const { cluster, url } = await start(t, 1)
  cluster.faults.failStore({ error: 'missing' })
  const response = await fetch(`${url}${records}/page`)
  t.match(
    [response.status, await response.json()],
    whole([500, { code: 'CORRUPT_MESSAGE', detail: /missing or damaged/ }]),
  )
  await t.rejects(valuesOf(cluster, 'orders'), { message: /missing or damaged/ })
  t.match(await (await fetch(`${url}/metrics`)).text(), /^lograft_remote_damaged_reads_total [1-9]/m)
})

const consumers = [
  {
    name: 'librdkafka',
    skip: missing('kcat'),
    error: /Invalid message/,
    consume: (bootstrap: string, partition: string) =>
      attempt('kcat', ['-b', bootstrap, '-C', '-t', 'orders', '-p', partition, '-o', 'beginning', '-e']),
  },
  {
    name: 'Java',
    skip: kafkaJars.skip,
    error: /Encountered corrupt message when fetching offset 0/,
    consume: (bootstrap: string, partition: string) =>
      kafkaJars.run('org.apache.kafka.tools.consumer.ConsoleConsumer', [
        ...['--bootstrap-server', bootstrap, '--topic', 'orders', '--partition', partition],
        ...['--offset', 'earliest', '--max-messages', '24'],
      ]),
  },
]

for (const { name, skip, error, consume } of consumers) {
  t.test(
    `${name} reports a lost object without skipping it, and waits out an outage`,
    { skip },
    async (t) => {
      const { cluster, values, bootstrap } = await start(t, 2)
      const loss = cluster.faults.failStore({ error: 'missing' })
      const failed = await consume(bootstrap, '0')
      t.equal(String(failed.stdout), '')
      t.match(failed.stderr, error)
      loss.undo()
      const outage = cluster.faults.failStore({ operation: 'get', times: 6 })
      const odd = values.filter((_, n) => n % 2 === 1)
      t.equal(String((await consume(bootstrap, '1')).stdout), `${odd.join('\n')}\n`)
      t.equal(outage.fired, 6)
    },
  )
}

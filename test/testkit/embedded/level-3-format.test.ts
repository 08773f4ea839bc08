// @slow
/** Data directories and a backup of 82d36b2c open whole. */

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { baseLevel } from '../../../src/machines/cluster/features.ts'
import { type BrokerEvent, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { untilEvicted } from '../../remote/until-evicted.ts'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { lograft } from '../../tools/cli/executable.ts'
import { configOf, levelOf, numbers, start, values, withStore } from './stored-data.ts'

const settings = {
  // The fixture ages, and nothing in it may expire.
  'offsets.retention.minutes': 2 ** 31 - 1,
  'transactional.id.expiration.ms': 2 ** 31 - 1,
  listeners: 'PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-256,SCRAM-SHA-512',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  'lograft.http.allow.anonymous': true,
}
const committed = numbers(30).filter((n) => Number(n) % 3 !== 2)

async function checkRecords(t: Test, client: Client): Promise<void> {
  for (const partition of [0, 1, 2]) t.strictSame(await values(client, 'recent', partition), numbers(20))
  t.strictSame(await values(client, 'jobs'), numbers(10))
  // The new producer aborts the transaction that its predecessor has left open.
  await using producer = client.producer({ transactionalId: 'unfinished' })
  await producer.transaction(
    (transaction) => void transaction.send({ topic: 'ledger', partition: 0, value: 'new' }),
  )
  await until('the transaction is visible', async () => (await values(client, 'ledger')).includes('new'))
  t.strictSame(await values(client, 'ledger', 0), [...committed, 'new'])
  t.strictSame(await values(client, 'ledger', 1), committed)
}

async function checkGroups(t: Test, client: Client): Promise<void> {
  const admin = client.admin()
  t.match(await admin.committedOffsets('audit'), whole([{ offset: 60 }, { offset: 60 }]))
  const delivered: string[] = []
  await using worker = client.shareConsumer({ groupId: 'workers', discardFailed: true, topics: ['jobs'] })
  void worker.run(({ value }) => void delivered.push(`${value}`))
  await until('the last job is delivered', () => delivered.includes('9'))
  t.strictSame(delivered.sort(), numbers(10).slice(5), 'finished jobs are not delivered again')
}

async function checkSecurity(t: Test, client: Client, bootstrap: string): Promise<void> {
  const admin = client.admin()
  t.match(await admin.describeAcls(), { length: 2 })
  t.match(await admin.describeUserScramCredentials(), whole([{ user: 'alice' }, { user: 'bob' }]))
  t.match(JSON.stringify(await admin.describeClientQuotas({ user: 'alice' })), /"consumer_byte_rate":1000000/)
  const sasl = { mechanism: 'SCRAM-SHA-256', username: 'alice', password: 'alice-secret' } as const
  await using alice = new Client({ bootstrap, sasl })
  t.strictSame(await values(alice, 'ledger', 1), committed)
  await t.rejects(values(alice, 'jobs'), { code: 'TOPIC_AUTHORIZATION_FAILED' })
}

/** Resolves with the events of the brokers. */
async function checkWhole(t: Test, dataDir: string, nodes: number, level?: number): Promise<BrokerEvent[]> {
  const events: BrokerEvent[] = []
  await using cluster = await startCluster({
    nodes,
    dataDir,
    settings,
    http: true,
    onEvent: (event) => events.push(event),
  })
  await using client = new Client({ bootstrap: cluster.bootstrap.join(',') })
  const [broker] = cluster.brokers
  await checkRecords(t, client)
  await checkGroups(t, client)
  await checkSecurity(t, client, broker!.listeners[1]!.bootstrap)
  const latest = await fetch(`${broker?.http}/subjects/:.shop:ledger-value/versions/latest`)
  t.match(await latest.json(), { id: 1, schema: '"long"', metadata: { properties: { team: 'depot' } } })
  if (level !== undefined) {
    t.equal(await levelOf(client), level)
    t.equal(await configOf(client, 'ledger', 'lograft.retention.prompt'), 'false')
    t.match(await client.admin().describeGroup('audit'), { type: 'consumer' })
  }
  t.strictSame(
    events.filter(({ level }) => level === 'error'),
    [],
  )
  return events
}

t.test('a broker that lost its power replays its write-ahead log', async (t) => {
  const events = await checkWhole(t, unpack(t, '82d36b2c', 'killed'), 1, baseLevel)
  t.ok(events.filter(({ event }) => event === 'log.replayed').length >= 3)
})

t.test('a cluster that stopped after a reassignment', async (t) => {
  await checkWhole(t, unpack(t, '82d36b2c', 'three'), 3, baseLevel)
})

t.test('a backup is verified and restored', async (t) => {
  const [backup, dataDir] = [unpack(t, '82d36b2c', 'backup'), newDirectory(t)]
  t.match(await lograft(['backup', 'verify', backup]), { code: 0 })
  t.match(await lograft(['backup', 'restore', backup, '--data-dir', join(dataDir, 'node-1')]), { code: 0 })
  await checkWhole(t, dataDir, 1)
})

t.test('a topic of that release can be tiered', async (t) => {
  const intervals = { 'log.retention.check.interval.ms': 50, 'remote.log.manager.task.interval.ms': 50 }
  const store = withStore(pathToFileURL(newDirectory(t)).href)
  await using running = await start(unpack(t, '82d36b2c', 'three'), 3, {
    ...settings,
    ...intervals,
    ...store,
  })
  const tiered = { 'remote.storage.enable': true, 'local.retention.bytes': 1 }
  await running.client.admin().alterConfigs({ type: 'topic', name: 'ledger' }, tiered)
  await untilEvicted(running.cluster.bootstrap.join(), 'ledger', 1)
  t.strictSame(await values(running.client, 'ledger'), committed)
  t.strictSame(running.errors, [])
})

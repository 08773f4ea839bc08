// @slow
/** Snapshot consumers whose holds the brokers refuse. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'
import { simulated } from '../simulated.ts'
import { valuesOf } from './carts.ts'

const topic = 'jobs'
const topics = [{ name: topic, configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' } }]
const reading = { topics: [topic], restore() {} }

t.test('a user without Write reads, unless other names would delete its records', async (t) => {
  const acls = [
    { user: 'reader', allow: ['Read'], topic },
    { user: 'reader', allow: ['Read'], group: 'g' },
  ] as const
  const cluster = await startCluster({
    topics,
    security: { users: { admin: 'a', reader: 'b' }, superUsers: ['admin'], acls },
  })
  t.teardown(() => cluster.stop())
  const warnings: string[] = []
  const warn = (_: object, message: string): void => void warnings.push(message)
  const logger = { debug() {}, info() {}, warn, error: warn }
  await using admin = new Client(cluster.clientConfig('lograft'))
  await using reader = new Client({ ...cluster.clientConfig('lograft', { user: 'reader' }), logger })
  await admin.producer().sendAll(['a', 'b'].map((value) => ({ topic, value })))
  const read = async (name: string, allowUnheld = false) =>
    valuesOf(await reader.snapshots.consumer({ ...reading, name, allowUnheld, stopAtEnd: true }))

  t.strictSame(await read('report'), ['a', 'b'])
  t.match(warnings.splice(0), whole([/report\/1 does not hold the log of jobs-0/]))
  await (await admin.snapshots.consumer({ ...reading, name: 'billing' })).close()
  t.strictSame([await read('billing'), warnings], [['a', 'b'], []], 'a writer holds that name')
  const denied = { code: 'TOPIC_AUTHORIZATION_FAILED' }
  await t.rejects(read('report'), { ...denied, message: /other names would delete/ })
  t.strictSame(await read('report', true), ['a', 'b'])

  const states = { groupId: 'g', name: 'billing', initial: () => ({}), restore: () => ({}), save: () => '' }
  const group = await reader.snapshots.consumer({ topics: [topic], ...states })
  await t.rejects(
    group.run(() => void t.fail('a group that cannot save has got a record')),
    denied,
  )

  await admin.snapshots.save({ topic, partition: 0, name: 'billing', offset: 1, content: '' })
  await t.rejects(read('report', true), { name: 'NoOffset' })
})

for (const [cause, code] of [
  ['a full disk', 'KAFKA_STORAGE_ERROR'],
  ['a standby', 'POLICY_VIOLATION'],
] as const)
  t.test(`a hold that ${cause} has refused follows later`, (t) =>
    simulated({ summary: false, topics }, async ({ client, cluster, send, sleep, logged }) => {
      await send(3)
      const fault = cluster.faults.failRequests({ api: 'AlterSnapshots', error: code })
      const open = (name: string) => client.snapshots.consumer({ ...reading, name })
      await using consumer = await open('waiting')
      await (await open('closed')).close()
      t.match(logged, whole([/waiting.1 does not hold the log/, /closed.1 does not hold the log/]))
      await fault.undo()
      await sleep('1m')
      t.match(await client.snapshots.series(topic), whole([{ name: 'waiting' }]))
      await client.snapshots.save({ topic, partition: 0, name: 'other', offset: 3, content: '' })
      t.match(await consumer[Symbol.asyncIterator]().next(), { value: { offset: 0 } })
    }),
  )

t.test('a new name does not read while a full disk refuses its hold and other names hold the log', (t) =>
  simulated({ summary: false, topics }, async ({ client, cluster }) => {
    const open = async (name: string) => (await client.snapshots.consumer({ ...reading, name })).close()
    await open('other')
    cluster.faults.failRequests({ api: 'AlterSnapshots', error: 'KAFKA_STORAGE_ERROR' })
    await t.resolves(open('other'))
    await t.rejects(open('new'), {
      code: 'KAFKA_STORAGE_ERROR',
      message: /other names would delete/,
      retriable: true,
    })
  }),
)

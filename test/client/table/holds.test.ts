// @slow runs simulations
/** Tables that cannot hold the log, or cannot read their topic's configs. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { warningLogger } from '../create-client.ts'
import { openStock, simulatedTests, topic } from './fixture.ts'

const test = simulatedTests(t)
const exposed = { code: 'TABLE_FAILED', message: /other names would delete/ }

t.test('a user with only Read', async (t) => {
  await using cluster = await startCluster({
    topics: [{ name: 'prices' }],
    security: {
      users: { admin: 'a', reader: 'r' },
      superUsers: ['admin'],
      acls: [topic, 'prices'].map((name) => ({ user: 'reader', allow: ['Read'], topic: name })),
    },
  })
  const { logger, warnings } = warningLogger()
  await using admin = new Client(cluster.clientConfig('lograft'))
  await using reader = new Client({ ...cluster.clientConfig('lograft', { user: 'reader' }), logger })
  const stock = await openStock(admin, { snapshot: { name: 'counts', every: 100 } })
  await stock.update('lamp', () => [2])
  const read = async (options: Parameters<typeof openStock>[1]) => {
    await using table = await openStock(reader, options)
    return table.get('lamp')
  }

  t.equal(await read({ snapshot: { name: 'counts' } }), 2, 'reads under the hold of a writer')
  const migrating = { name: 'counts', version: 2, migrate: (count: number) => count }
  t.equal(await read({ snapshot: migrating }), 2, 'or of a version that it can migrate')
  t.strictSame(warnings, [])

  await t.rejects(read({ snapshot: { name: 'report' } }), exposed)
  await t.rejects(read({ snapshot: { name: 'counts', version: 2 } }), exposed)
  await t.rejects(read({}), exposed)
  t.equal(await read({ snapshot: { name: 'report' }, allowUnheld: true }), 2)
  await openStock(admin, { snapshot: { name: 'audit', keepHistory: true } })
  t.equal(await read({}), 2, 'nothing is deleted while a name keeps the history')

  await t.rejects(reader.table('prices'), /retention.ms=\d+ would delete part of the state/)
  for (const names of [['retention.ms'], ['lograft.initial.partitions', 'segment.ms']])
    await t.rejects(reader.admin().describeConfigs({ type: 'topic', name: 'prices' }, names), {
      code: 'TOPIC_AUTHORIZATION_FAILED',
    })
})

test('a new name does not open while a full disk refuses its hold', async (t, { client, cluster }) => {
  await openStock(client, { snapshot: { name: 'counts' } })
  const fault = cluster.faults.failRequests({ api: 'AlterSnapshots', error: 'KAFKA_STORAGE_ERROR' })
  await t.resolves(openStock(client, { snapshot: { name: 'counts' } }))
  await t.rejects(openStock(client, { snapshot: { name: 'audit', keepHistory: true } }), exposed)
  await fault.undo()
  await t.resolves(openStock(client, { snapshot: { name: 'audit', keepHistory: true } }))
})

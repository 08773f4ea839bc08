// @integration runs brokers or commands in processes of their own
/** `lograft queue` */
import t from 'tap'
import { createClient } from '../../../client/create-client.ts'
import { bootstrap } from '../../../support/process-cluster.ts'
import { commandsFor, lograft } from '../executable.ts'

const address = await bootstrap(t)
const admin = createClient(t, address).admin()
const { run, json } = commandsFor(address)
const attempt = (...words: string[]) => lograft(['queue', 'create', ...words, '--bootstrap', address])

t.test('a queue is created, and changed by the flags of a second command', async (t) => {
  t.equal(
    (await run('queue', 'create', 'mails', '--attempts', '3')).stdout,
    'queue mails created: 1 partition, replication factor 1, dead letters in dlq.mails\n',
  )
  t.strictSame(
    await json('queue', 'create', 'mails', '--partitions', '2', '--backoff', '1m', '--max-size', '1GiB'),
    [{ queue: 'mails', partitions: 2, replicationFactor: 1, deadLetterTopic: 'dlq.mails', created: false }],
  )
  const configs = [
    ...(await admin.describeConfigs({ type: 'group', name: 'mails' })),
    ...(await admin.describeConfigs({ type: 'topic', name: 'mails' })),
  ]
  t.has(Object.fromEntries(configs.map(({ name, value }) => [name, value])), {
    'share.delivery.count.limit': '3',
    'lograft.share.backoff.ms': '60000',
    'retention.bytes': '1073741824',
    'lograft.queue': 'true',
  })
})

t.test('mistakes are named', async (t) => {
  await admin.createTopics([{ name: 'orders' }])
  t.match(await attempt('orders'), { code: 1, stderr: /is not a queue.*lograft\.queue=true/ })
  t.match(await attempt('jobs', '--backoff', '5'), { code: 2, stderr: /with a unit/ })
})

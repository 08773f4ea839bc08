// @slow runs brokers or commands in processes of their own
/** `lograft queue` */
import t from 'tap'
import { createClient } from '../../../client/create-client.ts'
import { bootstrap } from '../../../support/process-cluster.ts'
import { whole } from '../../../support/whole.ts'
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

t.test('a queue is listed, described and deleted as a whole', async (t) => {
  await createClient(t, address).producer().send({ topic: 'mails', value: 'ada@example.com' })
  t.match(
    (await run('queue', 'ls')).stdout,
    /^QUEUE +PARTITIONS +WORKERS +READY +DELAYED +ACTIVE +FAILED\nmails +2 +0 +1 +0 +0 +0\n$/,
  )
  t.match(
    (await run('queue', 'describe', 'mails')).stdout,
    /attempts +3\n +backoff +1 min\n.*dlq\.mails.*READY.*\n +1 /s,
  )
  t.match(
    await json('queue', 'describe', 'mails'),
    whole([{ queue: 'mails', attempts: 3, jobs: { ready: 1 } }]),
  )
  t.match(await lograft(['group', 'delete', 'mails', '--bootstrap', address]), {
    code: 1,
    stderr: /'mails' is a queue.*run again/,
  })
  await run('group', 'reset-offsets', 'mails', '--topic', 'mails', '--to', 'end')
  t.match(await json('queue', 'describe', 'mails'), whole([{ jobs: { ready: 0 } }]))
  t.match(await lograft(['queue', 'delete', 'orders', 'mails', '--bootstrap', address]), {
    code: 1,
    stdout: 'queue mails deleted\n',
    stderr: /queue orders: the topic of that name is not a queue/,
  })
  t.strictSame(
    (await admin.listTopics()).map(({ name }) => name),
    ['orders'],
  )
  t.equal((await run('queue', 'list')).stdout, 'no queues\n')
})

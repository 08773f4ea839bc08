// @slow runs brokers or commands in processes of their own
/** `lograft transaction`, against this build, or the Kafka cluster that LOGRAFT_TEST_BOOTSTRAP names. */
import { randomUUID } from 'node:crypto'
import t from 'tap'
import { ProducerFenced } from '../../../../client/base/errors.ts'
import { createClient } from '../../../client/create-client.ts'
import { bootstrap } from '../../../support/process-cluster.ts'
import { commandsFor, lograft } from '../executable.ts'

const address = await bootstrap(t)
const client = createClient(t, address)
const { run, json } = commandsFor(address)

t.test('a name that a client has chosen does not control the terminal', async (t) => {
  const id = `id-${randomUUID()}`
  await client.producer({ transactionalId: `${id}\u001b[2J\n` }).initTransactions()
  t.match((await run('transaction', 'list')).stdout, `${id}\\x1b[2J\\x0a `)
})

t.test('an open transaction is listed, described and aborted', async (t) => {
  const [topic, id] = [`topic-${randomUUID()}`, `id-${randomUUID()}`]
  await run('topic', 'create', topic, '--partitions', '2')
  const transaction = client.producer({ transactionalId: id }).transaction()
  await Promise.all([0, 1].map((partition) => transaction.send({ topic, partition, value: 'a' })))
  t.match(
    (await json('transaction', 'list')).find(({ transactionalId }) => transactionalId === id),
    { state: 'Ongoing', producerId: Number, coordinator: Number },
  )
  t.match((await run('transaction', 'list')).stdout, new RegExp(`${id} +\\d+ +\\d+ +Ongoing\\n`))
  const [described] = await json('transaction', 'describe', id)
  t.match(described, { transactionalId: id, state: 'Ongoing', startedMs: Number, timeoutMs: 60_000 })
  t.strictSame(described?.partitions, [
    { topic, partition: 0 },
    { topic, partition: 1 },
  ])
  t.match((await run('transaction', 'describe', id)).stdout, /Ongoing since 20.*\n.*\n {2}2 partitions/)
  t.match((await run('transaction', 'find-hanging', '--topic', topic, '--older-than', '0')).stdout, /^no /)
  t.strictSame(await json('transaction', 'abort', id), [{ transactionalId: id, fenced: true }])
  await t.rejects(transaction.commit(), ProducerFenced)
  t.equal((await run('consume', topic, '--exit-at-end')).stdout, '')
  t.equal((await run('consume', topic, '--exit-at-end', '--isolation', 'read_uncommitted')).stdout, 'a\na\n')
  const unknown = await lograft(['transaction', 'abort', 'no such id', '--bootstrap', address])
  t.match(unknown, { code: 1, stderr: /TRANSACTIONAL_ID_NOT_FOUND/ })
})

// @slow simulates minutes of fetches
/** A consumer with `stopAtEnd` waits for the transactions that were open at its start, and fails after a minute. */
import t, { type Test } from 'tap'
import type { ConsumerOptions } from '../../../client/client.ts'
import { type Stage, simulated } from '../simulated.ts'

const notice = 'consumer: waiting up to 60 s for an open transaction in jobs-0 at offset 1'
const overdue = { code: 'OPEN_TRANSACTION', message: /still open after 60 s in jobs-0 at offset 1\b/ }

/** Partition 0 has 'before', 'open' in an open transaction, and 'behind'. Partition 1 has 'other'. */
async function prepare({ client }: Stage) {
  const producer = client.producer()
  const put = (value: string, partition = 0) => producer.send({ topic: 'jobs', partition, value })
  async function begin(value: string) {
    const transaction = client
      .producer({ transactionalId: value, transactionTimeoutMs: 900_000 })
      .transaction()
    await transaction.send({ topic: 'jobs', partition: 0, value })
    return transaction
  }
  await put('before')
  const open = await begin('open')
  await Promise.all([put('behind'), put('other', 1)])
  const consumerOf = (options: ConsumerOptions = {}) =>
    client.consumer({ topics: ['jobs'], from: 'beginning', stopAtEnd: true, ...options })
  async function read(options: ConsumerOptions = {}, seen: string[] = []): Promise<string[]> {
    await using consumer = consumerOf(options)
    for await (const { value } of consumer) seen.push(`${value}`)
    return seen.sort()
  }
  return { open, begin, put, consumerOf, read }
}

const test = (
  title: string,
  scenario: (t: Test, stage: Stage & Awaited<ReturnType<typeof prepare>>) => Promise<void>,
  nodes = 1,
) =>
  t.test(title, (t) =>
    simulated({ nodes, topics: [{ name: 'jobs', partitions: 2 }], summary: false }, async (stage) =>
      scenario(t, { ...stage, ...(await prepare(stage)) }),
    ),
  )

for (const outcome of ['commit', 'abort'] as const) {
  test(`it waits for the ${outcome}, and not for a later transaction`, async (t, stage) => {
    const { open, begin, put, read, sleep, logged } = stage
    const reading = read()
    await sleep('50s')
    t.same(logged, [notice])
    await begin('later')
    await put('late')
    await open[outcome]()
    t.same(await reading, ['before', 'behind', ...(outcome === 'commit' ? ['open'] : []), 'other'])
  })
}

test('it fails after a minute and names the partition, and the next loop continues', async (t, stage) => {
  await using consumer = stage.consumerOf()
  const seen: string[] = []
  const loop = async (): Promise<void> => {
    for await (const { value } of consumer) seen.push(`${value}`)
  }
  const startMs = Date.now()
  await t.rejects(loop(), overdue)
  t.equal(Math.floor((Date.now() - startMs) / 5_000), 12)
  t.same(seen.splice(0).sort(), ['before', 'other'])
  const again = loop()
  await stage.sleep('30s')
  await stage.open.commit()
  await again
  t.same(seen, ['open', 'behind'])
})

for (const groupProtocol of ['classic', 'consumer'] as const) {
  test(`run fails too, and its ${groupProtocol} group continues later`, async (t, {
    consumerOf,
    read,
    open,
  }) => {
    const options = { groupId: 'g', groupProtocol }
    await t.rejects(
      consumerOf(options).run(() => {}),
      overdue,
    )
    await open.commit()
    t.same(await read(options), ['behind', 'open'])
  })
}

test('it does not fail while it has other records to deliver', async (t, {
  consumerOf,
  put,
  open,
  sleep,
}) => {
  for (let i = 0; i < 3; i++) await put('slow', 1)
  await using consumer = consumerOf()
  const seen: string[] = []
  for await (const { value } of consumer) {
    seen.push(`${value}`)
    if (`${value}` !== 'slow') continue
    await sleep('40s')
    if (seen.filter((one) => one === 'slow').length === 2) await open.commit()
  }
  t.equal(seen.length, 7)
})

test('read_uncommitted, and a start at the end, do not wait', async (t, { read, logged, client }) => {
  t.same(await read({ isolation: 'read_uncommitted' }), ['before', 'behind', 'open', 'other'])
  const assignments = [{ topic: 'jobs', partition: 0, from: 3 }]
  for await (const _ of client.consumer({ assignments, stopAtEnd: true })) t.fail('a record')
  t.same(logged, [])
})

for (const group of [{}, { groupId: 'g' }]) {
  test(`a start at a time behind the transaction reads nothing older: ${JSON.stringify(group)}`, async (t, stage) => {
    const { read, put, open, sleep } = stage
    await sleep('1s')
    const options = { ...group, from: { timestamp: Date.now() } }
    t.same(await read(options), [])
    await put('new')
    const reading = read(options)
    await sleep('10s')
    await open.commit()
    t.same(await reading, ['new'])
  })
}

test(
  'the wait outlasts a failover',
  async (t, { read, open, client, cluster, sleep }) => {
    const reading = read()
    await sleep('5s')
    const [described] = await client.admin().describeTopics(['jobs'])
    await cluster.brokers.find(({ nodeId }) => nodeId === described?.partitions[0]?.leader)?.kill()
    await sleep('20s')
    await open.commit()
    t.same(await reading, ['before', 'behind', 'open', 'other'])
  },
  3,
)

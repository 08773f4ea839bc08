// @slow
/** Added partitions never make a key of a group start again from zero. */
import t from 'tap'
import { partitionOfKey } from '../../../client/client.ts'
import { adder, charge, each, join, sum, type Totals, topic, withUsage } from './totals.ts'

const grown = { code: 'INVALID_PARTITIONS', message: /from 3 to 4.*partitionOfKey\(key, 3\).*keyed: false/ }
const misplaced = { code: 'INVALID_PARTITIONS', message: /belongs in partition \d.*skip/ }
const partitionOf = (key: Buffer) => partitionOfKey(key, 3)

t.test('a stopped group fails at its start, and continues with the rule that the error names', (t) =>
  withUsage('0', async ({ client }) => {
    await charge(client, 10)
    await sum(client)
    await client.admin().createPartitions(topic, 4)
    await t.rejects(join(client), grown)
    await t.rejects(join(client, { groupId: 'new' }), grown)
    await charge(client, 1, partitionOf)
    t.strictSame(await sum(client, { partitionOf }), each(11))
    await client.admin().createPartitions(topic, 5)
    await charge(client, 1, partitionOf)
    t.strictSame(
      await sum(client, { partitionOf: partitionOfKey }),
      each(12),
      'the rule gets the first number',
    )
  }),
)

for (const groupProtocol of ['classic', 'consumer'] as const)
  t.test(`${groupProtocol}: running members fail before they deliver a key that has moved`, (t) =>
    withUsage('0', async ({ client, connect, until, sleep }) => {
      const seen: Totals = {}
      const members = [
        await join(connect('a'), { groupProtocol }),
        await join(connect('b'), { groupProtocol }),
      ]
      const failures = members.map((member) => t.rejects(member.run(adder(seen)), grown))
      await until(() => members.every(({ assignment }) => assignment.length > 0))
      await charge(client, 10)
      await sleep('2m')
      await client.admin().createPartitions(topic, 4)
      await charge(client, 1)
      await Promise.all(failures)
      t.strictSame(seen, each(10))

      await t.rejects(sum(client, { groupProtocol, partitionOf }), misplaced)
      const mover = client.consumer({ topics: [topic], groupId: 'move', autoCommit: false, stopAtEnd: true })
      await client.producer({ transactionalId: 'move' }).transform(mover, ({ records }, transaction) => {
        for (const { key, value, partition } of records)
          if (key !== null && partitionOf(key) !== partition)
            void transaction.send({ topic, key, value, partition: partitionOf(key) })
      })
      await sum(client, { groupProtocol, partitionOf, skip: () => true })
      await charge(client, 100, partitionOf)
      t.strictSame(
        await sum(client, { groupProtocol, partitionOf }),
        each(111),
        'each record has counted once',
      )
    }),
  )

t.test('a consumer without traffic fails too, and saves nothing afterwards', (t) =>
  withUsage('0', async ({ client, connect, until }) => {
    const seen: Totals = {}
    const consumer = await join(connect('idle', { metadataMaxAgeMs: 5000 }), { saveIntervalMs: 3_600_000 })
    const failure = t.rejects(consumer.run(adder(seen)), grown)
    await charge(client, 10)
    await until(() => Object.keys(seen).length === 8)
    await client.admin().createPartitions(topic, 4)
    await failure
    t.strictSame(await client.snapshots.list(topic, { name: 'totals' }), [])
  }),
)

t.test('a loop without a group meets the same error again, and passes no record', (t) =>
  withUsage('0', async ({ client }) => {
    const states = { topics: [topic], initial: () => ({}), restore: () => ({}) }
    await using unaware = await client.snapshots.consumer(states)
    await client.admin().createPartitions(topic, 4)
    const records = ['ada', 'bob'].map((key) => ({ topic, key, value: '1', partition: 3 }))
    await using producer = client.producer()
    await producer.refreshTopic(topic)
    await producer.sendAll(records)
    await using strict = await client.snapshots.consumer({ ...states, partitionOf, stopAtEnd: true })
    for (let loops = 0; loops < 2; loops++) {
      await t.rejects(unaware.batches().next(), grown)
      await t.rejects(strict.batches().next(), { ...misplaced, message: /offset 0 of usage-3/ })
    }
    await using wrong = await client.snapshots.consumer({
      ...states,
      partitionOf: () => Number.NaN,
      skip: () => true,
    })
    await t.rejects(wrong.batches().next(), { code: 'INVALID_ARGUMENT', message: /partitionOf must return/ })
  }),
)

t.test('states that are not divided by key continue in the added partitions', (t) =>
  withUsage('0', async ({ client, connect, sleep }) => {
    const consumer = await join(connect('count', { metadataMaxAgeMs: 5000 }), { keyed: false })
    void consumer.run(({ state }) => {
      state.all = (state.all ?? 0) + 1
    })
    await charge(client, 1)
    await sleep('10s')
    await client.admin().createPartitions(topic, 4)
    await charge(client, 1)
    await sleep('30s')
    const counts = consumer.assignment.map((one) => consumer.stateOf(one)?.all ?? 0)
    t.strictSame([counts.length, counts.reduce((a, b) => a + b)], [4, 16])
    await consumer.close()
  }),
)

t.test('records that cannot be confirmed wait, and a failover loses none', (t) =>
  withUsage(
    '0',
    async ({ client, connect, cluster, until, sleep }) => {
      const seen: Totals = {}
      const hasAll = (total: number) => Object.values(seen).filter((one) => one === total).length === 8
      const consumer = await join(connect('member'))
      const running = consumer.run(adder(seen))
      await charge(client, 10)
      await until(() => hasAll(10))
      const fault = cluster.faults.delayRequests({ api: 'Metadata', clientId: 'member', ms: 5000 })
      await charge(client, 1)
      await sleep('2s')
      t.strictSame(seen, each(10))
      await fault.undo()
      await (await cluster.leader(topic, 0)).kill()
      await charge(client, 100)
      await until(() => hasAll(111))
      await Promise.all([consumer.close(), running])
      await charge(client, 0)
      t.strictSame(await sum(client), each(111))
    },
    3,
  ),
)

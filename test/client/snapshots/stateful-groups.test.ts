// @slow
/** A reset refuses a group that continues from snapshots, and the ways forward that it names work. */
import t from 'tap'
import { adder, charge, each, join, sum, type Totals, topic, withUsage } from './totals.ts'

const refused = (label: string) => ({
  code: 'POLICY_VIOLATION',
  message: new RegExp(`To skip a bad record.*snapshot discard usage --name ${label} `),
})
const everything = { topics: [topic], to: 'beginning' } as const

for (const [options, label] of [
  [{}, 'totals/1'],
  [{ name: 'sums', version: 2 }, 'sums/2'],
  [{ name: 'default' }, 'default'],
  [{ autoCommit: false, version: 3 }, 'totals/3'],
] as const)
  t.test(`a group with ${JSON.stringify(options)} is refused, whether or not it runs`, (t) =>
    withUsage('1d', async ({ client, sleep }) => {
      const admin = client.admin()
      await charge(client, 10)
      const consumer = await join(client, options)
      void consumer.run(adder({}))
      await sleep('20s')
      await t.rejects(admin.resetOffsets('totals', { ...everything, dryRun: true }), refused(label))
      await consumer.close()
      const before = await admin.committedOffsets('totals')
      await t.rejects(admin.resetOffsets('totals', everything), refused(label))
      t.strictSame(await admin.committedOffsets('totals'), before)
    }),
  )

t.test('plain groups, and the other topics of a group with states, can be reset', (t) =>
  withUsage('1d', async ({ client }) => {
    const admin = client.admin()
    await admin.createTopics([{ name: 'other', partitions: 1 }])
    await charge(client, 10)
    await sum(client)
    const snapshot = { name: 'table', every: 10, keepHistory: true }
    await (await client.table(topic, { initial: () => 0, evolve: (n) => n + 1, snapshot })).close()
    for (const groupId of ['plain', 'table', 'no name'])
      t.equal((await admin.resetOffsets(groupId, everything)).length, 3, groupId)
    t.equal((await admin.resetOffsets('totals', { topics: ['other'], to: 'end' })).length, 1)
    await admin.retireSnapshots({ topic, name: 'totals' })
    await admin.deleteGroups(['totals'])
    t.equal((await admin.resetOffsets('totals', everything)).length, 3, 'the id is free again')
  }),
)

t.test('a handler that leaves out a bad record continues with exact totals', (t) =>
  withUsage('0', async ({ client }) => {
    await charge(client, 10)
    await sum(client)
    for (const amount of [1, '{bad', 2]) await charge(client, amount)
    await t.rejects(sum(client), { message: /JSON/ })
    await t.rejects(client.admin().resetOffsets('totals', { to: { shiftBy: 1 } }), refused('totals/1'))
    const seen: Totals = {}
    const consumer = await join(client, { stopAtEnd: true })
    await consumer.run((record) => (String(record.value) === '{bad' ? undefined : adder(seen)(record)))
    t.strictSame(seen, each(13))
  }),
)

t.test('discarding the wrong snapshots rebuilds the state after its first records are deleted', (t) =>
  withUsage('1d', async ({ client, cluster }) => {
    const id = { name: 'totals', version: 2 }
    await charge(client, 10)
    await sum(client, id)
    const right = await client.snapshots.list(topic, id)
    await cluster.clock.advance('2d')
    for (const amount of [1, 2]) {
      await charge(client, amount)
      await sum(client, id, -1)
    }
    const [start] = await client.admin().listOffsets([{ topic, partition: 0, at: 'beginning' }])
    t.equal(start?.offset, right[0]?.offset)
    for (const one of (await client.snapshots.list(topic, id)).reverse())
      if (one.offset !== right[one.partition]?.offset) await client.admin().discardSnapshot(one)
    t.strictSame(await sum(client, id), each(13))
  }),
)

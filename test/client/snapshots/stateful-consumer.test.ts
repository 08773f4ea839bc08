// @slow
/** A group that keeps its state in snapshots, at the moments in which a wrong state could be saved. */
import { json } from 'node:stream/consumers'
import t from 'tap'
import type { Client, RestoredSnapshot } from '../../../client/client.ts'
import { json as jsonSerde } from '../../../client/client.ts'
import type { StatefulConsumerOptions } from '../../../client/snapshots/snapshots.ts'
import { type Stage, simulated } from '../simulated.ts'

interface Tally {
  count: number
}
type Options = Partial<StatefulConsumerOptions<Tally>>

const jobs = { topic: 'jobs', partition: 0 }
const tallies = {
  topics: ['jobs'] as const,
  groupId: 'totals',
  initial: (): Tally => ({ count: 0 }),
  restore: async ({ content }: RestoredSnapshot) => (await json(content)) as Tally,
  save: (state: Tally) => JSON.stringify(state),
}
const join = (client: Client, options: Options = {}) => client.snapshots.consumer({ ...tallies, ...options })
const count = ({ state }: { state: Tally }): void => void state.count++

const withJobs = (partitions: number, scenario: (stage: Stage) => Promise<void>) =>
  simulated(
    {
      summary: false,
      topics: [
        {
          name: 'jobs',
          partitions,
          configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
        },
      ],
    },
    scenario,
  )

/** The offset and the count of a partition's newest snapshot. */
async function saved(client: Client, partition = 0, name = 'totals'): Promise<[number, number] | null> {
  const snapshot = await client.snapshots.restore({ topic: 'jobs', partition, name })
  if (snapshot === null) return null
  let text = ''
  for await (const chunk of snapshot.content) text += chunk
  return [snapshot.offset, (JSON.parse(text) as Tally).count]
}

for (const groupProtocol of ['classic', 'consumer'] as const) {
  t.test(`${groupProtocol}: members hand over partitions with their states, and repeat nothing`, (t) =>
    withJobs(2, async ({ client, connect, send, until, sleep, logged }) => {
      let [handled, restores] = [0, 0]
      const start = async (id: string) => {
        const restore = (snapshot: RestoredSnapshot) => {
          restores++
          return tallies.restore(snapshot)
        }
        const consumer = await join(connect(id), { groupProtocol, restore, saveIntervalMs: 3_600_000 })
        void consumer.run(({ state }) => void [handled++, state.count++])
        return consumer
      }
      await send(10, 2)
      const first = await start('first')
      await until(() => handled === 10)
      const second = await start('second')
      await until(() => second.assignment.some((one) => second.stateOf(one) !== undefined))
      const [moved = jobs] = second.assignment
      t.strictSame([first.stateOf(moved), second.stateOf(moved), restores], [undefined, { count: 5 }, 1])
      await send(4, 2)
      await until(() => handled === 14)
      await sleep('1s')
      await Promise.all([first.close(), second.close()])
      t.strictSame([await saved(client, 0), await saved(client, 1), handled], [[7, 7], [7, 7], 14])
      t.strictSame(logged, [])
    }),
  )

  t.test(`${groupProtocol}: a handler that outlives its eviction does not count in the new state`, (t) =>
    withJobs(1, async ({ client, cluster, send, until, sleep }) => {
      const consumer = await join(client, { groupProtocol, rebalanceTimeoutMs: 2000 })
      let [isStuck, hasReturned] = [false, false]
      void consumer.run(async (record) => {
        if (record.offset === 5 && !isStuck) {
          isStuck = true
          await sleep('1m')
          hasReturned = true
        }
        record.state.count++
      })
      await send(10)
      await until(() => isStuck)
      await cluster.faults.forceRebalance({ group: 'totals', evict: true })
      await until(() => hasReturned)
      await consumer.close()
      t.strictSame(await saved(client), [10, 10])
    }),
  )

  t.test(`${groupProtocol}: a late save that deletes the records of the next owner is restored`, (t) =>
    withJobs(1, async ({ client, send, until }) => {
      await send(60)
      const consumer = await join(client, {
        groupProtocol,
        rebalance: { assigned: (partitions) => consumer.pause(partitions) },
      })
      void consumer.run(count)
      await until(() => consumer.stateOf(jobs) !== undefined)
      await client.snapshots.save({ ...jobs, name: 'totals', offset: 60, content: '{"count":60}' })
      await send(40)
      consumer.resume([jobs])
      await until(() => consumer.positions[0]?.position === 100)
      await consumer.close()
      t.strictSame(await saved(client), [100, 100])
    }),
  )
}

t.test('regular saves fall between records, however long handlers and streams take', (t) =>
  withJobs(1, async ({ client, sleep, until }) => {
    const producer = client.producer()
    await producer.sendAll(Array.from({ length: 60 }, (_, n) => ({ ...jobs, key: `${n % 3}`, value: '' })))
    const consumer = await join(client, {
      saveIntervalMs: 100,
      order: 'key',
      concurrency: 3,
      prefetchBytesMax: 4000,
      async *save(state) {
        await sleep(70)
        yield JSON.stringify(state)
      },
    })
    void consumer.run(async ({ offset, state }) => {
      state.count += 0.5
      await sleep(20 + 30 * (offset % 3))
      state.count += 0.5
    })
    const seen = new Map<number, number>()
    await until(() => consumer.stateOf(jobs) !== undefined)
    while (!seen.has(60)) {
      const snapshot = await saved(client).catch(() => null)
      if (snapshot !== null) seen.set(...snapshot)
      await sleep(20)
    }
    t.ok(seen.size > 3)
    t.strictSame([...seen.values()], [...seen.keys()])
    await consumer.close()
  }),
)

t.test('a handler that throws ends run, and only the other partitions are saved', (t) =>
  withJobs(2, async ({ client, send, sleep }) => {
    await send(10, 2)
    const consumer = await join(client, { concurrency: 2 })
    const running = consumer.run(async ({ partition, offset, state }) => {
      state.count++
      if (partition !== 0 || offset !== 3) return
      await sleep('1s')
      throw new Error('half done')
    })
    await t.rejects(running, { message: 'half done' })
    t.strictSame([await saved(client, 0), await saved(client, 1)], [null, [5, 5]])
  }),
)

t.test('a loop that is left early saves nothing, and the next one starts from the snapshot', (t) =>
  withJobs(1, async ({ client, send, sleep }) => {
    await send(10)
    const consumer = await join(client, { stopAtEnd: true, saveIntervalMs: 1000 })
    for await (const record of consumer) {
      count(record)
      if (record.offset === 4) break
    }
    await sleep('2s')
    t.strictSame([consumer.stateOf(jobs), await saved(client)], [{ count: 5 }, null])
    for await (const { records } of consumer.batches()) records.forEach(count)
    await consumer.close()
    t.strictSame([consumer.stateOf(jobs), await saved(client)], [{ count: 10 }, [10, 10]])
  }),
)

t.test('the position comes from the snapshot, whatever the group has committed', (t) =>
  withJobs(1, async ({ client, send }) => {
    await send(10)
    await client.admin().resetOffsets('totals', { topics: ['jobs'], to: 'end' })
    await (await join(client, { stopAtEnd: true })).run(count)
    t.strictSame(await saved(client), [10, 10])
  }),
)

t.test('groups keep their snapshots apart, and one that comes too late fails', (t) =>
  withJobs(1, async ({ client, send }) => {
    const runAs = async (groupId: string, step: number) =>
      (await join(client, { groupId, stopAtEnd: true })).run(({ state }) => {
        state.count += step
      })
    await runAs('doubles', 2)
    await send(10)
    await runAs('totals', 1)
    await runAs('doubles', 2)
    t.strictSame(
      [await saved(client), await saved(client, 0, 'doubles')],
      [
        [10, 10],
        [10, 20],
      ],
    )
    await t.rejects(runAs('late', 1), { name: 'NoOffset', message: /no snapshot named late.* contains them/ })
  }),
)

t.test('deleted records and a new topic of the same name are errors, never a reset', (t) =>
  withJobs(1, async ({ client, send, until }) => {
    const admin = client.admin()
    const overtaken = await join(client, { rebalance: { assigned: (all) => overtaken.pause(all) } })
    const running = overtaken.run(count)
    await until(() => overtaken.stateOf(jobs) !== undefined)
    await send(10)
    await admin.deleteRecords([{ ...jobs, before: 3 }])
    overtaken.resume([jobs])
    await t.rejects(running, { name: 'NoOffset', message: /below offset 3 were deleted/ })
    const stale = await join(client)
    await admin.deleteTopics(['jobs'])
    await admin.createTopics([
      {
        name: 'jobs',
        partitions: 1,
        configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
      },
    ])
    await t.rejects(stale.run(count), { name: 'NoOffset', message: /created again/ })
  }),
)

t.test('an error of save ends the consumer, and an outage only postpones the snapshot', (t) =>
  withJobs(1, async ({ client, cluster, send, sleep, until, logged }) => {
    await send(3)
    const save = () => Promise.reject(new Error('no JSON'))
    await t.rejects((await join(client, { save, saveIntervalMs: 100 })).run(count), { message: 'no JSON' })
    const consumer = await join(client, { saveIntervalMs: 5000 })
    void consumer.run(count)
    await until(() => consumer.stateOf(jobs)?.count === 3)
    const fault = cluster.faults.failRequests({ api: 'AlterSnapshots', error: 'NOT_LEADER_OR_FOLLOWER' })
    await sleep('10s')
    await send(2)
    await sleep('1s')
    t.strictSame(consumer.stateOf(jobs), { count: 5 }, 'it reads on while the save waits')
    await until(() => logged.some((line) => /could not save.*no success within/.test(line)))
    fault.undo()
    await sleep('20s')
    t.strictSame(await saved(client), [5, 5])
    await consumer.close()
  }),
)

t.test('typed records have the state', (t) =>
  withJobs(1, async ({ client, send }) => {
    await send(4)
    const typed = client.typed({ jobs: { value: jsonSerde<number>() } })
    const consumer = await typed.snapshots.consumer({ ...tallies, stopAtEnd: true })
    for await (const { value, state } of consumer) state.count += value
    await consumer.close()
    t.strictSame(
      [consumer.stateOf({ topic: 'jobs', partition: 0 }), await saved(client)],
      [{ count: 6 }, [4, 6]],
    )
  }),
)

t.test('what could give a wrong state is refused', (t) =>
  withJobs(2, async ({ client }) => {
    const refusals: [object, RegExp][] = [
      [{ initial: undefined }, /initial must be a function/],
      [{ save: undefined }, /save must be a function/],
      [{ restore: undefined }, /restore must be a function/],
      [{ groupId: undefined }, /need a groupId/],
      [{ groupId: 'a b' }, /needs the option name/],
      [{ saveIntervalMs: 0 }, /saveIntervalMs/],
      [{ migrate: 1 }, /migrate must be a function/],
      [{ keyed: 'no' }, /keyed/],
      [{ partitionOf: 3 }, /partitionOf must be a function/],
      [{ keyed: false, partitionOf: () => 0 }, /pass one of them/],
      [{ skip: () => true }, /skip needs partitionOf/],
      [{ from: 'end' }, /no option 'from'/],
      [{ offsetReset: 'earliest' }, /no option 'offsetReset'/],
      [{ deadLetter: { topic: 'dead' } }, /no option 'deadLetter'/],
    ]
    for (const [options, message] of refusals)
      await t.rejects(join(client, options), { code: 'INVALID_ARGUMENT', message })
    const shared = { count: 0 }
    await t.rejects((await join(client, { initial: () => shared })).run(count), { message: /a new object/ })
    await t.rejects((await join(client, { initial: () => 0 as never })).run(count), {
      message: /as an object/,
    })
    const consumer = await join(client, { autoCommit: false })
    t.throws(() => consumer.seek(), { message: /cannot seek/ })
    const transform = client.producer({ transactionalId: 'id' }).transform(consumer, () => {})
    await t.rejects(transform, { message: /cannot be part of a transaction/ })
    await consumer.close()
  }),
)

t.test('a group does not delete the records of an added partition that a stopped group still needs', (t) =>
  withJobs(1, async ({ client, send, sleep }) => {
    const tally = async (groupId: string) => {
      const consumer = await join(client, { groupId, keyed: false, stopAtEnd: true })
      await consumer.run(count)
      await sleep('10s')
      return [await saved(client, 0, groupId), await saved(client, 1, groupId)].map((one) => one?.[1])
    }
    await (await join(client, { groupId: 'stopped', stopAtEnd: true })).run(count)
    await client.admin().createPartitions('jobs', 2)
    await send(6, 2)
    t.strictSame(await tally('totals'), [3, 3])
    t.strictSame(await tally('stopped'), [3, 3])
    const [start] = await client.admin().listOffsets([{ ...jobs, partition: 1, at: 'beginning' }])
    t.equal(start?.offset, 3, 'the records go once both have saved')
  }),
)

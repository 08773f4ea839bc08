// @slow simulates minutes of virtual time
/** A member of the consumer protocol under faults. contract/consumer-protocol.ts has the ordinary cases. */
import t from 'tap'
import type { Client, ConsumerOptions, ConsumerRecord } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { collect } from '../contract/context.ts'
import { simulated } from '../simulated.ts'

const topics = [{ name: 'jobs', partitions: 4 }]

function join(client: Client, options: Partial<ConsumerOptions> = {}) {
  return client.consumer({
    topics: ['jobs'],
    groupId: 'g',
    groupProtocol: 'consumer',
    from: 'beginning',
    ...options,
  })
}

t.test('a fenced member loses its partitions, joins again, and keeps its pauses', async (t) => {
  await simulated({ topics }, async ({ cluster, client, send, until }) => {
    const events: string[] = []
    const note = (event: string) => () => void events.push(event)
    const consumer = join(client, { rebalance: { assigned: note('assigned'), lost: note('lost') } })
    const records: ConsumerRecord[] = []
    void collect(consumer, records)
    await until(() => consumer.assignment.length === 4)
    consumer.pause([{ topic: 'jobs', partition: 0 }])
    cluster.faults.forceRebalance({ group: 'g', evict: true })
    await until(() => events.length === 3)
    await send(4, 4)
    await until(() => records.length >= 3)
    t.same(events, ['assigned', 'lost', 'assigned'])
    t.same(records.map(({ partition }) => partition).sort(), [1, 2, 3])
  })
})

for (const api of ['OffsetCommit', 'TxnOffsetCommit'] as const) {
  t.test(`${api} is repeated when the member epoch has advanced meanwhile`, async (t) => {
    await simulated({ topics }, async ({ cluster, client, send }) => {
      await send(1)
      const consumer = join(client, { autoCommit: false })
      await consumer.batches().next()
      const producer = client.producer({ transactionalId: 'p' })
      const commit = () =>
        api === 'OffsetCommit'
          ? consumer.commit()
          : producer.transaction((one) => one.commitOffsets(consumer))
      // Kafka before 4.3 rejects every earlier epoch in this way.
      const error = api === 'OffsetCommit' ? 'STALE_MEMBER_EPOCH' : 'ILLEGAL_GENERATION'
      cluster.faults.failRequests({ api, error, times: 1 })
      await t.rejects(commit(), { code: error }, 'not with the same epoch')
      cluster.faults.forceRebalance({ group: 'g' })
      const stale = cluster.faults.failRequests({ api, error, times: 1 })
      await commit()
      t.equal(stale.fired, 1)
      t.match(
        await client.admin().committedOffsets('g'),
        whole([1, 0, 0, 0].map((offset, partition) => ({ partition, offset }))),
      )
    })
  })
}

t.test('no partition has two readers while members come and go and responses are lost', async (t) => {
  await simulated({ topics }, async ({ cluster, connect, send, sleep, until }) => {
    const owners = new Set<number>()
    const problems: string[] = []
    const rebalance: ConsumerOptions['rebalance'] = {
      assigned(partitions) {
        for (const { partition } of partitions) {
          if (owners.has(partition)) problems.push(`${partition} has two readers`)
          owners.add(partition)
        }
      },
      async revoked(partitions) {
        await sleep(7000)
        for (const { partition } of partitions) owners.delete(partition)
      },
      lost: () => void problems.push('a member was fenced'),
    }
    const records: ConsumerRecord[] = []
    const members = []
    for (let round = 0; round < 6; round++) {
      const member = join(connect(), { rebalance, fetchWaitMs: 5000 })
      members.push(member)
      void collect(member, records)
      cluster.faults.dropResponses({ api: 'ConsumerGroupHeartbeat', times: 2 })
      await send(8, 4)
      await sleep(6000)
      if (round % 2 === 1) await members.shift()?.close()
    }
    await until(() => records.length >= 48)
    await cluster.settled()
    t.same(problems, [])
    t.equal(records.length, 48)
  })
})

t.test(
  'offsetReset applies to a topic that is created again, although its partitions are assigned anew',
  async (t) => {
    await simulated({}, async ({ cluster, client, send, until }) => {
      const records: ConsumerRecord[] = []
      const members = (['earliest', 'none'] as const).map((offsetReset) =>
        join(client, { groupId: offsetReset, from: 'end', offsetReset }),
      )
      const loops = members.map((member) => collect(member, records).catch((error: unknown) => error))
      await cluster.settled({ groups: ['earliest', 'none'] })
      for (const member of members) member.pause(member.assignment)
      await client.admin().deleteTopics(['jobs'])
      await until(() => members.every(({ assignment }) => assignment.length === 0))
      await client.admin().createTopics([{ name: 'jobs', partitions: 1 }])
      await send(2)
      await until(() => members.every(({ assignment }) => assignment.length === 1))
      await cluster.settled({ groups: ['earliest'], timeoutMs: 10_000 })
      t.equal(records.length, 2)
      t.match(await loops[1], { code: 'NO_OFFSET' })
    })
  },
)

t.test('a member that is closing keeps its partitions until its revoked hook has finished', async (t) => {
  await simulated({ topics }, async ({ client, connect, sleep, until }) => {
    const events: string[] = []
    const revoked = () => sleep('15s').then(() => void events.push('revoked'))
    const first = join(client, { rebalance: { revoked } })
    void collect(first, [])
    await until(() => first.assignment.length === 4)
    void collect(join(connect(), { rebalance: { assigned: () => void events.push('assigned') } }), [])
    await first.close()
    await until(() => events.length >= 2)
    t.same(events, ['revoked', 'assigned'])
  })
})

// @slow
/** `from: 'end'` applies to a group's first start in each topic, however its members race, crash and change. */
import t from 'tap'
import type { ConsumerOptions, TopicPartition } from '../../../client/client.ts'
import { type Stage, simulated } from '../simulated.ts'

const topics = [
  { name: 'jobs', partitions: 2 },
  { name: 'mails', partitions: 1 },
]

function groupOn(stage: Stage, protocol: ConsumerOptions) {
  /** 'TOPIC-PARTITION@OFFSET' of each delivery. */
  const seen: string[] = []
  return {
    seen,
    join: (name: string, options: ConsumerOptions = {}) =>
      stage.start(name, () => {
        const consumer = stage
          .connect(name)
          .consumer({ topics: ['jobs'], groupId: 'g', from: 'end', ...protocol, ...options })
        void (async () => {
          for await (const { topic, partition, offset } of consumer)
            seen.push(`${topic}-${partition}@${offset}`)
        })()
        return consumer
      }),
    committed: async () =>
      (await stage.client.admin().committedOffsets('g'))
        .map(({ partition, offset }) => `${partition}@${offset}`)
        .sort(),
    /** Holds up a member's requests until `undo`. */
    hold: (clientId: string, api: 'OffsetCommit' | 'OffsetFetch' | 'ListOffsets') =>
      stage.cluster.faults.failRequests({
        ...{ api, clientId },
        error: api === 'ListOffsets' ? 'LEADER_NOT_AVAILABLE' : 'COORDINATOR_LOAD_IN_PROGRESS',
      }),
  }
}

for (const protocol of [{}, { groupProtocol: 'consumer' }] as const) {
  const test = (title: string, scenario: (stage: Stage & ReturnType<typeof groupOn>) => Promise<string[]>) =>
    t.test(`${title} ${JSON.stringify(protocol)}`, async (t) => {
      const settings = {
        'group.initial.rebalance.delay.ms': 3_000,
        'offsets.retention.check.interval.ms': 60_000,
      }
      await simulated({ topics, settings, summary: false }, async (stage) => {
        await stage.send(2, 2)
        const group = groupOn(stage, protocol)
        const expected = await scenario({ ...stage, ...group })
        await stage.sleep('1m')
        t.same(group.seen.toSorted(), expected)
      })
    })

  test('a stopped group reads its only topic from the beginning when that was created again', async (stage) => {
    const { client, connect, cluster, join, sleep } = stage
    const first = await join('a')
    await sleep('10s')
    await first.call((consumer) => consumer.close())
    await client.admin().deleteTopics(['jobs'])
    await sleep('2m')
    await client.admin().createTopics([{ name: 'jobs', partitions: 2 }])
    await connect()
      .producer()
      .sendAll([0, 1].map((partition) => ({ topic: 'jobs', partition, value: 'new' })))
    for (const broker of cluster.brokers) await broker.restart()
    await Promise.all([join('b'), join('c'), join('other', { groupId: 'new' })])
    return ['jobs-0@0', 'jobs-1@0']
  })

  test('a group that is deleted starts at `from` again', async ({ join, send, sleep, client }) => {
    const first = await join('a')
    await sleep('10s')
    await first.call((consumer) => consumer.close())
    await send(2, 2)
    await client.admin().deleteGroups(['g'])
    await join('b')
    await sleep('10s')
    await send(1)
    return ['jobs-0@2']
  })

  test('a program that never commits starts at the end again with a seek, or in a new group', async (stage) => {
    const { join, send, sleep } = stage
    const first = await join('a', { autoCommit: false })
    await sleep('10s')
    await first.call((consumer) => consumer.close())
    await send(2, 2)
    const assigned = (partitions: readonly TopicPartition[]) =>
      member.call((consumer) => {
        for (const partition of partitions) consumer.seek(partition, 'end')
      })
    const member = await join('b', { autoCommit: false, rebalance: { assigned } })
    await join('c', { autoCommit: false, groupId: 'new' })
    await sleep('10s')
    await send(1)
    return ['jobs-0@2', 'jobs-0@2']
  })

  test('a record that is sent while the member joins is delivered', async ({ join, send, sleep }) => {
    await join('a')
    await sleep('1s')
    await send(1)
    return ['jobs-0@1']
  })

  test('nothing is delivered before the start is committed', async ({ join, hold, send, sleep, seen }) => {
    const commits = hold('a', 'OffsetCommit')
    await join('a', { autoCommit: false })
    await sleep('5s')
    await send(2, 2)
    await sleep('5s')
    t.same(seen, [])
    commits.undo()
    return ['jobs-0@1', 'jobs-1@1']
  })

  test('a crash before the first record loses none', async ({ join, send, sleep }) => {
    const member = await join('a', { autoCommit: false })
    await sleep('4s')
    member.crash()
    await send(2, 2)
    await member.restart()
    return ['jobs-0@1', 'jobs-1@1']
  })

  test('a member that looks up its end after the group has started skips nothing', async (stage) => {
    const { join, hold, send, sleep, client } = stage
    const lookups = hold('b', 'ListOffsets')
    await join('b')
    await sleep('1s')
    await client.admin().resetOffsets('g', { partitions: [{ topic: 'jobs', partition: 0 }], to: 1 })
    await send(2, 2)
    lookups.undo()
    return ['jobs-0@1', 'jobs-1@0', 'jobs-1@1']
  })

  test('a partition that is added while the members join is read from its beginning', async (stage) => {
    const { join, sleep, client } = stage
    const commits = stage.hold('a', 'OffsetCommit')
    await join('a')
    await sleep('1s')
    await client.admin().createPartitions('jobs', 3)
    await client.producer().send({ topic: 'jobs', partition: 2, value: 'new' })
    commits.undo()
    await sleep('5s')
    await join('b')
    return ['jobs-2@0']
  })

  test('a member commits its starts before a later member gets its partitions', async (stage) => {
    const { join, hold, sleep, client, until } = stage
    let lookups: { undo(): void } | undefined
    const member = await join('a', {
      rebalance: {
        assigned() {
          lookups ??= hold('a', 'OffsetFetch')
        },
      },
    })
    await until(() => lookups !== undefined)
    const closed = member.call((consumer) => consumer.close())
    await sleep(500)
    lookups?.undo()
    await closed
    t.same(await stage.committed(), ['0@1', '1@1'])
    await client.producer().send({ topic: 'jobs', partition: 1, value: 'new' })
    await join('b')
    return ['jobs-1@1']
  })

  test('a topic that is added to the subscription starts at its end, also in a rolling deployment', async (stage) => {
    const { join, sleep, client } = stage
    await client.admin().createPartitions('mails', 3)
    const mail = () =>
      client.producer().sendAll([0, 1, 2].map((partition) => ({ topic: 'mails', partition, value: '' })))
    await mail()
    const old = await Promise.all([join('a'), join('b')])
    for (const [i, member] of old.entries()) {
      await sleep('15s')
      await member.call((consumer) => consumer.close())
      await join(`new-${i}`, { topics: ['jobs', 'mails'] })
      await sleep('1s')
      if (i === 0) await mail()
    }
    return ['mails-0@1', 'mails-1@1', 'mails-2@1']
  })

  test('a re-created topic is told from an added one, although the group has committed since', async (stage) => {
    const { join, sleep, client, connect, cluster, send } = stage
    const member = await join('a', { topics: ['jobs', 'mails'] })
    await sleep('10s')
    await client.admin().deleteTopics(['mails'])
    await sleep('10s')
    await send(1)
    await sleep('1m')
    await member.call((consumer) => consumer.close())
    await client.admin().createTopics(['mails', 'added'].map((name) => ({ name, partitions: 1 })))
    await connect()
      .producer()
      .sendAll(['mails', 'added'].map((topic) => ({ topic, value: '' })))
    for (const broker of cluster.brokers) await broker.restart()
    await join('b', { topics: ['jobs', 'mails', 'added'] })
    return ['jobs-0@1', 'mails-0@0']
  })

  test('a stopped group reads a new match and a new partition, but not the past of a new name', async (stage) => {
    const { join, sleep, client, connect } = stage
    const member = await join('a', { topics: [], topicPattern: /^jobs/ })
    await sleep('15s')
    await member.call((consumer) => consumer.close())
    await client.admin().createPartitions('jobs', 3)
    await connect()
      .producer()
      .sendAll([
        { topic: 'jobs', partition: 2, value: '' },
        ...['jobs-new', 'mails'].map((topic) => ({ topic, value: '' })),
      ])
    await join('b', { topics: ['mails'], topicPattern: /^jobs/ })
    return ['jobs-2@0', 'jobs-new-0@0']
  })

  test('a topic that matches the pattern later is read from its beginning', async ({
    join,
    sleep,
    client,
  }) => {
    await join('a', { topics: [], topicPattern: /^jobs/ })
    await sleep('5s')
    await client.producer().send({ topic: 'jobs-new', value: 'new' })
    await sleep('5m')
    return ['jobs-new-0@0']
  })

  test('a crash in a topic that was created again loses no record', async (stage) => {
    const { join, sleep, send, client, until, seen } = stage
    const member = await join('a', { autoCommit: false })
    await sleep('5s')
    await client.admin().deleteTopics(['jobs'])
    await client.admin().createTopics([{ name: 'jobs', partitions: 2 }])
    await send(1)
    await until(() => seen.length > 0)
    await member.restart()
    return ['jobs-0@0', 'jobs-0@0']
  })

  test('an offset that a hook has committed is not replaced by the start', async (stage) => {
    const { join, sleep, committed } = stage
    const offsets = [{ topic: 'jobs', partition: 0, offset: 0 }]
    const assigned = async (): Promise<void> => {
      await member.call((consumer) => consumer.commit(offsets))
    }
    const member = await join('a', { autoCommit: false, rebalance: { assigned } })
    await sleep('10s')
    t.same(await committed(), ['0@0', '1@1'])
    stage.seen.length = 0
    return []
  })
}

t.test(
  'a member commits a start only for its own partitions, and its successor reads the others whole',
  async (t) => {
    await simulated({ topics, settings: { 'group.initial.rebalance.delay.ms': 3_000 } }, async (stage) => {
      const { join, hold, committed, seen } = groupOn(stage, {})
      await stage.send(2, 2)
      hold('b', 'OffsetCommit')
      const members = await Promise.all([join('a'), join('b')])
      await stage.sleep('10s')
      t.same(await committed(), ['0@1'])
      for (const member of members) member.crash()
      await stage.send(2, 2)
      await join('c')
      await stage.sleep('1m')
      t.same(seen.toSorted(), ['jobs-0@1', 'jobs-1@0', 'jobs-1@1'])
    })
  },
)

t.test('a member that has started with a crashed one continues at its own start', async (t) => {
  await simulated({ topics, settings: { 'group.initial.rebalance.delay.ms': 3_000 } }, async (stage) => {
    const { join, hold, seen } = groupOn(stage, {})
    await stage.send(2, 2)
    hold('b', 'OffsetCommit')
    const [, b] = await Promise.all([join('a'), join('b')])
    await stage.sleep('10s')
    b.crash()
    await stage.send(2, 2)
    await stage.sleep('1m')
    t.same(seen.toSorted(), ['jobs-0@1', 'jobs-1@1'])
  })
})

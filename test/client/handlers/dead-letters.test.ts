// @slow
/** Dead letters of `run` in virtual time. */
import t from 'tap'
import { RegistryFailed, RejectRecord, type Serde, string } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { simulated } from '../simulated.ts'

const group = { topics: ['jobs'], groupId: 'g', from: 'beginning' } as const

t.test('a dead letter that is denied stays unfinished, and holds up no rebalance for long', async (t) => {
  await simulated({ topics: ['jobs', 'dead'] }, async (stage) => {
    const { cluster, client, connect, logged, send, sleep, until } = stage
    await send(1_100)
    cluster.faults.failRequests({ api: 'Produce', error: 'TOPIC_AUTHORIZATION_FAILED' })
    const options = { ...group, order: 'key', deadLetter: { topic: 'dead' } } as const
    let rejected = 0
    const consumer = client.consumer(options)
    void consumer.run(() => {
      rejected++
      throw new RejectRecord()
    })
    await until(() => logged.some((line) => line.includes('stays unfinished')))
    await sleep(500)
    t.equal(rejected, 1_000, 'no more records are taken meanwhile')
    const start = Date.now()
    const joining = connect().consumer({ ...group, topics: ['dead'] })
    void joining.run(() => {})
    await until(() => joining.assignment.length > 0)
    t.ok(Date.now() - start < 15_000, `the rebalance took ${Date.now() - start} ms`)
    await consumer.close()
    const committed = await client.admin().committedOffsets('g')
    t.equal(committed.find(({ topic }) => topic === 'jobs')?.offset, 0)
  })
})

t.test('run that starts during an outage waits for its dead-letter topic', async (t) => {
  await simulated({ topics: ['jobs', 'dead'] }, async ({ cluster, client, send, sleep }) => {
    await send(1)
    await cluster.brokers[0]?.kill()
    const consumer = client.consumer({ ...group, deadLetter: { topic: 'dead' }, stopAtEnd: true })
    const outcome = consumer.run(() => {}).then(() => 'resolved', String)
    await sleep('2m')
    await cluster.brokers[0]?.restart()
    t.equal(await outcome, 'resolved')
  })
})

t.test(
  'a retry and the dead letter have the record as it is stored, whatever the handler assigns',
  async (t) => {
    await simulated({ topics: ['jobs', 'dead'] }, async ({ cluster, client, send }) => {
      await send(1)
      const seen: string[] = []
      const deadLetter = { topic: 'dead', deliveriesMax: 2 }
      await client.consumer({ ...group, deadLetter, stopAtEnd: true }).run((record) => {
        seen.push(String(record.value))
        Object.assign(record, { value: { parsed: true } })
        throw new Error('failed')
      })
      t.same(seen, ['0', '0'])
      t.match(await cluster.records('dead', { encoding: 'utf8' }), whole([{ value: '0' }]))
    })
  },
)

for (const kind of ['consumer', 'shareConsumer'] as const) {
  t.test(`a registry outage in the send of a handler makes no dead letter of a ${kind}`, async (t) => {
    await simulated({ topics: ['jobs', 'out', 'dead'] }, async ({ cluster, client, send, sleep }) => {
      await send(1)
      let status: number | null = null
      const value: Serde<string> = {
        ...string,
        serialize: (text) =>
          status === null ? Buffer.from(text) : Promise.reject(new RegistryFailed('down', status, 0)),
      }
      const producer = client.typed({ out: { value } }).producer()
      void client[kind]({ ...group, deadLetter: { topic: 'dead', deliveriesMax: 1 } }).run(() =>
        producer.send('out', 'done'),
      )
      for (status of [0, 503, 401]) await sleep('10s')
      status = null
      await sleep('5s')
      t.same([(await cluster.records('out')).length, await cluster.records('dead')], [1, []])
    })
  })

  t.test(`the log of a ${kind} shortens the error of a handler`, async (t) => {
    await simulated({ topics: ['jobs', 'dead'] }, async ({ client, logged, send, until }) => {
      await send(1)
      void client[kind]({ ...group, deadLetter: { topic: 'dead' } }).run(() => {
        throw new RejectRecord('x'.repeat(100_000))
      })
      await until(() => logged.some((line) => line.includes('xxx')))
      t.ok(logged.every(({ length }) => length < 2_000))
    })
  })
}

t.test('a seek abandons a dead letter that cannot be written', async (t) => {
  await simulated({ topics: ['jobs', 'dead'] }, async ({ cluster, client, logged, send, until }) => {
    await send(3)
    cluster.faults.failRequests({ api: 'Produce', error: 'TOPIC_AUTHORIZATION_FAILED' })
    const consumer = client.consumer({ ...group, deadLetter: { topic: 'dead' } })
    const seen: number[] = []
    void consumer.run(({ offset }) => {
      if (seen.push(offset) === 1) throw new RejectRecord()
    })
    await until(() => logged.some((line) => line.includes('stays unfinished')))
    consumer.seek({ topic: 'jobs', partition: 0 }, 0)
    await until(() => seen.length === 4)
    await consumer.close()
    t.same(seen, [0, 0, 1, 2])
    t.match(await client.admin().committedOffsets('g'), whole([{ offset: 3 }]))
  })
})

t.test('run refuses a compacted dead-letter topic, which would keep one failure of each key', async (t) => {
  const dead = { name: 'dead', configs: { 'cleanup.policy': 'compact' } }
  await simulated({ topics: ['jobs', dead] }, async ({ client }) => {
    const consumer = client.consumer({ ...group, deadLetter: { topic: 'dead' }, stopAtEnd: true })
    await t.rejects(
      consumer.run(() => {}),
      { code: 'INVALID_CONFIG', message: /dead is compacted/, advice: /cleanup.policy=delete/ },
    )
    await client.admin().alterConfigs({ type: 'topic', name: 'dead' }, { 'cleanup.policy': 'delete' })
    await t.resolves(
      client.consumer({ ...group, deadLetter: { topic: 'dead' }, stopAtEnd: true }).run(() => {}),
    )
  })
})

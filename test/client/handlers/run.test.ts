// @slow
/** `run` in virtual time: delays, timeouts, limits and outages. */
import t from 'tap'
import { type ConsumerOptions, RegistryFailed, type Serde, string, TimedOut } from '../../../client/client.ts'
import { failure } from '../failure.ts'
import { type Stage, simulated } from '../simulated.ts'

const group = { topics: ['jobs'], groupId: 'g', from: 'beginning' } as const
const never = new Promise<never>(() => {})
const partitioned = (partitions: number) => ({ topics: [{ name: 'jobs', partitions }] })

function sendKeys({ client }: Stage, keys: readonly string[], value = '') {
  return client.producer().sendAll(keys.map((key) => ({ topic: 'jobs', partition: 0, key, value })))
}

async function committed({ client }: Stage): Promise<number | undefined> {
  return (await client.admin().committedOffsets('g'))[0]?.offset
}

t.test('retries back off by default, and hold up no other partition', async (t) => {
  await simulated(partitioned(2), async ({ client, send, until }) => {
    await send(6, 2)
    const [failedAt, others] = [[] as number[], [] as number[]]
    void client.consumer(group).run(({ partition }) => {
      if (partition === 1) return others.push(failedAt.length)
      failedAt.push(Date.now())
      throw new Error('down')
    })
    await until(() => failedAt.length === 9)
    const delays = failedAt.slice(1).map((at, i) => Math.round((at - (failedAt[i] ?? 0)) / 100) / 10)
    t.same(delays, [0.5, 1, 2, 4, 8, 16, 30, 30])
    t.same(
      others.map((failures) => failures <= 1),
      [true, true, true],
    )
  })
})

t.test('the retries of a share consumer back off by default as well', async (t) => {
  await simulated({}, async ({ client, send, until }) => {
    await send(1)
    const failedAt: number[] = []
    void client.shareConsumer({ ...group, discardFailed: true }).run(() => {
      failedAt.push(Date.now())
      throw new Error('down')
    })
    await until(() => failedAt.length === 5)
    const delays = failedAt.slice(1).map((at, i) => at - (failedAt[i] ?? 0))
    t.same(
      delays.map((ms, i) => ms >= 500 * 2 ** i),
      [true, true, true, true],
    )
  })
})

t.test('a handler that times out keeps its key until it returns, or for the same time again', async (t) => {
  await simulated({}, async ({ client, send, sleep }) => {
    await send(1)
    const events: string[] = []
    let start = 0
    const note = (what: string) => events.push(`${Math.round((Date.now() - start) / 1000)} s: ${what}`)
    const consumer = client.consumer({ ...group, handlerTimeoutMs: 10_000, retryDelayMs: 0, stopAtEnd: true })
    await consumer.run(async ({ deliveryCount }, { signal }) => {
      start ||= Date.now()
      note('start')
      signal.addEventListener('abort', () => note((signal.reason as Error).name))
      if (deliveryCount < 3) await (deliveryCount === 1 ? sleep('13s') : never)
    })
    t.same(events, ['0 s: start', '10 s: TimedOut', '13 s: start', '23 s: TimedOut', '33 s: start'])
  })
})

t.test('close gives up on a handler that hangs, and commits what is finished', async (t) => {
  await simulated({}, async (stage) => {
    await sendKeys(stage, [...'abc'])
    const consumer = stage.client.consumer({ ...group, concurrency: 3, order: 'key' })
    const signals: AbortSignal[] = []
    const running = consumer.run(({ offset }, { signal }) => signals.push(signal) && offset === 1 && never)
    await stage.until(() => signals.length === 3)
    const start = Date.now()
    await consumer.close({ timeoutMs: 8_000 })
    await running
    t.equal(Math.round((Date.now() - start) / 1000), 6)
    t.same(
      signals.map(({ aborted }) => aborted),
      [false, true, false],
    )
    t.equal(await committed(stage), 1)
  })
})

t.test('close finishes the records before finished ones, while the producers are still open', async (t) => {
  await simulated({ topics: ['jobs', 'out'] }, async (stage) => {
    await sendKeys(stage, [...'aaabbbbbb'])
    const client = stage.connect()
    const producer = client.producer()
    const done: number[] = []
    void client.consumer({ ...group, concurrency: 2, order: 'key' }).run(async ({ offset }) => {
      if (offset === 3) void client.close()
      await stage.sleep(100)
      await producer.send({ topic: 'out', value: '' })
      done.push(offset)
    })
    await stage.until(() => done.length > 0)
    await client.close()
    t.same(done.sort(), [0, 1, 2, 3])
    t.equal(await committed(stage), 4)
  })
})

t.test('a stuck key stops its partition at the window, which gives its buffer to the others', async (t) => {
  await simulated(partitioned(2), async (stage) => {
    const keys = Array.from({ length: 2_000 }, (_, i) => `${i % 10}`)
    for (let at = 0; at < keys.length; at += 50)
      await sendKeys(stage, keys.slice(at, at + 50), 'x'.repeat(1_000))
    const limits = { prefetchBytesMax: 200_000, partitionBytesMax: 400_000 }
    const consumer = stage.client.consumer({
      ...group,
      ...limits,
      concurrency: 4,
      order: 'key',
      retryDelayMs: 1_000,
    })
    const handled = [0, 0]
    let isStuck = true
    void consumer.run(({ partition, offset }) => {
      if (partition === 0 && offset === 0 && isStuck) throw new Error('stuck')
      handled[partition] = (handled[partition] ?? 0) + 1
    })
    await stage.sleep('20s')
    const ahead = handled[0] ?? 0
    t.ok(ahead > 50 && ahead < 100, `${ahead} records of other keys were handled`)
    await stage.client.producer().send({ topic: 'jobs', partition: 1, value: '' })
    await stage.until(() => handled[1] === 1)
    isStuck = false
    await stage.until(() => handled[0] === keys.length)
  })
})

t.test('pause and seek apply to records that wait for their key', async (t) => {
  await simulated({}, async (stage) => {
    await sendKeys(stage, [...'aaaaa'])
    const consumer = stage.client.consumer({ ...group, concurrency: 2, order: 'key', stopAtEnd: true })
    const seen: number[] = []
    const running = consumer.run(async (record) => {
      await stage.sleep(10)
      if (seen.push(record.offset) === 1) consumer.pause([record])
      if (seen.length === 2) consumer.seek(record, 4)
    })
    await stage.sleep('20s')
    t.same(seen, [0])
    consumer.resume(consumer.assignment)
    await running
    t.same(seen, [0, 1, 4])
  })
})

t.test('run outlasts a long outage of the brokers', async (t) => {
  await simulated({ timeLimit: '20m' }, async ({ cluster, client, send, sleep, until }) => {
    let handled = 0
    await send(1)
    const running = client.consumer(group).run(() => handled++)
    await until(() => handled === 1)
    await sleep('6s')
    await cluster.brokers[0]?.kill()
    await sleep('7m')
    await cluster.brokers[0]?.restart()
    await send(1)
    await until(() => handled === 2)
    await client.close()
    await t.resolves(running)
  })
})

t.test('run rejects when the consumer cannot continue, or is misused', async (t) => {
  await simulated({}, async ({ cluster, client, send }) => {
    await send(1)
    const refused: [Partial<ConsumerOptions>, RegExp][] = [
      [{ order: 'keys' as 'key' }, /order must be/],
      [{ concurrency: 0 }, /concurrency must be/],
      [{ deadLetter: { topic: 'jobs' } }, /in a loop/],
      [{ topicPattern: /^jobs/, deadLetter: { topic: 'jobs-failed' } }, /in a loop/],
    ]
    for (const [options, message] of refused)
      t.throws(() => client.consumer({ ...group, ...options }), { message })
    t.throws(() => client.consumer({ ...group, concurrency: 2 }).batches(), /concurrency applies to run/)
    const consumer = client.consumer({ ...group, retryDelayMs: () => -1 })
    const running = failure(consumer.run(() => Promise.reject(new Error('failed'))))
    t.throws(() => consumer.batches(), /not by both/)
    t.match(await failure(consumer.run(() => {})), { message: /only once/ })
    t.match(await running, { message: /retryDelayMs must be/ })
    cluster.faults.failRequests({ api: 'Fetch', error: 'TOPIC_AUTHORIZATION_FAILED' })
    t.match(await failure(client.consumer(group).run(() => {})), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  })
})

for (const kind of ['consumer', 'shareConsumer'] as const) {
  t.test(
    `an outage of the registry uses up no delivery of a ${kind}, but an unknown schema does`,
    async (t) => {
      await simulated({ topics: ['jobs', 'dead'] }, async ({ cluster, client, send, sleep, until }) => {
        await send(5)
        let status: number | null = null
        const value: Serde<string> = {
          ...string,
          async deserialize(bytes) {
            if (status === 0) await sleep('3s')
            if (status !== null) throw new RegistryFailed('unavailable', status, 0)
            if (String(bytes) === '4') throw new RegistryFailed('no such schema', 404, 40403)
            return String(bytes)
          },
        }
        const options = { ...group, concurrency: 5, handlerTimeoutMs: 1_000, deadLetter: { topic: 'dead' } }
        const seen: number[] = []
        void client
          .typed({ jobs: { value } })
          [kind](options)
          .run(({ deliveryCount }) => seen.push(deliveryCount))
        for (status of [0, 503, 401, 404]) await sleep('40s')
        status = null
        await until(() => seen.length === 4)
        await cluster.settled({ groups: ['g'], timeoutMs: 60_000 })
        t.same(seen, [1, 1, 1, 1])
        t.same(
          (await cluster.records('dead')).map(({ value }) => String(value)),
          ['4'],
        )
      })
    },
  )
}

t.test('a handler cannot commit its offset to the successor of its topic', async (t) => {
  await simulated({}, async (stage) => {
    const { client, connect, send, sleep } = stage
    await send(1)
    const consumer = client.consumer({ ...group, autoCommit: false })
    await consumer.run(async ({ topic, partition, offset }) => {
      const admin = connect().admin()
      await admin.deleteTopics([topic])
      await admin.createTopics([{ name: topic, partitions: 1 }])
      await sleep('10s')
      const error = await failure(consumer.commit([{ topic, partition, offset: offset + 1 }]))
      t.equal(error.code, 'UNKNOWN_TOPIC_OR_PARTITION')
      void consumer.close()
    })
    t.equal(await committed(stage), undefined)
  })
})

t.test('more keys than the dispatcher remembers keep their order', async (t) => {
  await simulated({}, async (stage) => {
    await sendKeys(stage, ['a', ...Array.from({ length: 10_000 }, (_, i) => `${i}`), 'a'])
    const order: number[] = []
    const consumer = stage.client.consumer({ ...group, concurrency: 2, order: 'key', stopAtEnd: true })
    await consumer.run(({ offset }) =>
      offset === 0 ? stage.sleep('5s').then(() => order.push(0)) : order.push(offset),
    )
    t.same(order.slice(-3), [10_000, 0, 10_001])
  })
})

t.test('run handles no record after its assigned hook has failed, even with a retriable error', async (t) => {
  await simulated({}, async ({ client, send }) => {
    await send(1)
    const error = new TimedOut('loading the offsets', 1)
    const rebalance = { assigned: () => Promise.reject(error) }
    const consumer = client.consumer({ ...group, rebalance, stopAtEnd: true })
    t.equal(await consumer.run(() => t.fail('a record was handled')).catch((cause: unknown) => cause), error)
  })
})

t.test('run refuses options, which belong to the consumer', async (t) => {
  await simulated({}, async ({ client }) => {
    const typed = client.typed({ jobs: { value: string } })
    for (const consumer of [
      client.consumer(group),
      client.shareConsumer(group),
      typed.consumer(group),
      typed.shareConsumer(group),
    ]) {
      const run = consumer.run.bind(consumer) as (...given: unknown[]) => Promise<void>
      t.match(await failure(run(() => {}, { concurrency: 5 })), { message: /run takes only a handler/ })
    }
  })
})

import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { InstanceCrashed, simulate } from '../../../src/testkit/simulate/testing.ts'
import { whole } from '../../support/whole.ts'
import { failureOf, quiet } from './failures.ts'

const options = { ...quiet, topics: ['orders'] }

t.test('a crash ends timers and connections without a goodbye, and spares other instances', async (t) => {
  const { value } = await simulate(options, async ({ cluster, start, sleep }) => {
    const ticks = { a: 0, b: 0 }
    let wake = (): void => {}
    const main = (name: 'a' | 'b') => async () => {
      const client = new Client({ bootstrap: 'kafka:9092', clientId: name })
      setInterval(() => ticks[name]++, 100)
      void client.consumer({ topics: ['orders'], groupId: 'billing' }).run(() => {})
      if (name === 'b') return
      void new Promise<void>((resolve) => {
        wake = resolve
      }).then(async () => {
        setTimeout(() => ticks.a++)
        await new Client({ bootstrap: 'localhost:9092' })
          .producer()
          .send({ topic: 'orders', value: 'zombie' })
      })
    }
    const [a] = await Promise.all([start('a', main('a')), start('b', main('b'))])
    await sleep(5050)
    const connections = (): number => cluster.brokers[0]?.figures().connections ?? 0
    const before = connections()
    a.crash()
    wake()
    await sleep(5000)
    const isCut = connections() < before
    const group = await new Client({ bootstrap: cluster.bootstrap }).admin().describeGroup('billing')
    return {
      ticks,
      isCut,
      members: group.members.length,
      records: await cluster.records('orders'),
      runs: a.isRunning,
    }
  })
  t.strictSame(value, { ticks: { a: 50, b: 100 }, isCut: true, members: 2, records: [], runs: false })
})

t.test('a call runs inside the instance, waits for its restart, and fails when it crashes', async (t) => {
  const faults = [{ kind: 'crash', atMs: 100, instance: 'shop', forMs: 400 }] as const
  const { value } = await simulate({ ...options, faults }, async ({ start }) => {
    let lives = 0
    const shop = await start('shop', () => ({ life: ++lives }))
    const lost = await shop.call(() => delay(200)).catch((error: unknown) => error)
    const next = await shop.call(({ life }) => life)
    await shop.restart()
    return [lost instanceof InstanceCrashed, next, shop.starts, shop.isRunning]
  })
  t.strictSame(value, [true, 2, 3, true])
})

t.test('a crash before a request loses that request, and stopFaults restarts the instance', async (t) => {
  const faults = [{ kind: 'crash', atMs: 500, instance: 'shop', before: 'Produce' }] as const
  const result = await simulate({ ...options, faults }, async ({ cluster, start, sleep, stopFaults }) => {
    const shop = await start('shop', () => new Client({ bootstrap: cluster.bootstrap }).producer())
    const send = (value: string) => shop.call((producer) => producer.send({ topic: 'orders', value }))
    await send('a')
    await sleep('1s')
    const wasRunning = shop.isRunning
    await send('b').catch(() => stopFaults())
    await send('c')
    return [wasRunning, ...(await cluster.records('orders', { encoding: 'utf8' })).map(({ value }) => value)]
  })
  t.strictSame(result.value, [true, 'a', 'c'])
  t.match(
    result.faults,
    whole([{ kind: 'crash', options: { instance: 'shop', before: 'Produce' }, fired: 1 }]),
  )
})

t.test('a crash after a request keeps its effect, and the code that follows it does not run', async (t) => {
  const faults = [{ kind: 'crash', atMs: 0, instance: 'shop', after: 'Produce' }] as const
  const result = await simulate({ ...options, faults }, async ({ cluster, start, sleep }) => {
    let hasContinued = false
    void start('shop', async () => {
      await new Client({ bootstrap: cluster.bootstrap }).producer().send({ topic: 'orders', value: 'a' })
      hasContinued = true
    })
    await sleep('2s')
    return { hasContinued, records: (await cluster.records('orders')).length }
  })
  t.strictSame(result.value, { hasContinued: false, records: 1 })
  t.match(result.faults, whole([{ kind: 'crash', options: { after: 'Produce' }, fired: 1 }]))
})

t.test('process.exit ends the instance with its signal handlers, and it starts again', async (t) => {
  const listeners = process.listenerCount('SIGUSR2')
  const { value } = await simulate(options, async ({ start, sleep }) => {
    const worker = await start('worker', () => {
      process.on('SIGUSR2', () => {})
      void delay(700).then(() => process.exit(1))
    })
    await sleep(2000)
    return [worker.starts, process.listenerCount('SIGUSR2') - listeners]
  })
  t.strictSame(value, [2, 1])
  t.equal(process.listenerCount('SIGUSR2'), listeners)
  t.match((await failureOf(options, () => process.exit(3))).message, 'process.exit(3) was called')
})

t.test('a failed start is repeated only if a fault may be its cause', async (t) => {
  const broken = new Error('no such setting')
  const failure = await failureOf(options, ({ start }) => start('shop', () => Promise.reject(broken)))
  t.match(failure.message, /after 0.000 s .*instance 'shop' did not start: no such setting/)
  t.equal(failure.cause, broken)

  const faults = [{ kind: 'kill', atMs: 0, broker: 1, forMs: 2000 }] as const
  const { value } = await simulate({ ...options, faults }, async ({ start }) => {
    const main = () =>
      new Client({ bootstrap: 'kafka:9092', bootstrapTimeoutMs: 0 }).admin().describeCluster()
    return (await start('shop', main)).starts
  })
  t.equal(value, 3)
})

t.test('a hard-coded address leads to a broker that is healthy', async (t) => {
  const faults = [{ kind: 'isolateBroker', atMs: 0, broker: 3 }] as const
  const result = await simulate({ http: false, faults }, async ({ sleep }) => {
    await sleep(1)
    for (let n = 0; n < 10; n++)
      await new Client({ bootstrap: 'kafka:9092', bootstrapTimeoutMs: 0 }).admin().listTopics()
  })
  t.ok(result.elapsedMs < 2000)
})

t.test('wrong names are reported', async (t) => {
  const faults = [{ kind: 'crash', atMs: 0, instance: 'shopp' }] as const
  const misspelled = await failureOf({ ...options, faults }, ({ start }) => start('shop', () => {}))
  t.match(misspelled.message, "no instance 'shopp'; did you mean 'shop'")
  const twice = await failureOf(options, ({ start }) =>
    Promise.all([1, 2].map(() => start('shop', () => {}))),
  )
  t.match(twice.message, "there is already an instance 'shop'")
})

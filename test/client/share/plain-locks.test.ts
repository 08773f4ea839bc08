// @slow
/** The share consumer with brokers that grant no leases, such as Apache Kafka. */
import { once } from 'node:events'
import t from 'tap'
import { type JobHandler, PostponeRecord, type ShareHandler } from '../../../client/client.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { ShareAcknowledge } from '../../../src/protocol/apis/share-acknowledge.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import { whole } from '../../support/whole.ts'
import type { Interceptor } from '../interceptor.ts'
import { simulated as simulatedLograft } from '../simulated.ts'
import { configure, fail, withoutLeases, work } from './work.ts'

const simulated: typeof simulatedLograft = (options, scenario) =>
  simulatedLograft(options, (stage) => {
    const connect: typeof stage.connect = (clientId, more) =>
      stage.connect(clientId, { transport: withoutLeases().transport, ...more })
    return scenario({ ...stage, connect, client: connect() })
  })

t.test('the signal is aborted as soon as the broker is gone, and the record comes again', async (t) => {
  await simulated({}, async ({ cluster, client, send, until }) => {
    await send(1)
    const signals: AbortSignal[] = []
    const { results } = work(client, (_, { signal }) => signals.push(signal) === 1 && once(signal, 'abort'))
    await until(() => signals.length === 1)
    await cluster.brokers[0]?.kill()
    await until(() => results.length === 1)
    t.match(signals[0]?.reason, { code: 'LOCK_LOST', cause: { code: 'NETWORK_EXCEPTION' } })
    await cluster.brokers[0]?.restart()
    await until(() => results.length === 2)
    t.match(results, whole(['0#1 accepted LOCK_LOST', /accepted$/]))
  })
})

t.test(
  'a failed record waits for retryDelayMs, longer than its lock, without occupying the handler',
  async (t) => {
    await simulated({}, async ({ client, send, until }) => {
      await send(2)
      const startedAt: number[] = []
      const handler: ShareHandler = ({ offset, deliveryCount }) => {
        if (offset === 0 && startedAt.push(Date.now()) && deliveryCount === 1) throw new Error('later')
      }
      const { results } = work(client, handler, { retryDelayMs: 35_000 })
      await until(() => results.length === 3)
      t.same(results, ['1#1 accepted', '0#1 released', '0#2 accepted'])
      t.equal(Math.round(((startedAt[1] ?? 0) - (startedAt[0] ?? 0)) / 1000), 35)
    })
  },
)

t.test('a refused renewal aborts the handler, and the record comes again', async (t) => {
  await simulated({}, async ({ connect, send, until }) => {
    await send(1)
    const interceptor = withoutLeases()
    interceptor.on(ShareAcknowledge, async ({ isRenewAck }, forward) => {
      const response = await forward()
      if (isRenewAck) {
        for (const row of response.responses.flatMap(({ partitions }) => partitions))
          Object.assign(row, { errorCode: errorCode('INVALID_RECORD_STATE') })
      }
      return response
    })
    const client = connect('worker', { transport: interceptor.transport })
    const signals: AbortSignal[] = []
    const { results } = work(client, (_, { signal }) => signals.push(signal) === 1 && once(signal, 'abort'))
    await until(() => results.length === 2)
    t.match(signals[0]?.reason, { code: 'LOCK_LOST', cause: { code: 'INVALID_RECORD_STATE' } })
    t.same(results, ['0#1 accepted LOCK_LOST', '0#2 accepted'])
  })
})

/** Like `withoutLeases`, for a user without DescribeConfigs on its group. */
function withoutGroupConfigs(): Interceptor {
  const interceptor = withoutLeases()
  const denial = { errorCode: errorCode('GROUP_AUTHORIZATION_FAILED'), configs: [] }
  interceptor.on(DescribeConfigs, async (_, forward) => {
    const response = await forward()
    const results = response.results.map((row) => (row.resourceName === 'g' ? { ...row, ...denial } : row))
    return { ...response, results }
  })
  return interceptor
}

const deadLetter = { topic: 'dead' }

t.test(
  'a member that may not read the delivery limit is refused, unless no limit can be too low',
  async (t) => {
    await simulated({}, async ({ cluster, client, connect, logged, send, until }) => {
      await configure(client, 0, 2)
      await send(1)
      const worker = connect('worker', { transport: withoutGroupConfigs().transport })
      for (const more of [{}, { deliveriesMax: 2 }]) {
        const { running } = work(worker, fail, { deadLetter: { ...deadLetter, ...more } })
        await t.rejects(running, {
          code: 'GROUP_AUTHORIZATION_FAILED',
          advice: /DescribeConfigs on the group.*deliveriesMax to 1/,
        })
      }
      const { results } = work(worker, fail, { deadLetter: { ...deadLetter, deliveriesMax: 1 } })
      await until(() => results.length === 1)
      t.same(results, ['0#1 rejected'])
      t.match(logged.join('\n'), /if it is set, a failed record gets a second dead letter from the broker/)
      t.equal((await cluster.records('dead')).length, 1)
    })
  },
)

t.test("where groups have no delivery limit, as on Kafka 4.2, the broker's applies", async (t) => {
  const settings = { 'group.share.delivery.count.limit': 3 }
  await simulated({ settings }, async ({ cluster, connect, send, until }) => {
    await send(1)
    let isDenied = true
    const interceptor = withoutLeases()
    interceptor.on(DescribeConfigs, async (_, forward) => {
      const response = await forward()
      const results = response.results.map((row) => ({
        ...row,
        configs: row.configs.filter(({ name }) => name !== 'share.delivery.count.limit'),
        ...(isDenied && row.resourceType === 4 && { errorCode: errorCode('CLUSTER_AUTHORIZATION_FAILED') }),
      }))
      return { ...response, results }
    })
    const worker = connect('worker', { transport: interceptor.transport })
    await t.rejects(work(worker, fail, { deadLetter }).running, {
      code: 'CLUSTER_AUTHORIZATION_FAILED',
      advice: /DescribeConfigs on the cluster.*deliveriesMax to 1/,
    })
    isDenied = false
    const { results } = work(worker, fail, { deadLetter })
    await until(() => results.length === 2)
    t.same(results, ['0#1 released', '0#2 rejected'])
    t.equal((await cluster.records('dead')).length, 1)
  })
})

t.test('a member does not rely on a dead-letter topic of its group that it cannot confirm', async (t) => {
  await simulated({}, async ({ connect, send, sleep, until }) => {
    await send(1)
    const denied = withoutGroupConfigs()
    const slow = withoutLeases()
    slow.on(DescribeConfigs, async (_, forward) => (await Promise.all([forward(), sleep('10s')]))[0])
    const start = ({ transport }: Interceptor, discardFailed: boolean) => {
      const worker = connect('worker', { transport })
      return work(worker, () => {}, { discardFailed })
    }
    // Kafka ignores the member's request to check the group.
    for (const interceptor of [denied, slow])
      interceptor.on(ShareGroupHeartbeat, (request, forward) =>
        forward({ ...request, needsDeadLetters: false }),
      )
    await t.rejects(start(denied, false).running, {
      code: 'GROUP_AUTHORIZATION_FAILED',
      advice: /DescribeConfigs on the group.*discardFailed/,
    })
    await t.rejects(start(slow, false).running, { code: 'INVALID_CONFIG' })
    const { results } = start(denied, true)
    await until(() => results.length === 1)
  })
})

t.test('a running member follows a delivery limit that is lowered', async (t) => {
  await simulated({}, async ({ cluster, client, send, until }) => {
    const { worker, results } = work(client, fail, { deadLetter })
    await until(() => worker.assignment.length > 0)
    await configure(client, 0, 2)
    await send(1)
    await until(() => results.length === 2)
    t.same(results, ['0#1 released', '0#2 rejected'])
    t.equal((await cluster.records('dead')).length, 1)
  })
})

t.test('a job that ends its worker takes no other job to the delivery limit', async (t) => {
  for (const [limit, partitions, broker] of [
    [5, 1, withoutLeases],
    [3, 3, withoutLeases],
    [3, 3, withoutGroupConfigs],
  ] as const) {
    await simulated({ topics: [{ name: 'jobs', partitions }] }, async ({ client, connect, send, sleep }) => {
      await configure(client, 1000, limit)
      await send(10, partitions)
      const all: string[] = []
      for (let restart = 0; restart <= limit; restart++) {
        const crash = (): Promise<void> => worker.close({ timeoutMs: 0 })
        const handler: ShareHandler = ({ value }) => {
          if (String(value) === '3') void crash()
          return sleep(200)
        }
        const own = connect('worker', { transport: broker().transport })
        const { worker, results, running } = work(own, handler, { concurrency: 10 })
        // A crashed member keeps its partitions until its session expires.
        await Promise.race([running, sleep('60s')])
        all.push(...results)
      }
      t.equal(
        all.filter((result) => result.endsWith('accepted')).length,
        9,
        `limit ${limit}, ${partitions} partitions, ${broker.name}`,
      )
    })
  }
})

t.test('jobs that merely throw have their last attempts at the same time', async (t) => {
  await simulated({}, async ({ client, send, sleep }) => {
    await send(10)
    const { results } = work(client, () => sleep('10s').then(fail), { concurrency: 10, retryDelayMs: 0 })
    await sleep('59s')
    t.equal(results.length, 50)
  })
})

t.test('close passes prefetched jobs on without a backoff, and early if the group has none', async (t) => {
  for (const backoffMs of [0, 3_600_000]) {
    await simulated({}, async ({ client, connect, send, sleep, until }) => {
      await configure(client, backoffMs)
      await send(100)
      const first = work(client, ({ offset }) => offset === 40 && sleep('20s'))
      await until(() => first.results.length === 40)
      const closed = first.worker.close()
      if (backoffMs > 0) await closed
      const second = work(connect(), () => {})
      await sleep('10s')
      t.equal(second.results.length, 59)
    })
  }
})

t.test('a backoff replaces the default retry delay, and no delay follows the last attempt', async (t) => {
  for (const [backoffMs, options, expected] of [
    [3000, {}, [0, 0, 0]],
    [3000, { retryDelayMs: 2000 }, [2000, 2000, 0]],
    [0, {}, [500, 1000, 0]],
  ] as const) {
    await simulated({}, async ({ client, send, until }) => {
      await configure(client, backoffMs, 3)
      await send(1)
      let failedAt = 0
      const heldMs: number[] = []
      work(client, fail, {
        ...options,
        fetchWaitMs: 200,
        onFailure: () => {
          failedAt = Date.now()
        },
        onAcknowledgement: () => heldMs.push(500 * Math.floor((Date.now() - failedAt) / 500)),
      })
      await until(() => heldMs.length === 3)
      t.same(heldMs, expected)
    })
  }
})

t.test('a postponed record keeps its lock, and gets a handler again in the same delivery', async (t) => {
  await simulated({}, async ({ client, send, until }) => {
    await send(1)
    const startedAt: number[] = []
    const { results } = work(client, () => {
      if (startedAt.push(Date.now()) < 3) throw new PostponeRecord({ delayMs: 2000 })
    })
    await until(() => results.length === 1)
    t.same(results, ['0#1 accepted'])
    t.equal(Math.round(((startedAt[2] ?? 0) - (startedAt[0] ?? 0)) / 1000), 4)
  })
})

t.test('onFailure learns of a job whose last delivery a shutdown has interrupted', async (t) => {
  await simulated({}, async ({ client, send, until }) => {
    await configure(client, 0, 2)
    await send(1)
    const actions: string[] = []
    for (const expected of [[], ['discard']]) {
      let isStarted = false
      const handler: JobHandler = (_, { shutdownSignal }) => {
        isStarted = true
        return once(shutdownSignal, 'abort').then(fail)
      }
      const { worker } = work(client, handler, { onFailure: ({ action }) => void actions.push(action) })
      await until(() => isStarted)
      await worker.close()
      t.strictSame(actions, expected)
    }
  })
})

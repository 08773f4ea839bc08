// @slow
/** Leases, and acknowledgements that say what happened. plain-locks.test.ts has the brokers without them. */
import { once } from 'node:events'
import t from 'tap'
import { type Client, PostponeRecord, RejectRecord, type ShareHandler } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { simulated } from '../simulated.ts'
import { configure, fail, fragile, work } from './work.ts'

async function jobCounts(client: Client) {
  return (await client.admin().jobCounts('g')).topics[0]
}

const headerOf = ({ headers }: { headers: readonly { key: string; value: unknown }[] }, name: string) =>
  String(headers.find(({ key }) => key === `__dlq.errors.${name}`)?.value)

t.test('a running job survives a transfer, a rolling restart and reset connections', async (t) => {
  await simulated({ nodes: 3 }, async (stage) => {
    const { cluster, client, connect, send, sleep, until } = stage
    await send(1)
    const signals: AbortSignal[] = []
    let isOver = false
    const handler: ShareHandler = (_, { signal }) => signals.push(signal) && until(() => isOver)
    const worker = fragile(stage)
    const { results } = work(worker.client, handler)
    await until(() => signals.length === 1)
    work(connect(), handler)
    const [topic] = await client.admin().describeTopics(['jobs'])
    const { leader: from = 0, replicas = [] } = topic?.partitions[0] ?? {}
    await client
      .admin()
      .transferLeadership([{ topic: 'jobs', partition: 0, replicas, from, to: (from % 3) + 1 }])
    for (const broker of cluster.brokers) await broker.restart()
    await sleep('1s')
    worker.reset()
    await sleep('7s')
    isOver = true
    await until(() => results.length === 1)
    t.same(results, ['0#1 accepted'])
    t.same(
      signals.map(({ aborted }) => aborted),
      [false],
    )
  })
})

t.test('an outcome that meets an outage is sent when the broker is back', async (t) => {
  await simulated({}, async ({ cluster, client, send, sleep, until }) => {
    await send(1)
    let runs = 0
    const { results } = work(client, () => ++runs && sleep('1s'))
    await until(() => runs === 1)
    await sleep(100)
    await cluster.brokers[0]?.kill()
    await sleep('3s')
    await cluster.brokers[0]?.restart()
    await until(() => results.length === 1)
    t.same([results, runs], [['0#1 accepted'], 1])
  })
})

t.test('the signal is aborted when a lease cannot be claimed within its duration', async (t) => {
  await simulated({}, async ({ cluster, client, send, until }) => {
    await send(1)
    const signals: AbortSignal[] = []
    const { results } = work(client, (_, { signal }) => signals.push(signal) === 1 && once(signal, 'abort'))
    await until(() => signals.length === 1)
    await cluster.brokers[0]?.kill()
    await until(() => results.length === 1)
    t.match(signals[0]?.reason, { code: 'LOCK_LOST', message: /not renewed in time/ })
  })
})

t.test('records whose response is lost come again at once, and their delivery does not count', async (t) => {
  await simulated({}, async ({ cluster, client, send, sleep }) => {
    await send(1)
    cluster.faults.dropResponses({ api: 'ShareFetch', times: 3 })
    const { results } = work(client, () => {})
    await sleep('4s')
    t.same(results, ['0#1 accepted'])
  })
})

t.test('a job that crashes its workers is the only dead letter, whoever writes that', async (t) => {
  for (const [limit, partitions, options] of [
    [5, 1, {}],
    [1, 3, { deadLetter: { topic: 'dlq.jobs' } }],
  ] as const) {
    const consent = { 'errors.deadletterqueue.group.enable': 'true' }
    const topics = [
      { name: 'jobs', partitions },
      { name: 'dlq.jobs', configs: consent },
    ]
    await simulated({ topics }, async (stage) => {
      const { cluster, client, send, sleep } = stage
      await configure(client, 3_600_000, limit)
      await client
        .admin()
        .alterConfigs({ type: 'group', name: 'g' }, { 'errors.deadletterqueue.topic.name': 'dlq.jobs' })
      await send(12, partitions)
      const done = new Set<string>()
      let crashes = 0
      const start = (): void => {
        const worker = fragile(stage)
        const handler: ShareHandler = async ({ value }, { signal }) => {
          await sleep(String(value) === '3' ? 20 : 100)
          if (signal.aborted) return
          if (String(value) !== '3') return void done.add(String(value))
          crashes++
          worker.crash()
          start()
        }
        work(worker.client, handler, { concurrency: 10, ...options })
      }
      start()
      while ((await cluster.records('dlq.jobs')).length === 0 || done.size < 11) await sleep(500)
      await cluster.settled({ groups: ['g'] })
      const letters = await cluster.records('dlq.jobs')
      t.same([crashes, letters.length], [5, 1], `limit ${limit}`)
      t.match(
        letters.map((letter) => headerOf(letter, 'message')),
        whole([/workers have crashed .* while it ran alone/]),
      )
    })
  }
})

t.test('a crash uses no attempt, and with deadLetter a limit of three gives three', async (t) => {
  await simulated({ topics: ['jobs', 'dead'] }, async (stage) => {
    const { cluster, client, send, until } = stage
    await configure(client, 0, 3)
    await send(1)
    const options = { deadLetter: { topic: 'dead', deliveriesMax: 3 }, retryDelayMs: 0 }
    const first = fragile(stage)
    await work(first.client, async () => first.crash(), options).running
    const { results } = work(client, fail, options)
    await until(() => results.length === 3)
    t.same(results, ['0#2 released', '0#3 released', '0#4 rejected'])
    t.equal((await cluster.records('dead')).length, 1)
    t.match(await client.admin().jobCounts('g'), whole({ deadLetterTopic: 'dead', topics: [{ failed: 1 }] }))
    await client.admin().resetOffsets('lograft.replays.dead', { topics: ['dead'], to: 'end' })
    t.match(await jobCounts(client), { failed: 0 }, 'a dead letter that is no longer pending')
  })
})

t.test('prefetched jobs that never start neither back off nor use a delivery', async (t) => {
  await simulated({}, async ({ client, send, sleep, until }) => {
    await configure(client, 3_600_000)
    await send(100)
    const { results } = work(client, ({ offset }) => offset === 40 && sleep('6s'))
    await until(() => results.length === 100)
    t.match(results, whole(Array(100).fill(/#1 accepted$/)))
  })
})

t.test('a retry delay passes at the broker, outlasts its worker, and adds to the backoff', async (t) => {
  await simulated({}, async ({ client, send, until }) => {
    await configure(client, 1000)
    await send(1)
    const first = work(client, fail, { retryDelayMs: 3000 })
    await until(() => first.results.length === 1)
    const failedAt = Date.now()
    await first.worker.close()
    t.match(await jobCounts(client), { delayed: 1, active: 0 })
    const second = work(client, () => {})
    await until(() => second.results.length === 1)
    t.same(second.results, ['0#2 accepted'])
    t.equal(Math.round((Date.now() - failedAt) / 1000), 4)
  })
})

t.test('settled waits for the retry delay of a worker', async (t) => {
  await simulated({}, async ({ cluster, client, send }) => {
    await send(1)
    let runs = 0
    work(client, () => ++runs < 3 && fail())
    await cluster.settled({ groups: ['g'] })
    t.equal(runs, 3)
  })
})

t.test(
  'a postponed job comes again at its time, more often than the limit and without a backoff',
  async (t) => {
    await simulated({}, async ({ client, send, until }) => {
      await configure(client, 3_600_000, 2)
      await send(1)
      const startedAt: number[] = []
      const { results } = work(client, () => {
        const run = startedAt.push(Date.now())
        if (run < 4)
          throw new PostponeRecord(run === 1 ? { deliverAt: new Date(Date.now() + 1000) } : { delayMs: 1000 })
      })
      await until(() => results.length === 4)
      t.same(results, [...Array(3).fill('0#1 released'), '0#1 accepted'])
      t.equal(Math.round(((startedAt[3] ?? 0) - (startedAt[0] ?? 0)) / 1000), 3)
    })
  },
)

t.test('PostponeRecord needs one valid time', async (t) => {
  for (const options of [
    {},
    { delayMs: 1, deliverAt: 1 },
    { delayMs: Number.NaN },
    { deliverAt: new Date('') },
  ])
    t.throws(() => new PostponeRecord(options), { code: 'INVALID_ARGUMENT' })
})

t.test('shutdowns that interrupt a job do not count, and closeTimeoutMs lets one finish', async (t) => {
  await simulated({}, async ({ client, connect, send, sleep, until }) => {
    await configure(client, 3_600_000, 2)
    await send(1)
    let runs = 0
    const handler = () => ++runs && sleep('33s')
    for (let run = 1; run <= 3; run++) {
      const { worker } = work(client, handler)
      await until(() => runs === run)
      await worker.close({ timeoutMs: 1000 })
    }
    const patient = connect()
    const { results } = work(patient, handler, { closeTimeoutMs: Infinity })
    await until(() => runs === 4)
    await patient.close()
    t.same(results, ['0#1 accepted'])
  })
})

t.test('a handler that never returns frees its place after twice its timeout', async (t) => {
  await simulated({}, async ({ client, send, until }) => {
    await send(2)
    const handler: ShareHandler = ({ offset }) =>
      offset === 0 ? new Promise(() => {}) : Promise.reject(new RejectRecord())
    const { results } = work(client, handler, { handlerTimeoutMs: 500, retryDelayMs: 60_000 })
    await until(() => results.length === 2)
    t.same(results, ['0#1 released', '1#1 rejected'])
  })
})

t.test('in a declared queue, a shutdown waits for running jobs by default', async (t) => {
  await simulated({}, async ({ client, sleep, until }) => {
    await client.admin().createQueue('mails')
    await client.producer().send({ topic: 'mails', value: 'job' })
    let runs = 0
    const { results } = work(client, () => ++runs && sleep('33s'), { groupId: 'mails', topics: ['mails'] })
    await until(() => runs === 1)
    await client.close()
    t.same(results, ['0#1 accepted'])
  })
})

/** Tests the `JobContext` that tells a handler about its attempt, its worker and its queue. */
import { once } from 'node:events'
import t from 'tap'
import type { FailedDelivery, JobHandler } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { simulated } from '../simulated.ts'
import { configure, fail, work } from './work.ts'

const mails = { groupId: 'mails', topics: ['mails'] }

for (const [attempts, expected] of [
  [1, ['1 true', 'discard']],
  [3, ['1 false', 'retry', '2 false', 'retry', '3 true', 'discard']],
] as const) {
  t.test(`a handler and onFailure know the last of ${attempts} attempts`, async (t) => {
    await simulated({}, async ({ client, cluster, sleep }) => {
      await client.admin().createQueue('mails', { attempts, backoffMs: 10 })
      await client.producer().send({ topic: 'mails', value: 'job' })
      const seen: string[] = []
      const onFailure = ({ action }: FailedDelivery) => seen.push(action)
      work(client, (_, { attempt, isLastAttempt }) => seen.push(`${attempt} ${isLastAttempt}`) && fail(), {
        ...mails,
        onFailure,
      })
      while ((await cluster.records('dlq.mails')).length === 0) await sleep(100)
      t.same(seen, expected)
    })
  })
}

t.test('at a shutdown, a job may finish, or give up without using an attempt', async (t) => {
  await simulated({}, async ({ client, send, until }) => {
    await configure(client, 3_600_000, 1)
    await send(4)
    let started = 0
    const handler: JobHandler = async ({ offset }, { shutdownSignal, signal }) => {
      started++
      await once(shutdownSignal, 'abort')
      t.notOk(signal.aborted)
      if (offset === 1) shutdownSignal.throwIfAborted()
      if (offset === 3) throw new Error('canceled')
      if (offset === 2) await once(signal, 'abort', { signal: shutdownSignal })
    }
    const first = work(client, handler, { concurrency: 4 })
    await until(() => started === 4)
    await first.worker.close()
    t.same(first.results.sort(), ['0#1 accepted', '1#1 released', '2#1 released', '3#1 released'])
    const { results } = work(client, () => {})
    await until(() => results.length === 3)
    t.same(results, ['1#1 accepted', '2#1 accepted', '3#1 accepted'])
  })
})

t.test("a shutdown uses no attempt if it interrupts a handler by the application's own means", async (t) => {
  await simulated({}, async ({ client, connect, sleep, until }) => {
    for (const means of ['client-signal', 'worker-signal', 'own-signal', 'producer']) {
      await client.admin().createQueue(means, { attempts: 1 })
      const controller = new AbortController()
      const { signal } = controller
      const service = connect('service', means === 'client-signal' ? { signal } : {})
      const producer = service.producer()
      await producer.send({ topic: means, value: 'job' })
      let isStarted = false
      const handler = async () => {
        isStarted = true
        await once(signal, 'abort')
        if (means === 'producer') await sleep(100).then(() => producer.send({ topic: 'jobs', value: 'x' }))
        throw new Error('the export has failed', means === 'own-signal' ? { cause: signal.reason } : {})
      }
      const options = { groupId: means, topics: [means], ...(means === 'worker-signal' && { signal }) }
      const { worker } = work(service, handler, options)
      await until(() => isStarted)
      controller.abort()
      await Promise.all([worker.close(), producer.close()])
      t.match((await client.admin().describeQueue(means)).jobs, { ready: 1, failed: 0 }, means)
    }
  })
})

t.test('a handler can create a producer and an admin while its client closes, but no consumer', async (t) => {
  await simulated({}, async ({ client, cluster, until }) => {
    await client.admin().createQueue('mails', { attempts: 1 })
    await client.producer().send({ topic: 'mails', value: 'job' })
    let isStarted = false
    const handler: JobHandler = async (_, { shutdownSignal }) => {
      isStarted = true
      await once(shutdownSignal, 'abort')
      t.throws(() => client.shareConsumer(mails), { code: 'CLIENT_CLOSED' })
      await client.admin().createQueue('receipts')
      await client.producer().send({ topic: 'receipts', value: 'sent' })
    }
    const { results } = work(client, handler, mails)
    await until(() => isStarted)
    await client.close()
    t.same(results, ['0#1 accepted'])
    t.equal((await cluster.records('receipts')).length, 1)
    t.throws(() => client.producer(), { code: 'CLIENT_CLOSED' })
  })
})

t.test('the log tells the last failure of a job from one that is retried', async (t) => {
  await simulated({}, async ({ client, logged, until }) => {
    await client.admin().createQueue('mails', { attempts: 2, backoffMs: 10 })
    await client.producer().send({ topic: 'mails', value: 'job' })
    const worker = client.shareConsumer(mails)
    const running = worker.run(() => fail())
    await until(() => logged.length === 2)
    await worker.close()
    await running
    t.match(logged, whole([/\(delivery 1\) was released: /, /\(delivery 2\) has failed its last attempt: /]))
  })
})

t.test('a worker of one queue gets copies of the jobs of a second, with one warning', async (t) => {
  await simulated({}, async ({ client, logged, until }) => {
    const topics = ['mails', 'texts']
    for (const name of topics) await client.admin().createQueue(name)
    await client.producer().sendAll(topics.map((topic) => ({ topic, value: 'job' })))
    const { results } = work(client, () => {}, { ...mails, topics })
    await until(() => results.length === 2)
    t.match(logged, whole([/group mails cannot finish the jobs of queue texts/]))
    t.match((await client.admin().describeQueue('texts')).jobs, { ready: 1 })
  })
})

t.test('an ordinary group gets copies of the jobs of a queue, with one warning', async (t) => {
  await simulated({}, async ({ client, logged, until }) => {
    await client.admin().createQueue('mails')
    await client.producer().sendAll(['a', 'b'].map((value) => ({ topic: 'mails', value })))
    const workers = [work(client, () => {}, mails), work(client, () => {}, { topics: ['mails'] })]
    await until(() => workers.every(({ results }) => results.length === 2))
    t.equal(logged.length, 1)
    t.match(logged[0], /group g cannot finish the jobs of queue mails/)
  })
})

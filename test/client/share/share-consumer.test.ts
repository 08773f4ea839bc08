// @slow
/** The share consumer on virtual time and under faults. contract/share-groups.ts has the ordinary cases. */
import { createHash } from 'node:crypto'
import t from 'tap'
import { RejectRecord, type ShareHandler } from '../../../client/client.ts'
import { contentsOf } from '../../support/dead-letters.ts'
import { whole } from '../../support/whole.ts'
import { simulated } from '../simulated.ts'
import { watch } from '../watch.ts'
import { work } from './work.ts'

const threeLeaders = { nodes: 3, topics: [{ name: 'jobs', partitions: 3 }] }

t.test('a member with one slow handler holds one record, although three brokers have some', async (t) => {
  await simulated(threeLeaders, async ({ client, connect, send, sleep, until }) => {
    await send(9, 3)
    let started = 0
    const slow = work(client, () => {
      started++
      return sleep('4s')
    })
    await until(() => started > 0)
    await sleep('1s')
    const closed = slow.worker.close()
    const quick = work(connect(), () => {})
    await closed
    await until(() => quick.results.length === 8)
    t.match([...slow.results, ...quick.results], whole(Array(9).fill(/#1 accepted$/)))
  })
})

t.test('quick handlers get many records with each request', async (t) => {
  const requests = watch(t, 'request')
  await simulated({}, async ({ client, send, until }) => {
    await send(3000)
    const { results } = work(client, () => {})
    await until(() => results.length === 3000)
  })
  const { length } = requests.filter(({ api }) => api === 'ShareFetch' || api === 'ShareAcknowledge')
  t.ok(length < 50, `${length} requests`)
})

t.test('prefetched records go to other members when the handler becomes slow', async (t) => {
  await simulated({}, async ({ client, connect, send, sleep, until }) => {
    await send(100)
    const first = work(client, ({ offset }) => offset === 40 && sleep('4m'))
    await until(() => first.results.length === 40)
    const second = work(connect(), () => {})
    await until(() => second.results.length === 59)
    t.equal(first.results.length, 40)
  })
})

t.test('an acknowledgement whose response is lost is reported as failed', async (t) => {
  await simulated({}, async ({ cluster, client, send, until }) => {
    await send(1)
    const { results } = work(client, () => cluster.faults.dropResponses({ api: 'ShareFetch', times: 1 }))
    await until(() => results.length === 1)
    t.same(results, ['0#1 accepted NETWORK_EXCEPTION'])
  })
})

t.test('a rejected record stays locked while the dead-letter topic cannot be written', async (t) => {
  await simulated({ topics: ['jobs', 'dead'] }, async ({ cluster, client, logged, send, sleep, until }) => {
    await send(1)
    const outage = cluster.faults.failRequests({
      api: 'Produce',
      topic: 'dead',
      error: 'TOPIC_AUTHORIZATION_FAILED',
    })
    const { results } = work(client, () => Promise.reject(new RejectRecord()), {
      deadLetter: { topic: 'dead' },
    })
    await sleep('40s')
    t.same(results, [])
    t.match(logged[0], /offset 0 of jobs-0 stays unfinished .* dead-letter topic dead/)
    outage.undo()
    await until(() => results.length === 1)
    t.same(results, ['0#1 rejected'])
    t.equal((await cluster.records('dead')).length, 1)
  })
})

const smallDeadLetters = { topics: ['jobs', { name: 'dead', configs: { 'max.message.bytes': '1000' } }] }
const reject = () => Promise.reject(new RejectRecord())

t.test('a dead letter that fits its topic only when compressed is copied whole', async (t) => {
  await simulated(smallDeadLetters, async ({ cluster, client, sleep }) => {
    const value = 'x'.repeat(5000)
    await client.producer().send({ topic: 'jobs', value })
    const { results } = work(client, reject, { deadLetter: { topic: 'dead' } })
    await sleep('10s')
    t.same(results, ['0#1 rejected'])
    t.equal(String((await cluster.records('dead'))[0]?.value), value)
  })
})

t.test('a record that is too large for the dead-letter topic waits until the limit is raised', async (t) => {
  await simulated(smallDeadLetters, async ({ client, logged, send, sleep }) => {
    const value = createHash('shake256', { outputLength: 2000 }).digest()
    await client.producer().send({ topic: 'jobs', key: 'k', value, headers: [{ key: 'own', value }] })
    await send(1)
    const { results } = work(client, reject, { deadLetter: { topic: 'dead' } })
    await sleep('10s')
    t.same(results, [])
    t.match(logged[0], /offset 0 of jobs-0 stays unfinished.*raise max\.message\.bytes/)
    await client.admin().alterConfigs({ type: 'topic', name: 'dead' }, { 'max.message.bytes': 10_000 })
    await sleep('10s')
    t.same(results, ['0#1 rejected', '1#1 rejected'])
    t.same((await contentsOf(client, 'dead'))[0]?.value, value)
  })
})

t.test('run rejects for a topic name that no topic can have', async (t) => {
  await simulated({}, async ({ client, sleep }) => {
    const { running } = work(client, () => {}, { topics: ['jobs', 'jobs, mails'] })
    await t.rejects(Promise.race([running, sleep('10s')]), {
      code: 'INVALID_TOPIC_EXCEPTION',
      message: /topic jobs, mails/,
    })
  })
})

t.test('a consumer that joins a share group is told that the group has a different type', async (t) => {
  await simulated({}, async ({ client }) => {
    await client.admin().resetOffsets('g', { type: 'share', topics: ['jobs'], to: 'beginning' })
    const join = (groupProtocol: 'classic' | 'consumer') =>
      client
        .consumer({ groupId: 'g', topics: ['jobs'], groupProtocol })
        [Symbol.asyncIterator]()
        .next()
    await t.rejects(join('classic'), { message: /share group/, advice: /different group id/ })
    await t.rejects(join('consumer'), { message: /not a consumer group/, advice: /type/ })
  })
})

t.test('close waits for handlers no longer than its timeout, and then aborts them', async (t) => {
  await simulated({}, async ({ client, connect, send, sleep, until }) => {
    await send(2)
    const signals: AbortSignal[] = []
    const handler: ShareHandler = ({ offset }, { signal }) => {
      signals.push(signal)
      return sleep(offset === 0 ? '5s' : '9m')
    }
    const { worker, results, running } = work(client, handler, { concurrency: 2 })
    await until(() => signals.length === 2)
    const start = Date.now()
    await Promise.all([worker.close({ timeoutMs: 10_000 }), running])
    t.ok(Date.now() - start <= 10_000)
    t.same(results, ['0#1 accepted', '1#1 released'])
    t.same(
      signals.map(({ aborted }) => aborted),
      [false, true],
    )
    t.match(await client.admin().describeGroup('g'), { state: 'Empty' })
    const next = work(connect(), () => {})
    await until(() => next.results.length === 1)
    t.same(next.results, ['1#1 accepted'])
  })
})

t.test('run rejects when the consumer cannot continue', async (t) => {
  await simulated({}, async ({ cluster, client, send }) => {
    await send(1)
    const error = 'GROUP_AUTHORIZATION_FAILED'
    for (const api of ['ShareGroupHeartbeat', 'ShareFetch'] as const) {
      using _ = cluster.faults.failRequests({ api, error })
      await t.rejects(work(client, () => {}).running, { code: error })
    }
    const onAcknowledgement = () => {
      throw new RangeError('of the application')
    }
    await t.rejects(work(client, () => {}, { onAcknowledgement }).running, RangeError)
  })
})

t.test('a batch that one member cannot decompress is logged and released, never accepted', async (t) => {
  await simulated({}, async ({ client, logged, send, until }) => {
    await client.producer({ compression: 'gzip' }).send({ topic: 'jobs', value: 'x'.repeat(500_000) })
    await send(1)
    const { results } = work(client, () => {}, { expandedBytesMax: 100_000 })
    await until(() => results.length === 1 && logged.length === 5)
    t.same(results, ['1#1 accepted'])
    t.match(logged, whole(Array(5).fill(/offsets 0 to 0 of jobs-0 cannot be read and are released/)))
  })
})

t.test('an invalid result of retryDelayMs ends the run, and another member gets the record', async (t) => {
  await simulated({}, async ({ client, connect, send, until }) => {
    await send(1)
    const { running } = work(client, () => Promise.reject(new Error('later')), { retryDelayMs: () => -1 })
    await t.rejects(running, { code: 'INVALID_ARGUMENT', message: /retryDelayMs/ })
    const { results } = work(connect(), () => {})
    await until(() => results.length === 1)
    t.same(results, ['0#2 accepted'])
  })
})

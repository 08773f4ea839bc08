// @slow
/** The kit's clock makes jobs due, and its waits leave out those that are not. */
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import type { Cluster } from '../../../src/testkit/embedded/embedded.ts'
import { simulate } from '../../../src/testkit/simulate/testing.ts'
import { untilEvicted } from '../../remote/until-evicted.ts'
import { quiet } from '../simulate/failures.ts'
import { clientFor, clusterFor, kafkajsProducer, valuesOf } from './fixture.ts'

const topic = 'jobs'
const groupId = 'workers'
const hour = 3_600_000

/** Starts a worker that fails once at 'flaky'. Returns a function that advances the clock, and gives the new deliveries. */
function startWorker(cluster: Cluster, client: Client): (ms: number) => Promise<string> {
  const handled: string[] = []
  void client
    .shareConsumer({ groupId, discardFailed: true, topics: [topic], from: 'beginning' })
    .run(({ value, deliveryCount }) => {
      handled.push(String(value))
      if (String(value) === 'flaky' && deliveryCount === 1) throw new Error('busy')
    })
  return async (ms) => {
    await cluster.clock.advance(ms)
    await cluster.settled({ groups: [groupId] })
    return handled.splice(0).join()
  }
}

/** The second round begins when the clock is ahead by more than the retention. */
async function twoRounds(cluster: Cluster, client: Client): Promise<string[]> {
  await client
    .admin()
    .alterConfigs({ type: 'group', name: groupId }, { 'lograft.share.backoff.ms': `${2 * hour}` })
  const after = startWorker(cluster, client)
  const steps: string[] = []
  for (let round = 0; round < 2; round++) {
    await client.producer().sendAll([
      { topic, value: 'relative', delayMs: hour },
      { topic, value: 'absolute', deliverAt: cluster.clock.now() + 3 * hour },
      { topic, value: 'flaky' },
    ])
    for (const hours of [0, 0.75, 0.25, 1, 1, 500]) steps.push(await after(hours * hour))
  }
  return steps
}

const round = ['flaky', '', 'relative', 'flaky', 'absolute', '']

async function start(t: Test, configs = {}, tieredStorage = false) {
  const cluster = await clusterFor(t, { topics: [{ name: topic, configs }], tieredStorage })
  return { cluster, client: clientFor(t, cluster) }
}

t.test('delays and backoff end when the clock of an embedded cluster is advanced', async (t) => {
  const { cluster, client } = await start(t)
  t.strictSame(await twoRounds(cluster, client), [...round, ...round])
})

t.test('and in a simulation, without a wait for the next timer', async (t) => {
  const { value } = await simulate({ ...quiet, topics: [topic] }, async ({ cluster }) => {
    const client = new Client({ bootstrap: cluster.bootstrap })
    const steps = await twoRounds(cluster, client)
    await client.producer().send({ topic, value: 'last', delayMs: hour })
    await cluster.settled()
    await cluster.clock.advance(hour)
    await cluster.settled({ timeoutMs: 100 })
    return steps
  })
  t.strictSame(value, [...round, ...round])
})

t.test('settled awaits a worker that has yet to join its group', async (t) => {
  const { cluster, client } = await start(t)
  await client.producer().send({ topic, value: 'a', delayMs: hour })
  let handled = 0
  void client
    .shareConsumer({ groupId, discardFailed: true, topics: [topic], from: 'beginning' })
    .run(() => handled++)
  await cluster.settled()
  t.equal(handled, 0)
  await cluster.clock.advance('1h')
  await cluster.settled()
  t.equal(handled, 1)
})

t.test('the header of any producer delays a job, also where the broker trusts its batches', async (t) => {
  const { cluster, client } = await start(t, { 'lograft.validate.compressed': false })
  const { producer } = await kafkajsProducer(t, cluster)
  const headers = { 'lograft-deliver-at': `${cluster.clock.now() + hour}` }
  await producer.send({ topic, compression: 1, messages: [{ value: 'late', headers }, { value: 'ready' }] })
  const after = startWorker(cluster, client)
  t.strictSame([await after(0), await after(hour)], ['ready', 'late'])
})

const jobs = [
  { topic, key: 'a', value: 'old' },
  { topic, key: 'b', value: 'late', delayMs: 2 * hour },
  { topic, key: 'a', value: 'ready' },
]

t.test('a delay survives recompression and compaction', async (t) => {
  const configs = { 'cleanup.policy': 'compact', 'compression.type': 'gzip', 'segment.ms': 60_000 }
  const { cluster, client } = await start(t, configs)
  await client.producer().sendAll(jobs)
  await cluster.clock.advance(hour)
  t.strictSame(await valuesOf(cluster, topic), ['late', 'ready'])
  const after = startWorker(cluster, client)
  t.strictSame([await after(0), await after(hour)], ['ready', 'late'])
})

t.test('a delay survives tiering', async (t) => {
  const { cluster, client } = await start(t, { 'remote.storage.enable': true, 'local.retention.ms': 0 }, true)
  await client.producer().sendAll(jobs)
  await untilEvicted(cluster.bootstrap.join(), topic, 1)
  const after = startWorker(cluster, client)
  t.strictSame([await after(0), await after(2 * hour)], ['old,ready', 'late'])
})

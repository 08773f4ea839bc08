// @slow waits for real elections
/** The contract against three brokers that are killed in turn. */
import { subscribe } from 'node:diagnostics_channel'
import t from 'tap'
import type { ClientEvents } from '../../../client/base/diagnostics.ts'
import type { ConsumerRecord } from '../../../client/base/record.ts'
import { Client } from '../../../client/client.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { until } from '../../support/until.ts'
import { BrokerKiller } from './broker-killer.ts'
import { collect, createContext, readAll } from './context.ts'
import { contract } from './contract.ts'

t.setTimeout(900_000)

const cluster = await startProcessCluster({ count: 3 }, t)
const watcher = new Client({ bootstrap: cluster.bootstrap, requestTimeoutMs: 3_000 })
t.teardown(() => watcher.close())

/** Runs `work` while brokers are killed. Returns the ids of the killed brokers. */
async function amongKills(work: (killer: BrokerKiller) => Promise<unknown>): Promise<readonly number[]> {
  const killer = new BrokerKiller(cluster, watcher.admin())
  const killing = killer.run()
  await Promise.race([work(killer), killing])
  killer.stop()
  await killing
  return killer.killed
}

t.test('the contract holds while brokers are killed', async (t) => {
  const killed = await amongKills(() => contract(t, createContext(cluster.bootstrap, { hasFailures: true })))
  t.ok(killed.length >= 3, `killed: ${killed}`)
})

t.test('records are stored once and in order, and the group reads all of them', async (t) => {
  const context = createContext(cluster.bootstrap)
  t.teardown(() => context.client.close())
  const topic = await context.newTopic(3)
  const truncations: unknown[] = []
  subscribe('lograft:client:truncated', (message) => truncations.push(message))
  let retries = 0
  subscribe('lograft:client:request', (message) => {
    const { api, error } = message as ClientEvents['request']
    if (api === 'Produce' && error !== null) retries++
  })
  const seen: ConsumerRecord[] = []
  const options = { topics: [topic], groupId: topic, from: 'beginning', sessionTimeoutMs: 6_000 } as const
  const members = [context.client.consumer(options), context.client.consumer(options)]
  const following = members.map((member) => collect(member, seen))

  let sent = 0
  const acknowledged: Promise<{ partition: number; offset: number }>[] = []
  const producer = context.client.producer()
  let isOver = false
  const writing = (async () => {
    while (!isOver) {
      const room = Array.from({ length: 20 }, () => sent++).map((n) => {
        const stored = producer.send({ topic, partition: n % 3, value: `${n}` })
        acknowledged.push(stored)
        return stored
      })
      if (acknowledged.length % 200 === 0) await Promise.all(room)
      await new Promise((resolve) => setTimeout(resolve, 5))
    }
  })()
  const killed = await amongKills(async (killer) => {
    const isEnough = () => killer.killed.length >= 3 && retries > 0
    await Promise.race([
      writing,
      until('three brokers were killed and a request was retried', isEnough, 120_000),
    ])
  })
  isOver = true
  await writing
  const places = await Promise.all(acknowledged)
  t.comment(`killed: ${killed}; ${retries} requests had to be repeated`)

  const stored = await readAll(
    context.client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true }),
  )
  for (const partition of [0, 1, 2]) {
    const values = stored.filter((record) => record.partition === partition).map(({ value }) => Number(value))
    const wanted = Array.from({ length: sent }, (_, n) => n).filter((n) => n % 3 === partition)
    t.same(values, wanted, `partition ${partition}: all of ${wanted.length}, once, in the order of sending`)
  }
  const misplaced = stored.filter(({ partition, offset, value }) => {
    const place = places[Number(value)]
    return place?.partition !== partition || (place.offset !== offset && place.offset !== -1)
  })
  t.same(misplaced, [], 'every record has the offset that its sender received')
  const names = () => new Set(seen.map(({ partition, offset }) => `${partition}:${offset}`)).size
  await until(`the group has read all ${sent}`, () => names() === sent)
  t.same(truncations, [], 'nothing that was acknowledged was lost')
  await Promise.all(members.map((member) => member.close()))
  await Promise.all(following)
})

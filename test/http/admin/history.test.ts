// @slow simulates minutes of three brokers
/** The history and the deliveries of a cluster, in virtual time. */
import { once } from 'node:events'
import { get as httpGet } from 'node:http'
import { json } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { RejectRecord } from '../../../client/client.ts'
import type { ResponseFrom } from '../../../src/http/routes/all.ts'
import { ConnectionSocket } from '../../../src/io/connection-socket.ts'
import { loadLazyModules } from '../../../src/io/lazy-module.ts'
import { totalLags } from '../../../src/operations/group-lag.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimNet } from '../../../src/testkit/world/sim-net.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { Machine } from '../../support/machine.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'
import { send } from '../send.ts'

await loadLazyModules()

async function get<Body>({ net, clock }: SimulatedCluster, path: string, host = 'n1'): Promise<Body> {
  const address = { host, port: 8081 }
  const connection = await net.at('browser').connect({ ...address, timeoutMs: 1000 })
  const createConnection = () => new ConnectionSocket(clock).attach(connection)
  const [response] = await once(httpGet({ ...address, path, createConnection }), 'response')
  return (await json(response)) as Body
}
const statsOf = (cluster: SimulatedCluster) =>
  get<ResponseFrom<'GET /api/stats/cluster'>>(cluster, '/api/stats/cluster')
const withoutRepeats = <Value>(values: Value[]) => values.filter((value, at) => value !== values[at - 1])

async function lagsOf(cluster: SimulatedCluster, group: string, host = 'n1') {
  const { points } = await get<ResponseFrom<'GET /api/groups/:group/lag-history'>>(
    cluster,
    `/api/groups/${group}/lag-history`,
    host,
  )
  return withoutRepeats(points.map(({ lag }) => lag))
}

/** Each broker has the only replica of one partition of 'jobs', with two records. */
function run(more: SettingValues, scenario: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  const settings = {
    'offsets.topic.num.partitions': 3,
    'lograft.http.allow.anonymous': true,
    'lograft.http.allowed.hosts': '*',
    ...more,
  }
  return SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await Promise.all([cluster.machine(1).serve({ http: { port: 8081 } }), cluster.start(2, 3)])
    await cluster.withClient(async (client) => {
      await client.admin().createTopics([{ name: 'jobs', partitions: 3, replicationFactor: 1 }])
      await client
        .producer()
        .sendAll([0, 0, 1, 1, 2, 2].map((partition) => ({ topic: 'jobs', partition, value: 'x' })))
    })
    await scenario(cluster)
  })
}

t.test('a broker that is no controller shows the history that the controllers keep', (t) => {
  const settings = {
    'lograft.http.allow.anonymous': true,
    'lograft.http.allowed.hosts': '*',
    'offsets.topic.num.partitions': 1,
  }
  return SimulatedCluster.run({ brokers: 4, settings }, async (cluster) => {
    const serve = () => cluster.machine(4).serve({ http: { port: 8081 }, samplesOnDemand: false })
    const historyOf = async () =>
      (await get<ResponseFrom<'GET /api/stats/cluster'>>(cluster, '/api/stats/cluster', 'n4')).history
    await Promise.all([cluster.start(1, 2, 3), serve()])
    await cluster.createTopic('jobs', 3)
    await cluster.produce('jobs', ['x', 'y'])
    await cluster.withClient((client) => client.admin().resetOffsets('g', { topics: ['jobs'], to: 1 }))
    await cluster.pass(45_000)
    await cluster.stop(4)
    await serve()
    t.match(
      (await historyOf()).slice(0, 3),
      whole([{}, {}, { lag: 1, produceP50Ms: null }]),
      'across its own restart',
    )
    t.strictSame(await lagsOf(cluster, 'g', 'n4'), [1])

    await cluster.stop(1, 2)
    t.ok((await historyOf()).length >= 3, 'from any controller that is left')
    await cluster.pass(25_000)
    const stopMs = cluster.clock.now()
    await cluster.stop(3)
    t.strictSame(await lagsOf(cluster, 'g', 'n4'), [], 'and without an error when none is')
    await cluster.pass(35_000)
    const stats = await get<ResponseFrom<'GET /api/stats/cluster'>>(cluster, '/api/stats/cluster', 'n4')
    t.ok(stats.history.filter(({ timeMs }) => timeMs < stopMs).length >= 2, 'it keeps the earlier load')
    t.ok(stats.history.filter(({ timeMs }) => timeMs > stopMs).length >= 3, 'and samples for itself')
    t.equal(stats.controllerId, -1)
  })
})

t.test(
  'the history that it reads from a controller omits the topics that the caller may not describe',
  (t) => {
    const settings = {
      'lograft.http.allow.anonymous': true,
      'lograft.http.allowed.hosts': '*',
      'offsets.topic.num.partitions': 1,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': true,
    }
    return SimulatedCluster.run({ brokers: 4, settings }, async (cluster) => {
      const options = { http: { port: 8081 }, samplesOnDemand: false }
      await Promise.all([cluster.start(1, 2, 3), cluster.machine(4).serve(options)])
      const topics = ['jobs', 'secrets']
      for (const topic of topics) {
        await cluster.createTopic(topic, 3)
        await cluster.produce(topic, ['x', 'y'])
      }
      await cluster.withClient((client) => client.admin().resetOffsets('g', { topics, to: 1 }))
      await cluster.pass(25_000)
      t.strictSame(await lagsOf(cluster, 'g', 'n4'), [2])
      const onlyForAlice = {
        resourceType: 'Topic',
        resourceName: 'secrets',
        principal: 'User:alice',
        operation: 'All',
      } as const
      await cluster.withClient((client) => client.admin().createAcls([onlyForAlice]))
      await cluster.pass(1000)
      t.strictSame(await lagsOf(cluster, 'g', 'n4'), [1])
    })
  },
)

t.test('a dead broker and a stall leave gaps', (t) =>
  run({}, async (cluster) => {
    const groups = ['a', 'b', 'c']
    for (const group of groups)
      await cluster.withClient((client) => client.admin().resetOffsets(group, { topics: ['jobs'], to: 1 }))
    // On a simulated network, sampling begins with the first request.
    await statsOf(cluster)
    await cluster.pass(15_000)
    await cluster.produce('jobs', ['y'])
    await cluster.pass(10_000)
    cluster.machine(3).kill()
    await cluster.pass(20_000)
    await cluster.start(3)
    await cluster.pass(20_000)
    cluster.machine(1).pause()
    await cluster.pass(30_000)
    cluster.machine(1).resume()
    await cluster.pass(45_000)

    for (const group of groups) t.strictSame(await lagsOf(cluster, group), [3, 4, null, 4, null, 4])
    const { history } = await statsOf(cluster)
    t.strictSame(
      withoutRepeats(
        history.map(({ lag, isLagPartial, isAfterGap }) => (isLagPartial || isAfterGap ? null : lag)),
      ),
      [9, 12, null, 12, null, 12],
    )
    t.strictSame(
      history
        .slice(0, 6)
        .map((point) => (point.isLoadPartial ? null : Math.round(10 * point.recordsInPerSecond))),
      [0, 1, null, 0, null, 0],
      'rates are unknown when a broker leaves and returns',
    )
    t.strictSame(history.map(({ isAfterGap }) => isAfterGap).filter(Boolean), [true])
    t.strictSame(cluster.eventsOf(1, 'http.failed'), [])
  }),
)

t.test('sampling creates no topic, follows a jump of the clock, and ends with the broker', (t) =>
  run({}, async (cluster) => {
    await statsOf(cluster)
    await cluster.pass(25_000)
    t.match(await statsOf(cluster), { topics: 1, history: { length: 3 } })
    cluster.machine(1).jumpClock(3 * 86_400_000)
    await cluster.pass(10_000)
    t.strictSame(
      (await statsOf(cluster)).history.map(({ isAfterGap }) => isAfterGap),
      [true, false],
    )
    t.equal(await cluster.machine(1).stop(), 0, 'timers')
  }),
)

t.test('the first request finds the last hour', async (t) => {
  const [clock, random] = [new VirtualClock(), new SeededRandom(1)]
  const [host, net] = ['127.0.0.1', new SimNet({ clock, random })]
  const machine = new Machine({ nodeId: 1, host, voters: [], clock, net, random, settings: {}, onEvent() {} })
  const whileAdvancing = async <Result>(stepMs: number, work: Promise<Result>): Promise<Result> => {
    while (!(await Promise.race([work.then(() => true), setImmediate(false)]))) await clock.advance(stepMs)
    return await work
  }
  // Unless the network calls itself simulated, HTTP gets a real socket and the sampler starts unasked.
  const world = { net: { ...net.at(host), isSimulated: false } }
  const { http } = await whileAdvancing(1, machine.serve({ http: { port: 0 }, world }))
  t.teardown(() => whileAdvancing(1, machine.stop()))
  await clock.advance(70 * 60_000 + 1500)
  const { body } = await whileAdvancing(0, send(http ?? '', 'GET', '/api/stats/cluster'))
  t.match(body, { topics: 0, history: { length: 360 } })
})

t.test('the jobs and failures of a queue come from all leaders, and outlast its workers', (t) =>
  run({}, async (cluster) => {
    const deliveries = () =>
      get<ResponseFrom<'GET /api/groups/:group/deliveries'>>(cluster, '/api/groups/workers/deliveries')
    await cluster.withClient(async (client) => {
      const worker = client.shareConsumer({
        groupId: 'workers',
        discardFailed: true,
        topics: ['jobs'],
        from: 'beginning',
        concurrency: 10,
      })
      const running = worker.run(async ({ offset }) => {
        if (offset === 0) throw new RejectRecord('invalid')
        await new Promise(() => {})
      })
      running.catch(() => {})
      await cluster.pass(15_000)
      t.match(
        await deliveries(),
        whole({
          acquired: 3,
          awaitingRetry: 0,
          inFlight: Array(3).fill({
            topic: 'jobs',
            firstOffset: 1,
            lastOffset: 1,
            deliveryCount: 1,
            memberId: String,
          }),
          failures: Array(3).fill({ topic: 'jobs', lastOffset: 0, cause: 'reject', isDiscarded: true }),
        }),
      )
    })
    await statsOf(cluster)
    // The leases of a worker outlast its connections by five seconds.
    await cluster.pass(7000)
    t.match(
      await deliveries(),
      whole({
        acquired: 0,
        awaitingRetry: 3,
        inFlight: Array(3).fill({ memberId: null }),
        failures: { length: 6 },
      }),
    )
    t.strictSame(await lagsOf(cluster, 'workers'), [3])
    cluster.machine(3).kill()
    await cluster.pass(3000)
    t.match(await deliveries(), whole({ awaitingRetry: 3, failures: { length: 4 }, unreportedBrokers: [3] }))
    t.match(await get(cluster, '/api/groups/unknown/deliveries'), { status: 404 })
  }),
)

t.test('every total lag counts the records of a partition without an offset', (t) =>
  run({}, async (cluster) => {
    const inList = await cluster.withClient(async (client) => {
      const admin = client.admin()
      const partitions = [0, 1].map((partition) => ({ topic: 'jobs', partition }))
      for (const type of ['classic', 'share'] as const)
        await admin.resetOffsets(type, { type, partitions, to: 1 })
      await admin.createPartitions('jobs', 4)
      await client
        .producer()
        .sendAll([3, 3, 3].map((partition) => ({ topic: 'jobs', partition, value: 'x' })))
      await admin.deleteRecords([{ topic: 'jobs', partition: 3, before: 1 }])
      return await totalLags(admin, await admin.listGroups())
    })
    t.strictSame(inList, [6, 6])
    t.match(await statsOf(cluster), { lag: 12 })
    for (const path of ['/api/stats/groups', '/api/topics/jobs/consumers'])
      t.match(await get(cluster, path), whole({ items: [{ lag: 6 }, { lag: 6 }] }), path)
    await cluster.pass(15_000)
    for (const group of ['classic', 'share']) t.strictSame(await lagsOf(cluster, group), [6], group)
  }),
)

// @slow
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { errorCode, errorName } from '../../../src/base/error-codes.ts'
import { onCluster, onTopic } from '../../../src/protocol/acl.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { CreateAcls } from '../../../src/protocol/apis/create-acls.ts'
import { DeleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { WireClient } from '../../sim/wire-client.ts'
import { callStack } from '../../support/hanging-disk.ts'
import { port } from '../../support/machine.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const settings = { 'lograft.heartbeat.ms': 150, 'lograft.election.timeout.ms': 1500 }

function withCluster(
  scenario: (cluster: SimulatedCluster, client: Client) => Promise<void>,
  more: SettingValues = {},
): Promise<void> {
  return SimulatedCluster.run({ brokers: 3, settings: { ...settings, ...more } }, async (cluster) => {
    for (const id of [1, 2, 3]) cluster.machine(id).canHang = true
    await cluster.start()
    await cluster.createTopic('orders', 3)
    await cluster.withClient((client) => scenario(cluster, client))
  })
}

for (const [kind, blockingShare] of [
  ['a frozen file system', 1],
  ['a hung device', 0],
] as const) {
  t.test(`${kind} holds no client, whatever its broker leads`, (t) =>
    withCluster(async (cluster, client) => {
      const producer = client.producer({ transactionalId: 'billing' })
      const sent: string[] = []
      /** Uses the leader and both coordinators, and returns how long that took. */
      const work = async (): Promise<number> => {
        const [sinceMs, value] = [cluster.clock.monotonic(), String(sent.length)]
        await producer.transaction((transaction) => transaction.send({ topic: 'orders', value }))
        await client.admin().resetOffsets('readers', { topics: ['orders'], to: 'end' })
        sent.push(value)
        return cluster.clock.monotonic() - sinceMs
      }
      await work()
      for (const id of [1, 2, 3]) {
        const end = cluster.machine(id).hangDisk(blockingShare)
        let longestMs = 0
        for (let round = 0; round < 10; round++) {
          longestMs = Math.max(longestMs, await work())
          await cluster.pass(500)
        }
        t.ok(longestMs < 4000, `${longestMs} ms with broker ${id}`)
        const others = [1, 2, 3].filter((other) => other !== id)
        t.ok(
          others.includes((await cluster.leaderNamedBy((id % 3) + 1, 'orders')) ?? -1),
          'it is not the leader',
        )
        t.ok(others.includes((await client.admin().describeQuorum()).leader), 'it is not the controller')
        const values = (await cluster.consume('orders')).map((line) => line.split(' ')[1])
        t.same(values, sent)
        end()
        await cluster.pass(2000)
        await cluster.untilInSync()
        t.equal(cluster.eventsOf(id, 'disk.hung.ended').length, 1)
      }
      t.same(
        cluster.events.filter(({ level }) => level === 'error'),
        [],
      )
    }),
  )

  t.test(`nothing moves when every broker has ${kind}`, (t) =>
    withCluster(async (cluster) => {
      await cluster.produce('orders', ['a'])
      await cluster.pass(2000)
      const before = cluster.events.length
      const ends = cluster.machines.map((machine) => machine.hangDisk(blockingShare))
      const produced = cluster.produce('orders', ['b'])
      await cluster.pass(6000)
      for (const end of ends) end()
      await produced
      const events = cluster.events.slice(before).map(({ event }) => event)
      t.ok(events.includes('disk.hung'))
      t.notOk(events.includes('replica.leader.transfer'))
    }),
  )
}

for (const replicas of [1, 3]) {
  t.test(
    `a short stall of shared storage refuses no record and moves no leader of ${replicas} replicas`,
    (t) =>
      withCluster(async (cluster, client) => {
        // The first record of a log begins a segment, which needs synchronous calls.
        await cluster.createTopic('clicks', replicas)
        const producer = client.producer({ acks: 0, idempotent: false })
        await producer.send({ topic: 'orders', value: 'connect' })
        await cluster.pass(2000)
        const before = cluster.events.length
        const values = Array.from({ length: 40 }, (_, n) => String(n))
        const ends = cluster.machines.map((machine) => machine.hangDisk(1))
        void cluster.pass(1100).then(() => ends.map((end) => end()))
        for (const value of values)
          await Promise.all([producer.send({ topic: 'clicks', value }), cluster.pass(50)])
        await cluster.pass(1000)
        const events = cluster.events.slice(before).map(({ event }) => event)
        t.ok(events.includes('disk.hung'))
        t.notOk(events.includes('replica.leader.transfer'))
        t.notOk(events.includes('produce.refused'))
        t.same(
          await cluster.consume('clicks'),
          values.map((value) => `${value} ${value}`),
        )
      }),
  )
}

t.test('a broker starts again by itself when a hang interrupts a truncation of its metadata log', (t) =>
  withCluster(async (cluster, client) => {
    const { leader } = await client.admin().describeQuorum()
    const machine = cluster.machine(leader)
    const others = cluster.machines.filter((other) => other !== machine)
    for (const { host } of others) cluster.net.cut(machine.host, host)
    const create = (one: Client) => one.admin().createTopics([{ name: 'lost', partitions: 1 }])
    const wire = new WireClient({
      net: cluster.net.at('client'),
      clock: cluster.clock,
      host: machine.host,
      port,
      timeoutMs: 1000,
    })
    await wire.ask(DeleteTopics, { topicNames: ['orders'], topics: [], timeoutMs: 500 }, 5)
    await cluster.pass(5000)
    await cluster.withClient(
      create,
      others.map(({ nodeId }) => nodeId),
    )
    machine.isCallLate = () => callStack().includes('guardIndivisible')
    cluster.net.healAll()
    await cluster.until(() => cluster.eventsOf(leader, 'broker.interrupted').length > 0)
    machine.isCallLate = null
    await cluster.pass(3000)
    await cluster.untilInSync()
    t.not(await cluster.leaderNamedBy(leader, 'lost'), undefined)
    t.same(cluster.eventsOf(leader, 'broker.failed'), [])
  }),
)

t.test('a leader leaves its hung disk although a follower has yet to catch up', (t) =>
  withCluster(async (cluster) => {
    await cluster.produce('orders', ['a'])
    const leader = (await cluster.leaderNamedBy(1, 'orders')) ?? -1
    const lagging = (leader % 3) + 1
    await cluster.stop(lagging)
    await cluster.produce('orders', ['b'])
    await cluster.pass(3000)
    // No read is served from the page cache, so the leader cannot send the missing record.
    cluster.machine(leader).hangDisk(Infinity)
    void cluster.start(lagging)
    await cluster.until(
      async () => ![leader, -1].includes((await cluster.leaderNamedBy(leader, 'orders')) ?? -1),
    )
    await cluster.produce('orders', ['c'])
    t.same(await cluster.consume('orders'), ['0 a', '1 b', '2 c'])
  }),
)

t.test('a shortage postpones a deletion of records, and leaves the replica online', (t) =>
  withCluster(async (cluster, client) => {
    await cluster.produce('orders', ['a', 'b', 'c'])
    await cluster.pass(2000)
    // A lack of descriptors is a shortage like a hang, but can be limited to reads.
    for (const machine of cluster.machines)
      machine.onDisk = ({ kind }) => (kind === 'read' ? { code: 'EMFILE' } : undefined)
    const deleted = client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 1 }])
    await cluster.pass(500)
    for (const machine of cluster.machines) machine.onDisk = null
    await deleted
    cluster.assertNoAlarm(t)
    t.same(await cluster.consume('orders'), ['1 b', '2 c'])
  }),
)

const withAcls = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
}

t.test('a broker with a hung disk forwards no change that its outdated ACLs allow', (t) =>
  withCluster(async (cluster, client) => {
    const { clock, net } = cluster
    const hung = cluster.machine(((await client.admin().describeQuorum()).leader % 3) + 1)
    const end = hung.hangDisk(1)
    await cluster.pass(3000)
    const rule = { principal: 'User:*', host: '*', patternType: 'Literal', permissionType: 'Allow' } as const
    await client.admin().createAcls([{ ...rule, ...onTopic('Read', 'orders') }])

    const wire = new WireClient({ net: net.at('client'), clock, host: hung.host, port, timeoutMs: 1000 })
    const response = await wire.ask(DeleteTopics, { topicNames: ['orders'], topics: [], timeoutMs: 1000 }, 5)
    t.match(response?.responses, whole([{ errorMessage: /disk of this broker does not respond/ }]))
    end()
    await cluster.pass(1000)
    t.not(await cluster.leaderNamedBy(hung.nodeId, 'orders'), undefined, 'the topic remains')
  }, withAcls),
)

t.test('a broker forwards no change after a short hang until it has the current ACLs', (t) =>
  withCluster(async (cluster, client) => {
    const { clock, net } = cluster
    const { leader } = await client.admin().describeQuorum()
    const hung = cluster.machine((leader % 3) + 1)
    const wireTo = (host: string) =>
      new WireClient({ net: net.at('client'), clock, host, port, timeoutMs: 5000 })
    const end = hung.hangDisk(1)
    const onlyRead = {
      ...{ resourceType: 2, resourceName: 'orders', resourcePatternType: 3 },
      ...{ principal: 'User:*', host: '*', operation: 3, permissionType: 3 },
    }
    const onlyDescribe = { ...onlyRead, resourceType: 4, resourceName: 'kafka-cluster', operation: 8 }
    await wireTo(cluster.machine(leader).host).ask(CreateAcls, { creations: [onlyRead, onlyDescribe] }, 1)
    await cluster.until(() => cluster.eventsOf(hung.nodeId, 'disk.hung').length > 0)
    await cluster.pass(1500)
    hung.syncMaxMs = 700
    end()

    const wire = wireTo(hung.host)
    let code = 'NOT_CONTROLLER'
    for (let attempt = 0; attempt < 4000 && code === 'NOT_CONTROLLER'; attempt++) {
      await cluster.pass(5)
      const response = await wire.ask(
        DeleteTopics,
        { topicNames: ['orders'], topics: [], timeoutMs: 4000 },
        5,
      )
      code = errorName(response?.responses[0]?.errorCode ?? -1)
    }
    t.equal(code, 'TOPIC_AUTHORIZATION_FAILED')
  }, withAcls),
)

t.test('clients see a broker with a hung disk as stopped, until the disk responds', (t) =>
  withCluster(async (cluster, client) => {
    const admin = client.admin()
    const { clock, net } = cluster
    const hung = cluster.machine(2)
    const wire = new WireClient({ net: net.at('client'), clock, host: hung.host, port, timeoutMs: 1000 })
    const askForId = () => wire.ask(InitProducerId, { transactionalId: null, transactionTimeoutMs: 0 }, 1)
    const listed = async () => (await admin.describeCluster()).brokers.map(({ nodeId }) => nodeId)
    await wire.ask(ApiVersions, {}, 0)
    const end = hung.hangDisk(1)
    await cluster.pass(7000)

    // After any error code, librdkafka would ask the same broker again.
    t.notOk(await askForId(), 'an open connection is closed')
    t.notOk(await askForId(), 'a new one is refused')
    t.same(await listed(), [1, 3])
    await admin.createTopics([{ name: 'single', partitions: 3, replicationFactor: 1 }])
    const [single] = await admin.describeTopics(['single'])
    t.same([...new Set(single?.partitions.flatMap(({ replicas }) => replicas))].sort(), [1, 3])
    t.match((await admin.describeVitals())[1], { degradedBy: 'disk', explanation: /disk does not respond/ })
    t.match(hung.broker?.readiness(), { isReady: false, status: /disk does not respond/ })
    await admin.alterConfigs({ type: 'broker', name: '2' }, { 'lograft.broker.degraded': 'always' })

    end()
    await cluster.pass(500)
    t.same(await listed(), [1, 2, 3])
    t.match(await askForId(), { errorCode: 0 })
    await cluster.until(async () => (await admin.describeVitals())[1]?.degradedBy === 'operator')
  }),
)

t.test('no broker is fenced while most controllers hang, because the metadata cannot change', (t) =>
  withCluster(async (cluster) => {
    const ends = [1, 2].map((id) => cluster.machine(id).hangDisk(1))
    await cluster.pass(7000)
    for (const id of [1, 2]) t.not(await cluster.leaderNamedBy(id, 'orders'), undefined)
    for (const end of ends) end()
  }),
)

t.test('lograft.broker.degraded can be set and cleared for a broker that is down', (t) =>
  withCluster(async (cluster, client) => {
    const setting = 'lograft.broker.degraded'
    const alter = (name: string, value: string | null) =>
      client.admin().alterConfigs({ type: 'broker', name }, { [setting]: value })
    for (const value of ['always', null]) {
      await cluster.stop(2)
      await alter('2', value)
      await cluster.start(2)
      t.match(
        await client.admin().describeConfigs({ type: 'broker', name: '2' }, [setting]),
        whole([{ value: value ?? 'auto' }]),
      )
    }
    t.match(await alter('9', 'always').catch((error: unknown) => error), { code: 'BROKER_ID_NOT_REGISTERED' })
  }),
)

t.test('the fence lasts until the broker has the ACLs that it has missed', (t) =>
  withCluster(async (cluster, client) => {
    const { clock, net } = cluster
    const hung = cluster.machine(((await client.admin().describeQuorum()).leader % 3) + 1)
    const end = hung.hangDisk(1)
    await cluster.pass(7000)
    const rule = { principal: 'User:*', host: '*', patternType: 'Literal', permissionType: 'Allow' } as const
    await client.admin().createAcls([
      { ...rule, ...onTopic('Read', 'orders') },
      { ...rule, ...onCluster('Describe') },
    ])
    hung.syncMaxMs = 400
    end()

    const wire = new WireClient({ net: net.at('client'), clock, host: hung.host, port, timeoutMs: 5000 })
    while (!(await wire.ask(ApiVersions, {}, 0))) await cluster.pass(1)
    const response = await wire.ask(DeleteTopics, { topicNames: ['orders'], topics: [], timeoutMs: 4000 }, 5)
    t.match(response?.responses, whole([{ errorCode: errorCode('TOPIC_AUTHORIZATION_FAILED') }]))
  }, withAcls),
)

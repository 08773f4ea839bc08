// @slow waits for real elections and timeouts
/** Brokers join a cluster, lead partitions, stop and leave for good, while clients work. */
import t from 'tap'
import { RealTimeCluster } from '../support/real-time-cluster.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'

t.test('a topic that is created on one broker is known, with its leaders, on all', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3, {
    settings: { 'leader.imbalance.check.interval.seconds': 1 },
  })
  t.equal(new Set([...brokers.running.values()].map(({ clusterId }) => clusterId)).size, 1)
  for (const id of [1, 2, 3]) {
    const name = `created-by-${id}`
    await brokers
      .client(id)
      .admin()
      .createTopics([{ name, partitions: 3, replicationFactor: 3 }])
    for (const asked of [1, 2, 3]) {
      const admin = brokers.client(asked).admin()
      // On a busy machine another replica may have won the first election; leadership then moves to the preferred one.
      await until(`broker ${asked} sees a leader on each broker`, async () => {
        const [topic] = await admin.describeTopics([name])
        return (
          topic?.partitions
            .map(({ leader }) => leader)
            .sort()
            .join() === '1,2,3'
        )
      })
    }
  }
  const producer = brokers.client(2).producer()
  const sent = await producer.sendAll(
    Array.from({ length: 90 }, (_, n) => ({ topic: 'created-by-1', partition: n % 3, value: `${n}` })),
  )
  t.same(
    sent.map(({ offset }) => Number(offset)).sort((a, b) => a - b),
    Array.from({ length: 90 }, (_, n) => Math.floor(n / 3)),
  )
})

t.test('a rolling restart: no client gets an error, and groups keep their offsets', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  const client = brokers.client()
  const admin = client.admin()
  await admin.createTopics([{ name: 'orders', partitions: 3, replicationFactor: 3 }])
  const producer = client.producer()
  const consumer = client.consumer({
    topics: ['orders'],
    groupId: 'billing',
    from: 'beginning',
    autoCommitIntervalMs: 50,
  })
  const read: string[] = []
  const reading = (async () => {
    for await (const record of consumer) {
      read.push(String(record.value))
      if (read.length === 400) break
    }
  })()
  let sent = 0
  const send = async (count: number) => {
    for (let n = 0; n < count; n++)
      await producer.send({ topic: 'orders', key: `${sent}`, value: `${sent++}` })
  }
  await send(100)
  for (const id of [1, 2, 3]) {
    const sending = send(100)
    await brokers.stop(id)
    await sending
    await brokers.start(id)
  }
  await reading
  t.same([...new Set(read)].length, 400, 'no record is skipped')
  t.equal(read.length, 400, 'no record is read twice')
})

t.test('a broker joins and gets the partitions of another one that is decommissioned', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  const client = brokers.client()
  const admin = client.admin()
  await admin.createTopics([{ name: 'orders', partitions: 4, replicationFactor: 3 }])
  const producer = client.producer()
  await producer.sendAll(
    Array.from({ length: 400 }, (_, n) => ({ topic: 'orders', partition: n % 4, value: `${n}` })),
  )
  await brokers.start(4)
  t.match(await admin.describeQuorum(), whole({ voters: { length: 3 }, observers: [{ nodeId: 4 }] }))
  await admin.decommission(2)
  const [topic] = await admin.describeTopics(['orders'])
  for (const { replicas } of topic?.partitions ?? []) t.same([...replicas].sort(), [1, 3, 4])
  await brokers.running.get(2)?.retired
  t.match(
    brokers.eventsOf(2, 'broker.retired'),
    whole([{ level: 'info', message: /was removed from this cluster/ }]),
  )
  t.same((await admin.describeCluster()).brokers.map(({ nodeId }) => nodeId).sort(), [1, 3, 4])
  await brokers.until(() => brokers.partitionsOn(2).length === 0)
  t.equal(brokers.partitionsOn(4).length, 4)
  const { voters } = await admin.describeQuorum()
  t.same(voters.map(({ nodeId }) => nodeId).sort(), [1, 3, 4], 'the new broker votes instead')
  await producer.sendAll(
    Array.from({ length: 400 }, (_, n) => ({ topic: 'orders', partition: n % 4, value: `${400 + n}` })),
  )
  await brokers.stop(2)
  await t.rejects(brokers.start(2), /was removed from this cluster|not a broker of this cluster/)
  await brokers.stop(1)
  const consumer = brokers.client(3, 4).consumer({ topics: ['orders'], groupId: 'all', from: 'beginning' })
  const read = new Set<string>()
  for await (const record of consumer) if (read.add(String(record.value)).size === 800) break
  t.equal(read.size, 800, 'all records are there while another broker is down')
})

t.test('a cluster keeps its id and its records when all brokers restart', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  const { clusterId } = brokers.running.get(1) ?? {}
  await brokers
    .client()
    .admin()
    .createTopics([{ name: 'orders', partitions: 1, replicationFactor: 3 }])
  await brokers.client().producer().send({ topic: 'orders', value: 'kept' })
  await brokers.stop()
  // The data directories know the controllers, so that a start without --voters does not begin another cluster.
  await Promise.all([1, 2, 3].map((id) => brokers.start(id, { voters: [], peerPort: null })))
  t.same(
    [...brokers.running.values()].map((broker) => broker.clusterId),
    [clusterId, clusterId, clusterId],
  )
  for await (const record of brokers.client().consumer({ topics: ['orders'], from: 'beginning' })) {
    t.equal(String(record.value), 'kept')
    break
  }
})

t.test('a broker with a wiped disk waits for a majority with its data, and no record is lost', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  await brokers
    .client()
    .admin()
    .createTopics([{ name: 'orders', partitions: 1, replicationFactor: 3 }])
  await brokers.stop(3)
  await brokers.client().producer().send({ topic: 'orders', value: 'held by one and two' })
  await brokers.stop(2)
  brokers.machine(2).wipeDisk()
  const starting = brokers.start(2)
  await brokers.until(() => brokers.eventsOf(1, 'peer.refused').length > 0)
  t.match(brokers.eventsOf(1, 'peer.refused')[0], {
    message: /is registered with disk/,
  })
  await brokers.start(3)
  const read: string[] = []
  for await (const record of brokers.client(1, 3).consumer({ topics: ['orders'], from: 'beginning' })) {
    read.push(String(record.value))
    break
  }
  t.same(read, ['held by one and two'])
  await t.resolves(starting)
})

t.test('a controller with a wiped disk is refused even by one that has lost the cluster log', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  await brokers.stop()
  // The third keeps its own identity and the disks of the others, but not the log of the cluster.
  const disk = brokers.diskOf(3).mount()
  await disk.removeFolder(`/data/partitions/${disk.list('/data/partitions')[0]}`)
  disk.remove('/data/inventory')
  const identity = JSON.parse(String(brokers.diskOf(3).bytesOf('/data/identity.json')))
  t.match(identity.voters, whole([{ id: 1, diskId: String }, { id: 2, diskId: String }, { id: 3 }]))
  disk.remove('/data/identity.json')
  disk
    .open('/data/identity.json', 'create')
    .write([Buffer.from(JSON.stringify({ ...identity, clusterId: '' }))], 0)
  brokers.machine(2).wipeDisk()
  const giveUp = new AbortController()
  const starting = [2, 3].map((id) => brokers.start(id, { signal: giveUp.signal }))
  await brokers.until(() => brokers.eventsOf(3, 'peer.refused').length > 0)
  t.match(
    brokers.eventsOf(3, 'peer.refused')[0],
    { message: /is registered with disk/ },
    'these two do not form a cluster',
  )
  giveUp.abort()
  await Promise.all(starting.map((one) => t.rejects(one)))
})

t.test('a broker that has formed a cluster alone does not join another one', async (t) => {
  const brokers = new RealTimeCluster()
  t.teardown(() => brokers.stop())
  await brokers.start(1, { voters: [], peerPort: null })
  await brokers.stop(1)
  await t.rejects(brokers.start(1), {
    name: 'DataFolderRefused',
    message: /was created by a standalone broker/,
  })
})

t.test('a broker that was down for too long gets the image of the cluster', async (t) => {
  const settings = { imageChangesMax: 5 }
  const brokers = await RealTimeCluster.start(t, 3, { settings })
  const admin = brokers.client(1, 2).admin()
  const topic = (name: string) => ({ name, partitions: 1, replicationFactor: 3 })
  await admin.createTopics([topic('stays'), topic('goes')])
  await brokers.stop(3)
  for (let n = 0; n < 20; n++) await admin.createTopics([topic(`passing-${n}`)])
  await admin.createTopics([topic('comes')])
  await admin.deleteTopics([...Array.from({ length: 20 }, (_, n) => `passing-${n}`), 'goes'])
  await brokers.start(3)
  const there = await brokers.client(3).admin().listTopics()
  t.same(there.map(({ name }) => name).sort(), ['comes', 'stays'])
  await brokers.until(() => brokers.partitionsOn(3).length === 2)
  await brokers.stop(2)
  await brokers.client(1, 3).producer().send({ topic: 'comes', value: 'one and three are a majority' })
})

t.test('a topic without a leader does not delay requests for other topics', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  const client = brokers.client(1, 2)
  await client.admin().createTopics([{ name: 'complete', partitions: 1, replicationFactor: 2 }])
  // The broker is unreachable, but that is not noticed yet, so a third of the topic is placed on it.
  brokers.net.cut('n1', 'n3')
  brokers.net.cut('n2', 'n3')
  const creating = client
    .admin()
    .createTopics([{ name: 'one-leader-missing', partitions: 3, replicationFactor: 1 }])
  await brokers.until(async () => {
    const topics = await brokers.client(1, 2).admin().listTopics()
    return topics.some(({ name }) => name === 'one-leader-missing')
  })
  const topics = await brokers.client(1, 2).admin().listTopics()
  const led = (name: string) =>
    topics.find((topic) => topic.name === name)?.partitions.map(({ leader }) => leader)
  t.ok(led('complete')?.every((leader) => leader > 0))
  t.same(led('one-leader-missing')?.filter((leader) => leader === -1).length, 1)
  await creating
  brokers.net.healAll()
})

t.test('a broker without the shared secret is refused', async (t) => {
  const secrets = { 'lograft.peer.secret.file': '/secret' }
  const brokers = new RealTimeCluster({ settings: secrets })
  t.teardown(() => brokers.stop())
  const write = (id: number, secret: string) => {
    const file = brokers.diskOf(id).mount().open('/secret', 'create')
    file.write([Buffer.from(secret)], 0)
    file.close()
  }
  for (const id of [1, 2, 3]) write(id, 'shared secret\n')
  await Promise.all([1, 2, 3].map((id) => brokers.start(id)))
  write(4, 'another secret')
  const giveUp = new AbortController()
  const starting = brokers.start(4, { signal: giveUp.signal })
  await brokers.until(() => brokers.eventsOf(4, 'peer.refused').length > 0)
  t.match(brokers.eventsOf(4, 'peer.refused')[0], { message: /secret/ })
  t.equal((await brokers.client(1).admin().describeCluster()).brokers.length, 3)
  giveUp.abort()
  await t.rejects(starting, { name: 'Refused' })
})

t.test('min.insync.replicas: acks=all is refused while too few replicas are in sync', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  const client = brokers.client(1, 2)
  const configs = { 'min.insync.replicas': '3' }
  await client.admin().createTopics([{ name: 'strict', partitions: 1, replicationFactor: 3, configs }])
  await client.producer().send({ topic: 'strict', value: 'all three' })
  await brokers.stop(3)
  await brokers.until(async () => {
    const [topic] = await client.admin().describeTopics(['strict'])
    return topic?.partitions[0]?.inSync.length === 2
  })
  const impatient = client.producer({ deliveryTimeoutMs: 500, requestTimeoutMs: 250 })
  await t.rejects(
    impatient.send({ topic: 'strict', value: 'two' }),
    /2 replicas of strict-0 are in sync, and min.insync.replicas is 3/,
  )
  const relaxed = client.producer({ acks: 1, idempotent: false })
  t.match(await relaxed.send({ topic: 'strict', value: 'one is enough' }), { offset: Number })
})

// @slow waits for real elections
/**
 * Replicas with a damaged log are found, serve no damaged records, do not vote, and are restored from the
 * others.
 */
import t, { type Test } from 'tap'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'

const topic = 'orders'
const settings = { 'log.segment.bytes': 2000, 'log.index.interval.bytes': 200 }

/** Three brokers, and a topic with 200 records in one partition. */
async function startBrokers(t: Test, replicationFactor = 3, set: Record<string, string | number> = {}) {
  const brokers = await RealTimeCluster.start(t, 3, { settings: { ...settings, ...set } })
  const admin = brokers.client().admin()
  await admin.createTopics([{ name: topic, partitions: 1, replicationFactor }])
  await send(brokers, 0, 200)
  return brokers
}

async function send(brokers: RealTimeCluster, from: number, to: number): Promise<void> {
  const producer = brokers.client().producer({ batchBytesMax: 300 })
  for (let n = from; n < to; n += 10)
    await producer.sendAll(
      Array.from({ length: 10 }, (_, i) => ({ topic, partition: 0, value: `value ${n + i}` })),
    )
  await producer.close()
}

async function readAll(brokers: RealTimeCluster): Promise<string[]> {
  const values: string[] = []
  const consumer = brokers.client().consumer({ topics: [topic], from: 'beginning', stopAtEnd: true })
  for await (const record of consumer) values.push(String(record.value))
  return values
}

const values = (count: number) => Array.from({ length: count }, (_, n) => `value ${n}`)

function directoryOn(brokers: RealTimeCluster, id: number): string {
  return `/data/partitions/${brokers.partitionsOn(id)[0]}`
}

function segmentsOn(brokers: RealTimeCluster, id: number): string[] {
  const directory = directoryOn(brokers, id)
  const names = brokers.diskOf(id).mount().list(directory)
  return names.filter((name) => name.endsWith('.log')).map((name) => `${directory}/${name}`)
}

function flipBit(brokers: RealTimeCluster, id: number, path: string | undefined, at: number): void {
  brokers.diskOf(id).damage(path ?? '', (bytes) => {
    bytes[at] = (bytes[at] ?? 0) ^ 1
    return bytes
  })
}

async function areAllInSync(brokers: RealTimeCluster): Promise<boolean> {
  const [found] = await brokers.client().admin().describeTopics([topic])
  return found?.partitions.every(({ inSync, replicas }) => inSync.length === replicas.length) === true
}

/**
 * The batches of a partition, without the zeros behind them, whose number depends on the size of each write.
 */
function batchesOn(brokers: RealTimeCluster, id: number): string {
  return segmentsOn(brokers, id)
    .map((path) =>
      brokers
        .diskOf(id)
        .bytesOf(path)
        .toString('hex')
        .replace(/(00)+$/, ''),
    )
    .join()
}

t.test('a log that was cut while its broker was stopped is restored', async (t) => {
  const brokers = await startBrokers(t)
  await brokers.stop(3)
  await send(brokers, 200, 250)
  const path = segmentsOn(brokers, 3)[1] ?? ''
  brokers.diskOf(3).damage(path, (bytes) => bytes.subarray(0, 700))
  await brokers.start(3)
  await brokers.until(() => brokers.eventsOf(3, 'partition.repaired').length > 0)
  await brokers.until(() => areAllInSync(brokers))
  t.same(brokers.eventsOf(3, 'partition.quarantined'), [])
  await brokers.until(() => batchesOn(brokers, 3) === batchesOn(brokers, 1))
  t.same(await readAll(brokers), values(250))
})

t.test('a leader with a damaged old segment gets the batch from its followers', async (t) => {
  const brokers = await startBrokers(t, 3, { 'lograft.scrub.bytes.per.second': 0 })
  const [found] = await brokers.client().admin().describeTopics([topic])
  const leader = found?.partitions[0]?.leader ?? 0
  for (const id of [1, 2, 3]) await brokers.stop(id)
  flipBit(brokers, leader, segmentsOn(brokers, leader)[0], 400)
  for (const id of [leader, ...[1, 2, 3].filter((one) => one !== leader)]) void brokers.start(id)
  await brokers.until(() => brokers.running.size === 3)
  await brokers.until(async () => {
    const [now] = await brokers.client().admin().describeTopics([topic])
    if (now?.partitions[0]?.leader === leader) return true
    await brokers
      .client()
      .admin()
      .electLeaders([{ topic, partition: 0 }])
      .catch(() => {})
    return false
  })
  t.same(await readAll(brokers), values(200), 'consumers read the records of the other replicas')
  await brokers.until(() => brokers.eventsOf(leader, 'partition.repaired').length > 0)
  await brokers.until(() => areAllInSync(brokers))
  t.same(brokers.eventsOf(leader, 'partition.quarantined'), [])
})

t.test('damage in records that no client reads is found and repaired', async (t) => {
  const brokers = await startBrokers(t)
  await brokers.stop(2)
  flipBit(brokers, 2, segmentsOn(brokers, 2)[1], 300)
  await brokers.start(2)
  await brokers.until(() => brokers.eventsOf(2, 'partition.repaired').length > 0)
  await brokers.until(() => areAllInSync(brokers))
  await brokers.until(() => batchesOn(brokers, 2) === batchesOn(brokers, 1))
})

t.test('a damaged replica does not vote, so that no acknowledged record is lost', async (t) => {
  const brokers = await startBrokers(t)
  await brokers.stop(2)
  await send(brokers, 200, 260)
  await brokers.stop(1)
  await brokers.stop(3)
  const last = segmentsOn(brokers, 3).at(-1) ?? ''
  brokers.diskOf(3).damage(last, (bytes) => bytes.subarray(0, 100))
  await Promise.all([brokers.start(2), brokers.start(3)])
  await brokers.until(() => brokers.eventsOf(3, 'partition.quarantined').length > 0)
  const severalElectionsMs = 1500
  await brokers.clock.skip(severalElectionsMs)
  const [alone] = await brokers.client().admin().describeTopics([topic])
  t.equal(alone?.partitions[0]?.leader, -1, 'broker 2, which lacks 60 records, is not elected by broker 3')
  await brokers.stop(3)
  await brokers.start(3)
  await brokers.clock.skip(severalElectionsMs)
  const [still] = await brokers.client().admin().describeTopics([topic])
  t.equal(still?.partitions[0]?.leader, -1, 'nor after a restart of broker 3')
  await brokers.start(1)
  await brokers.until(() => brokers.eventsOf(3, 'partition.repaired').length > 0)
  t.same(await readAll(brokers), values(260))
  await brokers.until(() => areAllInSync(brokers))
})

t.test('a damaged replica of two is restored from the other', async (t) => {
  const brokers = await startBrokers(t, 2)
  const [found] = await brokers.client().admin().describeTopics([topic])
  const damaged = found?.partitions[0]?.replicas[1] ?? 0
  await brokers.stop(damaged)
  brokers.diskOf(damaged).damage(segmentsOn(brokers, damaged)[0] ?? '', (bytes) => bytes.subarray(0, 100))
  await brokers.start(damaged)
  await brokers.until(() => brokers.eventsOf(damaged, 'partition.repaired').length > 0)
  t.same(brokers.eventsOf(damaged, 'partition.offline'), [])
  t.same(await readAll(brokers), values(200))
})

t.test('a coordinator with a damaged image is restored', async (t) => {
  const brokers = await startBrokers(t, 3, {
    'offsets.topic.num.partitions': 1,
    imageChangesMax: 5,
  })
  const read = async (groupId: string, count: number): Promise<number> => {
    const consumer = brokers.client().consumer({ topics: [topic], groupId, from: 'beginning' })
    let last = -1
    for await (const { offset } of consumer) {
      last = Number(offset)
      if (--count === 0) break
    }
    await consumer.close()
    return last
  }
  for (let round = 0; round < 6; round++) await read('billing', 10)
  await brokers.stop(1)
  const mount = brokers.diskOf(1).mount()
  const images = brokers.partitionsOn(1).flatMap((name) => {
    const directory = `/data/partitions/${name}`
    return mount.list(directory).flatMap((file) => (file.endsWith('.image') ? [`${directory}/${file}`] : []))
  })
  t.equal(images.length, 1, 'only the groups machine writes images here')
  flipBit(brokers, 1, images[0], 40)
  await brokers.start(1)
  await brokers.until(() => brokers.eventsOf(1, 'partition.repaired').length === 1)
  await brokers.stop(2)
  t.equal(
    await read('billing', 1),
    54,
    'the group continues at its committed offset with the repaired replica',
  )
})

t.test('committed offsets in a damaged partition are restored', async (t) => {
  const brokers = await startBrokers(t, 3, {
    'offsets.topic.num.partitions': 1,
  })
  const groupId = 'billing'
  const read = async (count: number): Promise<number[]> => {
    const offsets: number[] = []
    const consumer = brokers.client().consumer({ topics: [topic], groupId, from: 'beginning' })
    for await (const { offset } of consumer) {
      offsets.push(Number(offset))
      if (offsets.length === count) break
    }
    await consumer.close()
    return offsets
  }
  t.equal((await read(50)).at(-1), 49)
  await brokers.stop(1)
  const directories = brokers.partitionsOn(1).map((name) => `/data/partitions/${name}`)
  const mount = brokers.diskOf(1).mount()
  let damaged = 0
  for (const directory of directories) {
    const [segment] = mount.list(directory).filter((name) => name.endsWith('.log'))
    brokers.diskOf(1).damage(`${directory}/${segment}`, (bytes) => bytes.subarray(0, 80))
    damaged++
  }
  t.equal(damaged, 2)
  await brokers.start(1)
  await brokers.until(() => brokers.eventsOf(1, 'partition.repaired').length === 2)
  await brokers.stop(2)
  t.equal(
    (await read(50))[0],
    49,
    'the group goes on where it was (at the record it had in hand), with the repaired replica in the majority',
  )
})

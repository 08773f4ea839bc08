// @slow simulates a cluster for each test
/** Damage to batches that a running broker has written is found and repaired, and takes no partition offline. */
import t from 'tap'
import { clusterLog, SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const topic = 'ledger'
const sent = values('v', 12)
const all = sent.map((value, offset) => `${offset} ${value}`)
const settings = { 'lograft.scrub.interval.ms': 1000 }

async function fill(cluster: SimulatedCluster, replicas: number) {
  await cluster.start()
  const directory = await cluster.createTopic(topic, replicas, { 'segment.bytes': '1024' })
  await cluster.produce(topic, sent)
  await cluster.untilInSync()
  const leader = (await cluster.leaderNamedBy(1, topic)) ?? -1
  return { directory, leader, others: cluster.ids.filter((id) => id !== leader) as [number, number] }
}

/** Flips a bit in the first batch of a log, or in its image. A second call restores the bit. */
function flip(cluster: SimulatedCluster, id: number, directory: string, suffix = '.log'): void {
  const { disk, mount, dataDir } = cluster.machine(id)
  const path = `${dataDir}/${cluster.directoryOf(id, directory)}`
  const [name] = mount
    .list(path)
    .filter((one) => one.endsWith(suffix))
    .sort()
  disk.damage(`${path}/${name}`, (bytes) => bytes.fill(bytes.readUInt8(70) ^ 1, 70, 71))
}

const untilEvent = (cluster: SimulatedCluster, id: number, event: string, count = 1) =>
  cluster.until(() => cluster.eventsOf(id, event).length >= count)

t.test('each pass finds new damage, also in two of three replicas at once', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    const { directory, leader, others } = await fill(cluster, 3)
    flip(cluster, leader, directory)
    await untilEvent(cluster, leader, 'partition.repaired')
    for (const id of others) flip(cluster, id, directory)
    for (const id of others) await untilEvent(cluster, id, 'partition.repaired')
    t.strictSame(await cluster.consume(topic), all)
  }),
)

t.test('a sector that stays unreadable is repaired, but one failed read is not', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    const { directory, leader } = await fill(cluster, 3)
    const segment = `${cluster.directoryOf(leader, directory)}/${'0'.repeat(20)}.log`
    let failuresLeft = 1
    cluster.machine(leader).onDisk = ({ kind, path }) =>
      kind === 'read' && path.endsWith(segment) && failuresLeft-- > 0 ? { code: 'EIO' } : undefined
    await cluster.until(() => failuresLeft < -3)
    t.strictSame(cluster.eventsOf(leader, 'partition.read.failed'), [])
    failuresLeft = Infinity
    await untilEvent(cluster, leader, 'partition.repaired')
    t.strictSame(await cluster.consume(topic), all)
  }),
)

t.test('a damaged leader hands over, and keeps its vote while the majority needs it', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    const { directory, leader, others } = await fill(cluster, 3)
    await cluster.stop(others[0])
    flip(cluster, leader, directory)
    await untilEvent(cluster, leader, 'partition.read.failed')
    t.strictSame(await cluster.consume(topic), all)
    t.equal(await cluster.produce(topic, ['more']), sent.length)
    cluster.assertNoAlarm(t)
    await cluster.start(others[0])
    await untilEvent(cluster, leader, 'partition.repaired')
  }),
)

t.test('an only replica stays online, also during a move, and recovers from a false alarm', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    const { directory, leader, others } = await fill(cluster, 1)
    flip(cluster, leader, directory)
    await untilEvent(cluster, leader, 'partition.read.failed')
    await cluster.startReassignment(topic, [others[0]])
    await cluster.pass(2000)
    t.equal(await cluster.produce(topic, ['more']), sent.length)
    cluster.assertNoAlarm(t)
    flip(cluster, leader, directory)
    await cluster.withClient((client) => client.admin().awaitReassignments([{ topic, partition: 0 }]))
    t.strictSame(await cluster.consume(topic), [...all, '12 more'])
  }),
)

t.test('a damaged metadata log or image is stored again from memory', (t) =>
  SimulatedCluster.run({ brokers: 1, settings: { ...settings, walRecordBytesMax: 0 } }, async (cluster) => {
    await fill(cluster, 1)
    for (const [round, suffix] of ['.log', '.image'].entries()) {
      flip(cluster, 1, clusterLog, suffix)
      await untilEvent(cluster, 1, 'cluster.log.damaged', round + 1)
      await cluster.pass(1000)
      cluster.machine(1).kill()
      await cluster.start()
      t.strictSame(await cluster.consume(topic), all, suffix)
    }
  }),
)

t.test('a follower of the metadata log can restart after such a repair', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { ...settings, walRecordBytesMax: 0 } }, async (cluster) => {
    await fill(cluster, 3)
    const { leader } = await cluster.withClient((client) => client.admin().describeQuorum())
    const follower = (leader % 3) + 1
    flip(cluster, follower, clusterLog)
    await untilEvent(cluster, follower, 'cluster.log.damaged')
    await cluster.pass(1000)
    await cluster.stop(follower)
    await cluster.start(follower)
    cluster.machine(follower).kill()
    await cluster.start(follower)
    await cluster.stop(leader)
    await cluster.createTopic('later', 1)
    t.not(await cluster.leaderNamedBy(follower, topic), undefined)
  }),
)

t.test('without the scrubber, a share fetch starts the repair, and no job uses up an attempt', (t) =>
  SimulatedCluster.run(
    { brokers: 3, settings: { 'lograft.scrub.bytes.per.second': 0, 'offsets.topic.num.partitions': 1 } },
    async (cluster) => {
      const { directory, leader } = await fill(cluster, 3)
      flip(cluster, leader, directory)
      const jobs: string[] = []
      await cluster.withClient(async (client) => {
        await client
          .admin()
          .alterConfigs({ type: 'group', name: topic }, { 'share.auto.offset.reset': 'earliest' })
        const consumer = client.shareConsumer({ groupId: topic, topics: [topic], discardFailed: true })
        const running = consumer.run(
          ({ value, deliveryCount }) => void jobs.push(`${value} ${deliveryCount}`),
        )
        await cluster.until(() => jobs.length === sent.length)
        await Promise.all([consumer.close(), running])
      })
      t.strictSame(jobs.sort(), sent.map((value) => `${value} 1`).sort())
      await untilEvent(cluster, leader, 'partition.repaired')
    },
  ),
)

t.test('a pass that takes longer than the broker runs reaches the end of a log', (t) =>
  SimulatedCluster.run(
    { brokers: 1, settings: { 'lograft.scrub.bytes.per.second': 4096 } },
    async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic(topic, 1, { 'segment.bytes': '8192' })
      await cluster.produce(topic, values('v'.repeat(5000), 30))
      await cluster.stop(1)
      flip(cluster, 1, directory, '25.log')
      let starts = 0
      for (; starts < 30 && cluster.eventsOf(1, 'partition.read.failed').length === 0; starts++) {
        await cluster.start()
        await cluster.pass(10_000)
        cluster.machine(1).kill()
      }
      t.ok(starts > 2 && starts < 30, `found after ${starts} starts`)
    },
  ),
)

for (const damage of ['wrong bytes', 'a bad sector'])
  t.test(`with ${damage} in their state files, all brokers store them again and can restart`, (t) =>
    SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
      const { directory } = await fill(cluster, 3)
      const inLogs = [directory, clusterLog].flatMap((log) =>
        ['journal', 'vote', 'barrier'].map((name) => `${log}/${name}`),
      )
      const names = ['identity.json', 'inventory', ...inLogs]
      for (const machine of cluster.machines) {
        const { disk, dataDir } = machine
        const paths = names.map((name) => `${dataDir}/${name}`)
        const bad = new Set(paths.map((path) => disk.find(path)))
        if (damage === 'wrong bytes') for (const path of paths) disk.damage(path, (bytes) => bytes.fill(0xaa))
        else
          machine.onDisk = ({ kind, path }) =>
            kind === 'read' && bad.has(disk.find(path)) ? { code: 'EIO' } : undefined
      }
      for (const id of cluster.ids) await untilEvent(cluster, id, 'log.file.rewritten', names.length)
      await cluster.stop(...cluster.ids)
      await cluster.start()
      t.strictSame(await cluster.consume(topic), all)
      t.equal(cluster.eventsOf(1, 'log.file.rewritten').length, names.length)
      cluster.assertNoAlarm(t)
    }),
  )

t.test("a coordinator's damaged log or image is stored again from memory", (t) =>
  SimulatedCluster.run(
    { brokers: 1, settings: { ...settings, walRecordBytesMax: 0, 'offsets.topic.num.partitions': 1 } },
    async (cluster) => {
      await fill(cluster, 1)
      const commit = (offset: number) =>
        cluster.withClient((client) =>
          client.admin().resetOffsets('billing', { topics: [topic], to: offset }),
        )
      await commit(1)
      const [segment = ''] = [...cluster.files(1)].find(([, bytes]) => bytes?.includes('billing')) ?? []
      for (const [round, suffix] of ['.log', '.image'].entries()) {
        flip(cluster, 1, segment.slice(0, segment.lastIndexOf('/')), suffix)
        await untilEvent(cluster, 1, 'machine.log.damaged', round + 1)
        await commit(round + 2)
        await cluster.pass(1000)
        cluster.machine(1).kill()
        await cluster.start()
        t.match(
          await cluster.withClient((client) => client.admin().committedOffsets('billing')),
          whole([{ offset: round + 2 }]),
        )
      }
    },
  ),
)

t.test('every fault of the scrubber shows in the status for as long as it lasts', (t) =>
  SimulatedCluster.run({ brokers: 1, settings }, async (cluster) => {
    const { directory } = await fill(cluster, 1)
    const machine = cluster.machine(1)
    const segment = `${directory}/${'0'.repeat(20)}.log`
    const untilStatus = (pattern: RegExp) =>
      cluster.withClient((client) =>
        cluster.until(async () => {
          const brokers = await client.admin().describeStorage()
          return pattern.test(
            brokers.flatMap(({ damage }) => damage.map(({ description }) => description)).join(),
          )
        }),
      )
    for (const [file, shown] of [
      [segment, /ESTALE/],
      [`${directory}/journal`, /^file journal$/],
    ] as const) {
      machine.onDisk = ({ kind, path }) =>
        kind === 'read' && path.endsWith(file) ? { code: 'ESTALE' } : undefined
      await untilStatus(shown)
      machine.onDisk = () => undefined
      await untilStatus(/^$/)
    }
    machine.mount.remove(`${machine.dataDir}/${segment}`)
    await untilEvent(cluster, 1, 'partition.repaired')
    await untilStatus(/^$/)
    t.strictSame(await cluster.consume(topic), all)
    machine.mount.remove(`${machine.dataDir}/${directory}/journal`)
    await untilStatus(/^file journal$/)
  }),
)

// @slow takes several seconds
/** The life of brokers on disks that refuse what Windows refuses. */
import t from 'tap'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'

const settings = {
  'log.segment.bytes': 1024 * 1024,
  'log.retention.check.interval.ms': 500,
  'log.cleaner.backoff.ms': 500,
  'log.cleaner.min.cleanable.ratio': 0.01,
  'log.roll.ms': 1,
}

function onWindows(brokers: number, scenario: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  return SimulatedCluster.run({ brokers, settings }, async (cluster) => {
    for (const id of cluster.ids) cluster.machine(id).isWindows = true
    await cluster.start()
    await scenario(cluster)
    await cluster.stop()
  })
}

const segmentsOf = (cluster: SimulatedCluster, directory: string): string[] =>
  [...cluster.files(1).keys()].filter((path) => path.startsWith(directory) && path.endsWith('.log'))
const failuresOf = ({ events }: SimulatedCluster) =>
  events.filter(({ message }) => /EPERM|EBUSY|ENOTEMPTY|EINVAL/.test(message))

t.test('segments roll, expire and are compacted, and survive losses of power', (t) =>
  onWindows(1, async (cluster) => {
    const expiring = await cluster.createTopic('expiring', 1, { 'retention.ms': '1000' })
    await cluster.createTopic('compacted', 1, { 'cleanup.policy': 'compact' })
    await cluster.createTopic('kept', 1)
    await cluster.produce('expiring', values('e', 5))
    const [oldest = ''] = segmentsOf(cluster, expiring)
    for (let round = 1; round <= 3; round++) {
      await cluster.produce('kept', values(`k${round}`, 3))
      await cluster.produce('compacted', [...values('c', 4), 'last'])
      await cluster.until(async () => (await cluster.consume('compacted')).length <= 6)
      cluster.machine(1).losePower()
      await cluster.start()
      t.equal((await cluster.consume('kept')).length, 3 * round)
    }
    const keys = new Set((await cluster.consume('compacted')).map((record) => record.split(' ')[1]))
    t.strictSame([...keys].sort(), [...values('c', 4), 'last'])
    await cluster.until(() => !segmentsOf(cluster, expiring).includes(oldest))
    t.strictSame(failuresOf(cluster), [])
    cluster.assertNoAlarm(t)
  }),
)

t.test('a topic is deleted while one of its files is open', (t) =>
  onWindows(1, async (cluster) => {
    const directory = await cluster.createTopic('t', 1)
    await cluster.produce('t', values('v', 3))
    const machine = cluster.machine(1)
    const file = machine.processDisk?.open(`${machine.dataDir}/${segmentsOf(cluster, directory)[0]}`, 'read')
    cluster.clock.setTimer(500, () => file?.close())
    await cluster.withClient((client) => client.admin().deleteTopics(['t']))
    const id = directory.split('/')[1] ?? ''
    await cluster.until(() => ![...cluster.files(1).keys()].some((path) => path.includes(id)))
    t.strictSame(failuresOf(cluster), [])
  }),
)

t.test('a damaged replica is set aside and copied again', (t) =>
  onWindows(3, async (cluster) => {
    const directory = await cluster.createTopic('t', 3)
    await cluster.produce('t', values('v', 5))
    await cluster.untilInSync()
    await cluster.stop(1)
    cluster.write(1, `${directory}/journal`, 'x'.repeat(100))
    await cluster.start(1)
    await cluster.until(() => cluster.eventsOf(1, 'partition.repaired').length > 0)
    t.ok([...cluster.files(1).keys()].some((path) => path.startsWith('damaged/')))
    t.equal((await cluster.consume('t')).length, 5)
    t.strictSame(failuresOf(cluster), [])
  }),
)

const alarmsOf = ({ events }: SimulatedCluster) =>
  events.filter(({ level, event }) => (level === 'warn' || level === 'error') && event !== 'security.open')

for (const ending of ['running', 'stopped', 'killed']) {
  t.test(
    `held files that have expired delay no write, and a broker that is ${ending} deletes them later`,
    (t) =>
      onWindows(1, async (cluster) => {
        const machine = cluster.machine(1)
        const directory = await cluster.createTopic('t', 1, { 'retention.ms': '5000' })
        await cluster.produce('t', values('old', 5))
        const old = segmentsOf(cluster, directory)
        machine.isHeld = (path) => path.includes(directory) && /\.(log|index|producers)$/.test(path)
        await cluster.pass(20_000)
        t.equal(await cluster.produce('t', values('new', 3)), 7)
        t.ok(old.every((path) => cluster.files(1).has(path)))
        if (ending === 'stopped') await cluster.stop()
        if (ending === 'killed') machine.kill()
        machine.isHeld = () => false
        if (ending !== 'running') await cluster.start()
        t.equal((await cluster.consume('t')).length, 3)
        await cluster.until(() => !old.some((path) => cluster.files(1).has(path)))
        t.strictSame(alarmsOf(cluster), [])
      }),
  )
}

t.test('a scanner that holds every file for three seconds raises no alarm', (t) =>
  onWindows(1, async (cluster) => {
    const { clock } = cluster
    cluster.machine(1).isHeld = () => clock.monotonic() % 3100 < 3000
    await cluster.createTopic('t', 1, { 'cleanup.policy': 'compact' })
    await cluster.produce('t', ['a', 'a', 'a', 'b'])
    await cluster.until(async () => (await cluster.consume('t')).length === 2)
    cluster.machine(1).losePower()
    await cluster.start()
    t.strictSame((await cluster.consume('t')).slice(-2), ['2 a', '3 b'])
    t.strictSame(alarmsOf(cluster), [])
  }),
)

t.test('a held file of a deleted topic neither alarms the broker nor delays its shutdown', (t) =>
  onWindows(1, async (cluster) => {
    const directory = await cluster.createTopic('t', 1)
    await cluster.produce('t', values('v', 3))
    cluster.machine(1).isHeld = (path) => path.endsWith(`${directory}/journal`)
    await cluster.withClient((client) => client.admin().deleteTopics(['t']))
    await cluster.pass(100_000)
    t.ok((await cluster.machine(1).stop()) < 5000)
    t.ok(cluster.files(1).has(directory))
    cluster.clock.setTimer(10_000, () => (cluster.machine(1).isHeld = () => false))
    await cluster.start()
    await cluster.until(() => !cluster.files(1).has(directory))
    t.strictSame(alarmsOf(cluster), [])
  }),
)

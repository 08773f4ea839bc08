// @slow restores some twenty simulated clusters
import t, { type Test } from 'tap'
import { type Files, SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

/** Longer than the interval at which a replica stores its high watermark. */
const storedMs = 6000
const metadataLog = '00000000-0000-0000-0000-000000000001-0'

type Snapshots = ReadonlyMap<number, Files>

const snapshot = (cluster: SimulatedCluster, ...ids: number[]): Snapshots =>
  new Map(ids.map((id) => [id, cluster.files(id)]))

/** Kills the brokers of the snapshots and `others`, and puts the snapshots in place. */
async function restore(cluster: SimulatedCluster, snapshots: Snapshots, ...others: number[]): Promise<void> {
  for (const id of [...snapshots.keys(), ...others]) cluster.machine(id).kill()
  for (const [id, files] of snapshots) await cluster.setFiles(id, files)
  await cluster.pass(2000)
}

async function begin(cluster: SimulatedCluster, configs: Record<string, string> = {}): Promise<void> {
  await cluster.start()
  await cluster.createTopic('orders', 3, configs)
  await cluster.produce('orders', ['early'])
  await cluster.untilInSync()
}

/** The events of a broker whose directory holds `text`, with their offsets. */
function keeping(cluster: SimulatedCluster, id: number, text: string): string[] {
  const { dataDir } = cluster.machine(id)
  const holders = [...cluster.files(id)].filter(([, bytes]) => bytes?.includes(text))
  return cluster.events
    .filter(({ path }) => holders.some(([name]) => `${dataDir}/${name}`.startsWith(`${String(path)}/`)))
    .map(({ event, offset, endOffset }) => `${event} ${String(offset)} ${String(endOffset)}`)
}

/** Asserts that broker 3 has been rebuilt, by reading from it as the only replica. */
async function assertRebuilt(t: Test, cluster: SimulatedCluster, records: readonly string[]): Promise<void> {
  await cluster.untilInSync()
  await cluster.reassign('orders', [3])
  t.strictSame(await cluster.consume('orders'), records)
}

const trim = (cluster: SimulatedCluster, offset: number) =>
  cluster.withClient((client) =>
    client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: offset }]),
  )

async function topicsOf(cluster: SimulatedCluster, id: number): Promise<string[]> {
  const topics = await cluster.withClient((client) => client.admin().listTopics(), [id])
  return topics.map(({ name }) => name).sort()
}

void t.test('brokers that start together continue the longest history', async (t) => {
  for (const newest of [1, 2, 3]) {
    await SimulatedCluster.run({ brokers: 3, seed: newest }, async (cluster) => {
      await begin(cluster)
      const older = snapshot(cluster, ...cluster.ids.filter((id) => id !== newest))
      await cluster.produce('orders', ['late'])
      await cluster.createTopic('new', 3)
      await cluster.produce('new', ['first'])
      await cluster.pass(500)
      await restore(cluster, older, newest)
      await cluster.start()
      t.strictSame(await cluster.consume('orders'), ['0 early', '1 late'])
      t.strictSame(await cluster.consume('new'), ['0 first'])
    })
  }
})

void t.test('a replica that has committed more than its leader is set aside and rebuilt', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    const older = snapshot(cluster, 1, 2)
    await cluster.produce('orders', ['lost-1', 'lost-2', 'lost-3'])
    await cluster.pass(storedMs)
    await cluster.produce('orders', ['lost-4'])
    await cluster.pass(500)
    await restore(cluster, older, 3)
    await cluster.start(1, 2)
    await cluster.produce('orders', ['since'])
    await cluster.start(3)
    await assertRebuilt(t, cluster, ['0 early', '1 since'])
    t.strictSame(keeping(cluster, 3, 'lost-4'), ['partition.diverged 1 5'])
  }),
)

void t.test('acknowledged records above the stored watermark are kept before they are truncated', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    const older = snapshot(cluster, 1, 2)
    await cluster.produce('orders', ['lost-1', 'lost-2'])
    await cluster.pass(100)
    await restore(cluster, older, 3)
    await cluster.start(1, 2)
    await cluster.produce('orders', ['since'])
    await cluster.start(3)
    await assertRebuilt(t, cluster, ['0 early', '1 since'])
    t.strictSame(keeping(cluster, 3, 'lost-2'), ['partition.tail.kept 1 3'])
  }),
)

void t.test(
  'a replica that has never had a record is no loss, and the metadata log is not to be merged',
  (t) =>
    SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
      await cluster.start()
      await cluster.createTopic('empty', 3)
      await cluster.stop()
      const older = snapshot(cluster, 1, 2)
      await cluster.start()
      await cluster.untilInSync()
      await cluster.pass(500)
      await cluster.stop()
      await restore(cluster, older)
      await cluster.start(1, 2)
      await cluster.produce('empty', ['since'])
      await cluster.start(3)
      await cluster.untilInSync()
      await cluster.pass(3000)
      t.match(
        cluster
          .eventsOf(3, 'partition.diverged')
          .map(({ message }) => message)
          .join('\n'),
        /^the metadata log.*cannot be merged.*$/,
      )
      t.notOk(
        [...cluster.files(3).keys()].some(
          (name) => name.startsWith('damaged/') && !name.includes(metadataLog),
        ),
      )
    }),
)

for (const isRecreated of [false, true]) {
  void t.test(
    `a ${isRecreated ? 're-created' : 'new'} topic does not repeat its first epoch after a restore`,
    (t) =>
      SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
        await begin(cluster)
        const name = isRecreated ? 'orders' : 'later'
        await cluster.withClient((client) => client.admin().deleteTopics(['orders']))
        await cluster.pass(1000)
        const older = snapshot(cluster, 2, 4)
        await cluster.withClient((client) => client.admin().drainBroker(1))
        await cluster.createTopic(name, 3)
        await cluster.produce(name, ['lost-1'])
        await cluster.pass(100)
        await restore(cluster, older, 3)
        await cluster.start(2, 4)
        await cluster.produce(name, ['since'])
        await cluster.start(3)
        await cluster.untilInSync()
        await cluster.reassign(name, [3])
        t.strictSame(await cluster.consume(name), ['0 since'])
        t.match(keeping(cluster, 3, 'lost-1'), whole([/ 0 1$/]))
      }),
  )
}

for (const elections of [1, 3]) {
  void t.test(
    `a lost history with ${elections} more epochs neither matches nor wins, and leaves a quorum`,
    (t) =>
      SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
        await begin(cluster)
        const older = snapshot(cluster, 1, 2)
        for (let round = 0; round < elections; round++) {
          const next = (await cluster.leaderNamedBy(1, 'orders')) === 1 ? 2 : 1
          await cluster.reassign('orders', [next, 3 - next, 3])
          await cluster.withClient((client) =>
            client.admin().electLeaders([{ topic: 'orders', partition: 0 }]),
          )
          await cluster.until(async () => (await cluster.leaderNamedBy(1, 'orders')) === next)
        }
        await cluster.produce('orders', ['lost-1'])
        await cluster.pass(500)
        await cluster.stop(3)
        await restore(cluster, older)
        await cluster.start(1, 2)
        await cluster.produce('orders', ['since'])
        cluster.machine(2).kill()
        await cluster.pass(2000)
        await cluster.start(3)
        await cluster.produce('orders', ['without 2'])
        await cluster.start(2)
        await assertRebuilt(t, cluster, ['0 early', '1 since', '2 without 2'])
        t.strictSame(keeping(cluster, 3, 'lost-1'), ['partition.diverged 1 2'])
      }),
  )
}

for (const years of [-60, 45, 500]) {
  void t.test(`a start with clocks that are ${years} years off does not hide a later restore`, (t) =>
    SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
      await begin(cluster, { 'retention.ms': '-1' })
      for (const jump of [years, -years]) {
        await cluster.stop()
        for (const machine of cluster.machines) machine.jumpClock(jump * 365 * 86_400_000)
        await cluster.start()
        await cluster.untilInSync()
      }
      const older = snapshot(cluster, 1, 2)
      await cluster.produce('orders', ['lost-1'])
      await cluster.pass(5000)
      await restore(cluster, older, 3)
      await cluster.start(1, 2)
      await cluster.produce('orders', ['since'])
      await cluster.start(3)
      await assertRebuilt(t, cluster, ['0 early', '1 since'])
      t.match(keeping(cluster, 3, 'lost-1'), whole([/ 1 2$/]))
    }),
  )
}

void t.test('a replica that has trimmed its log beyond the end of its leader is rebuilt', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    const older = snapshot(cluster, 1, 2)
    await cluster.produce('orders', values('lost', 8))
    await trim(cluster, 8)
    await cluster.pass(500)
    await restore(cluster, older, 3)
    await cluster.start(1, 2)
    await cluster.produce('orders', ['since'])
    await cluster.start(3)
    await assertRebuilt(t, cluster, ['0 early', '1 since'])
    t.strictSame(keeping(cluster, 3, 'lost-7'), ['partition.diverged 8 9'])
  }),
)

void t.test(
  'an installation keeps the records of a lost history at offsets that the leader has not deleted',
  (t) =>
    SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
      await begin(cluster)
      const older = snapshot(cluster, 1, 2)
      await cluster.produce('orders', values('lost', 8))
      await cluster.pass(100)
      await restore(cluster, older, 3)
      await cluster.start(1, 2)
      await cluster.produce('orders', [...values('trimmed', 5), 'since'])
      await trim(cluster, 6)
      await cluster.start(3)
      await assertRebuilt(t, cluster, ['6 since'])
      t.strictSame(keeping(cluster, 3, 'lost-7'), ['partition.tail.kept 6 9'])
    }),
)

void t.test(
  'a running broker that installs the metadata of a new history keeps the topics that it lacks',
  (t) =>
    SimulatedCluster.run({ brokers: 4, settings: { imageChangesMax: 3 } }, async (cluster) => {
      await begin(cluster)
      const older = snapshot(cluster, 1, 2, 3)
      await cluster.createTopic('forgotten', 4)
      await cluster.produce('forgotten', ['lost-1'])
      await cluster.pass(500)
      cluster.net.isolate(cluster.machine(4).host)
      await restore(cluster, older)
      await cluster.start(1, 2, 3)
      for (let n = 0; n < 20; n++) await cluster.createTopic(`since-${n}`, 1)
      await cluster.pass(2000)
      cluster.net.healAll()
      await cluster.until(() => cluster.eventsOf(4, 'folder.orphan').length > 0 && cluster.machine(4).isReady)
      t.match(
        cluster.eventsOf(4, 'partition.diverged'),
        whole([{ message: /have lost the topic 'forgotten'/ }]),
      )
      t.match(keeping(cluster, 4, 'lost-1'), whole([/^folder.orphan/]))
    }),
)

void t.test('a replica whose disk is too full to set its log aside catches up when there is space', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { 'lograft.disk.free.bytes.min': 0 } }, async (cluster) => {
    await begin(cluster)
    const older = snapshot(cluster, 1, 2)
    await cluster.produce('orders', ['lost-1'])
    await cluster.pass(500)
    await cluster.stop(3)
    await restore(cluster, older)
    await cluster.start(1, 2)
    await cluster.produce('orders', ['since'])
    const machine = cluster.machine(3)
    machine.onDisk = ({ path }) => {
      if (!path.includes('diverged-') || path.includes(metadataLog)) return undefined
      machine.onDisk = null
      machine.fillDisk(0)
      return undefined
    }
    await cluster.start(3)
    await cluster.pass(3000)
    t.equal(machine.onDisk, null)
    machine.fillDisk(null)
    await t.resolves(cluster.untilInSync())
  }),
)

void t.test('a proven loss outlasts retention and the deletion of its topic', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    const older = snapshot(cluster, 1, 2)
    await cluster.produce('orders', ['lost-1'])
    await cluster.pass(500)
    await cluster.stop(3)
    await restore(cluster, older)
    await cluster.start(1, 2)
    await cluster.reassign('orders', [1, 2])
    await cluster.start(3)
    await cluster.pass(3000)
    t.match(
      cluster.eventsOf(3, 'partition.leftover.kept'),
      whole([{ level: 'warn', message: /lograft log recover/ }]),
    )
    await cluster.withClient((client) => client.admin().deleteTopics(['orders']))
    await cluster.pass(3000)
    t.strictSame(keeping(cluster, 3, 'lost-1'), ['partition.leftover.kept 1 2'])
  }),
)

for (const isRunning of [false, true]) {
  void t.test(`a ${isRunning ? 'running' : 'starting'} broker drops the metadata of a lost history`, (t) =>
    SimulatedCluster.run({ brokers: 4 }, async (cluster) => {
      await begin(cluster)
      const older = snapshot(cluster, 1, 2, 3)
      await cluster.createTopic('forgotten', 4)
      await cluster.produce('forgotten', ['lost-1'])
      await cluster.pass(500)
      if (!isRunning) await cluster.stop(4)
      await restore(cluster, older)
      await cluster.start(1, 2, 3)
      if (!isRunning) await cluster.start(4)
      await cluster.until(() => cluster.eventsOf(4, 'folder.orphan').length > 0 && cluster.machine(4).isReady)
      t.match(cluster.eventsOf(4, 'partition.diverged'), whole([{ partition: metadataLog }]))
      t.match(keeping(cluster, 4, 'lost-1'), whole([/^folder.orphan/]))
      await cluster.createTopic('since', 4)
      await cluster.untilInSync()
      t.strictSame(await topicsOf(cluster, 4), ['orders', 'since'])
      t.equal(await cluster.machine(4).stop(), 0, 'no run has left a timer')
    }),
  )
}

void t.test(
  'a partition returns to its placement when the metadata has lost a move, and can move again',
  (t) =>
    SimulatedCluster.run({ brokers: 5, controllers: 1 }, async (cluster) => {
      await begin(cluster)
      await cluster.reassign('orders', [2, 3, 4])
      const older = snapshot(cluster, 1)
      for (const last of [5, 4, 5]) await cluster.reassign('orders', [2, 3, last])
      await cluster.produce('orders', ['late'])
      await restore(cluster, older, 2, 3, 4, 5)
      await cluster.start()
      await assertRebuilt(t, cluster, ['0 early', '1 late'])
    }),
)

void t.test('a revision that is issued twice does not release a voter', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
    await begin(cluster)
    await cluster.reassign('orders', [2, 3, 4])
    const older = snapshot(cluster, 1)
    await cluster.startReassignment('orders', [2, 3, 4, 1])
    await cluster.reassign('orders', [2, 3, 4])
    await restore(cluster, older, 2, 3, 4)
    await cluster.start()
    await assertRebuilt(t, cluster, ['0 early'])
  }),
)

void t.test(
  'the only copy is kept, and moved again, when the logs have lost a move that the metadata has finished',
  (t) =>
    SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
      await begin(cluster)
      await cluster.reassign('orders', [2])
      await cluster.pass(1000)
      const older = snapshot(cluster, 2, 3)
      await cluster.reassign('orders', [3])
      await restore(cluster, older, 1)
      await cluster.start(1, 2)
      await cluster.pass(16_000)
      t.match(keeping(cluster, 2, 'early'), whole([/^partition.leftover.kept/]))
      await cluster.start(3)
      await cluster.until(async () => (await cluster.leaderNamedBy(1, 'orders')) === 3)
      t.strictSame(await cluster.consume('orders'), ['0 early'])
    }),
)

void t.test('a replica continues alone when the other voters of its log have been released', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
    await begin(cluster)
    await cluster.reassign('orders', [2, 3, 4])
    await cluster.pass(1000)
    const older = snapshot(cluster, 2)
    await cluster.reassign('orders', [2])
    await cluster.pass(1000)
    await restore(cluster, older, 1, 3, 4)
    await cluster.start()
    await assertRebuilt(t, cluster, ['0 early'])
    t.equal(cluster.eventsOf(2, 'partition.stranded').length, 1)
  }),
)

void t.test('a new replica that does not vote yet continues when its source has no copy', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
    await begin(cluster)
    await cluster.reassign('orders', [1])
    await cluster.pass(1000)
    const older = snapshot(cluster, 2)
    await cluster.reassign('orders', [2])
    await cluster.pass(1000)
    cluster.machine(4).kill()
    await cluster.startReassignment('orders', [2, 3, 4])
    await cluster.pass(500)
    await restore(cluster, older, 1, 3)
    await cluster.start()
    await cluster.until(() => cluster.eventsOf(3, 'partition.stranded').length > 0)
    await assertRebuilt(t, cluster, ['0 early'])
  }),
)

void t.test('one of two replicas that is restored to before a move does not continue alone', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    await cluster.reassign('orders', [1, 3])
    const older = snapshot(cluster, 3)
    await cluster.reassign('orders', [3, 2])
    await cluster.produce('orders', ['late'])
    await restore(cluster, older, 2)
    await cluster.start(2, 3)
    await assertRebuilt(t, cluster, ['0 early', '1 late'])
  }),
)

void t.test('an image of a new history replaces a state that has as many changes', (t) =>
  SimulatedCluster.run({ brokers: 2, controllers: 1, settings: { imageChangesMax: 1 } }, async (cluster) => {
    await cluster.start()
    await cluster.pass(1000)
    const older = snapshot(cluster, 1)
    await cluster.createTopic('lost', 1)
    await cluster.pass(1000)
    await restore(cluster, older, 2)
    await cluster.start(1)
    await cluster.pass(1000)
    await cluster.start(2)
    await cluster.pass(3000)
    t.strictSame(await topicsOf(cluster, 2), [])
  }),
)

void t.test('an image of a new history with fewer changes and more elections replaces a state', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 3, settings: { imageChangesMax: 1 } }, async (cluster) => {
    const controllers = [1, 2, 3]
    await cluster.start()
    await cluster.pass(1000)
    const older = snapshot(cluster, ...controllers)
    for (const topic of 'abcde') await cluster.createTopic(topic, 1)
    await cluster.pass(1000)
    await restore(cluster, older, 4)
    await cluster.start(...controllers)
    for (let elections = 0; elections < 8; elections++) {
      const { leader } = await cluster.withClient((client) => client.admin().describeQuorum(), controllers)
      cluster.machine(leader).pause()
      await cluster.pass(5000)
      cluster.machine(leader).resume()
      await cluster.pass(1000)
    }
    await cluster.createTopic('since', 1)
    await cluster.pass(1000)
    await cluster.start(4)
    await cluster.pass(3000)
    t.strictSame(await topicsOf(cluster, 4), ['since'])
  }),
)

void t.test('a coordinator forgets the commits of a lost history', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { 'offsets.topic.num.partitions': 1 } }, async (cluster) => {
    const commit = (offset: number) =>
      cluster.withClient((client) =>
        client.admin().resetOffsets('billing', { topics: ['orders'], to: offset }),
      )
    await begin(cluster)
    await commit(0)
    const older = snapshot(cluster, 1, 2)
    await commit(1)
    await cluster.pass(500)
    await cluster.stop(3)
    await restore(cluster, older)
    await cluster.start(1, 2)
    await cluster.pass(2000)
    await cluster.start(3)
    await cluster.untilInSync()
    await cluster.reassign('__consumer_offsets', [3])
    t.match(
      await cluster.withClient((client) => client.admin().committedOffsets('billing')),
      whole([{ offset: 0 }]),
    )
    t.ok(
      cluster
        .eventsOf(3, 'partition.diverged')
        .some(({ message }) => message.startsWith('__consumer_offsets')),
    )
  }),
)

void t.test('a record that a lost one has compacted away returns, whatever the stored watermark', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { 'log.cleaner.backoff.ms': 100 } }, async (cluster) => {
    await begin(cluster, {
      'cleanup.policy': 'compact',
      'segment.ms': '100',
      'min.cleanable.dirty.ratio': '0',
    })
    const older = snapshot(cluster, 1, 2)
    for (const key of ['early', 'lost-1', 'lost-2']) {
      await cluster.produce('orders', [key])
      await cluster.pass(500)
    }
    await restore(cluster, older, 3)
    await cluster.start(1, 2)
    await cluster.produce('orders', ['since'])
    await cluster.start(3)
    await assertRebuilt(t, cluster, ['0 early', '1 since'])
    t.strictSame(keeping(cluster, 3, 'lost-2'), ['partition.diverged 1 4'])
  }),
)

for (const restarted of [[], [1, 2]]) {
  void t.test(`a restored replica does not bring back a deleted key, with [${restarted}] restarted`, (t) =>
    SimulatedCluster.run({ brokers: 3, settings: { 'log.cleaner.backoff.ms': 20 } }, async (cluster) => {
      const eager = { 'delete.retention.ms': '0', 'min.cleanable.dirty.ratio': '0' }
      await begin(cluster, { 'cleanup.policy': 'compact', 'segment.bytes': '1024', ...eager })
      await cluster.pass(100)
      const older = snapshot(cluster, 3)
      await cluster.withClient((client) =>
        client.producer().send({ topic: 'orders', key: 'early', value: null }),
      )
      await cluster.until(async () => {
        await cluster.produce('orders', ['filler'.repeat(50)])
        return !(await cluster.consume('orders')).includes('1 null')
      })
      await cluster.pass(1000)
      await restore(cluster, older, ...restarted)
      await cluster.start(...restarted, 3)
      await cluster.untilInSync()
      await cluster.reassign('orders', [3])
      t.notOk((await cluster.consume('orders')).includes('0 early'))
    }),
  )
}

void t.test('the only copy is kept when its volume is mounted after the partition has started empty', (t) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
    await begin(cluster)
    await cluster.reassign('orders', [2])
    await cluster.pass(1000)
    const older = snapshot(cluster, 2, 3)
    await cluster.reassign('orders', [3])
    await restore(cluster, older)
    const mount = cluster.machine(2).wipeDisk()
    await cluster.start(2, 3)
    await cluster.until(() => cluster.eventsOf(3, 'partition.stranded').length > 0)
    await cluster.stop(2)
    mount()
    await cluster.start(2)
    await cluster.pass(3000)
    t.match(keeping(cluster, 2, 'early'), whole([/^partition.leftover.kept/]))
  }),
)

void t.test('a released replica outlasts the accepted loss of its successor', (t) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
    await begin(cluster)
    await cluster.reassign('orders', [2])
    await cluster.pass(1000)
    const older = snapshot(cluster, 2, 3)
    await cluster.reassign('orders', [3])
    await cluster.stop(3)
    await cluster.start(3)
    await restore(cluster, older)
    await cluster.start(2, 3)
    await cluster.pass(16_000)
    await cluster.stop(3)
    const [consent = ''] =
      /\S*accept-loss-\S+/.exec(cluster.eventsOf(3, 'partition.offline')[0]?.message ?? '') ?? []
    cluster.machine(3).mount.open(consent, 'create').close()
    await cluster.start(3)
    await cluster.pass(3000)
    t.strictSame(await cluster.consume('orders'), [])
    t.match(keeping(cluster, 2, 'early'), whole([/^partition.leftover.kept/]))
  }),
)

void t.test('an intact replica is kept when a restored majority has moved the partition away from it', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await begin(cluster)
    const older = snapshot(cluster, 1, 2)
    await cluster.produce('orders', ['lost-1'])
    await cluster.pass(500)
    await restore(cluster, older, 3)
    await cluster.start(1, 2)
    await cluster.reassign('orders', [1, 2])
    await cluster.start(3)
    await cluster.pass(3000)
    t.match(keeping(cluster, 3, 'lost-1'), whole([/^partition.leftover.kept/]))
  }),
)

/** Broker 1 is the only controller, and is restored to the first placement of each history. */
const lostMoves = [
  { others: [], histories: ['123 425', '12 34', '2 3 2'] },
  { others: [2, 3, 4, 5], histories: ['23 45', '12 13', '2 3 4 3'] },
]

for (const { others, histories } of lostMoves) {
  for (const moves of histories) {
    void t.test(`the newest copy continues after the lost moves ${moves}, with [${others}] restarted`, (t) =>
      SimulatedCluster.run({ brokers: 5, controllers: 1 }, async (cluster) => {
        const [first = [], ...later] = moves.split(' ').map((brokers) => [...brokers].map(Number))
        await cluster.start()
        await cluster.createTopic('orders', 5)
        await cluster.produce('orders', ['early'])
        await cluster.reassign('orders', first)
        await cluster.pass(500)
        const older = snapshot(cluster, 1)
        for (const brokers of later) await cluster.reassign('orders', brokers)
        await cluster.produce('orders', ['late'])
        await cluster.pass(1000)
        await restore(cluster, older, ...others)
        await cluster.start(1, ...others)
        await cluster.pass(10_000)
        await assertRebuilt(t, cluster, ['0 early', '1 late'])
      }),
    )
  }
}

void t.test('a deleted replica waits for the broker with the records, until its loss is accepted', (t) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
    await begin(cluster)
    await cluster.reassign('orders', [2])
    const older = snapshot(cluster, 1)
    await cluster.reassign('orders', [3])
    await cluster.pass(1000)
    await restore(cluster, older, 2, 3)
    await cluster.start(1, 2)
    await cluster.until(() => cluster.eventsOf(2, 'partition.offline').length > 0)
    await cluster.stop(2)
    const [consent = ''] =
      /\S*accept-loss-\S+/.exec(cluster.eventsOf(2, 'partition.offline')[0]?.message ?? '') ?? []
    cluster.machine(2).mount.open(consent, 'create').close()
    await cluster.start(2)
    t.strictSame(await cluster.consume('orders'), [])
    t.equal(cluster.eventsOf(2, 'partition.loss.accepted').length, 1)
  }),
)

void t.test('the orphan of a move that the metadata has lost is reported with its partition', (t) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
    await begin(cluster)
    await cluster.reassign('orders', [1])
    const older = snapshot(cluster, 1)
    await cluster.reassign('orders', [2])
    await cluster.produce('orders', ['late'])
    await restore(cluster, older, 2, 3)
    await cluster.start()
    await cluster.until(() => cluster.eventsOf(2, 'folder.orphan').length > 0)
    t.match(
      cluster.eventsOf(2, 'folder.orphan'),
      whole([{ partition: 'orders-0', message: /acknowledged records.*lograft log recover/ }]),
    )
    t.match(keeping(cluster, 2, 'late'), whole([/^folder.orphan/]))
  }),
)

void t.test(
  'one of two replicas continues when the other was deleted in a move that all others have lost',
  (t) =>
    SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
      await begin(cluster)
      await cluster.reassign('orders', [2, 3])
      await cluster.pass(500)
      const older = snapshot(cluster, 1, 2)
      await cluster.reassign('orders', [2])
      await cluster.pass(1000)
      await restore(cluster, older, 3)
      await cluster.start()
      await cluster.until(() => cluster.eventsOf(2, 'partition.stranded').length > 0)
      await assertRebuilt(t, cluster, ['0 early'])
    }),
)

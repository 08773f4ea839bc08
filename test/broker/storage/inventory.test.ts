/** What is not a loss although files are absent, and losses that need more than one file to be noticed. */
// @slow Restarts after a power loss at every step take several seconds of CPU time.
import t from 'tap'
import { SimulatedCluster, values, without } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const one = { brokers: 1, settings: { 'log.segment.bytes': 1024 } }
const three = { ...one, brokers: 3 }

/** Cuts the power of a broker at the `count`-th change of its disk from now on. Returns whether that has happened. */
function losePowerAt(cluster: SimulatedCluster, id: number, count: number): () => boolean {
  const machine = cluster.machine(id)
  machine.onDisk = ({ kind }) => (kind !== 'read' && --count === 0 ? 'powerOff' : undefined)
  return () => {
    machine.onDisk = null
    return count <= 0
  }
}

for (const options of [one, three]) {
  t.test(`a power loss at any step of creating a replica is no loss (${options.brokers} brokers)`, (t) =>
    SimulatedCluster.run(options, async (cluster) => {
      await cluster.start()
      let step = 0
      for (let hasCrashed = true; hasCrashed;) {
        const topic = `topic-${++step}`
        const end = losePowerAt(cluster, 1, step)
        await cluster.withClient(async (client) => {
          const created = client.admin().createTopics([{ name: topic, replicationFactor: options.brokers }])
          const sent = created.then(() => client.producer().send({ topic, value: 'first' }))
          await Promise.race([Promise.allSettled([sent]), cluster.pass(300)])
          hasCrashed = end()
        })
        cluster.machine(1).losePower()
        await cluster.start(1)
      }
      t.ok(step > 15, `${step} steps`)
      await cluster.untilInSync()
      cluster.assertNoAlarm(t)
    }),
  )
}

t.test('a power loss at any step of the first start is no loss', async (t) => {
  let step = 0
  for (let hasCrashed = true; hasCrashed;) {
    await SimulatedCluster.run({ ...one, seed: ++step }, async (cluster) => {
      const end = losePowerAt(cluster, 1, step)
      await Promise.race([cluster.machine(1).start(), cluster.pass(300)])
      hasCrashed = end()
      cluster.machine(1).losePower()
      await cluster.start()
      cluster.assertNoAlarm(t, `step ${step}`)
    })
  }
})

t.test('replicas that were assigned to an offline broker are new there', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('moved', 3)
    await cluster.produce('moved', ['a'])
    await cluster.reassign('moved', [1, 2])
    await cluster.stop(3)
    await cluster.startReassignment('moved', [1, 2, 3])
    await cluster.createTopic('new', 2)
    await cluster.startReassignment('new', [1, 2, 3])
    await cluster.createTopic('founded', 3)
    await cluster.produce('founded', ['a'])
    await cluster.start(3)
    await cluster.untilInSync()
    cluster.assertNoAlarm(t)
  }),
)

t.test('the inventory takes less than a fifth of the syncs that create many partitions', async (t) => {
  for (const options of [one, three]) {
    await SimulatedCluster.run(
      { ...options, settings: { 'lograft.election.timeout.ms': 3000 } },
      async (cluster) => {
        await cluster.start()
        const syncs = { all: 0, inventory: 0 }
        cluster.machine(1).onDisk = ({ kind, path }) => {
          if (kind.startsWith('sync')) syncs.all++
          if (kind === 'sync' && path.endsWith('/inventory')) syncs.inventory++
          return undefined
        }
        const topic = { name: 'wide', partitions: 200, replicationFactor: options.brokers }
        await cluster.withClient((client) => client.admin().createTopics([topic]))
        await cluster.untilInSync()
        t.ok(syncs.inventory <= syncs.all / 5, `${syncs.inventory} of ${syncs.all}`)
      },
    )
  }
})

t.test('the directory is missed from the first acknowledgement on, also after a power loss', async (t) => {
  for (let seed = 1; seed <= 4; seed++) {
    await SimulatedCluster.run({ ...one, seed }, async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 1)
      await cluster.produce('orders', ['a'])
      cluster.machine(1).losePower()
      await cluster.remove(1, directory)
      await cluster.start()
      t.match(cluster.eventsOf(1, 'partition.offline'), whole([{ message: `${directory} is missing` }]))
    })
  }
})

t.test('the last segment is missed after a power loss, which sets the barrier back', async (t) => {
  for (let seed = 1; seed <= 6; seed++) {
    await SimulatedCluster.run({ ...one, seed }, async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 1)
      await cluster.produce('orders', values('a', 6))
      cluster.machine(1).losePower()
      const paths = [...cluster.files(1).keys()]
      const last = paths.findLast((path) => path.startsWith(directory) && path.endsWith('.log')) ?? ''
      await cluster.remove(1, last)
      await cluster.start()
      t.match(cluster.eventsOf(1, 'partition.offline'), whole([{ message: `${last} is missing` }]))
    })
  }
})

t.test('the only segment is missed after a power loss, when the log starts inside it', async (t) => {
  for (const before of [2, 3]) {
    for (let seed = 1; seed <= 6; seed++) {
      await SimulatedCluster.run({ brokers: 1, seed }, async (cluster) => {
        await cluster.start()
        const directory = await cluster.createTopic('orders', 1)
        await cluster.produce('orders', ['a', 'b', 'c'])
        await cluster.withClient((client) =>
          client.admin().deleteRecords([{ topic: 'orders', partition: 0, before }]),
        )
        if (before === 3) await cluster.produce('orders', ['d'])
        cluster.machine(1).losePower()
        const paths = [...cluster.files(1).keys()]
        await cluster.remove(
          1,
          ...paths.filter((path) => path.startsWith(directory) && path.endsWith('.log')),
        )
        await cluster.start()
        t.equal(cluster.eventsOf(1, 'partition.offline').length, 1, `start ${before}, seed ${seed}`)
      })
    }
  }
})

t.test('a directory whose files are all truncated is not an empty topic', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 1)
    await cluster.produce('orders', ['a'])
    await cluster.stop()
    const files = new Map(cluster.files(1))
    for (const path of files.keys()) if (path.startsWith(`${directory}/`)) files.set(path, Buffer.alloc(0))
    await cluster.setFiles(1, files)
    await cluster.start()
    t.equal(cluster.eventsOf(1, 'partition.offline').length, 1)
  }),
)

t.test('a directory that goes missing together with the inventory is noticed', async (t) => {
  for (const options of [one, three]) {
    await SimulatedCluster.run(options, async (cluster) => {
      await cluster.start()
      const lost = await cluster.createTopic('lost', options.brokers)
      const later = await cluster.createTopic('later', options.brokers)
      for (const topic of ['lost', 'later']) await cluster.produce(topic, ['a'])
      const noticed = options === one ? 'partition.offline' : 'partition.quarantined'
      for (const gone of [[lost, 'inventory'], [later]]) {
        await cluster.stop(1)
        await cluster.remove(1, ...gone)
        await cluster.start(1)
        await cluster.until(() =>
          cluster.eventsOf(1, noticed).some(({ message }) => message.includes(`${gone[0]}`)),
        )
      }
      t.equal(cluster.eventsOf(1, 'inventory.rebuilt').length, 1, 'and the rebuilt one protects the rest')
    })
  }
})

t.test('a data directory with nothing but the inventory is not a new one', (t) =>
  SimulatedCluster.run(one, async (cluster) => {
    await cluster.start()
    await cluster.stop()
    await cluster.remove(1, 'identity.json', 'partitions')
    await t.rejects(cluster.start(), { name: 'DataFolderRefused', message: /identity\.json/ })
  }),
)

t.test('a repair that an earlier release has noted in forgotten/ is completed', async (t) => {
  for (const state of ['damaged', 'new']) {
    await SimulatedCluster.run(three, async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 3)
      await cluster.produce('orders', ['a'])
      await cluster.stop(2)
      const files = new Map(without(cluster.files(2), state === 'new' ? [directory] : []))
      // The earlier release deletes the lines of a replica before it creates the empty one.
      const lines = String(files.get('inventory')).split(/(?<=\n)/)
      const kept = lines.filter(
        (line) => state !== 'new' || !line.startsWith(directory.slice('partitions/'.length)),
      )
      files.set('inventory', Buffer.from(kept.join(''))).set('forgotten', null)
      await cluster.setFiles(2, files.set(directory.replace('partitions', 'forgotten'), Buffer.from(state)))
      await cluster.start(2)
      await cluster.until(() => cluster.eventsOf(2, 'partition.repaired').length === 1)
      t.equal(cluster.directoryOf(2, directory), `${directory}.1`, 'by a new incarnation')
      t.notOk(cluster.files(2).has('forgotten'))
      await cluster.stop(1)
      t.equal(await cluster.produce('orders', ['b']), 1, `in the state '${state}'`)
    })
  }
})

t.test('a replica that is lost while a reassignment copies it is copied again', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('orders', 1)
    await cluster.reassign('orders', [1])
    await cluster.produce('orders', ['a'])
    // The reassignment waits for broker 3, so that broker 2 has the log and does not vote yet.
    await cluster.stop(3)
    await cluster.startReassignment('orders', [2, 3])
    await cluster.pass(1000)
    await cluster.stop(2)
    await cluster.remove(2, cluster.directoryOf(2, directory))
    await cluster.start(2)
    await cluster.pass(2000)
    await cluster.start(3)
    await cluster.until(() => !cluster.files(1).has(cluster.directoryOf(1, directory)))
    t.equal(cluster.eventsOf(2, 'partition.quarantined').length, 1)
    t.equal(await cluster.produce('orders', ['b']), 1, 'both new replicas count')
  }),
)

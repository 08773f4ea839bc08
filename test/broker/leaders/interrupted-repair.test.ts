// @slow
import t from 'tap'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'

t.test('a replacement that has copied only the beginning of the log is added by the next leader', (t) =>
  SimulatedCluster.run(
    {
      brokers: 3,
      settings: { appendBytesMax: 200, 'lograft.preallocate.bytes.max': 0, appendsInFlightMax: 1 },
    },
    async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 3)
      await cluster.produce('orders', values('order', 40))
      // A copy of a trimmed log begins with the voters at its log start.
      const trimmed = { topic: 'orders', partition: 0, before: 2 }
      await cluster.withClient((client) => client.admin().deleteRecords([trimmed]))
      await cluster.stop(3)
      await cluster.remove(3, directory)
      await cluster.start(3)
      const { mount, dataDir } = cluster.machine(3)
      const segment = `${dataDir}/${directory}.1/${'2'.padStart(20, '0')}.log`
      while ((mount.stat(segment)?.size ?? 0) < 500) await cluster.pass(0.1)
      for (const id of [1, 2]) cluster.machine(id).losePower()
      await cluster.pass(2000)
      await cluster.start(1, 2)

      t.equal(await cluster.produce('orders', ['last']), 40)
      await cluster.until(
        () =>
          cluster
            .files(3)
            .get(segment.slice(dataDir.length + 1))
            ?.includes('last') === true,
      )
    },
  ),
)

t.test('a topic that is deleted during a repair leaves no replica behind', async (t) => {
  for (let delayMs = 0; delayMs < 24; delayMs += 3) {
    await SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 3)
      await cluster.produce('orders', ['a'])
      await cluster.stop(3)
      await cluster.remove(3, directory)
      await cluster.withClient(async (client) => {
        await client.admin().listTopics()
        const started = cluster.start(3)
        while (cluster.eventsOf(3, 'partition.quarantined').length === 0) await cluster.pass(0.1)
        await cluster.pass(delayMs)
        await Promise.all([client.admin().deleteTopics(['orders']), started])
      })
      await cluster.pass(1500)
      t.notOk(
        cluster.files(3).has(cluster.directoryOf(3, directory)),
        `deleted ${delayMs} ms after the quarantine`,
      )
    })
  }
})

t.test('a replacement that is damaged before it has rejoined is patched', (t) =>
  SimulatedCluster.run(
    { brokers: 3, settings: { appendBytesMax: 200, appendsInFlightMax: 1, 'log.segment.bytes': 1024 } },
    async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 3)
      await cluster.produce('orders', values('order', 60))
      await cluster.stop(3)
      await cluster.remove(3, directory)
      await cluster.start(3)
      const segments = () =>
        [...cluster.files(3)].filter(([path]) => path.startsWith(directory) && /\.log$/.test(path))
      while (segments().length < 5) await cluster.pass(0.5)
      for (const id of [1, 2]) cluster.machine(id).losePower()
      await cluster.stop(3)
      const [path, bytes] = segments()[0] as [string, Buffer]
      bytes.writeUInt8(bytes.readUInt8(100) ^ 1, 100)
      await cluster.setFiles(3, new Map([...cluster.files(3), [path, bytes]]))
      await cluster.start(1, 2)
      await cluster.start(3)

      await cluster.until(() => cluster.eventsOf(3, 'partition.repaired').length === 2)
      t.equal(cluster.eventsOf(3, 'partition.quarantined').length, 1)
      await cluster.stop(1)
      t.equal((await cluster.consume('orders')).length, 60)
    },
  ),
)

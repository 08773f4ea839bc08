import t from 'tap'
import { SimulatedCluster, values, without } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

t.test('a directory that is missing after a power loss has all records when it is put back', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    const directory = await cluster.createTopic('t', 1)
    await cluster.produce('t', ['synced in its segment'])
    const synced = [...cluster.files(1)].filter(([path]) => path.startsWith(directory))
    await cluster.produce('t', values('in the write-ahead log', 3))
    const acknowledged = await cluster.consume('t')
    cluster.machine(1).kill()
    await cluster.setFiles(1, without(cluster.files(1), [directory]))

    await cluster.start()
    t.match(cluster.eventsOf(1, 'partition.offline'), whole([{ message: /is missing/ }]))
    await cluster.stop()

    await cluster.setFiles(1, new Map([...cluster.files(1), ...synced]))
    await cluster.start()
    t.strictSame(await cluster.consume('t'), acknowledged)
    await cluster.stop()
    t.strictSame(
      [...cluster.files(1).keys()].filter((path) => path.endsWith('.wal')),
      [],
    )
  }),
)

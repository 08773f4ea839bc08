// @needs kafka
// @release
/** MirrorMaker 2, unmodified, from one lograft cluster to another. */
import t from 'tap'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { kafkaJars, patienceMs } from '../support/java.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'

t.setTimeout(4 * patienceMs)

t.test(
  'MirrorMaker 2 copies records, topic settings and committed offsets',
  { skip: kafkaJars.skip },
  async (t) => {
    const start = async () => {
      const cluster = await startCluster()
      t.teardown(() => cluster.stop())
      const bootstrap = cluster.bootstrap.join(',')
      const client = new Client({ bootstrap })
      t.teardown(() => client.close())
      return { bootstrap, client, admin: client.admin() }
    }
    const [east, west] = [await start(), await start()]
    const [topic, mirrored] = ['orders', 'east.orders']
    await east.admin.createTopics([{ name: topic, partitions: 2, configs: { 'retention.ms': '86400000' } }])
    const sent: string[] = []
    const send = async (from: number, to: number) => {
      for (let n = from; n < to; n++) {
        await east.client.producer().send({ topic, partition: n % 2, key: `key-${n}`, value: `value-${n}` })
        sent.push(`${n % 2} ${Math.floor(n / 2)} key-${n} value-${n}`)
      }
    }
    await send(0, 20)
    await east.admin.resetOffsets('billing', { topics: [topic], to: 'end' })

    const internalTopics = ['checkpoints.topic', 'heartbeats.topic', 'offset-syncs.topic']
    const storage = ['offset.storage', 'status.storage', 'config.storage']
    kafkaJars.start(t, 'org.apache.kafka.connect.mirror.MirrorMaker', {
      clusters: 'east,west',
      'east.bootstrap.servers': east.bootstrap,
      'west.bootstrap.servers': west.bootstrap,
      'east->west.enabled': 'true',
      'west->east.emit.heartbeats.enabled': 'false',
      'replication.factor': 1,
      ...Object.fromEntries([...internalTopics, ...storage].map((name) => [`${name}.replication.factor`, 1])),
      // Fewer partitions for Connect's own topics shorten the start.
      'offset.storage.partitions': 1,
      'status.storage.partitions': 1,
      'plugin.discovery': 'service_load',
      'sync.group.offsets.enabled': 'true',
      'sync.group.offsets.interval.seconds': 1,
      'emit.checkpoints.interval.seconds': 1,
      'refresh.groups.interval.seconds': 1,
      // The position of each record is then known in both clusters, and offsets are translated exactly.
      'offset.lag.max': 0,
      'offset.flush.interval.ms': 200,
    })

    const partitions = async () =>
      (await west.admin.listTopics()).find(({ name }) => name === mirrored)?.partitions
    await until('the topic is created', async () => (await partitions())?.length === 2, patienceMs)
    const translated = async () => (await west.admin.committedOffsets('billing')).map(({ offset }) => offset)
    await until('the offsets are translated', async () => `${await translated()}` === '10,10', patienceMs)
    t.match(
      await west.admin.describeConfigs({ type: 'topic', name: mirrored }, ['retention.ms']),
      whole([{ value: '86400000' }]),
    )

    await send(20, 40)
    const copied: string[] = []
    await using consumer = west.client.consumer({ topics: [mirrored], from: 'beginning' })
    for await (const { partition, offset, key, value } of consumer) {
      if (copied.push(`${partition} ${offset} ${key} ${value}`) === sent.length) break
    }
    t.strictSame(copied.sort(), sent.sort())
  },
)

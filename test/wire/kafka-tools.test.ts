// @needs kafka
// @release
/** Kafka's command-line tools, unmodified, against three brokers. Each test is named after the script that starts the class. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { newDirectory } from '../support/directory.ts'
import { kafkaJars, patienceMs } from '../support/java.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'

t.setTimeout(4 * patienceMs)

const { skip } = kafkaJars
const cluster = await startCluster({ nodes: 3, settings: { 'auto.leader.rebalance.enable': false } })
t.teardown(() => cluster.stop())
const bootstrap = cluster.bootstrap.join(',')
const client = new Client({ bootstrap })
t.teardown(() => client.close())
const admin = client.admin()
const directory = newDirectory(t)

/** Returns a function that runs the tool with these words and resolves with its output. */
const tool =
  (name: string, prefix = 'org.apache.kafka.tools') =>
  async (words: string, input?: string): Promise<string> => {
    const args = ['--bootstrap-server', bootstrap, ...words.split(' ').filter(Boolean)]
    const { code, stdout, stderr } = await kafkaJars.run(`${prefix}.${name}`, args, input)
    if (code !== 0) throw new Error(`${name} ${words} exited with ${code}:\n${stdout}${stderr}`)
    return stdout.toString()
  }

function jsonFile(name: string, content: object): string {
  writeFileSync(join(directory, name), JSON.stringify(content))
  return join(directory, name)
}

async function createWithRecords(topic: string): Promise<void> {
  await admin.createTopics([{ name: topic, partitions: 1 }])
  await client.producer().sendAll(['a', 'b', 'c'].map((value) => ({ topic, value })))
}

const firstPartition = async (topic: string) => (await admin.describeTopics([topic]))[0]?.partitions[0]

t.test('kafka-topics', { skip }, async (t) => {
  const topics = tool('TopicCommand')
  await topics('--create --topic orders --partitions 2 --replication-factor 3 --config retention.ms=60000')
  await topics('--alter --topic orders --partitions 3')
  t.match(
    await topics('--describe --topic orders'),
    /PartitionCount: 3\tReplicationFactor: 3\t.*retention.ms=60000/,
  )
  await topics('--delete --topic orders')
  t.notMatch(await topics('--list'), 'orders')
})

t.test('kafka-configs', { skip }, async (t) => {
  const configs = tool('ConfigCommand', 'kafka.admin')
  await createWithRecords('settings')
  await configs('--alter --topic settings --add-config retention.bytes=1000000')
  t.match(await configs('--describe --topic settings'), 'retention.bytes=1000000 sensitive=false')
})

t.test('kafka-configs with quotas', { skip }, async (t) => {
  const configs = tool('ConfigCommand', 'kafka.admin')
  await configs('--alter --user alice --client-defaults --add-config producer_byte_rate=1024')
  t.match(
    await configs('--describe --user alice --client-defaults'),
    "user-principal 'alice', the default client-id are producer_byte_rate=1024.0",
  )
})

t.test('kafka-console-producer, kafka-console-consumer and kafka-consumer-groups', { skip }, async (t) => {
  await admin.createTopics([{ name: 'lines', partitions: 1 }])
  await tool('ConsoleProducer')('--topic lines', 'one\ntwo\nthree\n')
  const consume = tool('consumer.ConsoleConsumer')
  t.equal(await consume('--topic lines --group readers --from-beginning --max-messages 2'), 'one\ntwo\n')
  const groups = tool('consumer.group.ConsumerGroupCommand')
  t.match(await groups('--describe --group readers'), /readers +lines +0 +2 +3 +1 /, 'offset, end and lag')
  await groups('--reset-offsets --group readers --topic lines --to-offset 1 --execute')
  t.match(await admin.committedOffsets('readers'), whole([{ offset: 1 }]))
})

t.test('kafka-delete-records and kafka-get-offsets', { skip }, async (t) => {
  await createWithRecords('trimmed')
  const file = jsonFile('offsets.json', {
    version: 1,
    partitions: [{ topic: 'trimmed', partition: 0, offset: 2 }],
  })
  t.match(await tool('DeleteRecordsCommand')(`--offset-json-file ${file}`), 'low_watermark: 2')
  t.equal(await tool('GetOffsetShell')('--topic trimmed --time earliest'), 'trimmed:0:2\n')
})

t.test('kafka-reassign-partitions and kafka-leader-election', { skip }, async (t) => {
  await createWithRecords('moved')
  const leader = (await firstPartition('moved'))?.leader ?? 1
  const replicas = [(leader % 3) + 1, leader]
  const file = jsonFile('plan.json', { version: 1, partitions: [{ topic: 'moved', partition: 0, replicas }] })
  const reassign = tool('reassign.ReassignPartitionsCommand')
  await reassign(`--reassignment-json-file ${file} --execute`)
  await admin.awaitReassignments([{ topic: 'moved', partition: 0 }])
  t.match(await reassign(`--reassignment-json-file ${file} --verify`), 'moved-0 is completed')
  await tool('LeaderElectionCommand')('--election-type preferred --topic moved --partition 0')
  await until(
    'the preferred replica leads',
    async () => (await firstPartition('moved'))?.leader === replicas[0],
  )
  t.strictSame((await firstPartition('moved'))?.replicas, replicas)
})

t.test('kafka-transactions', { skip }, async (t) => {
  await admin.createTopics([{ name: 'payments', partitions: 1 }])
  await using producer = client.producer({ transactionalId: 'paying', transactionTimeoutMs: 2 * patienceMs })
  await using transaction = producer.transaction()
  await transaction.send({ topic: 'payments', value: 'open' })
  t.match(
    await tool('TransactionsCommand')('describe --transactional-id paying'),
    /paying\s.*Ongoing.*payments-0/,
  )
})

t.test('kafka-metadata-quorum, kafka-log-dirs and kafka-broker-api-versions', { skip }, async (t) => {
  t.match(
    await tool('MetadataQuorumCommand')('describe --status'),
    new RegExp(`ClusterId: +${cluster.clusterId}`),
  )
  await createWithRecords('sized')
  t.match(await tool('LogDirsCommand')('--describe --topic-list sized'), /"partition":"sized-0","size":[1-9]/)
  t.equal((await tool('BrokerApiVersionsCommand')('')).match(/Produce\(0\): .*usable/g)?.length, 3)
})

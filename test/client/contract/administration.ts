/** Admin calls for topics, configs and records. */
import type { Test } from 'tap'
import type { KafkaError } from '../../../client/base/errors.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { type ContractContext, readAll } from './context.ts'

export async function administration(
  t: Test,
  { admin, client, newTopic, fill, hasFailures }: ContractContext,
): Promise<void> {
  /** Asserts what holds at once, except during the election after a failure. */
  const withLeaders = async (title: string, holds: () => Promise<boolean>) =>
    hasFailures ? await until(title, holds) : t.ok(await holds(), title)

  await withLeaders('the controller is a listed broker', async () => {
    const { brokers, clusterId, controllerId } = await admin.describeCluster()
    return Boolean(clusterId) && brokers.some(({ nodeId }) => nodeId === controllerId)
  })

  const topic = await newTopic(2, { 'retention.ms': '86400000' })
  t.match(
    (await admin.listTopics()).find(({ name }) => name === topic),
    { isInternal: false },
  )
  await withLeaders('a topic is ready when it is created', async () => {
    const [described] = await admin.describeTopics([topic])
    return described?.partitions.filter(({ leader, inSync }) => leader >= 0 && inSync.length > 0).length === 2
  })

  t.match(
    await admin.describeConfigs({ type: 'topic', name: topic }, ['retention.ms']),
    whole([{ name: 'retention.ms', value: '86400000', isDefault: false, source: 'topic' }]),
  )
  await admin.alterConfigs(
    { type: 'topic', name: topic },
    { 'retention.ms': '3600000', 'segment.bytes': '2000000' },
  )
  await admin.alterConfigs({ type: 'topic', name: topic }, { 'segment.bytes': null })
  // Kafka's brokers apply a config shortly after they have acknowledged it.
  await until('one is set, the other as it was', async () => {
    const configs = await admin.describeConfigs({ type: 'topic', name: topic })
    const own = configs.filter(({ source }) => source === 'topic')
    return `${own.map(({ name, value }) => `${name}=${value}`)}` === 'retention.ms=3600000'
  })
  const wrong = await failure(admin.alterConfigs({ type: 'topic', name: topic }, { 'retention.ms': 'soon' }))
  t.equal(wrong.code, 'INVALID_CONFIG')

  await admin.createPartitions(topic, 4)
  await until('it has grown', async () => (await admin.describeTopics([topic]))[0]?.partitions.length === 4)
  t.equal((await failure(admin.createPartitions(topic, 3))).code, 'INVALID_PARTITIONS')

  await fill(topic, 100, 0, Date.now())
  t.match(
    await admin.deleteRecords([{ topic, partition: 0, before: 60 }]),
    whole([{ partition: 0, lowWatermark: 60 }]),
  )
  t.match(await admin.listOffsets([{ topic, partition: 0, at: 'beginning' }]), whole([{ offset: 60 }]))
  t.match(await admin.deleteRecords([{ topic, partition: 0, before: 'end' }]), whole([{ lowWatermark: 100 }]))
  t.equal(
    (await failure(admin.deleteRecords([{ topic, partition: 0, before: 200 }]))).code,
    'OFFSET_OUT_OF_RANGE',
  )

  const place = { topic, partition: 0 }
  const offsets = await admin.listOffsets([
    { ...place, at: 'beginning' },
    { ...place, at: 7 },
    { ...place, at: 'end' },
    { ...place, at: 'end' },
  ])
  t.same(
    offsets.map(({ offset }) => offset),
    [100, 7, 100, 100],
    'a partition may be named several times',
  )
  const twice = { name: `${topic}-twice` }
  t.equal((await admin.createTopics([twice, twice])).length, 2)
  const different = await failure(admin.createTopics([twice, { ...twice, partitions: 3 }]))
  t.match(different, { code: 'INVALID_ARGUMENT', message: /is named twice, with different values/ })
  t.equal((await admin.describeTopics([twice.name, twice.name])).length, 2)
  const [low] = await admin.deleteRecords([
    { ...place, before: 'end' },
    { ...place, before: 3 },
  ])
  t.equal(low?.lowWatermark, 100, 'the larger bound counts')
  await admin.deleteTopics([twice.name, twice.name])

  const dirs = await admin.describeLogDirs()
  t.ok(dirs.some(({ partitions }) => partitions.some((row) => row.topic === topic && row.bytes >= 0)))

  t.equal((await failure(admin.createTopics([{ name: topic }]))).code, 'TOPIC_ALREADY_EXISTS')
  t.equal((await failure(admin.createTopics([{ name: 'no/slash' }]))).code, 'INVALID_TOPIC_EXCEPTION')
  const bad = await failure(admin.createTopics([{ name: `${topic}-x`, configs: { 'no.such.setting': '1' } }]))
  t.equal(bad.code, 'INVALID_CONFIG')
  await admin.createTopics([{ name: `${topic}-y` }], { validateOnly: true })
  const missing = await failure(admin.describeTopics([`${topic}-x`, `${topic}-y`]))
  t.match(missing, { name: 'PartialFailure', errors: { length: 2 } }, 'PartialFailure has all errors')

  const reading = failure(readAll(client.consumer({ topics: [topic], from: 'beginning' })))
  await admin.deleteTopics([topic])
  t.match(await reading, { code: /UNKNOWN_TOPIC/ }, 'reading a deleted topic fails')
  await until('it is gone', async () => !(await admin.listTopics()).some(({ name }) => name === topic))
  // When the first response is lost, the client takes the topic for deleted by this call.
  const deletedAgain = () => admin.deleteTopics([topic]).catch(({ code }: KafkaError) => code)
  await until('it is missing', async () => (await deletedAgain()) === 'UNKNOWN_TOPIC_OR_PARTITION')
  t.equal((await failure(readAll(client.consumer({ topics: [topic] })))).code, 'UNKNOWN_TOPIC_OR_PARTITION')
}

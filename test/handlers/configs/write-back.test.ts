// @slow
/** Writing back what was described changes nothing, at every feature level: neither a value nor where it is set. */

import assert from 'node:assert/strict'
import t from 'tap'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { CreatePartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import fc from '../../support/fast-check.ts'
import { isLongRun } from '../../support/long-run.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { brokerType } from '../node-fixture.ts'
import { type Configs, KafkaTools, type Resource, topicNamed, valuesOf } from './kafka-tools.ts'

/** Lists of single changes. Those that the level or the other configs do not allow are refused, and so left out. */
const changesOf = (values: Record<string, readonly string[]>) =>
  fc.array(
    fc.constantFrom(
      ...Object.entries(values).flatMap(([name, all]) => all.map((value): Configs => ({ [name]: value }))),
    ),
    { maxLength: 6 },
  )

const topicChanges = changesOf({
  'cleanup.policy': ['compact', 'delete, compact', 'snapshot', 'snapshot,delete', 'delete,snapshot', ''],
  'retention.ms': ['-1', ' +60000', '9223372036854775807'],
  'retention.bytes': ['100000'],
  'segment.ms': ['5000'],
  'min.cleanable.dirty.ratio': ['1', '0.0001'],
  'min.compaction.lag.ms': ['1000'],
  preallocate: ['TRUE'],
  'lograft.queue': ['true'],
  'lograft.retention.prompt': ['true', 'false'],
  'lograft.snapshot.undo.ms': ['1000'],
  'lograft.snapshot.pin.groups': ['a, b'],
  'leader.replication.throttled.replicas': ['0:1'],
})
const brokerChanges = changesOf({
  'log.cleanup.policy': ['compact', 'delete'],
  'log.retention.ms': ['-5', '3600000'],
  'log.segment.bytes': ['2000000'],
  'lograft.value.schema.validation': ['false'],
  'log.cleaner.max.compaction.lag.ms': ['10'],
  'log.cleaner.min.cleanable.ratio': ['0.00001'],
})
const groupChanges = changesOf({
  'share.auto.offset.reset': ['earliest'],
  'consumer.session.timeout.ms': ['50000'],
  'lograft.share.backoff.ms': ['100'],
  'lograft.share.backoff.jitter': ['1'],
})

const [allBrokers, thisBroker] = ['', '1'].map((resourceName) => ({
  resourceType: brokerType,
  resourceName,
})) as [Resource, Resource]

/** What a tool leaves out of a description, and with which API it writes the rest. */
const writing = fc.record({
  api: fc.constantFrom('replace' as const, 'change' as const),
  skipsEmpty: fc.boolean(),
})

for (let level = baseLevel; level <= newestLevel; level++) {
  t.test(`feature level ${level}`, async (t) => {
    const node = await Node.start(t, { settings: { featureLevelMax: level } })
    const tools = new KafkaTools(await node.client)
    const { finalizedFeatures } = await node.ask(
      ApiVersions,
      { clientSoftwareName: 'tool', clientSoftwareVersion: '1' },
      3,
    )
    t.equal(finalizedFeatures.find(({ name }) => name === 'lograft.version')?.maxVersionLevel, level)
    const apply = async (resource: Resource, changes: readonly Configs[]): Promise<void> => {
      for (const change of changes) await tools.change(resource, change)
    }
    const inputs = { topicChanges, brokerChanges, groupChanges, writing, grows: fc.boolean(), seed: fc.nat() }
    let run = 0
    const property = fc.property(fc.record(inputs), async (input) => {
      const name = `topic-${++run}`
      const [topic, group] = [topicNamed(name), { resourceType: 32, resourceName: name }]
      for (const broker of [allBrokers, thisBroker]) await tools.replace(broker, {})
      await apply(input.seed % 2 === 0 ? allBrokers : thisBroker, input.brokerChanges)
      const topicId = await node.createTopic(name)
      await apply(topic, input.topicChanges)
      await apply(group, input.groupChanges)
      const topics = [{ name, count: 2, assignments: null }]
      if (input.grows) await node.ask(CreatePartitions, { topics, timeoutMs: 1000, validateOnly: false })

      for (const resource of [topic, group, thisBroker, allBrokers]) {
        const described = await tools.describe(resource)
        const { api, skipsEmpty } = input.writing
        // An empty value is left out only if it is inherited: otherwise AlterConfigs would be asked to remove it.
        const written = described.filter(
          ({ value, configSource }) => !(skipsEmpty && value === '' && configSource === 5),
        )
        assert.equal(
          await tools[api](resource, valuesOf(written.filter(({ readOnly }) => !readOnly))),
          'NONE',
        )
        assert.deepEqual(await tools.describe(resource), described)
      }

      const [values, own] = [await tools.all(name), await tools.own(name)]
      assert.match(await tools.kafbatRecreate(name, topicId), /^[\da-f-]{36}$/)
      assert.deepEqual(await tools.all(name), values)
      for (const config of Object.keys(await tools.own(name)))
        assert(config in own, `${config} was inherited`)

      const part = Object.entries(values).filter((_, at) => (input.seed >> (at % 31)) & 1)
      const conflicts = /must be delete in a queue|is larger than max.compaction.lag.ms/
      const outcome = await tools.change(topic, Object.fromEntries(part))
      assert(outcome === 'NONE' || conflicts.test(outcome), outcome)
      assert.deepEqual(await tools.all(name), values)
      await node.deleteTopic(name)
    })
    await t.resolves(fc.assert(property, { numRuns: isLongRun ? 200 : 8 }))
  })
}

t.test('a single config with its default value becomes the own config of a topic, as on Kafka', async (t) => {
  const node = await Node.start(t)
  const declared = { 'segment.ms': '604800000', 'cleanup.policy': 'delete' }
  await node.createTopic('orders', 1, declared)
  t.strictSame(await new KafkaTools(await node.client).own('orders'), declared)
})

t.test('a topic accepts the retention that it inherits from a negative default', async (t) => {
  const node = await Node.start(t, { settings: { 'log.retention.ms': -5 } })
  const tools = new KafkaTools(await node.client)
  await node.createTopic('orders')
  t.equal(await tools.kafbatEdit('orders', {}), 'NONE')
})

t.test('a single broker accepts the default replication factor that it describes', async (t) => {
  const node = await Node.start(t)
  const [factor] = await new KafkaTools(await node.client).describe(thisBroker, [
    'default.replication.factor',
  ])
  const topic = {
    name: 'orders',
    numPartitions: 1,
    replicationFactor: Number(factor?.value),
    assignments: [],
    configs: [],
  }
  const { topics } = await node.ask(CreateTopics, { topics: [topic], timeoutMs: 1000, validateOnly: false })
  t.match(topics, whole([{ errorCode: 0, replicationFactor: 1 }]))
})

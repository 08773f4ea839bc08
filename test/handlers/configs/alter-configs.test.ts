import t from 'tap'
import { AlterConfigs } from '../../../src/protocol/apis/alter-configs.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { whole } from '../../support/whole.ts'
import { brokerType, outcome, startNode, topicType } from '../node-fixture.ts'

const { node } = await startNode(t)

interface Config {
  name: string
  value: string | null
  configOperation: number
}

const set = (name: string, value: string | null): Config => ({ name, value, configOperation: 0 })

const op = (configOperation: number, name: string, value: string | null): Config => ({
  name,
  value,
  configOperation,
})

t.test('AlterConfigs and IncrementalAlterConfigs', async (t) => {
  const both: [resourceType: number, name: string, configs: Config[], error: string][] = [
    [topicType, 'base', [set('retention.ms', '7')], 'NONE'],
    [topicType, 'base', [], 'NONE'],
    [topicType, 'nix', [set('retention.ms', '7')], 'UNKNOWN_TOPIC_OR_PARTITION'],
    [topicType, '..', [set('retention.ms', '7')], 'INVALID_TOPIC_EXCEPTION'],
    [topicType, 'base', [set('no.such', '7')], 'INVALID_CONFIG'],
    [topicType, 'base', [set('retention.ms', 'x')], 'INVALID_CONFIG'],
    [topicType, 'base', [set('retention.ms', null)], 'INVALID_REQUEST'],
    [topicType, 'base', [set('retention.ms', '1'), set('retention.ms', '2')], 'INVALID_REQUEST'],
    [brokerType, '1', [set('log.retention.ms', '100000')], 'NONE'],
    [brokerType, '', [set('log.retention.ms', '100000')], 'NONE'],
    [brokerType, '9', [set('log.retention.ms', '1')], 'INVALID_REQUEST'],
    [brokerType, 'x', [set('log.retention.ms', '1')], 'INVALID_REQUEST'],
    [brokerType, '1', [set('num.partitions', '3')], 'INVALID_REQUEST'],
    // Kafka accepts unknown settings, for plugins. Here a typing error must not pass.
    [brokerType, '1', [set('no.such', '3')], 'INVALID_CONFIG'],
    [1, '1', [set('no.such', '3')], 'INVALID_REQUEST'],
    [77, '1', [set('no.such', '3')], 'INVALID_REQUEST'],
  ]
  const incremental: typeof both = [
    [topicType, 'base', [op(2, 'retention.ms', '5')], 'INVALID_CONFIG'],
    [topicType, 'base', [op(2, 'cleanup.policy', 'delete')], 'NONE'],
    // Kafka accepts an empty policy, and then keeps records forever. That is not supported here.
    [topicType, 'base', [op(3, 'cleanup.policy', 'delete')], 'NONE'],
    [topicType, 'base', [op(2, 'cleanup.policy', 'archive')], 'INVALID_CONFIG'],
    [topicType, 'base', [op(1, 'segment.ms', null)], 'NONE'],
    [topicType, 'base', [op(1, 'no.such', null)], 'NONE'],
    [brokerType, '1', [op(1, 'leader.replication.throttled.rate', null)], 'NONE'],
    [brokerType, '1', [op(1, 'num.partitions', null)], 'INVALID_REQUEST'],
    // Kafka responds UNKNOWN_SERVER_ERROR.
    [topicType, 'base', [op(9, 'retention.ms', '5')], 'INVALID_REQUEST'],
  ]
  for (const api of [AlterConfigs, IncrementalAlterConfigs]) {
    for (const [resourceType, resourceName, configs, error] of api === AlterConfigs
      ? both
      : [...both, ...incremental]) {
      const resources = [{ resourceType, resourceName, configs }]
      const { responses } = await node.ask(api, { resources, validateOnly: true })
      const what = `${api.name} ${resourceType}/${resourceName} ${JSON.stringify(configs)}`
      t.equal(responses[0] === undefined ? '' : outcome('', responses[0]), `: ${error}`, what)
    }
    const resource = { resourceType: topicType, resourceName: 'base', configs: [set('retention.ms', '1')] }
    const { responses } = await node.ask(api, { resources: [resource, resource], validateOnly: true })
    t.strictSame(
      responses.map((row) => outcome(row.resourceName, row)),
      ['base: INVALID_REQUEST', 'base: INVALID_REQUEST'],
      'no resource twice',
    )
  }
  const { results } = await node.ask(DescribeConfigs, {
    resources: [{ resourceType: topicType, resourceName: 'base', configurationKeys: ['retention.ms'] }],
    includeSynonyms: false,
    includeDocumentation: false,
  })
  t.match(results[0]?.configs, whole([{ value: '5000' }]), 'all of it was a dry run')
})

t.test('kafka-reassign-partitions may set its throttles', async (t) => {
  const names = ['leader.replication.throttled', 'follower.replication.throttled']
  for (const [resourceType, resourceName, suffix, value] of [
    [brokerType, '1', 'rate', '1000000'],
    [topicType, 'base', 'replicas', '0:1,1:1'],
  ] as const) {
    const configs = names.map((name) => ({ name: `${name}.${suffix}`, configOperation: 0, value }))
    const { responses } = await node.ask(IncrementalAlterConfigs, {
      resources: [{ resourceType, resourceName, configs }],
      validateOnly: false,
    })
    t.equal(responses[0]?.errorCode, 0)
    const configurationKeys = configs.map(({ name }) => name)
    const { results } = await node.ask(DescribeConfigs, {
      resources: [{ resourceType, resourceName, configurationKeys }],
    })
    t.same(
      results[0]?.configs.map((row) => row.value),
      [value, value],
    )
  }
})

t.test(
  'all throttles of kafka-reassign-partitions can be set and deleted, and are described only while they are set',
  async (t) => {
    const names = [
      'leader.replication.throttled.rate',
      'follower.replication.throttled.rate',
      'replica.alter.log.dirs.io.max.bytes.per.second',
    ]
    for (const configs of [
      names.map((name) => set(name, '1000000')),
      names.map((name) => op(1, name, null)),
    ]) {
      const resources = [{ resourceType: brokerType, resourceName: '1', configs }]
      const { responses } = await node.ask(IncrementalAlterConfigs, { resources, validateOnly: false })
      t.match(responses, whole([{ errorCode: 0 }]))
      const { results } = await node.ask(DescribeConfigs, {
        resources: [{ resourceType: brokerType, resourceName: '1', configurationKeys: names }],
      })
      t.strictSame(
        results[0]?.configs.map(({ value }) => value),
        configs.flatMap(({ value }) => value ?? []),
      )
    }
  },
)

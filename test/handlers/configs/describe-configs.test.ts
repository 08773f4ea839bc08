import t from 'tap'
import { topicSettingDefaults } from '../../../src/config/table.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { DescribeLogDirs } from '../../../src/protocol/apis/describe-log-dirs.ts'
import { whole } from '../../support/whole.ts'
import { brokerType, outcome, startNode, topicType } from '../node-fixture.ts'

const { node } = await startNode(t)

/** lograft.initial.partitions is described only by name. */
const listed = topicSettingDefaults.size - 1

t.test('DescribeConfigs', async (t) => {
  const cases: [resourceType: number, name: string, keys: string[] | null, error: string, configs: number][] =
    [
      [topicType, 'nix', null, 'UNKNOWN_TOPIC_OR_PARTITION', 0],
      [topicType, '..', null, 'INVALID_TOPIC_EXCEPTION', 0],
      [topicType, 'base', null, 'NONE', listed],
      [topicType, 'base', [], 'NONE', listed],
      [topicType, 'base', ['no.such', 'retention.ms'], 'NONE', 1],
      [brokerType, '1', ['log.retention.ms', 'num.partitions'], 'NONE', 2],
      [brokerType, '', null, 'NONE', 0],
      [brokerType, '9', null, 'INVALID_REQUEST', 0],
      [brokerType, 'x', null, 'INVALID_REQUEST', 0],
      [1, 'x', null, 'INVALID_REQUEST', 0],
      [brokerType, '1', ['listeners', 'advertised.listeners'], 'NONE', 2],
      // Loggers and client metrics have no settings here.
      [8, '1', null, 'NONE', 0],
      [8, '9', null, 'INVALID_REQUEST', 0],
      [16, 'metrics', null, 'NONE', 0],
      [32, 'group', null, 'NONE', 18],
      [32, '', null, 'INVALID_REQUEST', 0],
    ]
  for (const [resourceType, resourceName, configurationKeys, error, count] of cases) {
    const { results } = await node.ask(DescribeConfigs, {
      resources: [{ resourceType, resourceName, configurationKeys }],
      includeSynonyms: true,
      includeDocumentation: true,
    })
    const [row] = results
    t.equal(row === undefined ? '' : outcome(resourceName, row), `${resourceName}: ${error}`)
    t.equal(row?.configs.length, count, `${resourceName} ${configurationKeys}`)
    for (const { documentation, synonyms } of row?.configs ?? []) {
      t.match(documentation, /\w+ \w+/)
      t.ok(synonyms.length > 0)
    }
  }
  const { results } = await node.ask(DescribeConfigs, {
    resources: [{ resourceType: topicType, resourceName: 'base', configurationKeys: ['retention.ms'] }],
    includeSynonyms: true,
    includeDocumentation: false,
  })
  t.match(
    results[0]?.configs,
    whole([
      {
        name: 'retention.ms',
        value: '5000',
        configSource: 1,
        readOnly: false,
        configType: 5,
        documentation: null,
        synonyms: [
          { name: 'retention.ms', value: '5000', source: 1 },
          { name: 'log.retention.ms', value: '604800000', source: 5 },
        ],
      },
    ]),
  )
})

t.test("a broker's addresses are among its settings, as in Kafka", async (t) => {
  const { results } = await node.ask(DescribeConfigs, {
    resources: [{ resourceType: brokerType, resourceName: '1', configurationKeys: ['advertised.listeners'] }],
  })
  t.match(
    results[0]?.configs,
    whole([{ value: /^PLAINTEXT:\/\/[^:]+:\d+$/, readOnly: true, configSource: 4 }]),
  )
})

t.test('a broker describes its id, its data directory and its roles', async (t) => {
  const configurationKeys = ['broker.id', 'node.id', 'log.dirs', 'log.dir', 'process.roles']
  const { results } = await node.ask(DescribeConfigs, {
    resources: [{ resourceType: brokerType, resourceName: '1', configurationKeys }],
    includeSynonyms: false,
    includeDocumentation: false,
  })
  const [directory] = (await node.ask(DescribeLogDirs, { topics: null })).results
  const dataDir = directory?.logDir
  t.same(
    results[0]?.configs.map(({ value, readOnly }) => [value, readOnly]),
    ['1', '1', dataDir, dataDir, 'broker,controller'].map((value) => [value, true]),
  )
})

t.test('a ratio is described as Java writes it', async (t) => {
  const spellings = {
    '1': '1.0',
    '0': '0.0',
    '0.25': '0.25',
    '0.001': '0.001',
    '0.0001': '1.0E-4',
    '1.5e-7': '1.5E-7',
  }
  for (const [given, expected] of Object.entries(spellings)) {
    const resourceName = `ratio-${given}`
    const configurationKeys = ['min.cleanable.dirty.ratio']
    await node.createTopic(resourceName, 1, { 'min.cleanable.dirty.ratio': given })
    const { results } = await node.ask(DescribeConfigs, {
      resources: [{ resourceType: topicType, resourceName, configurationKeys }],
      includeSynonyms: false,
      includeDocumentation: false,
    })
    t.equal(results[0]?.configs[0]?.value, expected)
  }
})

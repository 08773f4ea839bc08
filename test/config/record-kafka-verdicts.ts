/**
 * Writes kafka-verdicts.json: what Apache Kafka accepts for each of its settings. It starts a broker of its own.
 *
 *     node test/config/record-kafka-verdicts.ts 'FOLDER-WITH-KAFKAS-JARS/*'
 */

import { execFileSync } from 'node:child_process'
import { readdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { settingsOf } from '../../client/base/settings.ts'
import { Cluster } from '../../client/connection/cluster.ts'
import { settingNames } from '../../src/config/settings.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { DescribeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { startKafka } from '../support/kafka.ts'
import {
  type Ask,
  probedTopic,
  type RecordedSetting,
  requestWays,
  verdictsFile,
  verdictsOf,
  type Way,
} from './verdicts.ts'

/** Each bound that either broker has, with its neighbours. */
const bounds = [
  -(2n ** 63n),
  -(2n ** 31n),
  -131_072n,
  -2n,
  1n,
  4n,
  9n,
  17n,
  22n,
  1000n,
  1024n,
  32_767n,
  2n ** 20n,
  2n ** 31n - 1n,
  2n ** 53n,
  2n ** 63n - 1n,
]
const wholeNumbers = [...new Set(bounds.flatMap((bound) => [bound - 1n, bound, bound + 1n]))].map(String)
/** Of two numbers, since no single one is within the bounds of all settings. */
const formats = ['5', '2000000'].flatMap((n) => [
  `+${n}`,
  ` ${n} `,
  `00${n}`,
  `${n}.0`,
  `${n}L`,
  `0x${n}`,
  `${n}e0`,
])

const values = {
  whole: [...wholeNumbers, ...formats, '-0', '', '-', '1_000', '1,000', '1 0', 'many'],
  double: [
    ...[
      '-1',
      '-0.1',
      '-0.0',
      '0',
      '0.0000001',
      '1e-7',
      '1.0E-4',
      '4.9E-324',
      '1e-400',
      '.01',
      '0.5',
      '1',
      '1.',
      '1.0000001',
      '2',
      '1e+3',
    ],
    ...[
      '1.7976931348623157E308',
      '1e400',
      '+0.5',
      ' 0.5 ',
      '5E-1',
      '0.5d',
      '0.5F',
      '0x1p-1',
      '0x1.8p-2d',
      '0x1',
      'NaN',
      'Infinity',
      '-Infinity',
    ],
    ...['infinity', '0,5', '50%', '.', 'e1', '1e', ''],
  ],
  boolean: ['true', 'false', 'TRUE', 'False', ' true ', '1', '0', 'yes', ''],
  string: [
    'producer',
    'uncompressed',
    'none',
    'gzip',
    'GZIP',
    ' zstd ',
    'lz4',
    'snappy',
    'CreateTime',
    'LogAppendTime',
    'createtime',
    '',
  ],
  list: [
    ...[
      'delete',
      'compact',
      'compact,delete',
      'delete, compact',
      ' compact ',
      'delete,delete',
      'compact,delete,compact',
      'Delete',
      'none',
    ],
    ...[
      '',
      ' ',
      ',',
      'delete,',
      '[delete]',
      '*',
      '*,0:1',
      '0:1',
      '0:1, 1:2',
      '0:1,0:1',
      '0:1,',
      '0',
      '0:',
      ':',
      '-1:1',
      'a:b',
    ],
  ],
}
/** By Kafka's ConfigDef.Type. */
const valuesOfType: Readonly<Record<number, keyof typeof values>> = {
  1: 'boolean',
  2: 'string',
  3: 'whole',
  4: 'whole',
  5: 'whole',
  6: 'double',
  7: 'list',
}

/** Kafka describes them only when they are set. */
const throttles = ['leader', 'follower'].map((side) => ({
  name: `${side}.replication.throttled.rate`,
  value: null,
  configType: 5,
  configSource: 5,
}))

const [classPath] = process.argv.slice(2)
if (classPath === undefined) throw new Error("the argument is the class path of Kafka's jars")

function startupVerdicts(
  settings: readonly { name: string; list: readonly string[] }[],
  classPath: string,
): string[] {
  const program = fileURLToPath(new URL('../config/StartupVerdicts.java', verdictsFile))
  const input = settings.flatMap(({ name, list }) => list.map((value) => `${name}=${value}\n`)).join('')
  const output = execFileSync('java', ['-Xmx512m', '-cp', classPath, program], {
    input,
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  })
  const letters = [...output.matchAll(/^verdict (.)$/gm)].map(([, letter]) => letter)
  return settings.map(({ list }) => letters.splice(0, list.length).join(''))
}

/** Kafka's settings of a topic or a broker. Those that only its brokers have are tried with the value they have there. */
async function describe(ask: Ask, resourceType: number, resourceName: string) {
  const { results } = await ask(DescribeConfigs, {
    resources: [{ resourceType, resourceName, configurationKeys: null }],
  })
  const configs = [...(results[0]?.configs ?? []), ...(resourceType === 4 ? throttles : [])].toSorted(
    (a, b) => (a.name < b.name ? -1 : 1),
  )
  return configs.flatMap(({ name, value, configType, configSource }) => {
    const kind = resourceType === 2 || settingNames.includes(name) ? valuesOfType[configType] : undefined
    // What this broker was started with holds ports and paths, which differ with each run.
    if (kind === undefined && (value === null || configSource === 4)) return []
    const list = kind === undefined ? [value ?? ''] : values[kind]
    return [{ name, values: kind ?? list, list }]
  })
}

async function record(ask: Ask, classPath: string): Promise<RecordedSetting[]> {
  const topic = { name: probedTopic, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  await ask(CreateTopics, { topics: [topic], timeoutMs: 30_000 })
  const brokers = await describe(ask, 4, '1')
  const startup = startupVerdicts(brokers, classPath)
  const settings: RecordedSetting[] = []
  for (const [at, { name, values, list }] of [
    ...brokers,
    ...(await describe(ask, 2, probedTopic)),
  ].entries()) {
    const isOfBroker = at < brokers.length
    const verdicts: Partial<Record<Way, string>> = isOfBroker ? { startup: startup[at] ?? '' } : {}
    for (const way of requestWays.filter((way) => way.startsWith('topic') !== isOfBroker)) {
      verdicts[way] = await verdictsOf(ask, way, name, list)
    }
    settings.push({ name, values, verdicts })
  }
  return settings
}

const kafka = await startKafka({ classPath })
const cluster = new Cluster(
  settingsOf({ bootstrap: kafka.bootstrap, bootstrapTimeoutMs: 180_000, callTimeoutMs: 180_000 }),
)
try {
  const settings = await record(
    (api, request) => cluster.retry(api.name, () => cluster.request(1, api, request)),
    classPath,
  )
  const source = readdirSync(dirname(classPath)).find((jar) => jar.startsWith('kafka_'))
  const lines = (items: readonly string[]): string => items.map((item) => `  ${item}`).join(',\n')
  const lists = Object.entries(values).map(([kind, list]) => `"${kind}": ${JSON.stringify(list)}`)
  const rows = settings.map((setting) => JSON.stringify(setting))
  writeFileSync(
    verdictsFile,
    `{"source": "${source}", "values": {\n${lines(lists)}\n}, "settings": [\n${lines(rows)}\n]}\n`,
  )
} finally {
  cluster.close()
  await kafka.close()
}

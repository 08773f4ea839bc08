import t from 'tap'
import { fromEnvironment, parseProperties } from '../../src/config/properties.ts'
import type { Row } from '../../src/config/row.ts'
import { Settings } from '../../src/config/settings.ts'
import { table } from '../../src/config/table.ts'
import { topicConfigOf, topicSettings } from '../../src/config/topic-settings.ts'

const refusal = (message: RegExp) => ({ name: 'Refused', code: 'INVALID_CONFIG', message })

t.test('a later source overrides an earlier one', async (t) => {
  const settings = new Settings()
  t.equal(settings.get('log.segment.bytes'), 1_073_741_824)
  settings.set('log.segment.bytes', '4096', 'file')
  settings.set('log.segment.bytes', '8192', 'flag')
  settings.set('log.segment.bytes', '2048', 'environment')
  t.equal(settings.get('log.segment.bytes'), 8192)
  settings.set('log.segment.bytes', '16384', 'dynamic')
  t.strictSame(
    settings.synonyms('log.segment.bytes').map(({ text, source }) => `${source}=${text}`),
    ['dynamic=16384', 'flag=8192', 'environment=2048', 'file=4096', 'default=1073741824'],
  )
  settings.forget('dynamic')
  t.equal(settings.get('log.segment.bytes'), 8192)
})

t.test('an invalid setting is refused by name', async (t) => {
  const settings = new Settings()
  const cases: [string, string, RegExp][] = [
    ['log.segment.byte', '1', /'log\.segment\.byte' is not a setting; did you mean 'log\.segment\.bytes'\?/],
    ['log.segment.bytes', 'many', /'log\.segment\.bytes' must be a whole number, not 'many'/],
    ['log.segment.bytes', '12', /must be at least 1024, not 12/],
    ['log.segment.bytes', '99999999999', /must be at most 2147483647, not 99999999999/],
    ['auto.create.topics.enable', 'yes', /must be true or false, not 'yes'/],
    ['log.message.timestamp.type', 'Sometimes', /must be one of CreateTime, LogAppendTime/],
    ['cleanup.policy', 'snapshot', /is for single topics/],
    ['cleanup.policy', 'compact,snapshot', /must be one of delete \| compact/],
    ['log.cleaner.dedupe.buffer.size', '1000', /must be at least 1048576, not 1000/],
    ['compression.type', 'none', /must be one of producer, uncompressed, gzip, snappy, lz4, zstd/],
    ['log.retention.hours', 'soon', /'log\.retention\.hours' must be a whole number, not 'soon'/],
    ['log.retention.hours', '', /'log\.retention\.hours' must be a whole number, not ''/],
    ['log.retention.hours', ' ', /must be a whole number/],
    ['log.retention.hours', '0', /'log\.retention\.hours' must not be 0/],
    ['log.retention.minutes', '0', /'log\.retention\.minutes' must not be 0/],
    ['log.retention.ms', '0', /'log\.retention\.ms' must not be 0/],
    ['log.retention.bytes', '-9223372036854775809', /does not fit 64 bits/],
    ['cleanup.policy', ',', /must be one of/],
    ['log.roll.hours', '0', /must be at least 1/],
    ['remote.storage.enable', 'TRUE', /is for single topics/],
    [
      'authorizer.class.name',
      'com.example.LdapAuthorizer',
      /must be one of \(empty\), org.apache.kafka.metadata.authorizer.StandardAuthorizer/,
    ],
    ['super.users', 'admin', /must be principals separated by semicolons/],
    ['super.users', 'User:admin, User:ops', /must be principals separated by semicolons/],
  ]
  for (const [name, text, message] of cases) {
    t.throws(() => settings.set(name, text, 'flag'), refusal(message), `${name}=${text}`)
  }
})

t.test('the finest unit of a time wins, wherever it is set', async (t) => {
  const inOrders = (...given: [string, string, 'file' | 'environment' | 'flag'][]): number[] =>
    [given, [...given].reverse()].map((order) => {
      const settings = new Settings()
      for (const [name, text, source] of order) settings.set(name, text, source)
      return settings.get('log.retention.ms')
    })
  t.strictSame(inOrders(['log.retention.ms', '5', 'file'], ['log.retention.hours', '1', 'flag']), [5, 5])
  t.strictSame(
    inOrders(['log.retention.minutes', '2', 'environment'], ['log.retention.hours', '1', 'flag']),
    [120_000, 120_000],
  )
  t.strictSame(
    inOrders(['log.retention.minutes', '2', 'file'], ['log.retention.minutes', '3', 'flag']),
    [180_000, 180_000],
  )
  t.strictSame(inOrders(['log.retention.hours', '-1', 'file']), [-1, -1])
})

t.test("settings of Kafka's that mean nothing here are accepted and reported", async (t) => {
  const settings = new Settings()
  settings.set('num.network.threads', '3', 'file')
  settings.set('zookeeper.connect', 'localhost:2181', 'file')
  settings.set('alter.config.policy.class.name', '', 'file')
  settings.set('com.example.banner', 'hello', 'file')
  t.strictSame(settings.takeIgnored(), [
    'num.network.threads',
    'zookeeper.connect',
    'alter.config.policy.class.name',
    'com.example.banner',
  ])
  t.throws(() => settings.set('com.example.banner', 'hello', 'flag'), refusal(/is not a setting/))
  t.throws(() => settings.set('log.retention.mss', '1', 'file'), refusal(/did you mean 'log\.retention\.ms'/))
})

t.test("Kafka's names with other units, and those of topic settings, set the same value", async (t) => {
  const settings = new Settings()
  settings.set('log.retention.hours', '2', 'file')
  t.equal(settings.get('log.retention.ms'), 7_200_000)
  settings.set('retention.ms', '60000', 'flag')
  t.equal(settings.get('log.retention.ms'), 60_000)
})

t.test('configs of a topic override the defaults of the broker', async (t) => {
  const settings = new Settings()
  settings.set('log.retention.bytes', '5000', 'file')
  const topic = topicSettings(
    settings,
    new Map([
      ['segment.bytes', '2048'],
      ['retention.ms', '-1'],
    ]),
  )
  t.match(topic, {
    segmentBytes: 2048,
    retentionBytes: 5000,
    retentionMs: Number.POSITIVE_INFINITY,
    flushMessages: 1,
    flushMs: Number.POSITIVE_INFINITY,
  })
  t.throws(
    () => topicConfigOf('segment.bites', '1'),
    refusal(/'segment\.bites' is not a supported topic config/),
  )
  t.throws(() => topicConfigOf('segment.bytes', null), refusal(/needs a value/))
  t.throws(() => topicConfigOf('segment.bytes', '1'), refusal(/'segment\.bytes' must be at least 1024/))
})

t.test('"no limit" is spelled as Kafka spells it, in and out', async (t) => {
  const settings = new Settings()
  settings.set('log.flush.interval.messages', '9223372036854775807', 'flag')
  t.equal(topicSettings(settings, new Map()).flushMessages, Number.POSITIVE_INFINITY)
  t.equal(settings.describe('log.flush.interval.ms').text, '9223372036854775807')
})

t.test('every default is valid, and every setting is documented', async (t) => {
  for (const [name, row] of Object.entries(table) as [string, Row<unknown>][]) {
    const settings = new Settings()
    t.doesNotThrow(() => settings.set(name, String(row.default), 'flag'), `the default of ${name} is allowed`)
    t.match(row.doc, /^[A-Z0-9].*\.$/s, `${name} is documented by a sentence`)
  }
})

t.test('server.properties is read as Java reads it', async (t) => {
  const text = [
    '# a comment',
    '! another',
    '',
    'log.segment.bytes=1048576',
    '  num.partitions : 3  ',
    'broker.rack rack\\ one',
    'list=a,\\',
    '     b',
    'path=C:\\\\data\\tx',
    'unicode=\\u00e9',
    'log.segment.bytes=2097152',
  ].join('\r\n')
  t.strictSame(
    [...parseProperties(text)],
    [
      ['log.segment.bytes', '2097152'],
      ['num.partitions', '3'],
      ['broker.rack', 'rack one'],
      ['list', 'a,b'],
      ['path', 'C:\\data\tx'],
      ['unicode', 'é'],
    ],
  )
  t.same([...parseProperties('a=1\rb=2\r')], [...parseProperties('a=1\nb=2\n')], 'line ends of old Macs')
  t.throws(() => parseProperties('a=1\njust-a-word'), refusal(/line 2/))
})

t.test('settings from the environment', async (t) => {
  const environment = {
    LOGRAFT_LOG_SEGMENT_BYTES: '4096',
    LOGRAFT_LOGRAFT_HEARTBEAT_MS: '20',
    HOME: '/',
    LOGRAFT_X: '1',
  }
  t.strictSame([...fromEnvironment(environment, Object.keys(table)).values].sort(), [
    ['log.segment.bytes', '4096'],
    ['lograft.heartbeat.ms', '20'],
  ])
})

t.test('cleanup.policy is a list that decides which limits a topic has', async (t) => {
  const settings = new Settings()
  const of = (configs: Record<string, string>) => topicSettings(settings, new Map(Object.entries(configs)))
  const limits = { 'retention.ms': '1000', 'retention.bytes': '5000', 'max.compaction.lag.ms': '60000' }
  t.match(of(limits), { isCompacted: false, retentionMs: 1000, retentionBytes: 5000, segmentMs: 604_800_000 })
  t.match(of({ ...limits, 'cleanup.policy': 'compact' }), {
    ...{ isCompacted: true, retentionMs: Infinity, retentionBytes: Infinity, maxCompactionLagMs: 60_000 },
    segmentMs: 60_000,
  })
  t.match(of({ ...limits, 'cleanup.policy': 'snapshot' }), { isCompacted: false, retentionMs: Infinity })
  settings.set('log.cleanup.policy', ' compact , delete ', 'file')
  t.match(of(limits), { cleanupPolicy: 'compact,delete', isCompacted: true, retentionMs: 1000 })
  t.match(of({ 'cleanup.policy': 'delete' }), { isCompacted: false })
  settings.set('log.cleaner.io.max.bytes.per.second', '1.7976931348623157E308', 'file')
  t.equal(settings.get('log.cleaner.io.max.bytes.per.second'), Number.MAX_SAFE_INTEGER, "Kafka's default")
})

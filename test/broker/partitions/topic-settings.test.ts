// @slow
/** Settings of topics and brokers are in force when AlterConfigs is answered, and after a restart. */
import t from 'tap'
import { applyBrokerConfigs } from '../../../src/broker/controller/broker-configs.ts'
import { Settings } from '../../../src/config/settings.ts'
import { emptyClusterState } from '../../../src/machines/cluster/state.ts'
import { AlterConfigs } from '../../../src/protocol/apis/alter-configs.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'

const kib = 'x'.repeat(1024)

t.test('max.message.bytes: the topic overrides the broker, and that all brokers', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders')
  const isAccepted = async () => typeof (await node.produce('orders', [kib])) === 'number'
  const isAcceptedAlsoAfterRestart = async () => {
    const before = await isAccepted()
    await node.restart()
    t.equal(await isAccepted(), before)
    return before
  }
  t.equal(await isAccepted(), true)
  t.match(await node.alter({ broker: '' }, { 'message.max.bytes': '1000' }), { error: 'NONE' })
  t.equal(await isAcceptedAlsoAfterRestart(), false)
  t.match(await node.alter({ broker: '1' }, { 'message.max.bytes': '5000' }), { error: 'NONE' })
  t.equal(await isAcceptedAlsoAfterRestart(), true)
  t.match(await node.alter({ topic: 'orders' }, { 'max.message.bytes': '1000' }), { error: 'NONE' })
  t.equal(await node.produce('orders', [kib]), 'MESSAGE_TOO_LARGE')
  t.equal(await isAcceptedAlsoAfterRestart(), false)

  // AlterConfigs replaces all settings of a topic, so without any it removes them.
  const { responses } = await node.ask(AlterConfigs, {
    resources: [{ resourceType: 2, resourceName: 'orders', configs: [] }],
    validateOnly: false,
  })
  t.match(responses, whole([{ errorCode: 0 }]))
  t.equal(await isAcceptedAlsoAfterRestart(), true)
})

t.test('segment.bytes and segment.ms', async (t) => {
  const node = await Node.start(t)
  const id = await node.createTopic('orders')
  const segments = () => node.files(new RegExp(`${id}-0/.*\\.log$`)).length
  const write = async () => {
    for (let i = 0; i < 4; i++) await node.produce('orders', [kib])
  }
  await write()
  t.equal(segments(), 1)
  await node.alter({ topic: 'orders' }, { 'segment.bytes': '1500' })
  await write()
  t.equal(segments(), 5, 'each batch of more than 1 KiB gets a segment')
  await node.restart()
  await write()
  t.equal(segments(), 9)
  await node.alter({ topic: 'orders' }, { 'segment.bytes': '1000000', 'segment.ms': '60000' })
  await node.clock.advance(61_000)
  await write()
  t.equal(segments(), 10)
  t.equal((await node.consume('orders')).length, 16)
})

t.test('flush.messages: acks=all waits for a sync, or only for the write', async (t) => {
  const node = await Node.start(t)
  const id = await node.createTopic('orders')
  let syncs = 0
  node.onDisk = ({ kind, path }) => {
    if (kind === 'sync' && (path.includes(id) || path.endsWith('.wal'))) syncs++
    return undefined
  }
  const write = async () => {
    syncs = 0
    for (let i = 0; i < 10; i++) await node.produce('orders', ['x'])
    return syncs
  }
  t.ok((await write()) >= 10, 'every acknowledged batch was synced')
  await node.alter({ topic: 'orders' }, { 'flush.messages': '9223372036854775807' })
  t.equal(await write(), 0, 'no sync is needed')
  await node.alter({ topic: 'orders' }, { 'flush.ms': '500' })
  await node.produce('orders', ['x'])
  await node.clock.advance(1000)
  t.ok(syncs > 0, 'a sync follows after flush.ms')
  await node.alter({ topic: 'orders' }, { 'flush.messages': '5' })
  const some = await write()
  t.ok(some >= 1 && some < 10, `a sync after so many records (${some})`)
  await node.restart()
  t.ok((await write()) < 10)
})

t.test('a setting that changes while a topic is created applies to that topic', async (t) => {
  const node = await Node.start(t)
  const [one, other] = [await node.connect(), await node.connect()]
  const alterMessageMaxBytes = (value: string) =>
    other.ask(IncrementalAlterConfigs, {
      resources: [
        {
          resourceType: 4,
          resourceName: '',
          configs: [{ name: 'message.max.bytes', value, configOperation: 0 }],
        },
      ],
      validateOnly: false,
    })
  // The setting changes at each turn of the creation once.
  for (let turns = 0; turns < 12; turns++) {
    await alterMessageMaxBytes('10000')
    const made = one.createTopic(`wide-${turns}`, 30)
    for (let i = 0; i < turns; i++) await new Promise((resolve) => setImmediate(resolve))
    await Promise.all([made, alterMessageMaxBytes('100')])
    const answers = new Set<unknown>()
    for (let partition = 0; partition < 30; partition++) {
      answers.add(await node.produce(`wide-${turns}`, [kib], { partition }))
    }
    t.strictSame([...answers], ['MESSAGE_TOO_LARGE'])
  }
})

t.test('an unsupported setting is refused with an explanation, and nothing changes', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders', 1, { 'retention.ms': '1000' })
  const refused: [name: string, value: string, sentence: RegExp][] = [
    ['cleanup.policy', 'archive', /must be one of delete \| compact \| .* \| snapshot, not 'archive'/],
    ['cleanup.policy', 'snapshot,compact', /must be one of/],
    ['min.cleanable.dirty.ratio', '1.1', /must be at most 1, not 1.1/],
    ['lograft.snapshot.keep', '0', /must be at least 1, not 0/],
    ['compression.type', 'brotli', /must be one of producer, uncompressed/],
    ['retention.ms', 'a week', /'retention.ms' must be a whole number, not 'a week'/],
    ['segment.bytes', '10', /'segment.bytes' must be at least 1024, not 10/],
    ['retention.sm', '1', /'retention.sm' is not a supported topic config/],
  ]
  for (const [name, value, sentence] of refused) {
    const { topics } = await node.ask(CreateTopics, {
      topics: [
        { name: 'more', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [{ name, value }] },
      ],
      timeoutMs: 1000,
    })
    t.match(topics, whole([{ errorCode: 40, errorMessage: sentence }]), `create with ${name}=${value}`)
    t.match(await node.alter({ topic: 'orders' }, { 'retention.bytes': '5', [name]: value }), {
      error: 'INVALID_CONFIG',
      message: sentence,
    })
  }
  const lags = { 'min.compaction.lag.ms': '2000', 'max.compaction.lag.ms': '1000' }
  t.match(await node.alter({ topic: 'orders' }, lags), {
    error: 'INVALID_CONFIG',
    message: /min.compaction.lag.ms, 2000, is larger than max.compaction.lag.ms, 1000/,
  })
  t.match(await node.alter({ broker: '1' }, { 'log.cleanup.policy': 'snapshot' }), {
    error: 'INVALID_CONFIG',
    message: /is for single topics/,
  })
  t.match(await node.alter({ broker: '1' }, { 'num.partitions': '3' }), {
    error: 'INVALID_REQUEST',
    message: /read only at startup/,
  })
  t.strictSame(await node.topicNames(), ['orders'])
  await node.produce('orders', ['x'])
  t.strictSame(await node.consume('orders'), ['x'])
})

t.test('a stored setting that no longer exists is ignored, and cannot be set again', async (t) => {
  const name = 'lograft.loop.window.ms'
  const [settings, image] = [new Settings(), emptyClusterState()]
  image.brokerConfigs.set(
    '',
    new Map([
      [name, '5'],
      ['message.max.bytes', '100'],
    ]),
  )
  applyBrokerConfigs(settings, image, 1, ({ message }) => t.fail(message))
  t.equal(settings.get('message.max.bytes'), 100)
  const node = await Node.start(t)
  t.match(await node.alter({ broker: '' }, { [name]: '5' }), { error: 'INVALID_CONFIG' })
})

t.test('a value that this release does not accept has no effect, and is reported', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders')
  await node.alter({ broker: '' }, { 'log.segment.bytes': '20000', 'message.max.bytes': '100' })
  await node.stop()
  // Stands for a release with another bound.
  const row = (await import('../../../src/config/table.ts')).table['log.segment.bytes'] as { min: number }
  const { min } = row
  row.min = 30_000
  t.teardown(() => {
    row.min = min
  })
  await node.start()
  t.match(
    node.events.find(({ event }) => event === 'config.ignored'),
    { level: 'warn', message: /'log.segment.bytes' must be at least 30000/ },
  )
  t.equal(await node.produce('orders', [kib]), 'MESSAGE_TOO_LARGE', 'the other settings are in force')
})

t.test('a ratio that JavaScript writes with an exponent is applied, also after a restart', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders', 1, { 'min.cleanable.dirty.ratio': '0.00000001' })
  t.equal(await node.produce('orders', ['x']), 0)
  t.match(await node.alter({ topic: 'orders' }, { 'min.cleanable.dirty.ratio': '0.0000001' }), {
    error: 'NONE',
  })
  await node.restart()
  t.equal(await node.produce('orders', ['y']), 1)
  t.strictSame([...node.eventNames('warn'), ...node.eventNames('error')], [])
})

t.test('a topic with a stored value that cannot be applied is served, and keeps its records', async (t) => {
  const node = await Node.start(t, {
    settings: { 'log.retention.ms': 1000, 'log.retention.check.interval.ms': 1000 },
  })
  await node.createTopic('orders', 1, { 'retention.ms': '9000000', 'segment.ms': '1000' })
  await node.produce('orders', ['x'])
  // Stands for a release with a different bound.
  const row = (await import('../../../src/config/table.ts')).table['log.retention.ms'] as { max?: number }
  row.max = 5_000_000
  t.teardown(() => void delete row.max)
  t.match(await node.alter({ topic: 'orders' }, { 'max.message.bytes': '1000' }), { error: 'NONE' })
  await node.restart()
  t.match(node.events.filter(({ event }) => event === 'config.ignored').at(-1), {
    level: 'warn',
    topic: 'orders',
    message: /'retention.ms' must be at most 5000000.*no records are removed/,
  })
  t.equal(await node.produce('orders', [kib]), 'MESSAGE_TOO_LARGE', 'the other settings are in force')
  await node.clock.advance(5000)
  t.strictSame(await node.consume('orders'), ['x'], "the broker's shorter retention does not apply")
  t.match(await node.alter({ topic: 'orders' }, { 'retention.ms': '1000' }), { error: 'NONE' })
  await node.clock.advance(5000)
  t.equal(await node.consume('orders'), 'OFFSET_OUT_OF_RANGE', 'the corrected value applies')
})

t.test('an empty cleanup.policy keeps all records, and a negative retention.bytes is no limit', async (t) => {
  const node = await Node.start(t, {
    settings: { 'log.retention.check.interval.ms': 1000, 'log.roll.ms': 1000 },
  })
  const topics = {
    none: { 'cleanup.policy': '', 'retention.ms': '1000' },
    negative: { 'retention.bytes': '-5' },
    expiring: { 'retention.ms': '1000' },
  }
  for (const [name, configs] of Object.entries(topics)) {
    await node.createTopic(name, 1, configs)
    await node.produce(name, ['x'])
  }
  await node.restart()
  await node.clock.advance(5000)
  const consumed = await Promise.all(Object.keys(topics).map((name) => node.consume(name)))
  t.strictSame(consumed, [['x'], ['x'], 'OFFSET_OUT_OF_RANGE'])
})

t.test('the limits of connections change at run time, and -1 turns the idle timeout off', async (t) => {
  const node = await Node.start(t, { settings: { 'connections.max.idle.ms': -1 } })
  t.match(await node.alter({ broker: '' }, { 'max.connections.per.ip': '1' }), { error: 'NONE' })
  await (await node.connect()).frames.closed
  await node.alter({ broker: '' }, { 'max.connections.per.ip': '9', 'max.connections': '1' })
  const waiting = await node.connect()
  const metadata = waiting.metadata([])
  await node.clock.advance(1000)
  t.equal(node.broker.figures().connections, 1)
  await node.alter({ broker: '1' }, { 'max.connections': '2' })
  await node.clock.advance(1000)
  t.match(await metadata, { controllerId: 1 })
  await node.clock.advance(700_000)
  t.equal(node.broker.figures().connections, 2)
})

t.test("a setting that tunes Kafka's threads is accepted at run time, described, and reported", async (t) => {
  const node = await Node.start(t)
  for (const [broker, name] of [
    ['', 'num.io.threads'],
    ['1', 'log.cleaner.threads'],
  ] as const) {
    t.match(await node.alter({ broker }, { [name]: '16' }), { error: 'NONE' })
    const { results } = await node.ask(DescribeConfigs, {
      resources: [{ resourceType: 4, resourceName: broker, configurationKeys: [name] }],
    })
    t.match(results[0]?.configs, whole([{ name, value: '16' }]))
    t.match(
      node.events.findLast(({ event }) => event === 'config.ignored'),
      whole({ names: [name] }),
    )
  }
})

t.test('the syncs for records to all partitions do not grow with the number of partitions', async (t) => {
  for (const partitions of [1, 10, 100]) {
    const node = await Node.start(t)
    await node.createTopic('orders', partitions)
    const clients = await Promise.all(Array.from({ length: partitions }, () => node.connect()))
    const round = () =>
      Promise.all(clients.map((client, partition) => client.produce('orders', ['x'], { partition })))
    // The first rounds create the segments and the write-ahead log.
    await round()
    await round()
    let syncs = 0
    node.onDisk = ({ kind }) => {
      if (kind.startsWith('sync')) syncs++
      return undefined
    }
    t.strictSame(new Set(await round()), new Set([2]))
    t.equal(syncs, 1, `${partitions} partitions`)
    await node.stop()
  }
})

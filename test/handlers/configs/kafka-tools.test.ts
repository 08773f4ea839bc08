// @slow
/** Tools that know neither queues nor snapshots cannot make such topics lose records. */
import t from 'tap'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { CreatePartitions } from '../../../src/protocol/apis/create-partitions.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/apis/incremental-alter-configs.ts'
import { Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'
import { type Configs, KafkaTools, topicNamed, valuesOf } from './kafka-tools.ts'

const node = await Node.start(t, { settings: { 'log.retention.ms': 3000 } })
const tools = new KafkaTools(await node.client)

async function lograftClient(clientSoftwareVersion: string): Promise<KafkaTools> {
  const client = await node.connect()
  await client.ask(ApiVersions, { clientSoftwareName: 'lograft', clientSoftwareVersion }, 3)
  return new KafkaTools(client)
}

const queue = { 'lograft.queue': 'true', 'cleanup.policy': 'delete', 'retention.bytes': '1000000' }
const ledger = {
  'cleanup.policy': 'snapshot',
  'lograft.snapshot.keep': '3',
  'lograft.snapshot.undo.ms': '60000',
}
const limited = { 'cleanup.policy': 'snapshot,delete', 'retention.ms': '90000000' }
const edit = { 'max.message.bytes': '2000000' }
const initial = 'lograft.initial.partitions'

let topics = 0
async function create(configs: Configs): Promise<string> {
  const name = `topic-${++topics}`
  await node.createTopic(name, 1, configs)
  return name
}

for (const tool of ['strimziReconcile', 'terraformApply'] as const) {
  t.test(`${tool} leaves the protective configs, and removes the others`, async (t) => {
    for (const protective of [queue, ledger, limited, {}]) {
      const topic = await create({ ...protective, 'segment.ms': '5000' })
      t.equal(await tools[tool](topic, edit), 'NONE')
      t.strictSame(await tools.own(topic), { ...protective, ...edit })
    }
  })

  t.test(`${tool} removes every config of an ordinary topic, as on Kafka`, async (t) => {
    const configs = {
      'cleanup.policy': 'compact',
      'retention.ms': '-1',
      'lograft.validate.compressed': 'false',
    }
    const topic = await create(configs)
    await tools[tool](topic, edit)
    t.strictSame(await tools.own(topic), edit)
  })

  t.test(`${tool} changes what it declares, if it names the topic's kind`, async (t) => {
    const [topic, jobs] = [await create(ledger), await create(queue)]
    t.equal(await tools[tool](topic, { ...limited, 'lograft.snapshot.keep': '1' }), 'NONE')
    t.strictSame(await tools.own(topic), { ...ledger, ...limited, 'lograft.snapshot.keep': '1' })
    t.equal(await tools[tool](jobs, { 'lograft.queue': 'false' }), 'NONE')
    t.strictSame(await tools.own(jobs), { 'lograft.queue': 'false' })
  })
}

t.test('records outlive the edits of every tool', async (t) => {
  const names = [await create(queue), await create(ledger), await create(limited), await create({})]
  for (const topic of names) {
    await node.inTime(node.produce(topic, ['a', 'b']))
    await tools.kafbatEdit(topic, edit)
    await tools.strimziReconcile(topic, edit)
    await tools.terraformApply(topic, edit)
  }
  await node.clock.advance(10_000)
  const starts = await Promise.all(names.map(async (topic) => (await node.offsets(topic))[0]))
  t.strictSame(starts, [0, 0, 0, 2])
})

t.test("Kafbat's form edits a queue, which stays one, and the broker warns once", async (t) => {
  const topic = await create(queue)
  t.equal(await tools.kafbatEdit(topic, edit), 'NONE')
  t.equal(await tools.kafbatEdit(topic, edit), 'NONE')
  t.has(await tools.own(topic), { ...queue, ...edit })
  const warnings = node.events.filter((one) => one.event === 'topic.configs.kept' && one.topic === topic)
  t.match(warnings, whole([{ configs: ['lograft.queue'], message: /lograft topic alter/ }]))
})

t.test('a policy or limit that ignores snapshots is refused, and the refusal names the way', async (t) => {
  const [plain, capped] = [await create(ledger), await create(limited)]
  const [append, subtract] = [2, 3]
  const refusals = [
    await tools.kafbatEdit(plain, edit),
    await tools.kafbatEdit(capped, edit),
    await tools.terraformApply(plain, { 'cleanup.policy': 'compact' }),
    await tools.strimziReconcile(plain, { 'cleanup.policy': ' delete ' }),
    await tools.change(topicNamed(plain), { 'cleanup.policy': 'delete' }, append),
    await tools.change(topicNamed(capped), { 'cleanup.policy': 'snapshot' }, subtract),
    await tools.replace(topicNamed(plain), { ...(await tools.all(plain)), 'cleanup.policy': 'delete' }),
    await tools.strimziReconcile(capped, { 'retention.ms': '1000' }),
    await tools.terraformApply(capped, { 'retention.bytes': '1000' }),
  ]
  for (const refusal of refusals)
    t.match(refusal, /^INVALID_CONFIG.*`lograft topic alter topic-\d+ --config \S+=/)
  t.strictSame([await tools.own(plain), await tools.own(capped)], [ledger, limited])
  const logged = node.events.filter((one) => one.event === 'config.refused' && one.topic === plain)
  t.match(logged[0], { message: /`lograft topic alter topic-\d+ --config cleanup.policy=delete`/ })
  t.equal(logged.length, 3, 'the log has each reason once')
  t.equal(await tools.strimziReconcile(capped, { 'retention.ms': '99000000' }), 'NONE', 'a higher limit')
})

t.test('a list operation shows no knowledge of snapshots, and may leave the policy as it is', async (t) => {
  const topic = await create(limited)
  const [set, append, subtract] = [0, 2, 3]
  const configs = [
    { name: 'cleanup.policy', value: 'compact', configOperation: subtract },
    { name: 'retention.ms', value: '1000', configOperation: set },
  ]
  const request = { resources: [{ ...topicNamed(topic), configs }], validateOnly: false }
  const { responses } = await node.ask(IncrementalAlterConfigs, request)
  t.match(responses, whole([{ errorMessage: /retention.ms=1000 may delete/ }]))
  t.equal(await tools.change(topicNamed(topic), { 'cleanup.policy': 'delete' }, append), 'NONE')
  t.strictSame(await tools.own(topic), limited)
})

t.test('an omitted limit that had no effect does not come into force', async (t) => {
  const topic = await create({ 'cleanup.policy': 'snapshot', 'retention.ms': '1' })
  t.ok(node.events.some((one) => one.event === 'topic.limit.ineffective' && one.topic === topic))
  await tools.terraformApply(topic, { 'cleanup.policy': 'snapshot,delete' })
  t.has(await tools.all(topic), { 'retention.ms': '-1', 'retention.bytes': '-1' })
})

t.test(
  "the configs of a queue's dead-letter topic stay, unlike those of another share group's",
  async (t) => {
    const letters = { 'errors.deadletterqueue.group.enable': 'true', 'retention.ms': '90000000' }
    for (const configs of [queue, {}]) {
      const [jobs, topic] = [await create(configs), await create(letters)]
      const group = { resourceType: 32, resourceName: jobs }
      await node.alter({ broker: '' }, { 'errors.deadletterqueue.topic.name.prefix': '' })
      t.equal(await tools.change(group, { 'errors.deadletterqueue.topic.name': topic }), 'NONE')
      await tools.strimziReconcile(topic, edit)
      t.strictSame(await tools.own(topic), configs === queue ? { ...letters, ...edit } : edit)
      t.equal(await tools.change(topicNamed(topic), { 'retention.ms': '60000' }), 'NONE')
    }
  },
)

t.test("a queue's group keeps its dead letters and backoff, unlike another share group", async (t) => {
  const protective = {
    'errors.deadletterqueue.topic.name': 'dlq.jobs',
    'errors.deadletterqueue.copy.record.enable': 'true',
    'lograft.share.backoff.ms': '5000',
    'share.isolation.level': 'read_committed',
  }
  const lock = { 'share.record.lock.duration.ms': '20000' }
  const deletions = Object.fromEntries(Object.keys(protective).map((name) => [name, null]))
  const own = await lograftClient('0.9.0')
  for (const configs of [queue, {}]) {
    const group = { resourceType: 32, resourceName: await create(configs) }
    const stored = async () => valuesOf((await tools.describe(group)).filter((one) => one.configSource === 8))
    await tools.change(group, { ...protective, 'share.delivery.count.limit': '3' })
    t.equal(await tools.replace(group, lock), 'NONE')
    t.equal(await tools.change(group, deletions), 'NONE')
    t.strictSame(await stored(), configs === queue ? { ...protective, ...lock } : lock)
    await own.change(group, deletions)
    t.strictSame(await stored(), lock)
  }
  t.match(
    node.events.filter(({ event }) => event === 'group.configs.kept'),
    whole([{ message: /lograft group config/ }]),
  )
})

t.test("the brokers' defaults for snapshots are described, and stay", async (t) => {
  const undo = 'lograft.snapshot.undo.ms'
  const topic = await create({ 'cleanup.policy': 'snapshot' })
  const own = await lograftClient('0.9.0')
  for (const resourceName of ['', '1']) {
    const brokers = { resourceType: 4, resourceName }
    await tools.change(brokers, { [undo]: '5000' })
    t.equal(valuesOf(await tools.describe(brokers))[undo], '5000')
    t.equal(await tools.replace(brokers, {}), 'NONE')
    t.equal(await tools.change(brokers, { [undo]: null }), 'NONE')
    t.equal((await tools.all(topic))[undo], '5000')
    await own.change(brokers, { [undo]: null })
    t.equal((await tools.all(topic))[undo], '86400000')
  }
})

t.test("lograft's own client changes a topic's kind, also that of 0.9", async (t) => {
  for (const version of ['0.9.0', '0.10.0']) {
    const own = await lograftClient(version)
    const [jobs, events, other] = [await create(queue), await create(ledger), await create(ledger)]
    await own.change(topicNamed(jobs), { 'lograft.queue': null, 'retention.bytes': null })
    await own.change(topicNamed(events), { 'cleanup.policy': 'delete', 'lograft.snapshot.keep': null })
    t.strictSame(await tools.own(jobs), { 'cleanup.policy': 'delete' })
    t.strictSame(await tools.own(events), { 'cleanup.policy': 'delete', 'lograft.snapshot.undo.ms': '60000' })
    await own.replace(topicNamed(other), edit)
    t.strictSame(await tools.own(other), { ...ledger, ...edit }, 'but not by an omission in AlterConfigs')
    t.equal(await own.replace(topicNamed(other), { 'cleanup.policy': 'delete' }), 'NONE')
    t.strictSame(await tools.own(other), { 'cleanup.policy': 'delete' }, 'as lograft/kafkajs sends it')
  }
})

t.test("Kafka's tools neither list nor change the recorded number of partitions", async (t) => {
  const declared = { 'cleanup.policy': 'snapshot' }
  const [name, topicId] = ['grown', await node.createTopic('grown', 2, declared)]
  await node.ask(CreatePartitions, {
    topics: [{ name, count: 4, assignments: null }],
    timeoutMs: 1000,
    validateOnly: false,
  })
  t.strictSame(await tools.own(name), declared)
  await tools.terraformApply(name, declared)
  await tools.change(topicNamed(name), { [initial]: null })
  t.match(await tools.change(topicNamed(name), { [initial]: '0' }), /is read-only/)
  t.match(await tools.describe(topicNamed(name), [initial]), whole([{ value: '2', readOnly: true }]))
  for (const version of ['0.9.0', '0.10.0'])
    t.strictSame(await (await lograftClient(version)).own(name), { ...declared, [initial]: '2' })
  const warnings = () => node.events.filter((one) => one.event === 'config.ignored' && one.topic === name)
  t.strictSame(warnings(), [])
  t.equal(await tools.terraformApply(name, { ...declared, [initial]: '2' }), 'NONE')
  t.match(warnings(), whole([{ message: /remove it from the tool's declaration/ }]))
  await tools.kafbatRecreate(name, topicId)
  t.match(await tools.describe(topicNamed(name), [initial]), whole([{ value: '0' }]))
})

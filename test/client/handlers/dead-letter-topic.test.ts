// @slow
/** How `run` prepares the topic of `deadLetter`, by the rights of its user and the kind of its cluster. */
import t from 'tap'
import { Client, RejectRecord } from '../../../client/client.ts'
import { onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { letterStorageConfigs } from '../../../src/protocol/queues.ts'
import { Queue } from '../../broker/dead-letters/queue.ts'
import { passwordOf, SecuredBrokers } from '../../http/access/secured.ts'
import { contentsOf } from '../../support/dead-letters.ts'
import { whole } from '../../support/whole.ts'
import { withoutLeases } from '../share/work.ts'
import { simulated } from '../simulated.ts'

const keep = 'lograft.dead.letters.keep'
const reject = () => Promise.reject(new RejectRecord('no'))
const run = (client: Client, topic: string) =>
  client.consumer({ topics: ['jobs'], groupId: topic, deadLetter: { topic }, stopAtEnd: true }).run(reject)

t.test('a user with only Write is refused where letters would be lost', async (t) => {
  const secured = await SecuredBrokers.start(t, [{}])
  const root = secured.client.admin()
  const fix = { [keep]: 'true' }
  const accepted = {
    chosen: { [keep]: 'false' },
    unlimited: { 'retention.ms': '-1' },
    'dlq.jobs': { 'errors.deadletterqueue.group.enable': 'true' },
  }
  const topics = Object.entries({ ...accepted, plain: {}, compacted: { 'cleanup.policy': 'compact' } })
  await root.createTopics([{ name: 'jobs' }, ...topics.map(([name, configs]) => ({ name, configs }))])
  await secured.client.producer().send({ topic: 'jobs', key: 'k', value: 'job' })
  await secured.allow('alice', [
    onGroup('Read', '*'),
    onTopic('Read', 'jobs'),
    ...topics.map(([name]) => onTopic('Write', name)),
  ])
  await using alice = new Client({
    bootstrap: secured.brokers.running.get(1)?.bootstrap ?? '',
    sasl: { mechanism: 'PLAIN', username: 'alice', password: passwordOf('alice') },
  })

  await t.rejects(run(alice, 'compacted'), { code: 'INVALID_CONFIG', message: /is compacted/ })
  await t.rejects(run(alice, 'plain'), {
    code: 'INVALID_CONFIG',
    message: `\`lograft topic alter plain --config ${Object.entries(fix).flat().join('=')}\``,
  })
  await root.alterConfigs({ type: 'topic', name: 'plain' }, fix)
  for (const topic of ['plain', ...Object.keys(accepted)]) {
    await run(alice, topic)
    t.match(await root.listOffsets([{ topic, partition: 0, at: 'end' }]), whole([{ offset: 1 }]), topic)
  }

  for (const [name, names] of [
    ['plain', ['retention.ms']],
    ['plain', [keep, 'segment.ms']],
    ['jobs', letterStorageConfigs],
  ] as const)
    await t.rejects(alice.admin().describeConfigs({ type: 'topic', name }, names), {
      code: 'TOPIC_AUTHORIZATION_FAILED',
    })
})

t.test('an existing topic is protected, also after it is re-created', (t) =>
  Queue.run({ settings: { 'log.retention.ms': 5000 } }, async (queue) => {
    const { client, cluster } = queue
    await cluster.createTopic('dead', 1)
    void client.consumer({ topics: ['jobs'], groupId: 'g', deadLetter: { topic: 'dead' } }).run(reject)
    for (const topic of ['existing', 'created by the send', 'created by its owner']) {
      if (topic === 'created by its owner') await cluster.createTopic('dead', 1)
      await queue.send(1)
      await cluster.pass(30_000)
      t.strictSame(
        [(await contentsOf(client, 'jobs')).length, (await contentsOf(client, 'dead')).length],
        [0, 1],
        topic,
      )
      // The consumer's own client would know of its deletion.
      await cluster.withClient((owner) => owner.admin().deleteTopics(['dead']))
    }
  }),
)

for (const broker of ['lograft', 'Kafka'])
  t.test(`on ${broker}, a topic whose configs are withheld is refused, even if run has created it`, (t) =>
    simulated({ topics: ['jobs', 'dead'] }, async ({ cluster, connect }) => {
      const client = connect('worker', broker === 'Kafka' ? { transport: withoutLeases().transport } : {})
      cluster.faults.failRequests({ api: 'DescribeConfigs', error: 'TOPIC_AUTHORIZATION_FAILED' })
      for (const topic of ['dead', 'missing'])
        await t.rejects(run(client, topic), { code: 'TOPIC_AUTHORIZATION_FAILED', advice: /DescribeConfigs/ })
    }),
  )

t.test('on Kafka, letters expire only by a limit that is set on their topic', (t) =>
  simulated(
    {
      topics: ['jobs', 'plain', { name: 'chosen', configs: { 'retention.ms': '1000' } }],
    },
    async ({ connect }) => {
      const kafka = withoutLeases()
      kafka.on(DescribeConfigs, async (_, forward) => {
        const response = await forward()
        const results = response.results.map((row) => ({
          ...row,
          configs: row.configs.filter(({ name }) => name !== keep),
        }))
        return { ...response, results }
      })
      const client = connect('worker', { transport: kafka.transport })
      for (const [name, value] of Object.entries({ plain: '-1', chosen: '1000' })) {
        await run(client, name)
        t.match(
          await client.admin().describeConfigs({ type: 'topic', name }, ['retention.ms']),
          whole([{ value }]),
        )
      }
    },
  ),
)

// @slow
/** Who may direct the dead letters of a group. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { AlterConfigs } from '../../../src/protocol/apis/alter-configs.ts'
import { passwordOf, SecuredBrokers } from '../../http/access/secured.ts'
import { whole } from '../../support/whole.ts'

const topicConfig = 'errors.deadletterqueue.topic.name'
const copyConfig = 'errors.deadletterqueue.copy.record.enable'

const secured = await SecuredBrokers.start(t)
const root = secured.client.admin()
const client = new Client({
  bootstrap: secured.brokers.running.get(1)?.bootstrap ?? '',
  sasl: { mechanism: 'PLAIN', username: 'alice', password: passwordOf('alice') },
})
t.teardown(() => client.close())
const alice = client.admin()
await secured.allow('alice', [onGroup('AlterConfigs', '*')])

const alter = (name: string, configs: Record<string, string | null>) =>
  alice.alterConfigs({ type: 'group', name }, configs)
const denied = (message: RegExp) => ({ code: 'TOPIC_AUTHORIZATION_FAILED', message })

t.test('a new target needs Write on it, and Read on each topic of the group', async (t) => {
  await root.createTopics([{ name: 'invoices' }, { name: 'salaries' }])
  await root.resetOffsets('billing', { type: 'share', topics: ['invoices', 'salaries'], to: 'end' })
  const redirect = () => alter('billing', { [topicConfig]: ' dlq.mine ' })
  await t.rejects(redirect(), denied(/needs Write/))
  await secured.allow('alice', [onTopic('Write', 'dlq.mine'), onTopic('Read', 'invoices')])
  await t.rejects(redirect(), denied(/need Read/))
  await t.rejects(alter('billing', { [copyConfig]: 'TRUE' }), denied(/need Read/))
  await secured.allow('alice', [onTopic('Read', 'salaries')])
  await t.resolves(redirect())
})

t.test('a queue is protected before and after its creation, also from AlterConfigs', async (t) => {
  await t.rejects(alter('secrets', { [topicConfig]: 'dlq.mine' }), denied(/need Read/))
  await root.createQueue('secrets')
  await t.rejects(alter('secrets', { [topicConfig]: 'dlq.mine' }), denied(/need Read/))
  const replace = async (value: string) => {
    const configs = [
      { name: topicConfig, value },
      { name: copyConfig, value: 'true' },
    ]
    const request = {
      resources: [{ resourceType: 32, resourceName: 'secrets', configs }],
      validateOnly: false,
    }
    const { responses } = await alice.withCluster(
      (cluster) => cluster.request('any', AlterConfigs, request),
      'test',
    )
    return responses.map(({ errorMessage }) => errorMessage)
  }
  t.match(await replace('dlq.mine'), whole([/need Read/]))
  t.strictSame(await replace('dlq.secrets'), [null], 'an unchanged target needs nothing')
})

t.test('createQueue needs no Write on its own dead-letter topic, but on any other', async (t) => {
  await secured.allow('alice', [
    ...['mails', 'dlq.mails', 'dlq.other'].flatMap((name) => [
      onTopic('Create', name),
      onTopic('DescribeConfigs', name),
    ]),
    onTopic('Read', 'mails'),
    onGroup('Read', 'mails'),
  ])
  await t.rejects(alice.createQueue('mails', { deadLetterTopic: 'dlq.other' }), denied(/needs Write/))
  t.match(await alice.createQueue('mails'), { isNew: true, deadLetterTopic: 'dlq.mails' })
})

t.test('stopping dead letters needs Read or Delete on the jobs, which would then be discarded', async (t) => {
  await root.createQueue('payments')
  for (const configs of [{ [topicConfig]: null }, { [topicConfig]: '' }, { [copyConfig]: 'false' }])
    await t.rejects(alter('payments', configs), denied(/need Read/))
  const resources = [{ resourceType: 32, resourceName: 'payments', configs: [] }]
  const { responses } = await alice.withCluster(
    (cluster) => cluster.request('any', AlterConfigs, { resources, validateOnly: false }),
    'test',
  )
  t.match(responses, whole([{ errorMessage: /need Read/ }]))
  await t.resolves(alter('payments', { 'share.delivery.count.limit': '3' }))

  await secured.allow('alice', [
    ...['payments', 'dlq.payments'].flatMap((name) => [
      onTopic('Delete', name),
      onTopic('DescribeConfigs', name),
    ]),
    onGroup('Delete', 'payments'),
  ])
  t.match(await alice.deleteQueue('payments'), { keptDeadLetterTopic: null })
})

t.test('removing a choice against copies needs Read, because copies are the default', async (t) => {
  await root.createTopics([{ name: 'diagnoses' }])
  await root.resetOffsets('clinic', { type: 'share', topics: ['diagnoses'], to: 'end' })
  await root.alterConfigs({ type: 'group', name: 'clinic' }, { [topicConfig]: 'dlq.mine' })
  await t.rejects(alter('clinic', { [copyConfig]: 'false' }), denied(/need Read or Delete/))
  await root.alterConfigs({ type: 'group', name: 'clinic' }, { [copyConfig]: 'false' })
  await t.rejects(alter('clinic', { [copyConfig]: null }), denied(/need Read on/))
  await secured.allow('alice', [onTopic('Read', 'diagnoses')])
  await t.resolves(alter('clinic', { [copyConfig]: null }))
})

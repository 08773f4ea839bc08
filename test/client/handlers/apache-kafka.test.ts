// @needs kafka
// @slow starts Apache Kafka
// @release
/** The option `deadLetter` on Apache Kafka, for a user who starts with only the rights to read jobs and write letters. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { standardAuthorizer } from '../../machines/security/acls.ts'
import { kafkaJars } from '../../support/java.ts'
import { startApacheKafka } from '../../support/kafka.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { fail, work } from '../share/work.ts'

const settings = {
  'authorizer.class.name': standardAuthorizer,
  'super.users': 'User:ANONYMOUS;User:admin',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.clients.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="secret" user_alice="secret";',
  'group.share.delivery.count.limit': 3,
  'group.share.assignment.interval.ms': 0,
  'offsets.topic.num.partitions': 1,
}

t.test('run names each missing step, and then loses no job', { skip: kafkaJars.skip }, async (t) => {
  const bootstrap = await startApacheKafka(t, 'SASL_PLAINTEXT', settings)
  const connect = (username: string) =>
    new Client({ bootstrap, sasl: { mechanism: 'PLAIN', username, password: 'secret' } })
  await using root = connect('admin')
  await using alice = connect('alice')
  const admin = root.admin()
  type Acl = Parameters<typeof admin.createAcls>[0][number]
  async function allow(operation: Acl['operation'], resourceType: Acl['resourceType'], resourceName: string) {
    const acl = { principal: 'User:alice', operation, resourceType, resourceName }
    await admin.createAcls([acl])
    await until('the ACL applies', async () => (await admin.describeAcls(acl)).length > 0)
  }
  async function configure(type: 'topic' | 'group', name: string, config: string, value: string) {
    await admin.alterConfigs({ type, name }, { [config]: value })
    const isSet = async () => (await admin.describeConfigs({ type, name }, [config]))[0]?.value === value
    await until('the config applies', isSet)
  }
  await admin.createTopics([{ name: 'jobs' }, { name: 'dead' }])
  await configure('group', 'g', 'share.auto.offset.reset', 'earliest')
  await root.producer().send({ topic: 'jobs', value: 'job' })
  await allow('Read', 'Group', 'g')
  await allow('Read', 'Topic', 'jobs')
  await allow('Write', 'Topic', 'dead')

  const options = { groupId: 'g', topics: ['jobs'], deadLetter: { topic: 'dead' } }
  const refuses = (error: { code: string; advice?: RegExp; message?: RegExp }) =>
    t.rejects(alice.shareConsumer(options).run(fail), error)
  await refuses({ code: 'GROUP_AUTHORIZATION_FAILED', advice: /DescribeConfigs on the group/ })
  await allow('DescribeConfigs', 'Group', 'g')
  await refuses({ code: 'TOPIC_AUTHORIZATION_FAILED', advice: /DescribeConfigs/ })
  await allow('DescribeConfigs', 'Topic', 'dead')
  await refuses({ code: 'INVALID_CONFIG', message: /would expire.*retention\.ms=-1/ })
  await configure('topic', 'dead', 'retention.ms', '-1')

  const { results } = work(alice, fail, options)
  await until('the job has failed', () => results.length === 2, 60_000)
  t.strictSame(results, ['0#1 released', '0#2 rejected'])
  t.match(await admin.listOffsets([{ topic: 'dead', partition: 0, at: 'end' }]), whole([{ offset: 1 }]))
})

/** The admin client. */
import { until } from '../../support/until.ts'
import type { Scenarios } from './comparison.ts'

const byPartition = <T extends { partition: number }>(list: T[]) =>
  list.sort((a, b) => a.partition - b.partition)

const reset =
  (earliest: boolean): Scenarios[string] =>
  async (run) => {
    const [groupId, topic] = [run.name, await run.filledTopic(3)]
    await run.outcome('reset', () => run.admin.resetOffsets({ groupId, topic, earliest }))
    await run.outcome('offsets', () =>
      run.admin.fetchOffsets({ groupId, topics: [topic], resolveOffsets: true }),
    )
  }

export const adminScenarios: Scenarios = {
  // These come first, because kafkajs takes 5 s for each change of offsets.
  'resetOffsets to the beginning': reset(true),
  'resetOffsets to the end': reset(false),

  async setOffsets(run) {
    const [groupId, topic] = [run.name, await run.filledTopic(3)]
    await run.outcome('set', () =>
      run.admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '2' }] }),
    )
    await run.outcome('offsets', () => run.admin.fetchOffsets({ groupId, topics: [topic] }))
  },

  async topics(run) {
    const { admin, name: topic } = run
    await run.outcome('describeCluster', () => admin.describeCluster())
    const nodeId = (await admin.describeCluster()).brokers[0]?.nodeId ?? -1
    const create =
      (topics: object[], options = {}) =>
      () =>
        admin.createTopics({ topics: topics as never, waitForLeaders: false, ...options })
    const partitions = async () =>
      (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0]?.partitions.length
    await run.outcome('validate', create([{ topic }], { validateOnly: true }))
    await run.outcome(
      'create',
      create([
        {
          topic,
          replicaAssignment: [{ partition: 0, replicas: [nodeId] }],
          configEntries: [{ name: 'retention.ms', value: '60000' }],
        },
      ]),
    )
    await until('the topic', () =>
      admin.fetchTopicOffsets(topic).then(
        () => true,
        () => false,
      ),
    )
    await run.outcome('again', create([{ topic }]))
    await run.outcome(
      'refused',
      create([{ topic }, { topic: `${topic}-wide`, numPartitions: 1, replicationFactor: 9 }]),
    )
    for (const bad of [
      [{ topic: 1 }],
      [{ topic }, { topic }],
      [{ topic, configEntries: [{ name: 'a', value: 1 }] }],
    ])
      await run.outcome('invalid', create(bad))
    run.note(
      'listed',
      (await admin.listTopics()).filter((name) => name.startsWith(topic)),
    )
    await run.outcome('metadata', () => admin.fetchTopicMetadata({ topics: [topic] }))
    run.note(
      'of all',
      (await admin.fetchTopicMetadata()).topics.some(({ name }) => name === topic),
    )
    await run.outcome('of a missing topic', () => admin.fetchTopicMetadata({ topics: [`${topic}-missing`] }))
    await run.outcome('more partitions', () =>
      admin.createPartitions({ topicPartitions: [{ topic, count: 2, assignments: [[nodeId]] }] }),
    )
    await until('two partitions', async () => (await partitions()) === 2)
    await run.outcome('fewer partitions', () =>
      admin.createPartitions({ topicPartitions: [{ topic, count: 1 }] }),
    )
    await run.outcome('no partitions', () => admin.createPartitions({ topicPartitions: [] }))
    await run.outcome('delete', () => admin.deleteTopics({ topics: [topic] }))
    await until('the deletion', async () => !(await admin.listTopics()).includes(topic))
    await run.outcome('delete again', () => admin.deleteTopics({ topics: [topic] }))
  },

  async 'offsets of topics, and deletion of records'(run) {
    const { admin } = run
    const topic = await run.topic(2)
    const now = Date.now()
    await (await run.producer()).send({
      topic,
      messages: [0, 10, 20].map((ms) => ({ partition: 0, value: 'v', timestamp: `${now + ms}` })),
    })
    for (const at of [now + 5, now + 99, -2, undefined])
      await run.outcome('by timestamp', async () =>
        byPartition(await admin.fetchTopicOffsetsByTimestamp(topic, at)),
      )
    for (const [partition, offset] of [
      [0, '1'],
      [0, '9'],
      [7, '1'],
      [0, '-1'],
    ] as const) {
      await run.outcome('delete', () =>
        admin.deleteTopicRecords({ topic, partitions: [{ partition, offset }] }),
      )
      await run.outcome('offsets', async () => byPartition(await admin.fetchTopicOffsets(topic)))
    }
    await run.outcome('no topic', () => admin.fetchTopicOffsets(''))
    await run.outcome('missing topic', () => admin.fetchTopicOffsets(`${topic}-missing`))
  },

  async groups(run) {
    const { admin, name: groupId } = run
    const topic = await run.filledTopic(3)
    await run.outcome('describe a missing group', () => admin.describeGroups([groupId]))
    await run.outcome('delete a missing group', () => admin.deleteGroups([groupId]))
    await run.outcome('none', () => admin.fetchOffsets({ groupId, topics: [topic] }))
    const consumer = await run.consumer()
    await consumer.run({ eachMessage: async () => {} })
    run.note(
      'list',
      (await admin.listGroups()).groups.filter((group) => group.groupId === groupId),
    )
    await run.outcome('describe', () => admin.describeGroups([groupId]))
    await run.outcome('set while running', () =>
      admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '1' }] }),
    )
    await run.outcome('delete while running', () => admin.deleteGroups([groupId]))
    await consumer.disconnect()
    await run.outcome('delete', () => admin.deleteGroups([groupId]))
    await run.outcome('delete none', () => admin.deleteGroups([]))
    await run.outcome('no group', () => admin.fetchOffsets({} as never))
    await run.outcome('no partitions', () => admin.setOffsets({ groupId, topic, partitions: [] }))
  },

  async configs(run) {
    const { admin } = run
    const { TOPIC: type, BROKER } = run.library.ConfigResourceTypes
    const name = await run.topic()
    const describe = (resource: object) => () =>
      admin.describeConfigs({ includeSynonyms: true, resources: [{ type, name, ...resource }] })
    const alter =
      (value: unknown, validateOnly = false) =>
      () =>
        admin.alterConfigs({
          validateOnly,
          resources: [{ type, name, configEntries: [{ name: 'retention.ms', value: value as string }] }],
        })
    const retention = describe({ configNames: ['retention.ms'] })
    await run.outcome('validate', alter('1000', true))
    await run.outcome('all', async () => {
      const { resources, ...rest } = await describe({})()
      // Only lograft's clients, and so the adapter, get this config without naming it.
      const isShared = ({ configName }: { configName: string }) => configName !== 'lograft.initial.partitions'
      return {
        ...rest,
        resources: resources.map((one) => ({ ...one, configEntries: one.configEntries.filter(isShared) })),
      }
    })
    await run.outcome('alter', alter('5000000'))
    await until(
      'the change',
      async () => (await retention()).resources[0]?.configEntries[0]?.configValue === '5000000',
    )
    await run.outcome('one', retention)
    await run.outcome('refused', alter('soon'))
    await run.outcome('invalid', alter(5))
    const nodeId = (await admin.describeCluster()).brokers[0]?.nodeId
    await run.outcome(
      'broker',
      describe({ type: BROKER, name: `${nodeId}`, configNames: ['num.partitions'] }),
    )
    for (const bad of [{ name: `${name}-missing` }, { type: 3 }, { name: '' }, { type: BROKER, name: '99' }])
      await run.outcome('bad', describe(bad))
  },

  async ACLs(run) {
    const { admin, library } = run
    const filter = {
      resourceType: library.AclResourceTypes.TOPIC,
      resourceName: run.name,
      resourcePatternType: library.ResourcePatternTypes.LITERAL,
      operation: library.AclOperationTypes.READ,
      permissionType: library.AclPermissionTypes.ALLOW,
    }
    const acl = { ...filter, principal: 'User:reader', host: '*' }
    await run.outcome('create', () => admin.createAcls({ acl: [acl] }))
    await until('the ACL', async () => (await admin.describeAcls(filter)).resources.length === 1)
    await run.outcome('describe', () => admin.describeAcls(filter))
    await run.outcome('delete', () => admin.deleteAcls({ filters: [filter] }))
    await run.outcome('refused', () => admin.createAcls({ acl: [{ ...acl, principal: 'nobody' }] }))
    await run.outcome('no principal', () => admin.createAcls({ acl: [filter as never] }))
    await run.outcome('no operation', () => admin.describeAcls({ ...filter, operation: 99 as never }))
    await run.outcome('no filters', () => admin.deleteAcls({ filters: [] }))
  },

  async 'a user without rights'(run) {
    const topic = await run.topic()
    const kafka = run.newKafka({ sasl: { mechanism: 'plain', username: 'guest', password: 'guest-secret' } })
    const producer = run.track('Producer', kafka.producer())
    const consumer = run.track('Consumer', kafka.consumer({ groupId: run.name }))
    const admin = run.track('Admin', kafka.admin())
    await Promise.all([producer.connect(), consumer.connect(), admin.connect()])
    await run.outcome('send', () => producer.send({ topic, messages: [{ value: 'v' }] }))
    await run.outcome('subscribe', () => consumer.subscribe({ topics: [topic] }))
    await run.outcome('create', () => admin.createTopics({ topics: [{ topic: `${topic}-new` }] }))
    await run.outcome('delete', () => admin.deleteTopics({ topics: [topic] }))
  },

  async reassignments(run) {
    const { admin } = run
    const topic = await run.topic()
    const nodeId = (await admin.describeCluster()).brokers[0]?.nodeId ?? -1
    for (const replicas of [[nodeId], [99], [-1]])
      await run.outcome('alter', () =>
        admin.alterPartitionReassignments({
          topics: [{ topic, partitionAssignment: [{ partition: 0, replicas }] }],
        }),
      )
    await run.outcome('list', () =>
      admin.listPartitionReassignments({ topics: [{ topic, partitions: [0] }] }),
    )
    await run.outcome('list all', () => admin.listPartitionReassignments({}))
    await run.outcome('invalid', () =>
      admin.listPartitionReassignments({ topics: [{ topic, partitions: [-1] }] }),
    )
  },
}

import t from 'tap'
import { AlterUserScramCredentials } from '../../src/protocol/apis/alter-user-scram-credentials.ts'
import { CreateTopics } from '../../src/protocol/apis/create-topics.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/apis/incremental-alter-configs.ts'
import { whole } from '../support/whole.ts'
import { accessCases } from './security/access-cases.ts'
import { populate } from './security/populate.ts'
import { grant, startSecured } from './security/secured.ts'

const { node, admin, as } = await startSecured(t, ['ann', 'bob'])

/** The audit events during `act`. */
async function audited(act: () => Promise<unknown>) {
  node.events.length = 0
  await act()
  return node.events.filter(({ event }) => event.startsWith('audit.'))
}

t.test('a change is logged with its author, request and result', async (t) => {
  t.match(
    await audited(() => admin.createTopic('orders', 2, { 'retention.ms': '5000' })),
    whole([
      {
        ...{ level: 'info', event: 'audit.change', action: 'CreateTopics' },
        ...{ principal: 'User:admin', address: '10.0.0.1', listener: 'CLIENTS' },
        request: {
          topics: [{ name: 'orders', numPartitions: 2, configs: [{ name: 'retention.ms', value: '5000' }] }],
        },
        response: { topics: [{ name: 'orders', error: 'NONE' }] },
      },
    ]),
  )
  t.strictSame(await audited(() => admin.createTopic('orders')), [], 'nothing has changed')
  const topics = [{ name: 'dry', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
  t.strictSame(await audited(() => admin.ask(CreateTopics, { topics, validateOnly: true })), [])
})

t.test('exactly the administrative APIs are logged', async (t) => {
  const ids = await populate(admin, { topics: ['a', 'b'], groups: ['g', 'h'], transactionalIds: ['x'] })
  const topic = (name: string) => ({ name, topicId: ids.get(name) ?? '' })
  const targets = {
    topics: [topic('a'), topic('b'), topic('missing')],
    groups: ['g', 'h'],
    transactionalIds: ['x'],
    user: 'u',
  } as const
  const events = await audited(async () => {
    const known = { ...targets, topics: [topic('a'), topic('b')] } as const
    for (const { api, request } of accessCases)
      await admin.ask(api, request(api === CreateTopics ? targets : known, api.max) as never, api.max)
  })
  // The cases of the other administrative APIs fail, so they change nothing.
  t.strictSame(
    [...new Set(events.map(({ action }) => action))],
    [
      ...[
        'CreateTopics',
        'CreatePartitions',
        'AlterConfigs',
        'IncrementalAlterConfigs',
        'PromoteTopics',
        'UpdateFeatures',
        'CreateAcls',
      ],
      ...[
        'DeleteAcls',
        'AlterClientQuotas',
        'AlterUserScramCredentials',
        'WriteTxnMarkers',
        'OffsetDelete',
        'DeleteGroups',
      ],
      ...['DeleteRecords', 'DeleteTopics'],
    ],
  )
})

t.test('no secret is logged, not even with a change that succeeds', async (t) => {
  const set = (resourceType: number, resourceName: string, name: string, value: string) => ({
    ...{ resourceType, resourceName },
    configs: [{ name, value, configOperation: 0 }],
  })
  const resources = [
    set(2, 'orders', 'retention.ms', '6000'),
    set(4, '1', 'listener.name.clients.ssl.keystore.password', 'hunter2'),
    set(4, '', 'sasl.jaas.config', 'hunter2'),
    set(2, 'dry', 'pasword', 'hunter2'),
  ]
  const upsertions = [
    {
      name: 'u',
      mechanism: 1,
      iterations: 4096,
      salt: Buffer.alloc(16, 77),
      saltedPassword: Buffer.alloc(32, 77),
    },
  ]
  const events = await audited(async () => {
    await admin.ask(IncrementalAlterConfigs, { resources, validateOnly: false })
    await admin.ask(AlterUserScramCredentials, { deletions: [], upsertions })
  })
  t.notMatch(JSON.stringify(events), /hunter2/)
  t.match(
    events[1],
    whole({
      request: { upsertions: [{ name: 'u', salt: '[hidden]', saltedPassword: '[hidden]' }] },
    }),
  )
})

t.test('every entry of a large request is logged, in events of bounded size', async (t) => {
  const acls = Array.from({ length: 250 }, (_, at) => ({ resourceName: `topic${at}` }))
  const events = await audited(() => grant(admin, ...acls))
  t.strictSame(
    events.map(({ part }) => part),
    ['1/3', '2/3', '3/3'],
  )
  t.equal(JSON.stringify(events).match(/topic\d+/g)?.length, 250)
  t.match(
    events[0],
    whole({
      request: {
        creations: Array(100).fill({ resourceType: 'Topic', operation: 'Read', permissionType: 'Allow' }),
      },
    }),
  )
})

t.test('a flood of denials is summarized, and hides nobody else', async (t) => {
  await grant(admin, { principal: 'User:bob', operation: 'Write', permissionType: 'Deny' })
  const [ann, bob] = [await as('ann'), await as('bob')]
  const events = await audited(async () => {
    await ann.metadata(Array.from({ length: 1000 }, (_, at) => `probe${at}`))
    for (let i = 0; i < 3; i++) await bob.produce('orders', ['a'])
    await bob.metadata(null)
    await node.clock.advance(10_000)
  })
  t.equal(events.length, 13)
  t.match(
    events.slice(10),
    whole([
      {
        ...{
          level: 'warn',
          event: 'audit.denied',
          action: 'Produce',
          operation: 'Write',
          resourceName: 'orders',
          reason: 'acl',
        },
        message:
          /^User:bob from 10.0.0.1 was denied Write on Topic 'orders' \(Produce\): the ACL "Deny User:bob from \* to Write/,
      },
      {
        event: 'audit.denied.summary',
        principal: 'User:ann',
        count: 990,
        denials: { 'Metadata: Describe on Topic': 990 },
      },
      { event: 'audit.denied.summary', principal: 'User:bob', count: 2 },
    ]),
  )
  t.match(
    await audited(() => bob.produce('orders', ['a'])),
    whole([{ event: 'audit.denied' }]),
    'the next window logs it again',
  )
})

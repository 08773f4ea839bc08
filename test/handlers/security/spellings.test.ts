// @slow takes ten seconds
/** A principal that may do everything except with a few resources never reads or changes those, however it names them. */
import assert from 'node:assert/strict'
import t from 'tap'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { DescribeGroups } from '../../../src/protocol/apis/describe-groups.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { OffsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { runs } from '../../machines/properties/hostile.ts'
import fc from '../../support/fast-check.ts'
import { spellingsOf } from '../../support/spellings.ts'
import { accessCases, type Targets } from './access-cases.ts'
import { populate } from './populate.ts'
import { errorsOf, grant, startSecured } from './secured.ts'

const { node, admin, as } = await startSecured(t)
const ann = await as('ann')
const [topic, group, transactionalId] = ['pay.roll', 'audit.ors', 'pay.ments']
const topicId = await admin.createTopic(topic, 1, { 'delete.retention.ms': '7654321' })
await admin.produce(topic, ['hidden_value', 'hidden_value', 'hidden_value'])
const ids = await populate(admin, { topics: ['open'], groups: [group], transactionalIds: [transactionalId] })
const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: 'hidden_metadata' }]
// An offset is denied if either its group or its topic is.
for (const [groupId, name] of [
  [group, 'open'],
  [group, topic],
  ['mine', topic],
] as const)
  await admin.ask(OffsetCommit, { groupId, memberId: '', topics: [{ name, partitions }] })
const denied = [
  ['Topic', topic],
  ['Group', group],
  ['TransactionalId', transactionalId],
] as const
for (const [resourceType, resourceName] of denied) {
  const acl = { resourceType, operation: 'All' } as const
  await grant(admin, { ...acl, resourceName: '*' }, { ...acl, resourceName, permissionType: 'Deny' })
}

const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, part) => (part?.type === 'Buffer' ? Buffer.from(part).toString('latin1') : part))

async function deniedState(): Promise<string> {
  const resources = [{ resourceType: 2, resourceName: topic, configurationKeys: null }]
  return textOf([
    await admin.metadata([topic]),
    await admin.fetch(topic),
    await admin.ask(DescribeConfigs, { resources }),
    await admin.ask(DescribeGroups, { groups: [group] }),
    await admin.ask(OffsetFetch, {
      groups: [{ groupId: group, topics: [{ name: topic, topicId, partitionIndexes: [0] }] }],
    }),
    await admin.ask(DescribeTransactions, { transactionalIds: [transactionalId] }),
  ])
}

/** A name and an id may belong to different topics, and a denied topic may follow an allowed one. */
const topicRefs = fc.record({
  name: fc.oneof(spellingsOf(topic), fc.constant('open')),
  topicId: fc.constantFrom(topicId, ids.get('open') ?? ''),
})
const targets: fc.Arbitrary<Targets> = fc.record({
  topics: fc.tuple(topicRefs, topicRefs),
  groups: fc.tuple(fc.oneof(spellingsOf(group), fc.constant('mine')), spellingsOf(group)),
  transactionalIds: fc.tuple(spellingsOf(transactionalId), spellingsOf(transactionalId)),
  user: spellingsOf('ann'),
})

t.test('no spelling in any API reads or changes what is denied', async (t) => {
  const before = await deniedState()
  for (const secret of ['hidden_value', 'hidden_metadata', '7654321']) t.match(before, secret)
  const errors = new Set<string>()
  const property = fc.property(targets, fc.nat(), async (given, choice) => {
    for (const { api, title, minVersion, request } of accessCases) {
      const version = minVersion + (choice % (api.max - minVersion + 1))
      const sent = request(given, version)
      const response = await node.inTime(ann.ask(api, sent as never, version))
      for (const error of errorsOf(response)) errors.add(error)
      const [asked, text] = [textOf(sent), textOf(response)]
      const unasked = [topicId, ...denied.map(([, name]) => `"${name}"`)].filter(
        (name) => !asked.includes(name),
      )
      for (const secret of ['hidden_', '7654321', ...unasked])
        assert.ok(!text.includes(secret), `${title} v${version} reveals ${secret}: ${text}`)
    }
    assert.equal(await deniedState(), before)
  })
  // The topic `open` must outlast the run.
  await grant(admin, { resourceName: 'open', operation: 'Delete', permissionType: 'Deny' })
  await fc.assert(property, runs(150))
  for (const type of ['TOPIC', 'GROUP', 'TRANSACTIONAL_ID']) t.ok(errors.has(`${type}_AUTHORIZATION_FAILED`))
})

// @slow

import t from 'tap'
import { Admin, Cluster } from '../../../client/internal.ts'
import { WaitList } from '../../../src/io/waiting.ts'
import type { ClusterOptions } from '../../../src/testkit/embedded/embedded.ts'
import { Importer } from '../../../src/tools/migrate/records/importer.ts'
import { NameSelection } from '../../../src/tools/migrate/selection.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { commit, follow, migrate, migratingCluster, migrationOf, textOf } from './fixture.ts'
import { compacted, expectSame, first, type Side, startSides, topic } from './records/fixture.ts'

type Acls = NonNullable<NonNullable<ClusterOptions['security']>['acls']>

/** A cluster with an authorizer, in which the test's clients may do everything. */
const withAcls = (...acls: Acls): ClusterOptions => ({ security: { superUsers: ['ANONYMOUS'], acls } })

const aclsOf = async ({ admin }: Side) =>
  (await admin.describeAcls()).map(({ operation, resourceName }) => `${operation} ${resourceName}`).sort()

t.test('no record reaches a target that cannot get the ACLs', async (t) => {
  const sides = await startSides(t, { source: withAcls({ user: 'shop', allow: ['Read'], topic }) })
  await sides.source.send(['secret'])
  t.match(await migrate(sides), /problem: cluster : .*no authorizer/)
  t.strictSame(await sides.target.read(), [])
  const { output } = follow(t, sides)
  await until('the copy waits', () => output().includes('until the ACLs are'))
  t.strictSame(await sides.target.read(), [])
})

t.test("no ACL opens the target's own records, even in a topic whose name the source has too", async (t) => {
  const sides = await startSides(t, {
    source: withAcls(
      { user: 'shop', allow: ['Read'], topic },
      { user: 'ops', allow: ['Alter', 'Describe'], cluster: true },
    ),
    target: withAcls(),
  })
  await sides.target.send(['secret'])
  t.match(await migrate(sides), /problem: acl Allow User:shop Read on Topic 'orders': it is not copied/)
  t.strictSame(await aclsOf(sides.target), ['Describe kafka-cluster'])
})

t.test('an ACL that the source has revoked since the last run is a problem', async (t) => {
  const sides = await startSides(t, {
    source: withAcls({ user: 'shop', allow: ['Read'], topic }),
    target: withAcls(),
  })
  t.notMatch(await migrate(sides), 'problem')
  await sides.source.admin.deleteAcls(await sides.source.admin.describeAcls())
  t.match(await migrate(sides), /problem: acl Allow User:shop Read on Topic 'orders': only the target has it/)
  t.notMatch(await migrate(sides, { keptPrincipals: new NameSelection(['User:sh*']) }), 'problem')
  t.strictSame(await aclsOf(sides.target), ['Read orders'])
})

for (const isOpen of [false, true]) {
  t.test(
    `a running copy ${isOpen ? 'reports a revoked ACL if a removal would open the topic' : 'removes a revoked ACL'}`,
    async (t) => {
      const sides = await startSides(t, {
        source: withAcls({ user: 'shop', allow: ['Read'], topic }),
        target: {
          ...withAcls({ user: 'monitor', allow: ['Describe'], cluster: true }),
          settings: { 'allow.everyone.if.no.acl.found': isOpen },
        },
      })
      const { output } = follow(t, sides)
      await until('the ACL is copied', () => output().includes('create 1 ACL'))
      await sides.source.admin.deleteAcls(await sides.source.admin.describeAcls())
      await until('the revocation is seen', () =>
        output().includes(isOpen ? 'problem: acl Allow User:shop' : 'remove 1 revoked ACL'),
      )
      t.strictSame(await aclsOf(sides.target), ['Describe kafka-cluster', ...(isOpen ? ['Read orders'] : [])])
    },
  )
}

t.test('no ACL opens a topic of the target that is not selected', async (t) => {
  const sides = await startSides(t, {
    source: withAcls({ user: 'shop', allow: ['Read'], topic: '*' }),
    target: withAcls(),
  })
  await sides.source.admin.createTopics([{ name: 'clicks', partitions: 1 }])
  await sides.target.send(['secret'])
  t.match(await migrate(sides, { topics: new NameSelection(['clicks']) }), /problem: acl .*orders/)
  t.strictSame(await aclsOf(sides.target), [])
})

t.test('no record is copied into a topic that still has its own cleanup policy', async (t) => {
  const sides = await startSides(t, { targetConfigs: compacted })
  await sides.source.send(['a=1', 'a=2', 'b=1'])
  sides.to.faults.failRequests({ api: 'IncrementalAlterConfigs', error: 'POLICY_VIOLATION', times: Infinity })
  t.match(await migrate(sides), /problem: topic orders: .*POLICY_VIOLATION/)
  await sides.to.clock.advance('2m')
  sides.to.faults.clear()
  t.notMatch(await migrate(sides), 'problem')
  t.strictSame(await sides.target.offsets(), [0, 1, 2])
})

t.test('a run after the switch deletes no records of a topic that producers write to', async (t) => {
  const sides = await startSides(t, { partitions: 2 })
  await sides.source.send(['a', 'b'])
  await migrate(sides)
  await sides.target.send(['after the switch'], 1)
  await sides.source.admin.deleteRecords([{ ...first, before: 2 }])
  await t.rejects(migrate(sides), /orders was written to/)
  t.strictSame(await sides.target.offsets(), [0, 1])
})

t.test("a group that would skip what the target's retention has deleted is a problem", async (t) => {
  const sides = await startSides(t, { targetConfigs: { 'retention.ms': '3600000' } })
  await sides.source.admin.alterConfigs({ type: 'topic', name: topic }, { 'retention.ms': '3600000' })
  await sides.source.client.producer().send({ ...first, value: 'old', timestamp: Date.now() - 7_200_000 })
  await commit(sides.source, 'billing', 0)
  await migrate(sides)
  await sides.to.clock.advance('2h')
  t.strictSame([await sides.source.offsets(), await sides.target.offsets()], [[0], []])
  t.match(await migrate(sides), /problem: group billing: .*orders-0/)
  await commit(sides.source, 'billing', 1)
  t.match(await migrate(sides), /^note: partition orders-0: .*1 offset that the source still has$/)
})

t.test('a copied offset that the source has deleted is a problem', async (t) => {
  const sides = await startSides(t)
  await sides.source.send(['a', 'b'])
  await commit(sides.source, 'billing', 2)
  await migrate(sides)
  await sides.source.admin.deleteGroups(['billing'])
  t.match(await migrate(sides), /problem: group billing: .*orders-0 \(source none, target 2\)/)
  await sides.target.admin.deleteGroups(['billing'])
  t.equal(await migrate(sides), '')
})

t.test('a selection that leaves no topic is a problem', async (t) => {
  const sides = await startSides(t)
  t.match(await migrate(sides, { topics: new NameSelection([topic], ['ord*']) }), /problem: .*no topic/)
})

t.test('a standby fills a topic that was deleted', async (t) => {
  const sides = await startSides(t)
  await sides.source.send(['a', 'b'])
  const { migration } = follow(t, sides)
  const refill = async (records: number) => {
    await sides.target.admin.deleteTopics([topic])
    await until('the records are copied again', () => migration.progress().records === records)
  }
  await until('the records are copied', () => migration.progress().records === 2)
  await refill(4)
  await expectSame(t, sides)
})

t.test('a copy continues after the target has compacted its gaps and crashed', async (t) => {
  const sides = await startSides(t, { configs: compacted })
  await sides.source.transact('commit', ['a=1', 'b=1'])
  await migrate(sides)
  await sides.source.transact('commit', ['a=2', 'b='])
  await sides.source.transact('abort', ['a=3'])
  await migrate(sides)
  await sides.to.clock.advance('3h')
  await sides.source.transact('abort', ['a=4'])
  await migrate(sides)
  await sides.to.clock.advance('2m')
  t.strictSame(await sides.target.offsets(), [3])
  await sides.to.brokers[0]?.kill()
  await sides.to.brokers[0]?.restart()
  await sides.source.transact('commit', ['c=1'])
  t.equal(await migrate(sides), '')
  t.equal(textOf((await migrationOf(sides).check()).findings), '')
})

/** A cluster in which the test's clients have all permissions except those that `acls` deny. */
const denying = (...acls: Acls): ClusterOptions => ({
  security: {
    acls: [
      { user: 'ANONYMOUS', allow: ['All'], topic: '*' },
      { user: 'ANONYMOUS', allow: ['All'], group: '*' },
      { user: 'ANONYMOUS', allow: ['All'], cluster: true },
      ...acls,
    ],
  },
})

t.test('groups that may be hidden are a problem, unless the selection has no pattern', async (t) => {
  const sides = await startSides(t, {
    source: denying({ user: 'ANONYMOUS', deny: ['Describe'], cluster: true }),
  })
  await commit(sides.source, 'billing', 0)
  const withPattern = await migrate(sides, { copiesAcls: false, groups: new NameSelection(['billing']) })
  t.match(withPattern, /note: cluster : topics may be hidden by ACLs/)
  t.notMatch(withPattern, 'problem', 'a topic pattern needs no more rights than in 0.7')
  const topics = new NameSelection([topic])
  const run = (groups: NameSelection) => migrate(sides, { copiesAcls: false, topics, groups })
  const output = await run(new NameSelection())
  t.match(output, /problem: cluster : groups may be hidden: .* source needs Describe on the cluster/)
  t.match(output, /note: .* source needs Describe on the cluster to list the SCRAM users/)
  t.notMatch(await run(new NameSelection(['billing'])), 'problem')
  t.notMatch(await run(new NameSelection([], ['*'])), 'problem')
})

t.test('a topic that an ACL hides is a problem, unless it is not selected', async (t) => {
  const sides = await startSides(t, {
    source: denying({ user: 'ANONYMOUS', deny: ['All'], topic: 'secret' }),
    target: denying(),
  })
  const run = (topics: NameSelection) => migrate(sides, { copiesAcls: false, topics })
  t.match(await run(new NameSelection()), /problem: cluster : topics may be hidden: .* the topic 'secret'/)
  t.equal(await run(new NameSelection(['ord*'])), '')
  t.equal(await run(new NameSelection([], ['secret'])), '')
  const denials = await sides.source.admin.describeAcls({ permissionType: 'Deny' })
  await sides.source.admin.createAcls(denials.map((acl) => ({ ...acl, patternType: 'Prefixed' })))
  t.match(await run(new NameSelection(['*ers'])), "Describe on the topic 'secret*ers'")
})

t.test("every config can be a topic's own with the value of the default", async (t) => {
  const sides = await startSides(t)
  const resource = { type: 'topic', name: topic } as const
  const copied = (await sides.source.admin.describeConfigs(resource)).filter(
    ({ name }) => !/^remote|^local|throttled|restore/.test(name),
  )
  await sides.source.admin.alterConfigs(
    resource,
    Object.fromEntries(copied.map(({ name, value }) => [name, value])),
  )
  t.equal(await migrate(sides), '')
  t.strictSame(
    await sides.target.admin.describeConfigs(resource),
    await sides.source.admin.describeConfigs(resource),
  )
})

t.test('a user who may not read the broker settings still learns what the topics inherit', async (t) => {
  const restricted = denying({ user: 'ANONYMOUS', deny: ['DescribeConfigs'], cluster: true })
  const sides = await startSides(t, {
    source: { ...restricted, settings: { 'log.retention.bytes': '5000' } },
  })
  const output = await migrate(sides, { copiesAcls: false })
  t.match(output, 'note: default retention.bytes: 5000 in the source, and -1 in the target')
  t.match(output, 'needs DescribeConfigs on the cluster to compare the defaults')
})

t.test('the advice for a topic that the source has lost keeps the only copy', async (t) => {
  const sides = await startSides(t, { partitions: 2 })
  await sides.source.send(['a'])
  await migrate(sides)
  for (const partitions of [1, 2]) {
    await sides.source.admin.deleteTopics([topic])
    await sides.source.admin.createTopics([{ name: topic, partitions }])
    t.match(await migrate(sides), /problem: .*may have the only copy.*--exclude-topic.*first save/)
  }
  t.strictSame(await sides.target.offsets(), [0])
})

t.test('a list of users that gets no response does not delay the offsets', async (t) => {
  const sides = await startSides(t)
  const users = new WaitList()
  t.capture(Admin.prototype, 'describeUserScramCredentials', () => users.wait().then(() => []))
  await sides.source.send(['a'])
  const { migration, output } = follow(t, sides)
  await until('the record is copied', () => migration.progress().caughtUp === 1)
  await commit(sides.source, 'billing', 1)
  await until('the offset is copied', () => output().includes('group billing: commit'))
  t.notMatch(output(), 'could be listed')
  users.resolveAll()
})

t.test('all users are requested with an empty list, whose denial Kafka responds to', async (t) => {
  const { source } = await startSides(t)
  const requests = t.capture(Cluster.prototype, 'request', Cluster.prototype.request)
  await source.admin.describeUserScramCredentials()
  t.strictSame(requests.args().at(-1)?.[2], { users: [] })
})

t.test('every later run finds a missed tombstone that the copy has passed', async (t) => {
  const sides = await startSides(t, { configs: compacted })
  await sides.source.send(['a=1', 'b=1'])
  await migrate(sides)
  await sides.source.send(['a='])
  await sides.source.send(['c=1'])
  await sides.from.clock.advance('3h')
  await sides.source.send(['d=1'])
  await sides.from.clock.advance('2m')
  // Move the target's end offset just past the source's tombstone, as if an earlier migration had been killed there.
  const skip = { expectedEnd: 2, endOffset: 3, logStartOffset: 0, records: [] }
  await new Importer(migratingCluster(sides)).import(await sides.target.open(), skip)
  t.match(await migrate(sides), /problem: partition orders-0: .*removed the tombstone/)
  const { output } = follow(t, sides)
  await until('a following copy finds it too', () => output().includes('removed the tombstone'))
})

t.test('a partition does not count as caught up while the source is silent', async (t) => {
  const sides = await startSides(t)
  const { migration } = follow(t, sides)
  await until('the copy has caught up', () => migration.progress().caughtUp === 1)
  sides.from.faults.delayRequests({ api: 'Fetch', ms: 600_000 })
  await until('the partition is stale', () => migration.progress().stale === 1)
  t.match(migration.progress(), { caughtUp: 0, failing: 0 })
})

t.test('a plan and a run name a missing Read with its side', async (t) => {
  const sides = await startSides(t, {
    source: denying(),
    target: denying({ user: 'ANONYMOUS', deny: ['Read'], group: 'billing' }),
  })
  await commit(sides.source, 'billing', 0)
  await sides.source.admin.createAcls([
    {
      resourceType: 'Topic',
      resourceName: topic,
      patternType: 'Literal',
      principal: 'User:ANONYMOUS',
      host: '*',
      operation: 'Read',
      permissionType: 'Deny',
    },
  ])
  const plan = textOf((await migrationOf(sides, { copiesAcls: false }).plan()).findings)
  t.match(plan, 'problem: topic orders: the user of the source needs Read on the topic')
  t.match(plan, 'problem: group billing: the user of the target needs Read on the group')
  t.match(
    await migrate(sides, { copiesAcls: false }),
    'problem: partition orders-0: the user of the source needs Read on the topic',
  )
})

t.test('a topic that only the target has gets a note', async (t) => {
  const sides = await startSides(t)
  await sides.target.admin.createTopics([{ name: 'future', partitions: 1 }])
  t.equal(await migrate(sides), 'note: topic future: only the target has it, and keeps it')
})

t.test('a limit without effect on a snapshot topic is copied', async (t) => {
  const sides = await startSides(t)
  const ledger = { type: 'topic', name: 'ledger' } as const
  await sides.source.admin.createTopics([{ name: ledger.name }])
  for (const value of ['1000000', '2000000']) {
    await sides.source.admin.alterConfigs(ledger, {
      'cleanup.policy': 'snapshot,delete',
      'retention.bytes': value,
    })
    await sides.source.admin.alterConfigs(ledger, { 'cleanup.policy': 'snapshot' })
    t.notMatch(await migrate(sides), 'problem')
    t.match(await sides.target.admin.describeConfigs(ledger, ['retention.bytes']), whole([{ value }]))
  }
})

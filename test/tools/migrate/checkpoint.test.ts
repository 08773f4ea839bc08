// @slow

import t, { type Test } from 'tap'
import { describeCopies } from '../../../src/tools/cli/copies.ts'
import { until } from '../../support/until.ts'
import { commit, follow, migrate } from './fixture.ts'
import { first, type Side, type SidesOptions, startSides, topic } from './records/fixture.ts'

t.setTimeout(300_000)

const result = { topic: 'results', partition: 0, value: 'done' }
const snapshotted = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '3600000' }

const offsetOf = async ({ admin }: Side) => (await admin.committedOffsets('billing'))[0]?.offset
const snapshotOf = async ({ client }: Side) => (await client.snapshots.restore(first))?.offset

/** A standby of two inputs, and of an empty topic for their results. */
async function standby(t: Test, options: SidesOptions = {}) {
  const sides = await startSides(t, options)
  await sides.source.admin.createTopics([{ name: 'results', partitions: 1 }])
  await sides.source.send(['a', 'b'])
  await migrate(sides, { isReadOnly: true, copiesAcls: false })
  return sides
}

t.test('a single run copies no deletion or snapshot before the results', async (t) => {
  const sides = await standby(t, { configs: snapshotted })
  const { source, target } = sides
  await source.client.producer().send(result)
  await source.client.snapshots.save({ ...first, offset: 2, content: 'state' })
  await source.admin.deleteRecords([{ ...first, before: 1 }])
  await source.admin.alterConfigs({ type: 'topic', name: 'results' }, { 'retention.ms': '-1' })
  sides.to.faults.failRequests({ api: 'IncrementalAlterConfigs', error: 'POLICY_VIOLATION', times: Infinity })
  t.match(await migrate(sides), 'earlier records of results-0')
  t.strictSame([await snapshotOf(target), await target.range()], [undefined, [0, 2]])
  sides.to.faults.clear()
  t.equal(await migrate(sides), '')
  t.strictSame([await snapshotOf(target), await target.range()], [2, [1, 2]])
})

t.test('a standby discards a snapshot while its offsets wait', async (t) => {
  const sides = await standby(t, { configs: snapshotted })
  const { source, target } = sides
  const { output } = follow(t, sides)
  await source.client.snapshots.save({ ...first, offset: 2, content: 'wrong' })
  await until('the snapshot is copied', () => output().includes('save the snapshot'))
  const options = { transactionalId: 'stuck', transactionTimeoutMs: 600_000 }
  const stuck = source.client.producer(options).transaction()
  await stuck.send(result)
  await source.admin.discardSnapshot({ ...first, offset: 2 })
  await until('the discard is copied', () => output().includes('discard the snapshot'))
  t.equal(await snapshotOf(target), undefined)
  await stuck.abort()
})

t.test('offsets wait for a topic that the source hides, but not for one that it has deleted', async (t) => {
  const everything = { user: 'ANONYMOUS', allow: ['All'] } as const
  const acls = [
    { ...everything, topic: '*' },
    { ...everything, group: '*' },
    { ...everything, cluster: true },
  ] as const
  const sides = await standby(t, { source: { security: { acls } } })
  const { source, target } = sides
  const { migration, output } = follow(t, sides, { copiesAcls: false })
  await until('all is copied', () => migration.progress().caughtUp === 2)
  const resource = { resourceType: 'Topic', resourceName: 'results', patternType: 'Literal' } as const
  const entry = { principal: 'User:ANONYMOUS', host: '*', operation: 'All', permissionType: 'Deny' } as const
  await source.admin.createAcls([{ ...resource, ...entry }])
  await commit(source, 'billing', 2)
  await until('the command has decided', () => /commit 1 offset|no longer lists results/.test(output()))
  t.equal(await offsetOf(target), undefined)
  await source.admin.deleteAcls([{ ...resource, ...entry }])
  await source.admin.deleteTopics(['results'])
  await source.client.producer().send({ topic, value: 'c' })
  await commit(source, 'billing', 3)
  await until('the offset is copied', async () => (await offsetOf(target)) === 3)
})

t.test('a copy ages while a member in the target keeps a group from getting its offsets', async (t) => {
  const sides = await standby(t)
  const { source, target, to } = sides
  await to.clock.advance('10m')
  await target.admin.createTopics([{ name: 'own', partitions: 1 }])
  await using member = target.client.consumer({ groupId: 'billing', topics: ['own'] })
  void member.run(() => {})
  await until('the member has joined', async () => (await target.admin.listGroups())[0]?.state === 'Stable')
  await commit(source, 'billing', 2)
  t.match(await migrate(sides), 'it has members in the target')
  t.ok(((await describeCopies(target.cluster))[0]?.ageMs ?? 0) >= 600_000)
})

t.test('a partition whose copy cannot begin counts in the progress', async (t) => {
  const sides = await standby(t)
  await sides.source.admin.createTopics([{ name: 'late', partitions: 1 }])
  await sides.target.admin.createTopics([{ name: 'late', partitions: 2 }])
  await sides.source.client.producer().send({ topic: 'late', value: 'a' })
  const { migration, output } = follow(t, sides)
  await until('the offsets wait', () => output().includes('late-0'))
  t.equal(migration.progress().partitions, 3)
})

// @slow
// @isolated lowers the feature level of new brokers

import t, { type Test } from 'tap'
import { Admin, Cluster, Snapshots } from '../../../client/internal.ts'
import {
  migrationOfVersion,
  migrationParameter,
  versionWithMigration,
} from '../../../src/protocol/migrations.ts'
import { describeCopies, requestPromotion } from '../../../src/tools/cli/copies.ts'
import { Importer } from '../../../src/tools/migrate/records/importer.ts'
import { NameSelection } from '../../../src/tools/migrate/selection.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { commit, follow, migrate, migratingCluster } from './fixture.ts'
import { first, type Side, type Sides, type SidesOptions, startSides, topic } from './records/fixture.ts'

t.setTimeout(300_000)

const refusal = { code: 'POLICY_VIOLATION' }
const ended = { name: 'MigrationRefused' }
const customers = { topic: 'customers', partition: 0 }

const promote = ({ target }: Sides, topics: string[] = [], isUndo = false) =>
  requestPromotion(target.cluster, { topics, isEverything: topics.length === 0, isUndo })
const statesOf = async ({ target }: Sides) =>
  (await describeCopies(target.cluster))
    .map(({ state, topics }) => `${state} ${topics.toSorted().join()}`)
    .join('; ')
const offsetOf = async ({ admin }: Side) => (await admin.committedOffsets('billing'))[0]?.offset
const customersAt = async ({ admin }: Side, at: 'beginning' | 'end') =>
  (await admin.listOffsets([{ ...customers, at }]))[0]?.offset
const addCustomer = ({ client }: Side) => client.producer().send({ ...customers, value: 'ann' })

async function twoTopics(t: Test, options: SidesOptions = {}) {
  const sides = await startSides(t, options)
  await sides.source.admin.createTopics([{ name: 'customers', partitions: 1 }])
  await sides.source.send(['a', 'b'])
  await addCustomer(sides.source)
  return sides
}

t.test('after a promotion and a restart, the broker refuses every write of a migration', async (t) => {
  const sides = await twoTopics(t, {
    configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
    target: {
      http: true,
      settings: { 'lograft.http.allow.anonymous': true },
      security: { superUsers: ['ANONYMOUS'], acls: [] },
    },
  })
  await migrate(sides, { isReadOnly: true })
  await promote(sides)
  await sides.target.admin.deleteTopics(['customers'])
  await sides.to.brokers[0]?.restart()
  const named = migratingCluster(sides)
  const unreported = new Cluster({ ...named.settings, softwareVersion: versionWithMigration('1', 'other') })
  t.teardown(() => unreported.close())
  const log = await sides.target.open()
  for (const cluster of [named, unreported]) {
    const admin = new Admin(cluster)
    const part = { expectedEnd: 2, endOffset: 2, logStartOffset: 0, records: [] }
    await t.rejects(new Importer(cluster).import(log, { ...part, endOffset: 3 }), refusal)
    await t.rejects(new Importer(cluster).import(log, { ...part, logStartOffset: 2 }), refusal)
    for (const name of ['customers', 'new'])
      await t.rejects(admin.createTopics([{ name, partitions: 1 }]), refusal)
    await t.rejects(admin.createPartitions(topic, 2), refusal)
    await t.rejects(admin.alterConfigs({ type: 'topic', name: topic }, { 'segment.ms': '5000' }), refusal)
    await t.rejects(
      admin.alterConfigs({ type: 'group', name: 'g' }, { 'share.auto.offset.reset': 'latest' }),
      refusal,
    )
    await t.rejects(commit({ cluster }, 'billing', 1), refusal)
    await t.rejects(admin.resetOffsets('workers', { to: 1, topics: [topic], type: 'share' }), refusal)
    await t.rejects(new Snapshots(cluster).save({ ...first, offset: 2, content: 'state' }), refusal)
    const resource = { resourceType: 'Topic', resourceName: topic, patternType: 'Literal' } as const
    const entry = { principal: 'User:ann', host: '*', operation: 'Read', permissionType: 'Allow' } as const
    await t.rejects(admin.createAcls([{ ...resource, ...entry }]), refusal)
    if (cluster === named) await t.rejects(admin.deleteAcls([{ ...resource, ...entry }]), refusal)
  }
  const register = async (query: string) => {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{"schema":"\\"int\\""}',
    }
    return (await fetch(`${sides.to.brokers[0]?.http}/subjects/a/versions${query}`, request)).status
  }
  t.equal(await register(`?${migrationParameter}=${migrationOfVersion(named.settings.softwareVersion)}`), 409)
  t.equal(await register(''), 200)
  await t.rejects(migrate(sides), ended)
  await t.rejects(migrate(sides, { topics: new NameSelection(['cust*']) }), ended)
  await promote(sides, [], true)
  t.notMatch(await migrate(sides), 'problem')
})

t.test('a standby rejects other writers, follows a rewind, and ages without its command', async (t) => {
  const sides = await twoTopics(t, { target: { http: true } })
  const { source, target } = sides
  await commit(source, 'billing', 2)
  await migrate(sides, { isReadOnly: true })
  await t.rejects(target.send(['own']), refusal)
  await t.rejects(commit(target, 'billing', 0), refusal)
  await t.rejects(target.admin.deleteRecords([{ ...first, before: 1 }]), refusal)
  await t.rejects(
    target.client.shareConsumer({ groupId: 'workers', discardFailed: true, topics: [topic] }).run(() => {}),
    refusal,
  )
  await commit(source, 'billing', 1)
  t.equal(await migrate(sides), '')
  t.equal(await offsetOf(target), 1)
  await sides.to.clock.advance('10m')
  const ageOf = async () => {
    const metrics = await (await fetch(`${sides.to.brokers[0]?.http}/metrics`)).text()
    return /^lograft_copy_age_seconds\{.*state="standby".*\} (.*)/m.exec(metrics)?.[1]
  }
  t.ok(Number(await ageOf()) >= 600)
  await promote(sides)
  t.equal(await ageOf(), undefined)
  await target.send(['own'])
})

t.test("only its migration discards a standby's snapshots, and only until the promotion", async (t) => {
  const configs = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '3600000' }
  const sides = await twoTopics(t, { configs })
  const { source, target } = sides
  for (const offset of [1, 2]) await source.client.snapshots.save({ ...first, offset, content: 'state' })
  await migrate(sides, { isReadOnly: true })
  await t.rejects(target.admin.discardSnapshot({ ...first, offset: 2 }), refusal)
  await source.admin.discardSnapshot({ ...first, offset: 2 })
  await migrate(sides)
  await promote(sides)
  await t.rejects(new Admin(migratingCluster(sides)).discardSnapshot({ ...first, offset: 1 }), refusal)
  t.match(await target.client.snapshots.list(topic), whole([{ offset: 1 }]))
})

t.test('a standby is incomplete until it has the snapshots', async (t) => {
  const sides = await twoTopics(t, { configs: { 'cleanup.policy': 'snapshot' } })
  await sides.source.client.snapshots.save({ ...first, name: 'totals', offset: 2, content: 'state' })
  await sides.from.clock.advance('2d')
  const fault = sides.to.faults.failRequests({ api: 'AlterSnapshots', error: 'INVALID_REQUEST' })
  follow(t, sides, { isReadOnly: true })
  const copy = async () => (await describeCopies(sides.target.cluster))[0]
  await until('a problem', async () => ((await copy())?.problems ?? 0) > 0)
  t.match(await copy(), { isComplete: false })
  fault.undo()
  await until('a complete copy', async () => (await copy())?.isComplete === true)
  t.match(await sides.target.client.snapshots.list(topic, { name: 'totals' }), whole([{ offset: 2 }]))
})

t.test('a standby follows names, replacements and retirements', async (t) => {
  const sides = await twoTopics(t, {
    configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
  })
  const { source, target } = sides
  const [slow, fast] = [
    { ...first, name: 'slow', offset: 1 },
    { ...first, name: 'fast', version: 2, offset: 2 },
  ]
  await source.client.snapshots.save({ ...slow, content: 'state' })
  await source.client.snapshots.save({ ...fast, content: 'state', keepHistory: true })
  t.equal(await migrate(sides, { isReadOnly: true }), '')
  t.match(await target.client.snapshots.list(topic, { name: 'slow' }), whole([slow]))
  await t.rejects(target.admin.retireSnapshots({ topic, name: 'slow', allowLoss: true }), refusal)
  await source.admin.retireSnapshots({ topic, name: 'slow', allowLoss: true })
  await source.client.snapshots.save({ ...fast, content: 'corrected', replace: true })
  t.equal(await migrate(sides), '')
  t.match(
    await target.client.snapshots.series(topic),
    whole([{ keepsHistory: true, snapshots: [{ ...fast, sizeBytes: 9 }] }]),
  )
})

t.test('a standby keeps a name that the source has lost', async (t) => {
  const sides = await twoTopics(t, {
    configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
  })
  const { source, target } = sides
  const save = (name: string, offset: number) =>
    source.client.snapshots.save({ ...first, name, offset, content: 'state', keepHistory: true })
  await save('stopped', 1)
  await save('running', 1)
  await migrate(sides, { isReadOnly: true })
  const companion = { topic: `__snapshots.${topic}`, partition: 0 }
  const [end] = await source.admin.listOffsets([{ ...companion, at: 'end' }])
  await source.admin.deleteRecords([{ ...companion, before: end!.offset }])
  await save('running', 2)
  await migrate(sides)
  t.match(await target.client.snapshots.list(topic, { name: 'stopped' }), whole([{ offset: 1 }]))
})

for (const name of ['default', 'named']) {
  t.test(`a single run keeps the records after a snapshot of ${name} that only the target has`, async (t) => {
    const sides = await twoTopics(t, {
      configs: { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
    })
    const { source, target } = sides
    const save = (offset: number) =>
      source.client.snapshots.save({ ...first, name, offset, content: 'state' })
    await save(1)
    await migrate(sides, { isReadOnly: true })
    await save(2)
    await source.admin.deleteRecords([{ topic: `__snapshots.${topic}`, partition: 0, before: 'end' }])
    await migrate(sides)
    t.strictSame(await target.range(), [1, 2])
    t.match(await target.client.snapshots.list(topic, { name }), whole([{ offset: 1 }]))
  })
}

t.test('teams move one after another', async (t) => {
  const sides = await twoTopics(t)
  await migrate(sides, { topics: new NameSelection([topic]) })
  await promote(sides)
  await sides.target.send(['live'])
  t.equal(await migrate(sides, { topics: new NameSelection([], [topic]), isReadOnly: true }), '')
  t.equal(await statesOf(sides), 'standby customers; promoted orders')
  await sides.target.send(['still live'])
})

t.test("a topic with the target's own records does not become read-only", async (t) => {
  const sides = await twoTopics(t)
  await sides.target.send(['own'])
  t.match(await migrate(sides, { isReadOnly: true }), /problem: partition orders-0/)
  t.equal(await statesOf(sides), 'standby customers')
})

t.test(
  'a final run limits a forgotten one, a producer ends it, and a rehearsal can be repeated',
  async (t) => {
    const sides = await twoTopics(t)
    const forgotten = follow(t, sides)
    await until('all is copied', () => forgotten.migration.progress().caughtUp === 2)
    t.equal(await migrate(sides), '')
    await sides.source.admin.deleteRecords([{ ...customers, before: 1 }])
    await until('the command has noticed', () => forgotten.output().includes('another run has agreed'))
    await sides.target.send(['live'])
    t.match(await forgotten.ended, ended)
    t.match(await follow(t, sides).ended, ended)
    t.equal(await customersAt(sides.target, 'beginning'), 0)
    await sides.target.admin.deleteTopics([topic])
    t.equal(await migrate(sides), '')
  },
)

t.test('one producer protects all topics, and the others still get records', async (t) => {
  const sides = await twoTopics(t)
  const { source, target } = sides
  const { migration, output } = follow(t, sides)
  await until('all is copied', () => migration.progress().caughtUp === 2)
  await target.send(['live'])
  await until('the command has noticed', () => output().includes('orders was written to'))
  const restarted = follow(t, sides)
  await source.admin.deleteRecords([{ ...customers, before: 1 }])
  await source.admin.createTopics([{ name: 'late', partitions: 1 }])
  await until('the second command has noticed', () => restarted.output().includes('orders was written to'))
  for (const end of [2, 3, 4]) {
    await addCustomer(source)
    await until('the record is copied', async () => (await customersAt(target, 'end')) === end)
  }
  t.equal(await customersAt(target, 'beginning'), 0)
  t.equal((await target.admin.listTopics()).length, 2)
})

t.test('offsets and deletions wait for the records after an open transaction in another topic', async (t) => {
  const sides = await twoTopics(t)
  const { source, target } = sides
  const { migration, output } = follow(t, sides)
  await until('all is copied', () => migration.progress().caughtUp === 2)
  const stuck = source.client.producer({ transactionalId: 'stuck' }).transaction()
  await stuck.send({ ...customers, value: 'open' })
  await addCustomer(source)
  await commit(source, 'billing', 2)
  await source.admin.deleteRecords([{ ...first, before: 2 }])
  await until('the offsets wait', () => output().includes('earlier records of customers-0'))
  t.ok(migration.progress().caughtUp < 2)
  t.strictSame([await offsetOf(target), await target.range()], [undefined, [0, 2]])
  await stuck.abort()
  await until('both follow', async () => (await offsetOf(target)) === 2 && (await target.range())[0] === 2)
})

t.test('a refused partition is retried', async (t) => {
  const sides = await twoTopics(t)
  sides.from.faults.failRequests({ api: 'Fetch', error: 'TOPIC_AUTHORIZATION_FAILED', times: Infinity })
  const { migration, output } = follow(t, sides)
  await until('the refusal is reported', () => output().includes('needs Read'))
  sides.from.faults.clear()
  await until('the copy continues', () => migration.progress().caughtUp === 2)
  t.strictSame(await sides.target.offsets(), [0, 1])
})

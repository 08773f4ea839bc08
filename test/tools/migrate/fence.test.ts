// @slow

import t, { type Test } from 'tap'
import { Admin, Snapshots } from '../../../client/internal.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { clusterImage } from '../../../src/machines/cluster/image.ts'
import { ExportCluster } from '../../../src/protocol/apis/export-cluster.ts'
import { ShareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { restoredCluster } from '../../../src/tools/backup/restore/restored-state.ts'
import { requestPromotion } from '../../../src/tools/cli/copies.ts'
import { Importer } from '../../../src/tools/migrate/records/importer.ts'
import { NameSelection } from '../../../src/tools/migrate/selection.ts'
import { until } from '../../support/until.ts'
import { commit, follow, migrate, migratingCluster } from './fixture.ts'
import { first, type Sides, type SidesOptions, startSides, topic } from './records/fixture.ts'

t.setTimeout(300_000)

const refusal = { code: 'POLICY_VIOLATION' }
const snapshotted = { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '3600000' }
const everything = { user: 'ANONYMOUS', allow: ['All'] } as const
const acls = [
  { ...everything, topic: '*' },
  { ...everything, group: '*' },
  { ...everything, cluster: true },
] as const
const noClusterAction = {
  resourceType: 'Cluster',
  resourceName: 'kafka-cluster',
  patternType: 'Literal',
  principal: 'User:ANONYMOUS',
  host: '*',
  operation: 'ClusterAction',
  permissionType: 'Deny',
} as const

const promote = ({ target }: Sides, isUndo = false) =>
  requestPromotion(target.cluster, { topics: [], isEverything: true, isUndo })

async function copied(t: Test, isReadOnly: boolean, options: SidesOptions = {}) {
  const sides = await startSides(t, options)
  await sides.source.send(['a', 'b'])
  t.notMatch(await migrate(sides, { isReadOnly }), 'problem')
  return sides
}

t.test("a migration's name opens no standby to a user who may not migrate", async (t) => {
  const sides = await copied(t, true, { configs: snapshotted, target: { security: { acls } } })
  await sides.target.admin.createAcls([noClusterAction])
  const cluster = migratingCluster(sides)
  await t.rejects(commit({ cluster }, 'billing', 2), refusal)
  await t.rejects(new Snapshots(cluster).save({ ...first, offset: 2, content: 'state' }), refusal)
  await t.rejects(new Admin(cluster).deleteRecords([{ ...first, before: 1 }]), refusal)
})

t.test('a standby rejects HTTP writes and share fetches, and a restore keeps its state', async (t) => {
  const { to, target } = await copied(t, true, { target: { http: true } })
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"value":"own"}' }
  const response = await fetch(`${to.brokers[0]?.http}/api/topics/${topic}/records`, request)
  t.match(await response.text(), 'read-only standby')
  t.ok(response.status >= 400 && response.status < 500)
  t.strictSame(await target.range(), [0, 2])

  const { topicId } = await target.open()
  const { responses } = await target.cluster.request('controller', ShareFetch, {
    groupId: 'workers',
    memberId: 'AAAAAAAAAAAAAAAAAAAAAg',
    shareSessionEpoch: 0,
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: 1000,
    maxRecords: 1,
    batchSize: 1,
    shareAcquireMode: 0,
    isRenewAck: false,
    topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
    forgottenTopicsData: [],
  })
  t.equal(responses[0]?.partitions[0]?.errorCode, errorCode('POLICY_VIOLATION'))

  const { image } = await target.cluster.request('controller', ExportCluster, { includeCredentials: false })
  const fresh = { clusterId: to.clusterId, nodeId: 1, skippedProducerIds: 0, untieredTopics: [] }
  t.equal(restoredCluster(clusterImage.decode(image), fresh).copies.states.get(topic), 'standby')
})

t.test('dead letters wait until their topic is promoted', async (t) => {
  const events: string[] = []
  const sides = await copied(t, true, {
    configs: { 'errors.deadletterqueue.group.enable': 'true' },
    target: {
      settings: { 'errors.deadletterqueue.topic.name.prefix': '' },
      onEvent: ({ event }) => void events.push(event),
    },
  })
  const { admin, client } = sides.target
  const hasLetter = async () => (await sides.target.range())[1] === 3
  await admin.createQueue('mails', { attempts: 1, deadLetterTopic: topic })
  await client.producer().send({ topic: 'mails', value: 'bad' })
  await using worker = client.shareConsumer({ groupId: 'mails', topics: ['mails'] })
  void worker.run(() => Promise.reject(new Error('bad')))
  await until('the job has failed', async () => events.includes('share.dead.letter.failed') || hasLetter())
  t.notOk(await hasLetter())
  await promote(sides)
  await until('the dead letter is written', hasLetter)
})

t.test("no client discards a standby's snapshot, and no migration a live one", async (t) => {
  const sides = await copied(t, true, { configs: snapshotted })
  for (const offset of [1, 2])
    await sides.source.client.snapshots.save({ ...first, offset, content: 'state' })
  await migrate(sides)
  await t.rejects(sides.target.admin.discardSnapshot({ ...first, offset: 2 }), refusal)
  await promote(sides)
  await t.rejects(new Admin(migratingCluster(sides)).discardSnapshot({ ...first, offset: 2 }), refusal)
})

t.test('an import that names no migration is refused', async (t) => {
  const { target } = await copied(t, false)
  const part = { expectedEnd: 0, endOffset: 0, logStartOffset: 0, records: [] }
  await t.rejects(new Importer(target.cluster).import(await target.open(), part), /must name its migration/)
})

t.test('an agreement outlasts a restart of --follow, in any spelling', async (t) => {
  const sides = await copied(t, false)
  const { source, target } = sides
  const startsAt = async (offset: number) => (await target.range())[0] === offset
  await source.admin.deleteRecords([{ ...first, before: 1 }])
  follow(t, sides)
  await until('the first --follow copies deletions', () => startsAt(1))
  t.equal(await migrate(sides), '')
  await source.admin.deleteRecords([{ ...first, before: 2 }])
  for (const topics of [new NameSelection(), new NameSelection(['ord*'])]) {
    const { output } = follow(t, sides, { topics })
    await until('the run has decided', async () => output().includes('another run has agreed') || startsAt(2))
    t.ok(await startsAt(1))
  }
  await promote(sides, true)
  await until('deletions are copied again', () => startsAt(2))
})

t.test('a restarted --follow brings back no topic that the live cluster has deleted', async (t) => {
  const sides = await copied(t, false)
  await sides.source.admin.createTopics([{ name: 'customers', partitions: 1 }])
  const forgotten = follow(t, sides)
  await until('all is copied', () => forgotten.migration.progress().caughtUp === 2)
  await migrate(sides)
  await sides.target.send(['live'])
  await forgotten.ended
  await sides.target.admin.deleteTopics([topic])
  const report = () => Promise.reject(new Error('the migration has continued'))
  t.match(await follow(t, sides, { report }).ended, { name: 'MigrationRefused' })
  await sides.target.admin.deleteTopics(['customers'])
  const { migration } = follow(t, sides)
  await until('a rehearsal is repeated in an empty target', () => migration.progress().caughtUp === 2)
})

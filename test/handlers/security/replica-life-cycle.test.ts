/** The operations on replicas and brokers, by users without Alter on the cluster, while a reassignment is in progress. */
import t from 'tap'
import { type Admin, Client } from '../../../client/client.ts'
import { onCluster, onTopic } from '../../../src/protocol/acl.ts'
import { passwordOf, SecuredBrokers } from '../../http/access/secured.ts'
import { whole } from '../../support/whole.ts'

const secured = await SecuredBrokers.start(t)
const { brokers } = secured
const admin = secured.client.admin()
const [moving, placed] = [
  { topic: 'moving', partition: 0 },
  { topic: 'placed', partition: 0 },
]
await admin.createTopics(['moving', 'placed'].map((name) => ({ name, replicationFactor: 1 })))
// Only broker 1 has the files for tokens.
for (const id of [2, 3, 4]) await brokers.start(id, { set: { 'sasl.enabled.mechanisms': 'PLAIN' } })
await admin.alterPartitionReassignments([{ ...placed, replicas: [1, 2] }])
await admin.awaitReassignments([placed])
// Broker 3 cannot catch up, so the reassignment lasts.
await brokers.stop(3)
await admin.alterPartitionReassignments([{ ...moving, replicas: [3] }])

function adminOf(username: string): Admin {
  const sasl = { mechanism: 'PLAIN', username, password: passwordOf(username) } as const
  const client = new Client({ bootstrap: brokers.running.get(1)?.bootstrap ?? '', sasl })
  t.teardown(() => client.close())
  return client.admin()
}

const changes: Record<string, (as: Admin) => Promise<unknown>> = {
  reassign: (as) => as.alterPartitionReassignments([{ ...placed, replicas: [2] }]),
  cancel: (as) => as.alterPartitionReassignments([{ ...moving, replicas: null }]),
  'elect the preferred leader': (as) => as.electLeaders([placed]),
  'elect an unclean leader': (as) => as.electLeaders([placed], 'unclean'),
  'transfer leadership': (as) => as.transferLeadership([{ ...placed, from: 1, to: 2, replicas: [1, 2] }]),
  'change the controllers': (as) =>
    as.alterPartitionReassignments([{ topic: '__cluster_metadata', partition: 0, replicas: [1, 2, 3] }]),
  'finalize a feature level': async (as) => {
    const features = await as.describeFeatures()
    await as.updateFeatures(Object.fromEntries(features.map(({ name, maxLevel }) => [name, maxLevel])))
  },
  unregister: (as) => as.unregisterBroker(3),
  decommission: (as) => as.decommission(2),
}

async function layout() {
  const topics = await admin.describeTopics(['moving', 'placed'])
  return {
    partitions: topics.flatMap(({ partitions }) =>
      partitions.map(({ leader, replicas }) => ({ leader, replicas })),
    ),
    reassignments: await admin.listPartitionReassignments(),
    voters: (await admin.describeQuorum()).voters.map(({ nodeId }) => nodeId),
  }
}

await secured.allow('carol', [
  onTopic('All', '*'),
  ...(['Describe', 'Create', 'ClusterAction', 'AlterConfigs'] as const).map((one) => onCluster(one)),
])
const [stranger, almostAdmin] = [adminOf('mallory'), adminOf('carol')]

t.test('every change needs Alter on the cluster', async (t) => {
  const before = await layout()
  t.match(before.reassignments, whole([moving]))
  for (const [title, change] of Object.entries(changes)) {
    await t.rejects(change(stranger), { code: /_AUTHORIZATION_FAILED$/ }, title)
    await t.rejects(change(almostAdmin), { code: 'CLUSTER_AUTHORIZATION_FAILED' }, title)
  }
  t.strictSame(await layout(), before)
  const changedBy = brokers.events.filter(({ event }) => event === 'audit.change').map((one) => one.principal)
  t.strictSame(new Set(changedBy), new Set(['User:admin']))
})

t.test('quorums and reassignments are described only with Describe on the cluster', async (t) => {
  const denied = { code: 'CLUSTER_AUTHORIZATION_FAILED' }
  await t.rejects(stranger.describeQuorum(), denied)
  await t.rejects(stranger.listPartitionReassignments(), denied)
  t.match(await almostAdmin.listPartitionReassignments(), whole([moving]))
})

t.test('Alter on the cluster is enough to cancel a reassignment and to remove its broker', async (t) => {
  await secured.allow('mallory', [onCluster('Alter')])
  await changes.cancel?.(stranger)
  await stranger.awaitReassignments([moving])
  await stranger.unregisterBroker(3)
  t.match(await layout(), whole({ partitions: [{ replicas: [1] }, {}], reassignments: { length: 0 } }))
})

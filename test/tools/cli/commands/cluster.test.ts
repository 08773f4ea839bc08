// @slow waits for real reassignments
/** `lograft cluster ...` against a cluster of four brokers. */

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { Client } from '../../../../client/client.ts'
import { newDirectory } from '../../../support/directory.ts'
import { startProcessCluster } from '../../../support/process-cluster.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { kafkajs } from '../../../wire/readers.ts'
import { commandsFor, lograft } from '../executable.ts'

const settings = { 'lograft.election.timeout.ms': '1000', 'lograft.heartbeat.ms': '100' }
const cluster = await startProcessCluster({ count: 3, settings }, t)
const fourth = cluster.add(4, {
  voters: cluster.votersOf([1, 2, 3]),
  peerPort: 0,
  settings: { 'broker.rack': 'west' },
})
await fourth.start()
const { bootstrap } = cluster
const client = new Client({ bootstrap })
t.teardown(() => client.close())
const admin = client.admin()

const { run, json } = commandsFor(bootstrap)

async function partitionsOf(topic: string) {
  const [described] = await admin.describeTopics([topic])
  return described?.partitions ?? []
}
const replicasOf = async (topic: string) => (await partitionsOf(topic)).map(({ replicas }) => replicas)
const allInSync = (topic: string) =>
  until(`all replicas of ${topic} in sync`, async () =>
    (await partitionsOf(topic)).every(({ inSync, replicas }) => inSync.length === replicas.length),
  )

/** Creates a topic with these replicas and a record in each partition. */
async function newTopic(name: string, replicas: readonly number[][]): Promise<void> {
  await admin.createTopics([{ name, partitions: replicas.length, replicationFactor: 1 }])
  await admin.alterPartitionReassignments(
    replicas.map((ids, partition) => ({ topic: name, partition, replicas: ids })),
  )
  const places = replicas.map((_, partition) => ({ topic: name, partition }))
  await admin.awaitReassignments(places, { timeoutMs: 20_000 })
  const producer = client.producer()
  await producer.sendAll(replicas.map((_, partition) => ({ topic: name, partition, value: `${partition}` })))
  await producer.close()
  await allInSync(name)
  await admin.electLeaders(places)
}

const valuesOf = async (topic: string) =>
  (await run('consume', topic, '--exit-at-end')).stdout.split('\n').slice(0, -1).sort()

t.test('status', async (t) => {
  await newTopic('seen', [[1, 2, 3], [2]])
  await until('a controller that all follow', async () => {
    const { voters, observers } = await admin.describeQuorum()
    return [...voters, ...observers].every(({ lag }) => lag === 0)
  })
  const [status] = await json('cluster', 'status')
  t.match(
    status,
    whole({
      clusterId: String,
      controllerId: Number,
      brokers: [
        { nodeId: 1, host: '127.0.0.1', port: Number, rack: null, preferred: 1, hosts: 1, behind: 0 },
        { nodeId: 2, preferred: 1, hosts: 2, behind: 0 },
        { nodeId: 3, preferred: 0, hosts: 1, behind: 0 },
        { nodeId: 4, rack: 'west', leads: 0, hosts: 0 },
      ],
      quorum: {
        leader: status?.controllerId,
        replicas: [
          { nodeId: 1, lag: 0 },
          { nodeId: 2, lag: 0 },
          { nodeId: 3, lag: 0 },
          { nodeId: 4, role: 'observer', lag: 0 },
        ],
      },
      topics: 1,
      partitions: 2,
      leaderless: [],
      underReplicated: [],
      reassignments: [],
    }),
  )
  const { stdout } = await run('cluster', 'status')
  t.match(
    stdout,
    /1 topic, 2 partitions: all have a leader, all replicas are in sync\n\nBROKER +ADDRESS +RACK +LEADS +PREFERRED/,
  )
  t.match(stdout, /controller quorum: epoch \d+, high watermark \d+\nNODE +ROLE +END +LAG\n/)
  t.match(stdout, /\n4 +observer +\d+ +0\n/)
})

t.test('reassign', async (t) => {
  await newTopic('moved', [[1], [1, 2], [3, 2]])
  const directory = newDirectory(t)
  t.same(await json('cluster', 'reassign', '--topic', 'moved', '--replicas', '4,2', '--wait'), [
    { topic: 'moved', partition: 0, from: [1], to: [4, 2], done: true },
    { topic: 'moved', partition: 1, from: [1, 2], to: [2, 4], done: true },
    { topic: 'moved', partition: 2, from: [3, 2], to: [4, 2], done: true },
  ])
  t.same(
    await replicasOf('moved'),
    [
      [4, 2],
      [2, 4],
      [4, 2],
    ],
    'in turn the first',
  )
  const one = await run(
    'cluster',
    'reassign',
    '--topic',
    'moved',
    '--partition',
    '1',
    '--replicas',
    '3',
    '--wait',
  )
  t.match(one.stdout, /TOPIC +PARTITION +FROM +TO\nmoved +1 +2,4 +3\nreassigned 1 partition\n/)

  const plan = join(directory, 'plan.json')
  const row = (partition: number, replicas: number[]) => ({ topic: 'moved', partition, replicas })
  await writeFile(plan, JSON.stringify({ version: 1, partitions: [row(0, [1, 3]), row(2, [2])] }))
  await run('cluster', 'reassign', '--file', plan, '--wait')
  t.same(await replicasOf('moved'), [[1, 3], [3], [2]])
  t.same(await valuesOf('moved'), ['0', '1', '2'], 'the records were moved')

  await fourth.stop()
  await run('cluster', 'reassign', '--topic', 'moved', '--partition', '2', '--replicas', '4')
  const moving = [
    { topic: 'moved', partition: 2, replicas: [4, 2], adding: [4], removing: [2], waitsFor: 'broker 4' },
  ]
  t.same(await json('cluster', 'reassign', '--list'), moving)
  t.match((await json('cluster', 'status'))[0], whole({ reassignments: moving }))
  t.match((await run('cluster', 'status')).stdout, /4 +down .*\n[\s\S]*reassignments in progress\n/)
  t.same(
    await json('cluster', 'reassign', '--cancel', '--topic', 'seen'),
    [],
    'reassignments of other topics are not cancelled',
  )
  t.equal(
    (await run('cluster', 'reassign', '--cancel', '--wait')).stdout,
    'cancelled the reassignment of 1 partition\n',
  )
  t.equal((await run('cluster', 'reassign', '--list')).stdout, 'no reassignments in progress\n')
  t.same((await replicasOf('moved'))[2], [2])
  await fourth.start()

  const refused = await lograft([
    'cluster',
    'reassign',
    '--topic',
    'moved',
    '--partition',
    '9',
    '--replicas',
    '1',
    '--bootstrap',
    bootstrap,
  ])
  t.same([refused.code, refused.stderr], [1, 'lograft: topic moved has no partition 9: it has 3\n'])
  const unknown = await lograft([
    'cluster',
    'reassign',
    '--topic',
    'moved',
    '--replicas',
    '1,77',
    '--bootstrap',
    bootstrap,
  ])
  t.equal(unknown.code, 1)
  t.match(
    unknown.stderr,
    /partition moved-0: .*77.*INVALID_REPLICA_ASSIGNMENT.*: name brokers of the cluster/,
  )
})

t.test("a plan for a rollback names the brokers' own directories, and no others are accepted", async (t) => {
  await newTopic('rolled-back', [[1]])
  const plan = join(t.testdir(), 'plan.json')
  const apply = async (logDir: string) => {
    const row = { topic: 'rolled-back', partition: 0, replicas: [2, 1], log_dirs: [logDir, 'any'] }
    await writeFile(plan, JSON.stringify({ version: 1, partitions: [row] }))
    return await lograft(['cluster', 'reassign', '--file', plan, '--wait', '--bootstrap', bootstrap])
  }
  t.match(await apply('/elsewhere'), { code: 1, stderr: /\/elsewhere for broker 2, which has/ })
  const [own] = await admin.describeLogDirs([2])
  t.equal((await apply(own?.path ?? '')).code, 0)
  t.same(await replicasOf('rolled-back'), [[2, 1]])
})

t.test('kafkajs can reassign partitions', async (t) => {
  await newTopic('foreign', [[1], [2, 1]])
  const foreign = kafkajs(cluster.node(3).bootstrap).admin()
  t.teardown(() => foreign.disconnect())
  await foreign.connect()
  const partitionAssignment = [
    { partition: 0, replicas: [3, 2] },
    { partition: 1, replicas: [3] },
  ]
  await foreign.alterPartitionReassignments({ topics: [{ topic: 'foreign', partitionAssignment }] })
  await until('nothing on its way', async () => {
    const { topics } = await foreign.listPartitionReassignments({})
    return topics.length === 0
  })
  t.same(await replicasOf('foreign'), [[3, 2], [3]])
  const wrong = [{ topic: 'foreign', partitionAssignment: [{ partition: 0, replicas: [77] }] }]
  await t.rejects(foreign.alterPartitionReassignments({ topics: wrong }), /assignment/i)
  t.same(await valuesOf('foreign'), ['0', '1'])
})

t.test('transfer-leadership', async (t) => {
  await newTopic('led', [[1, 2, 3], [1, 3], [1]])
  t.match(
    await json('cluster', 'transfer-leadership', 'led', '0', '--to', '3'),
    whole([{ topic: 'led', partition: 0, from: Number, to: 3 }]),
  )
  const [first] = await partitionsOf('led')
  t.match(first, whole({ leader: 3, replicas: [3, 1, 2] }), 'the new leader is also preferred')
  t.match(
    (await run('cluster', 'transfer-leadership', 'led', '0', '--to', '3')).stdout,
    /the broker was the leader already/,
  )
  const fails = async (...words: string[]) => {
    const { code, stderr } = await lograft([
      'cluster',
      'transfer-leadership',
      ...words,
      '--bootstrap',
      bootstrap,
    ])
    return [code, stderr]
  }
  t.same(await fails('led', '1', '--to', '2'), [
    1,
    'lograft: broker 2 cannot lead led-1, because it has no replica of it. Choose one of 1, 3, or first move the partition with lograft cluster reassign\n',
  ])
  t.same(await fails('led', '7', '--to', '2'), [1, 'lograft: topic led has no partition 7: it has 3\n'])

  const second = { topic: 'led', partition: 1 }
  await admin.alterPartitionReassignments([{ ...second, replicas: [3, 1] }])
  await admin.electLeaders([second])
  await until('the preferred leader leads', async () => (await partitionsOf('led'))[1]?.leader === 3)
  t.same(await admin.electLeaders([second]), [], 'no election was needed')
  t.same(await admin.electLeaders([second], 'unclean'), [])
  await t.rejects(admin.electLeaders([second, { topic: 'led', partition: 9 }]), {
    code: 'UNKNOWN_TOPIC_OR_PARTITION',
  })

  const before = (await admin.listTopics()).flatMap(({ partitions }) => partitions)
  const alone = before.filter(({ leader, inSync }) => leader === 1 && inSync.length === 1).length
  const [code, stderr] = await fails('--from', '1')
  t.equal(code, 1, 'partitions with a single replica keep their leader')
  t.match(stderr, /no other replica of led-2 is in sync\n[\s\S]*broker 1 still leads 1 partition/)
  const after = (await admin.listTopics()).flatMap(({ partitions }) => partitions)
  t.equal(after.filter(({ leader }) => leader === 1).length, alone, 'all other partitions have a new leader')
  t.same(await valuesOf('led'), ['0', '1', '2'])
})

t.test('decommission', async (t) => {
  await newTopic('kept', [
    [4, 1],
    [1, 4],
    [4, 2, 3],
    [2, 3],
  ])
  const fails = async (id: string) => {
    const { code, stderr } = await lograft(['cluster', 'decommission', id, '--bootstrap', bootstrap])
    return [code, stderr]
  }
  t.same(await fails('77'), [
    1,
    'lograft: broker 77: broker 77 is not registered (BROKER_ID_NOT_REGISTERED): lograft cluster status lists the ids\n',
  ])
  await fourth.kill()
  // A partition with two replicas has no majority without one of them; one with three replicas has.
  await t.rejects(client.admin({ timeoutMs: 8_000 }).decommission(4), {
    code: 'LEADER_NOT_AVAILABLE',
    message: /decommission of broker 4: the remaining partitions have no leader \(kept-0, kept-1\)/,
  })
  t.match((await replicasOf('kept'))[2]?.includes(4), false, 'partitions with a leader have moved')
  await fourth.start()
  t.match(
    await json('cluster', 'decommission', '4', '--concurrent-moves', '1'),
    whole([{ nodeId: 4, decommissioned: true }]),
  )
  t.match(await fails('4'), whole([1, /broker 4 was already removed from this cluster/]))
  await fourth.stop()
  const places = await replicasOf('kept')
  t.notOk(places.flat().includes(4))
  t.same(
    places.map(({ length }) => length),
    [2, 2, 3, 2],
  )
  await allInSync('kept')
  t.same(await valuesOf('kept'), ['0', '1', '2', '3'])
  const back = await fourth.start().then(
    () => 'it came back',
    (error: Error) => error.message,
  )
  t.match(back, /broker 4 was removed from this cluster/)

  // When the active controller is removed, only its successor can confirm that.
  const { leader: leaving } = await admin.describeQuorum()
  const staying = [1, 2, 3].filter((id) => id !== leaving)
  const [code, stderr] = await fails(`${leaving}`)
  t.equal(code, 1)
  t.match(
    stderr,
    /^lograft: broker \d cannot be decommissioned: (kept|led|seen)-\d has 3 replicas, but only 2 brokers are left: start another broker first/,
  )
  t.same(await replicasOf('kept'), places, 'nothing moved')
  for (const topic of ['kept', 'led', 'seen']) {
    await run('cluster', 'reassign', '--topic', topic, '--replicas', `${staying}`, '--wait')
  }
  const outcome = await run('cluster', 'decommission', `${leaving}`)
  t.match(
    outcome.stdout,
    /^moved \d+ replicas? off broker \d and removed it from the cluster; stop it if it still runs\n$/,
  )
  await until('a controller among those that stay', async () =>
    staying.includes((await admin.describeQuorum()).leader),
  )
  const [status] = await json('cluster', 'status')
  const rows = staying.map((nodeId) => ({ nodeId }))
  t.match(status, whole({ brokers: rows, quorum: { replicas: rows }, leaderless: [] }))
  t.equal(Array.isArray(status?.brokers) && status.brokers.length, 2)
  t.same(await valuesOf('kept'), ['0', '1', '2', '3'])
  t.same(await valuesOf('led'), ['0', '1', '2'])
})

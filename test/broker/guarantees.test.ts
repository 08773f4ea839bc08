// @slow starts a cluster for each cell of the table
/**
 * What a failure can lose: one test for each cell of the table in docs/concepts.md.
 *
 * Every test writes three records of different ages, fails the cluster at the moment when the last one is acknowledged,
 * and reads what is left. It asserts both that the older records survive and that the stated loss really happens.
 */
import t from 'tap'
import type { Machine } from '../support/machine.ts'
import { SimulatedCluster } from '../support/simulated-cluster.ts'
import { losePower } from './worst-power-loss.ts'

type Acks = 0 | 1 | 'all'
type Loss = keyof typeof survivors

// biome-ignore format: a table, whose columns are the `failures` below
const table: readonly [acks: Acks, syncs: 'on' | 'off', ...losses: Loss[]][] = [
  ['all', 'on',  'nothing',     'nothing',     'nothing',     'nothing',     'nothing'],
  [1,     'on',  'nothing',     'uncommitted', 'uncommitted', 'uncommitted', 'uncommitted'],
  [0,     'on',  'uncommitted', 'uncommitted', 'uncommitted', 'uncommitted', 'uncommitted'],
  ['all', 'off', 'nothing',     'unsynced',    'nothing',     'unsynced',    'nothing'],
  [1,     'off', 'nothing',     'unsynced',    'uncommitted', 'unsynced',    'uncommitted'],
  [0,     'off', 'uncommitted', 'unsynced',    'uncommitted', 'unsynced',    'uncommitted'],
]

interface Failure {
  readonly name: string
  readonly replicas: number
  /** What happens to the leader, and what to each follower. */
  readonly leader: (machine: Machine) => void
  readonly followers?: (machine: Machine) => void
}

const failures: readonly Failure[] = [
  { name: 'one replica: process crash', replicas: 1, leader: kill },
  { name: 'one replica: power loss', replicas: 1, leader: losePower },
  { name: 'three replicas: process crash', replicas: 3, leader: kill, followers: kill },
  { name: 'three replicas: power loss', replicas: 3, leader: losePower, followers: losePower },
  { name: 'three replicas: failover', replicas: 3, leader: losePower },
]

/** The records that each loss leaves. A record is named after the last stage that it is known to have reached. */
const survivors = {
  nothing: ['synced', 'committed', 'acknowledged'],
  uncommitted: ['synced', 'committed'],
  unsynced: ['synced'],
}

const topic = 'orders'
const flushMs = 1000
/** Less than an election timeout, so that a slow disk or network does not change the leader. */
const delayMs = 100

for (const [acks, syncs, ...losses] of table) {
  for (const [column, failure] of failures.entries()) {
    const loss = losses[column] as Loss
    t.test(`acks=${acks}, syncs ${syncs}, ${failure.name} can lose: ${loss}`, async (t) => {
      const left = await SimulatedCluster.run({ brokers: failure.replicas }, async (cluster) => {
        const { leader, followers } = await prepare(cluster, acks, syncs)
        for (const machine of cluster.machines) machine.syncMaxMs = delayMs
        for (const { host } of followers) cluster.net.clog(leader.host, host, delayMs)
        await send(cluster, acks, 'acknowledged', () => {
          failure.leader(leader)
          // What the leader has sent, and the network has delayed, dies with it.
          cluster.net.isolate(leader.host)
          for (const follower of followers) failure.followers?.(follower)
        })
        return await recover(cluster, leader)
      })
      t.strictSame(left, survivors[loss])
    })
  }
}

for (const [syncs, outcome] of [
  ['on', 'keeps'],
  ['off', 'loses'],
] as const) {
  t.test(`acks=all, syncs ${syncs}: a power loss of one machine ${outcome} a committed record`, async (t) => {
    const left = await SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
      const { leader, followers } = await prepare(cluster, 'all', syncs)
      const [current, lagging] = followers as [Machine, Machine]
      lagging.kill()
      await send(cluster, 'all', 'acknowledged', () => {
        losePower(current)
        leader.kill()
      })
      return await recover(cluster, leader)
    })
    t.strictSame(left, ['synced', 'committed', ...(outcome === 'keeps' ? ['acknowledged'] : [])])
  })
}

/** Starts the cluster, and writes one record that is synced, and then one that a consumer has read. */
async function prepare(cluster: SimulatedCluster, acks: Acks, syncs: 'on' | 'off') {
  await cluster.start()
  const configs = syncs === 'on' ? {} : { 'flush.messages': '1000', 'flush.ms': String(flushMs) }
  await cluster.createTopic(topic, cluster.ids.length, configs)
  await send(cluster, acks, 'synced')
  await cluster.pass(flushMs + delayMs)
  await send(cluster, acks, 'committed')
  await cluster.until(async () => (await read(cluster)).includes('committed'))
  const leader = cluster.machine((await cluster.leaderNamedBy(1, topic)) as number)
  return { leader, followers: cluster.machines.filter((machine) => machine !== leader) }
}

function kill(machine: Machine): void {
  machine.kill()
}

function send(cluster: SimulatedCluster, acks: Acks, name: string, onAcknowledged = () => {}): Promise<void> {
  return cluster.withClient(async (client) => {
    await client.producer({ acks }).send({ topic, value: name })
    onAcknowledged()
    // With acks=0 the record is still on its way, so the connection must stay open.
    await cluster.pass(delayMs)
  })
}

/** Restarts the brokers in the worst order: the former leader, which has the most records, misses the election. */
async function recover(cluster: SimulatedCluster, leader: Machine): Promise<string[]> {
  for (const machine of cluster.machines) machine.syncMaxMs = 1
  const followers = cluster.machines.filter((machine) => machine !== leader)
  await Promise.all(followers.filter(({ isUp }) => !isUp).map((follower) => follower.serve()))
  if (followers.length > 0) await read(cluster)
  cluster.net.healAll()
  await leader.serve()
  await cluster.untilInSync()
  return await read(cluster)
}

async function read(cluster: SimulatedCluster): Promise<string[]> {
  return (await cluster.consume(topic)).map((line) => line.replace(/^\d+ /, ''))
}

// @slow starts a cluster for each guarantee
/**
 * The guarantees of docs/concepts.md about syncs and waiting times. They are judged only by responses, by the clock,
 * and by the bytes that a power loss leaves on the disks. guarantees.test.ts has the table of losses.
 */
import t from 'tap'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { ImportRecords } from '../../src/protocol/apis/import-records.ts'
import { Metadata } from '../../src/protocol/apis/metadata.ts'
import { versionWithMigration } from '../../src/protocol/migrations.ts'
import { WireClient } from '../sim/wire-client.ts'
import { type Machine, port } from '../support/machine.ts'
import { SimulatedCluster } from '../support/simulated-cluster.ts'
import { whole } from '../support/whole.ts'
import { losePower } from './worst-power-loss.ts'

const topic = 'orders'
const value = 'the record in question'
/** The defaults, which the page states and which the simulated cluster would shorten. */
const settings = { 'lograft.election.timeout.ms': 1500, 'lograft.heartbeat.ms': 150 }
/** Enough for a new client to connect and send a record. */
const roundTripsMs = 100

interface Roles {
  readonly leader: Machine
  readonly follower: Machine
  readonly other: Machine
}

function withThreeReplicas(
  configs: Record<string, string>,
  scenario: (cluster: SimulatedCluster, roles: Roles) => Promise<void>,
): Promise<void> {
  return SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic(topic, 3, configs)
    await cluster.produce(topic, ['first'])
    await cluster.untilInSync()
    const leader = cluster.machine((await cluster.leaderNamedBy(1, topic)) as number)
    const [follower, other] = cluster.machines.filter((machine) => machine !== leader) as [Machine, Machine]
    await scenario(cluster, { leader, follower, other })
  })
}

/** Cuts the power of all machines, and counts the disks on which any file still has the record. */
function durableCopies(cluster: SimulatedCluster): number {
  for (const machine of cluster.machines) losePower(machine)
  return cluster.ids.filter((id) => [...cluster.files(id).values()].some((bytes) => bytes?.includes(value)))
    .length
}

async function durationOf({ clock }: SimulatedCluster, work: () => Promise<unknown>): Promise<number> {
  const beganMs = clock.monotonic()
  await work()
  return Math.round(clock.monotonic() - beganMs)
}

const sendTo = (cluster: SimulatedCluster, { nodeId }: Machine) =>
  cluster.withClient((client) => client.producer({ idempotent: false }).send({ topic, value }), [nodeId])

t.test('with min.insync.replicas=3, an acknowledged record is on three disks', (t) =>
  withThreeReplicas({ 'min.insync.replicas': '3' }, async (cluster, { leader, follower }) => {
    follower.syncMaxMs = 1000
    await sendTo(cluster, leader)
    t.equal(durableCopies(cluster), 3)
  }),
)

t.test('min.insync.replicas also holds for a record that waits while a disk is replaced', (t) =>
  withThreeReplicas({ 'min.insync.replicas': '3' }, async (cluster, { leader, follower }) => {
    await cluster.withClient(
      async (client) => {
        const producer = client.producer()
        await producer.send({ topic, value: 'second' })
        follower.losePower()
        const sent = producer.send({ topic, value })
        await cluster.pass(roundTripsMs)
        follower.wipeDisk()
        void follower.start()
        await sent
        t.equal(durableCopies(cluster), 3)
      },
      [leader.nodeId],
    )
  }),
)

t.test('an import that waits while a disk is replaced is not acknowledged on too few disks', (t) =>
  withThreeReplicas({ 'min.insync.replicas': '3' }, async (cluster, { leader, follower }) => {
    const { clock, net } = cluster
    const timeoutMs = 30_000
    const client = new WireClient({ net: net.at('client'), clock, host: leader.host, port, timeoutMs })
    const { topicId } = (await client.ask(Metadata, { topics: [{ name: topic }] }))!.topics[0]!
    await client.ask(ApiVersions, {
      clientSoftwareName: 'lograft',
      clientSoftwareVersion: versionWithMigration('1', 'a'),
    })
    follower.losePower()
    const partitions = [{ index: 0, expectedEnd: 1, endOffset: 2, logStartOffset: 0, records: [] }]
    const response = client.ask(ImportRecords, { timeoutMs, topics: [{ topicId, partitions }] })
    await cluster.pass(roundTripsMs)
    follower.wipeDisk()
    await follower.start()
    t.match((await response)?.topics[0]?.partitions, whole([{ errorMessage: /is stored on 2 replicas/ }]))
  }),
)

for (const [trigger, configs] of [
  ['flush.messages', { 'flush.messages': '4' }],
  ['flush.ms', { 'flush.messages': '1000', 'flush.ms': '900' }],
  ['a complete segment', { 'flush.messages': '1000', 'segment.bytes': '1024' }],
  ['nothing else', { 'flush.messages': '1000' }],
] as const) {
  t.test(`without syncs, ${trigger} makes a record durable`, (t) =>
    withThreeReplicas(configs, async (cluster) => {
      await cluster.produce(topic, [value, ...['a', 'b', 'c'].map((letter) => letter.repeat(200))])
      await cluster.pass(1000)
      t.equal(durableCopies(cluster), trigger === 'nothing else' ? 0 : 3)
    }),
  )
}

for (const [state, fail] of [
  ['stalled', (machine: Machine) => machine.pause()],
  ['dead', losePower],
] as const) {
  t.test(`a ${state} follower does not delay acks=all`, (t) =>
    withThreeReplicas({}, async (cluster, { leader, follower }) => {
      fail(follower)
      const tookMs = await durationOf(cluster, () => sendTo(cluster, leader))
      t.ok(tookMs < roundTripsMs, `${tookMs} ms`)
    }),
  )
}

for (const [failure, fail, electionMs] of [
  ['machine', losePower, 3000],
  ['process', (machine: Machine) => machine.kill(), 0],
] as const) {
  t.test(`an election begins within ${electionMs} ms after the leader's ${failure} has died`, (t) =>
    withThreeReplicas({}, async (cluster, { leader, follower, other }) => {
      const hasSuccessor = async (): Promise<boolean> =>
        [follower.nodeId, other.nodeId].includes((await cluster.leaderNamedBy(other.nodeId, topic)) ?? -1)
      fail(leader)
      const tookMs = await durationOf(cluster, () =>
        cluster.until(hasSuccessor).then(() => sendTo(cluster, other)),
      )
      t.ok(tookMs < electionMs + 1000, `a record is acknowledged after ${tookMs} ms`)
    }),
  )
}

t.test('a dead broker leaves the metadata within seven seconds and broker.session.timeout.ms', (t) =>
  withThreeReplicas({}, async (cluster, { leader, follower }) => {
    const { clock, net } = cluster
    const client = new WireClient({ net: net.at('client'), clock, host: leader.host, port, timeoutMs: 1000 })
    const isDropped = async (): Promise<boolean> =>
      (await client.ask(Metadata, { topics: [{ name: topic }] }))?.brokers.length === 2
    losePower(follower)
    const tookMs = await durationOf(cluster, () => cluster.until(isDropped))
    t.ok(tookMs >= 9000 && tookMs <= 7000 + 9000, `${tookMs} ms`)
  }),
)

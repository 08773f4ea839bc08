/** Starts the data of an older release on simulated machines, which crash again and again until the raise is over. */
import { readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Client } from '../../../client/client.ts'
import { readIdentity } from '../../../src/broker/storage/identity.ts'
import { baseLevel } from '../../../src/machines/cluster/features.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import type { Machine } from '../../support/machine.ts'
import { type Files, SimulatedCluster } from '../../support/simulated-cluster.ts'

/** The data directories of a cluster, from broker 1 on. */
export type OldCluster = readonly Files[]

/** The records, configs and offsets that the brokers serve, each by a description. */
type Content = Record<string, unknown>

export interface Outcome {
  readonly violations: string[]
  /** For each crash, whether the broker's directory had recorded the new level by then. */
  readonly crashes: ('before the fence' | 'after the fence')[]
}

const settings = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
  // Compaction would make the records depend on the time.
  'log.cleaner.backoff.ms': 3_600_000,
}
const crashesMax = 4
/** A start that raises changes its disk about this often, until its partitions are open. */
const changesMax = 40
/** Longer than the cluster waits for an offline broker. */
const absenceMs = 10_000
const alarms = /^(partition\.(offline|quarantined)|inventory\.|folder\.orphan)/

export function readCluster(directory: string): OldCluster {
  return readdirSync(directory)
    .sort()
    .map((node) => {
      const dataDir = join(directory, node)
      const entries = readdirSync(dataDir, { recursive: true, withFileTypes: true })
      return new Map(
        entries.map((entry) => {
          const path = join(entry.parentPath, entry.name)
          return [relative(dataDir, path), entry.isDirectory() ? null : readFileSync(path)]
        }),
      )
    })
}

/** What the cluster holds after a raise without any fault. */
export function contentAfterRaise(old: OldCluster): Promise<Content> {
  return withCluster(old, 0, async (cluster) => {
    await cluster.start()
    return await contentOfReplicas(cluster)
  })
}

export function simulateRaise(old: OldCluster, expected: Content, seed: number): Promise<Outcome> {
  return withCluster(old, seed, async (cluster) => {
    const random = new SeededRandom(seed).fork('crashes')
    const outcome: Outcome = { violations: [], crashes: [] }
    const late = old.length > 1 && random.chance(0.3) ? 1 + random.below(old.length) : 0
    await Promise.all(
      cluster.machines.map(async (machine) => {
        await cluster.pass(machine.nodeId === late ? absenceMs : random.below(300))
        await startDespiteCrashes(cluster, machine, random.fork(machine.host), outcome)
      }),
    )
    if (outcome.violations.length === 0) outcome.violations.push(...(await check(cluster, expected)))
    return outcome
  })
}

function withCluster<T>(old: OldCluster, seed: number, run: (cluster: SimulatedCluster) => Promise<T>) {
  return SimulatedCluster.run({ brokers: old.length, seed, settings }, async (cluster) => {
    for (const machine of cluster.machines) {
      await cluster.setFiles(machine.nodeId, old[machine.nodeId - 1]!)
      machine.syncDisk()
    }
    try {
      return await run(cluster)
    } finally {
      for (const machine of cluster.machines) machine.kill()
    }
  })
}

async function startDespiteCrashes(
  cluster: SimulatedCluster,
  machine: Machine,
  random: SeededRandom,
  { violations, crashes }: Outcome,
): Promise<void> {
  for (let left = 1 + random.below(crashesMax); ; left--) {
    let changes = left > 0 ? random.below(changesMax) : Infinity
    const isDue = new Promise<'crash'>((resolve) => {
      machine.onDisk = ({ kind }) => void (kind !== 'read' && changes-- === 0 && resolve('crash'))
    })
    const end = await Promise.race([machine.start(), isDue])
    machine.onDisk = null
    if (end instanceof Error) violations.push(`refused-start: n${machine.nodeId}: ${end.message}`)
    if (end !== 'crash') return
    if (random.chance(0.5)) machine.kill()
    else machine.losePower()
    crashes.push(levelIn(machine) < baseLevel ? 'before the fence' : 'after the fence')
    await cluster.pass(random.below(500))
  }
}

const levelIn = ({ mount, dataDir }: Machine): number => readIdentity(mount, dataDir)?.featureLevel ?? 0

async function check(cluster: SimulatedCluster, expected: Content): Promise<string[]> {
  const alarmsSoFar = () =>
    cluster.events
      .filter(({ level, event }) => level === 'error' || alarms.test(event))
      .map(({ node, event, message }) => `alarm: n${node}: ${event}: ${message}`)
  if (alarmsSoFar().length > 0) return alarmsSoFar()
  const violations = cluster.machines
    .filter((machine) => levelIn(machine) !== baseLevel)
    .map((machine) => `wrong-level: n${machine.nodeId} records ${levelIn(machine)}`)
  const content = await contentOfReplicas(cluster)
  for (const name of Object.keys({ ...expected, ...content }))
    if (!isDeepStrictEqual(content[name], expected[name])) violations.push(`changed-data: ${name}`)
  return [...violations, ...alarmsSoFar()]
}

/** Lets each broker lead in turn. Their replicas may differ, because each one compacts at its own time. */
async function contentOfReplicas(cluster: SimulatedCluster): Promise<Content> {
  const all: Content = {}
  for (const nodeId of cluster.ids) {
    await cluster.untilInSync()
    await cluster.withClient((client) => lead(client, nodeId))
    for (const [name, value] of Object.entries(await cluster.withClient(contentOf)))
      all[`${name} on n${nodeId}`] = value
  }
  return all
}

async function lead(client: Client, nodeId: number): Promise<void> {
  const admin = client.admin()
  const transfers = (await admin.listTopics({ internal: true })).flatMap(({ name, partitions }) =>
    partitions
      .filter(({ leader, replicas }) => leader !== nodeId && replicas.includes(nodeId))
      .map(({ index: partition, leader, replicas }) => ({
        topic: name,
        partition,
        replicas,
        from: leader,
        to: nodeId,
      })),
  )
  if (transfers.length > 0) await admin.transferLeadership(transfers)
}

async function contentOf(client: Client): Promise<Content> {
  const admin = client.admin()
  const content: Content = { features: await admin.describeFeatures() }
  for (const { name } of await admin.listTopics()) {
    const records: string[] = []
    const consumer = client.consumer({ topics: [name], from: 'beginning', stopAtEnd: true })
    for await (const { partition, offset, key, value } of consumer)
      records.push(`${partition}@${offset} ${key?.toString('hex')} ${value?.toString('hex')}`)
    content[`records of ${name}`] = records.sort()
    content[`configs of ${name}`] = await admin.describeConfigs({ type: 'topic', name })
  }
  for (const { groupId } of await admin.listGroups())
    content[`offsets of ${groupId}`] = await admin.committedOffsets(groupId)
  return content
}

/** What this build does with the cluster of a release below the base level, when it is stopped and when it runs. */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { baseLevel } from '../../src/machines/cluster/features.ts'
import { whole } from '../support/whole.ts'
import { levelOf } from '../testkit/embedded/stored-data.ts'
import { lograft } from '../tools/cli/executable.ts'
import { builds, executableOf, ReleaseCluster } from './release-cluster.ts'
import type { Release } from './releases.ts'

const values = Array.from({ length: 50 }, (_, n) => `${n}`)
const wayForward = /cannot join.*run `lograft cluster upgrade` once all brokers run 0\.11.*stop all brokers/s
const timeout = 240_000

async function filledCluster(t: Test, { commit }: Release): Promise<ReleaseCluster> {
  const cluster = await new ReleaseCluster(executableOf(commit)).launch(t)
  const admin = cluster.client.admin()
  await admin.createTopics([{ name: 'orders', replicationFactor: 3, configs: { 'segment.bytes': '1024' } }])
  for (const value of values) await send(cluster, value)
  await admin.resetOffsets('billing', { topics: ['orders'], to: 7 })
  await cluster.untilInSync()
  return cluster
}

async function send({ client }: ReleaseCluster, value: string): Promise<void> {
  await using producer = client.producer()
  await producer.send({ topic: 'orders', partition: 0, value })
}

async function checkReplicas(t: Test, cluster: ReleaseCluster, expected: readonly string[]): Promise<void> {
  t.match(await cluster.client.admin().committedOffsets('billing'), whole([{ offset: 7 }]))
  // A newcomer that was refused has no replica.
  for (const node of cluster.nodes.slice(0, 3)) {
    await cluster.untilInSync()
    const records = await cluster.readFrom(node, 'orders', 0)
    t.strictSame(
      records.map(({ value }) => value),
      expected,
      `the replica on broker ${node.id}`,
    )
  }
}

/** The hash of each file but the lock, which names the last process that held it. */
function filesIn(directory: string): Record<string, string> {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name !== 'lock')
    .map(({ parentPath, name }) => join(parentPath, name))
  return Object.fromEntries(
    files.map((path) => [path, createHash('sha256').update(readFileSync(path)).digest('hex')]),
  )
}

export function testRaise(t: Test, release: Release): void {
  const { commit, skip } = release
  t.test(
    `a stopped cluster of ${commit} is raised to level ${baseLevel}, whole`,
    { skip, timeout },
    async (t) => {
      const cluster = await filledCluster(t, release)
      const { nodes } = cluster
      await cluster.restartAll(builds.current)
      t.equal(await levelOf(cluster.client), baseLevel)
      await send(cluster, 'raised')
      await checkReplicas(t, cluster, [...values, 'raised'])
      t.strictSame(cluster.errors, [])

      await t.rejects(
        cluster.restart(nodes[2]!, executableOf(commit)),
        /identity\.json/,
        'there is no way back',
      )
      await cluster.restart(nodes[2]!, builds.previous)
      await send(cluster, 'rolled back')
      await checkReplicas(t, cluster, [...values, 'raised', 'rolled back'])
    },
  )
}

/** @param running the release that runs the cluster, if it is later than the one that has founded it */
export function testRefusal(t: Test, founder: Release, running = founder): void {
  const title = `a broker among those of ${running.commit} at level ${founder.level} exits, and changes nothing`
  t.test(title, { skip: founder.skip || running.skip, timeout }, async (t) => {
    const cluster = await filledCluster(t, founder)
    const build = executableOf(running.commit)
    if (running !== founder) await cluster.restartAll(build)
    const sent = [...values]
    const node = cluster.node(1)
    for (const ending of ['stop', 'kill'] as const) {
      await node[ending]()
      const before = filesIn(node.dataDir)
      node.configure({ executable: builds.current })
      sent.push(`after ${ending}`)
      await Promise.all([t.rejects(node.start(), wayForward), send(cluster, sent.at(-1)!)])
      const after = filesIn(node.dataDir)
      // Opening the metadata log lists its files in an inventory, which levels 1 and 2 neither have nor read.
      if (founder.level <= 2) delete after[join(node.dataDir, 'inventory')]
      // After a kill, any start recovers the metadata log.
      if (ending === 'stop') t.strictSame(after, before)
      await cluster.restart(node, build)
    }

    await checkReplicas(t, cluster, sent)
    t.notOk(node.counts.has('partition.quarantined'))

    const newcomer = cluster.add(4, { executable: builds.current, join: cluster.peerOf(1) })
    await t.rejects(newcomer.start(), wayForward, 'a new broker is told the same')
    if (running.level < baseLevel) return

    t.match(await lograft(['cluster', 'upgrade', '--bootstrap', cluster.bootstrap]), {
      code: 0,
      stdout: `finalized feature level ${baseLevel} (was ${founder.level})`,
    })
    await cluster.restart(node, builds.current)
    await checkReplicas(t, cluster, sent)
  })
}

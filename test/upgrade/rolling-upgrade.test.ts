// @needs kafka previous
// @release
import { randomBytes } from 'node:crypto'
import { readdirSync, rmSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { type Client, KafkaError, TransactionAborted } from '../../client/client.ts'
import { newestLevel } from '../../src/machines/cluster/features.ts'
import { untilEvicted } from '../remote/until-evicted.ts'
import { newDirectory } from '../support/directory.ts'
import { kafkaJars } from '../support/java.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { lograft } from '../tools/cli/executable.ts'
import { builds, ReleaseCluster } from './release-cluster.ts'
import { previousRelease } from './releases.ts'

const { commit, level, skip } = previousRelease
const partitions = [0, 1, 2]

t.setTimeout(1_800_000)

class Rollback extends Error {}

/** Transaction n writes n to every partition of `ledger`, and under one of ten keys to `table`. Every third aborts. */
class Load {
  readonly committed: number[] = []
  /** Transactions whose commit failed with an unknown outcome. */
  readonly unknown = new Set<number>()
  readonly #done: Promise<void>
  #isStopped = false

  constructor(client: Client) {
    this.#done = this.#run(client)
  }

  /** Resolves after ten more commits. */
  async progress(): Promise<void> {
    const goal = this.committed.length + 10
    await Promise.race([
      until('transactions commit', () => this.committed.length >= goal, 60_000),
      this.#done,
    ])
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#done
  }

  async #run(client: Client): Promise<void> {
    await using producer = client.producer({ transactionalId: 'load' })
    for (let n = 0; !this.#isStopped; n++) {
      try {
        await producer.transaction(async (transaction) => {
          const records = partitions.map((partition) => ({ topic: 'ledger', partition, value: `${n}` }))
          const sent = [...records, { topic: 'table', key: `${n % 10}`, value: `${n}` }]
          await Promise.all(sent.map((record) => transaction.send(record)))
          if (n % 3 === 2) throw new Rollback()
        })
        this.committed.push(n)
      } catch (error) {
        if (error instanceof Rollback || error instanceof TransactionAborted) continue
        if (!(error instanceof KafkaError)) throw error
        this.unknown.add(n)
      }
    }
  }
}

async function createLoadTopics(client: Client): Promise<void> {
  const compacted = {
    'cleanup.policy': 'compact',
    'min.cleanable.dirty.ratio': '0.01',
    'delete.retention.ms': '600000',
  }
  await client.admin().createTopics([
    { name: 'ledger', partitions: 3, replicationFactor: 3, configs: { 'segment.bytes': '8192' } },
    {
      name: 'table',
      partitions: 1,
      replicationFactor: 3,
      configs: { 'segment.bytes': '4096', ...compacted },
    },
  ])
}

/** Every replica has exactly the committed transactions. */
async function checkLoad(t: Test, cluster: ReleaseCluster, load: Load): Promise<void> {
  const { nodes } = cluster
  await cluster.untilInSync()
  const ledger = (await cluster.readFrom(nodes[0]!, 'ledger', 0)).map(({ value }) => Number(value))
  t.strictSame(
    ledger.filter((n) => !load.unknown.has(n)),
    load.committed,
  )
  const table = new Map(ledger.map((n) => [`${n % 10}`, `${n}`]))
  for (const node of nodes) {
    for (const partition of partitions) {
      const records = await cluster.readFrom(node, 'ledger', partition)
      t.strictSame(
        records.map(({ value }) => Number(value)),
        ledger,
        `ledger-${partition} on broker ${node.id}`,
      )
    }
    const rows = await cluster.readFrom(node, 'table', 0)
    t.strictSame(
      rows.filter(({ value }) => !ledger.includes(Number(value))),
      [],
      'no aborted row is visible',
    )
    t.same(Object.fromEntries(rows.map(({ key, value }) => [key, value])), Object.fromEntries(table))
  }
}

const upgrade = ({ bootstrap }: ReleaseCluster, ...flags: string[]) =>
  lograft(['cluster', 'upgrade', '--bootstrap', bootstrap, ...flags])

const storeSettings = (t: Test) => ({
  'remote.log.storage.system.enable': 'true',
  'lograft.remote.url': pathToFileURL(newDirectory(t)).href,
  'remote.log.manager.task.interval.ms': '200',
  'log.retention.check.interval.ms': '200',
})
const tieredConfigs = { 'remote.storage.enable': 'true', 'local.retention.ms': '1000' }

t.test(
  `${commit} is upgraded, rolled back, upgraded and finalized under transactional load`,
  { skip },
  async (t) => {
    const cluster = await new ReleaseCluster(builds.previous, {
      'transaction.state.log.num.partitions': '3',
      'log.cleaner.backoff.ms': '200',
      ...storeSettings(t),
    }).launch(t)
    const { nodes, client } = cluster
    await createLoadTopics(client)
    await client
      .admin()
      .createTopics([{ name: 'stock', replicationFactor: 3, configs: { 'cleanup.policy': 'snapshot' } }])
    for (const name of ['ledger', 'stock'])
      await client.admin().alterConfigs({ type: 'topic', name }, tieredConfigs)
    const stock = { topic: 'stock', partition: 0 }
    const saveSnapshot = async () => {
      await using producer = client.producer()
      const offset = (await producer.send({ ...stock, value: 'event' })).offset + 1
      await client.snapshots.save({ ...stock, offset, content: `state at ${offset}` })
      t.equal(await text((await client.snapshots.restore(stock))!.content), `state at ${offset}`)
    }
    const load = new Load(client)
    await load.progress()
    for (const build of [builds.current, builds.previous, builds.current]) {
      for (const node of nodes) {
        await cluster.restart(node, build)
        await load.progress()
        await saveSnapshot()
        if (node.id !== 1) continue
        // The outcome depends on the release of the controller.
        const { code, stdout, stderr } = await upgrade(cluster)
        t.equal(code, 1)
        t.match(
          stdout + stderr,
          /upgrade it first|level \d+, the newest that its controller supports.*upgrade the remaining brokers/s,
          'mixed builds',
        )
      }
    }
    t.match(await upgrade(cluster, '--dry-run'), { code: 0, stdout: `stays at level ${level}` })
    t.match(await upgrade(cluster), {
      code: 0,
      stdout: `finalized feature level ${newestLevel} (was ${level})`,
    })
    await load.progress()

    const last = nodes[2]!
    await t.rejects(cluster.restart(last, builds.previous), /written by a newer release/)
    await cluster.restart(last, builds.current)
    await load.progress()
    await load.stop()

    await untilEvicted(cluster.bootstrap, 'ledger', 2 * load.committed.at(-1)!)
    await checkLoad(t, cluster, load)
    t.strictSame(
      cluster.errors.filter((error) => !/written by a newer release/.test(error)),
      [],
    )
  },
)

t.test(`a throttled move of ${commit} completes after the upgrade`, { skip }, async (t) => {
  const cluster = await new ReleaseCluster(builds.previous).launch(t)
  const { nodes, client } = cluster
  const admin = client.admin()
  await createLoadTopics(client)
  await admin.createTopics([{ name: 'bulk', partitions: 1, replicationFactor: 1 }])
  const bulk = { topic: 'bulk', partition: 0 }
  const values = Array.from({ length: 200 }, () => randomBytes(50_000).toString('hex'))
  await using producer = client.producer()
  for (const value of values) await producer.send({ ...bulk, value })
  const throttle = (rate: string | null) =>
    admin.alterConfigs({ type: 'broker', name: '' }, { 'leader.replication.throttled.rate': rate })
  await admin.alterConfigs({ type: 'topic', name: 'bulk' }, { 'leader.replication.throttled.replicas': '*' })
  await throttle('10000')
  const source = (await admin.describeTopics(['bulk']))[0]?.partitions[0]?.leader
  const targets = nodes.filter(({ id }) => id !== source)
  await admin.alterPartitionReassignments([{ ...bulk, replicas: targets.map(({ id }) => id) }])

  const load = new Load(client)
  for (const node of nodes) {
    await load.progress()
    t.match(await admin.listPartitionReassignments(), whole([bulk]), 'the move is in progress')
    await cluster.restart(node, builds.current)
    values.push(`after broker ${node.id}`)
    await producer.send({ ...bulk, value: values.at(-1)! })
  }
  await throttle(null)
  await admin.awaitReassignments([bulk], { timeoutMs: 120_000 })
  await load.progress()
  await load.stop()
  t.strictSame(
    (await admin.describeTopics(['bulk']))[0]?.partitions[0]?.replicas,
    targets.map(({ id }) => id),
  )
  for (const node of targets) {
    const found = (await cluster.readFrom(node, 'bulk', 0)).map(({ value }) => value)
    t.ok(
      found.length === values.length && found.every((value, at) => value === values[at]),
      `bulk on broker ${node.id}`,
    )
  }
  await checkLoad(t, cluster, load)
  t.strictSame(cluster.errors, [])
})

t.test('a throttled repair that is in progress at the upgrade completes after it', { skip }, async (t) => {
  const cluster = await new ReleaseCluster(builds.previous).launch(t)
  const { nodes, client } = cluster
  const admin = client.admin()
  const configs = { 'leader.replication.throttled.replicas': '*' }
  const [topic] = await admin.createTopics([{ name: 'bulk', partitions: 1, replicationFactor: 3, configs }])
  const values = Array.from({ length: 100 }, () => randomBytes(50_000).toString('hex'))
  await using producer = client.producer()
  for (const value of values) await producer.send({ topic: 'bulk', value })
  const throttle = (rate: string | null) =>
    admin.alterConfigs({ type: 'broker', name: '' }, { 'leader.replication.throttled.rate': rate })
  await throttle('10000')
  const damaged = nodes[2]!
  const copies = () =>
    readdirSync(`${damaged.dataDir}/partitions`).filter((name) => name.startsWith(topic!.topicId))
  await damaged.stop()
  rmSync(`${damaged.dataDir}/partitions/${copies()[0]}`, { recursive: true })
  await damaged.start()
  await until('the previous release copies the log', () => copies().length === 1)

  for (const node of nodes) await cluster.restart(node, builds.current)
  t.notOk(damaged.counts.has('partition.repaired'), 'the repair is in progress')
  await throttle(null)
  await until('the repair is complete', () => damaged.counts.has('partition.repaired'), 120_000)
  await until(
    'the replica is in sync',
    async () => (await admin.describeTopics(['bulk']))[0]?.partitions[0]?.inSync.length === 3,
  )
  const found = (await cluster.readFrom(damaged, 'bulk', 0)).map(({ value }) => value)
  t.ok(found.join() === values.join(), 'it has every record')
})

t.test('kafka-features describes and finalizes the level', { skip: skip || kafkaJars.skip }, async (t) => {
  const cluster = await new ReleaseCluster(builds.previous).launch(t)
  for (const node of cluster.nodes) await cluster.restart(node, builds.current)
  const features = (...args: string[]) =>
    kafkaJars.run('org.apache.kafka.tools.FeatureCommand', ['--bootstrap-server', cluster.bootstrap, ...args])
  const described = async () => `${(await features('describe')).stdout}`
  const finalized = (level: number) =>
    new RegExp(
      `lograft\\.version\\s.*SupportedMaxVersion: ${newestLevel}\\s+FinalizedVersionLevel: ${level}\\s`,
    )
  t.match(await described(), finalized(level))
  t.match(await features('upgrade', '--feature', `lograft.version=${newestLevel}`), { code: 0 })
  t.match(await described(), finalized(newestLevel))
  t.match(await features('downgrade', '--feature', 'lograft.version=10'), { code: 1 })
})

// @integration needs builds of the earlier releases
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { Client, KafkaError, TransactionAborted } from '../../client/client.ts'
import { cluster as controller } from '../../src/machines/cluster/cluster.ts'
import { lograft } from '../cli/executable.ts'
import { BrokerNode } from '../nemesis/node.ts'
import { freePort } from '../ports.ts'
import { until } from '../until.ts'
import { kafkaJars, newFolder } from '../wire/java.ts'
import { builds, missingReleases, ReleaseCluster, releaseFolder } from './release-cluster.ts'

const skip = missingReleases
const partitions = [0, 1, 2]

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

const upgrade = ({ bootstrap }: ReleaseCluster, ...flags: string[]) =>
  lograft(['cluster', 'upgrade', '--bootstrap', bootstrap, ...flags])

t.test(
  '68264e8 is upgraded, rolled back, upgraded and finalized under transactional load',
  { skip },
  async (t) => {
    const cluster = await ReleaseCluster.start(t, builds.level2, {
      'transaction.state.log.num.partitions': '3',
      'log.cleaner.backoff.ms': '200',
    })
    const { nodes, client } = cluster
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
    await client
      .admin()
      .createTopics([{ name: 'stock', replicationFactor: 3, configs: { 'cleanup.policy': 'snapshot' } }])
    const stock = { topic: 'stock', partition: 0 }
    const saveSnapshot = async () => {
      await using producer = client.producer()
      const offset = (await producer.send({ ...stock, value: 'event' })).offset + 1
      await client.snapshots.save({ ...stock, offset, content: `state at ${offset}` })
      t.equal(await text((await client.snapshots.restore(stock))!.content), `state at ${offset}`)
    }
    const load = new Load(client)
    await load.progress()
    for (const build of [builds.current, builds.level2, builds.current]) {
      for (const node of nodes) {
        await cluster.restart(node, build)
        await load.progress()
        await saveSnapshot()
        if (node.id !== 1) continue
        t.match(await upgrade(cluster), { code: 1, stderr: /upgrade (it|all brokers) first/ }, 'mixed builds')
      }
    }
    t.match(await upgrade(cluster, '--dry-run'), { code: 0, stdout: /stays at level 2/ })
    t.match(await upgrade(cluster), { code: 0, stdout: /finalized feature level 3 \(was 2\)/ })
    await load.progress()

    const last = nodes[2]!
    await t.rejects(cluster.restart(last, builds.level2), /identity\.json is of version 2/)
    await cluster.restart(last, builds.current)
    await load.progress()
    await load.stop()

    const ledger = (await cluster.readFrom(last, 'ledger', 0)).map(({ value }) => Number(value))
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
    t.strictSame(
      cluster.errors.filter((error) => !/identity\.json is of version 2/.test(error)),
      [],
    )
  },
)

t.test(
  'a cluster of 718c09a refuses transactions until it is finalized, and can be rolled back',
  { skip },
  async (t) => {
    const cluster = await ReleaseCluster.start(t, builds.level1, {})
    const { nodes, client } = cluster
    await client.admin().createTopics([{ name: 'ledger', partitions: 1, replicationFactor: 3 }])
    const transact = async () => {
      await using producer = client.producer({ transactionalId: 'id' })
      await producer.transaction(
        (transaction) => void transaction.send({ topic: 'ledger', value: 'transactional' }),
      )
    }
    const sent: string[] = []
    for (const build of [builds.current, builds.level1, builds.current]) {
      for (const node of nodes) {
        await cluster.restart(node, build)
        sent.push(`${sent.length}`)
        await using producer = client.producer()
        await producer.send({ topic: 'ledger', value: sent.at(-1)! })
        const isUpgraded = nodes.every(({ executable }) => executable === builds.current)
        // A broker of 718c09a refuses with a message of its own.
        await t.rejects(
          transact(),
          isUpgraded
            ? /requires feature level 2.*lograft cluster upgrade/
            : /feature level 2|transactions yet/,
        )
      }
    }
    t.match(await upgrade(cluster), { code: 0, stdout: /finalized feature level 3 \(was 1\)/ })
    await transact()
    for (const node of nodes) {
      const records = await cluster.readFrom(node, 'ledger', 0)
      t.strictSame(
        records.map(({ value }) => value),
        [...sent, 'transactional'],
      )
    }
    t.strictSame(cluster.errors, [])
  },
)

t.test('kafka-features describes and finalizes the level', { skip: skip || kafkaJars.skip }, async (t) => {
  const cluster = await ReleaseCluster.start(t, builds.level2, {})
  for (const node of cluster.nodes) await cluster.restart(node, builds.current)
  const features = (...args: string[]) =>
    kafkaJars.run('org.apache.kafka.tools.FeatureCommand', ['--bootstrap-server', cluster.bootstrap, ...args])
  const described = async () => `${(await features('describe')).stdout}`
  t.match(await described(), /lograft\.version\s.*SupportedMaxVersion: 3\s+FinalizedVersionLevel: 2/)
  t.match(await features('upgrade', '--feature', 'lograft.version=3'), { code: 0 })
  t.match(await described(), /lograft\.version\s.*FinalizedVersionLevel: 3/)
  t.match(await features('downgrade', '--feature', 'lograft.version=2'), { code: 1 })
})

for (const commit of ['718c09a', '68264e8']) {
  t.test(
    `${commit} reads the controller's image and changes before a level is finalized`,
    { skip },
    async (t) => {
      const old = await import(
        pathToFileURL(join(releaseFolder(commit), 'build/src/machines/cluster/cluster.js')).href
      )
      const state = controller.empty()
      const address = { host: 'host', port: 1, rack: null, peerHost: null, peerPort: 0 }
      const broker = { id: 1, diskId: '00000000-0000-4000-8000-000000000001', ...address }
      const change = { type: 'brokerRegistered', ...broker, maxLevel: 3 } as const
      controller.apply(state, change)
      const { key, value } = controller.changes.encode(change)
      t.same(old.cluster.changes.decode(key, value), { type: 'brokerRegistered', ...broker })
      t.same(old.cluster.image.decode(controller.image.encode(state)).brokers.get(1), broker)
    },
  )
}

t.test(
  'a broker of 718c09a that has only stored records under 68264e8 is at level 2',
  { skip },
  async (t) => {
    const address = { host: '127.0.0.1', port: await freePort(), peerPort: 0 }
    const dataDir = join(newFolder(t), 'data')
    const node = new BrokerNode({ id: 1, dataDir, ...address, voters: null, settings: {}, prefix: [] })
    t.teardown(() => node.kill())
    for (const build of [builds.level1, builds.level2]) {
      node.executable = build
      await node.start()
      const client = new Client({ bootstrap: node.bootstrap })
      // A producer id would be allocated in the cluster's log.
      await client.producer({ idempotent: false }).send({ topic: 'events', value: 'x' })
      await client.close()
      await node.stop()
    }
    node.executable = builds.current
    await node.start()
    await using client = new Client({ bootstrap: node.bootstrap })
    t.match(
      (await client.admin().describeFeatures()).find(({ name }) => name === 'lograft.version'),
      { level: 2 },
    )
  },
)

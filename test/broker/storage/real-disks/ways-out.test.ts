// @needs debian root
// @slow mounts file systems, and takes several minutes
// @release
/** Runs each remedy in the table under "A full disk" in docs/operations.md, on real file systems. */
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { root } from '../../../runner/tiers.ts'
import { Scene, type Setup, type Stored } from './scene.ts'
import { unavailable } from './small-disk.ts'

t.setTimeout(1_200_000)

interface Row {
  readonly create: (scene: Scene) => Promise<unknown>
  /** Frees the space, and resolves with the records that must still be there. */
  readonly wayOut: (scene: Scene, t: Test) => Promise<readonly Stored[]>
}

const topic = 'large'

const withConfigs = (configs: Record<string, string>) => (scene: Scene) =>
  scene.createTopic(topic, scene.setup.partitions, configs)

/** Returns for each partition the offset below which 95 percent of its records lie. */
const cutsOf = (scene: Scene): number[] => scene.ends(topic).map((end) => Math.floor(0.95 * end))

const above = (scene: Scene, cuts: readonly number[]): Stored[] =>
  scene.acknowledged(topic).filter(({ partition, offset }) => offset >= (cuts[partition] ?? 0))

async function expireAll(scene: Scene): Promise<Stored[]> {
  await scene.alter(topic, { 'retention.ms': '1000' })
  return []
}

const rows = {
  '`cleanup.policy=delete`': {
    create: withConfigs({}),
    async wayOut(scene) {
      if (scene.setup.filler === 'another program') return await expireAll(scene)
      const cuts = cutsOf(scene)
      await scene.client
        .admin()
        .deleteRecords(cuts.map((before, partition) => ({ topic, partition, before })))
      return above(scene, cuts)
    },
  },
  '`cleanup.policy=compact`': {
    create: withConfigs({ 'cleanup.policy': 'compact' }),
    async wayOut(scene) {
      await scene.untilRecovered()
      // Skip partitions that have records after the last acknowledged one. Those records come from sends that timed
      // out. They may have overwritten a key, so that compaction has removed the key's acknowledged value.
      const isInDoubt = await scene.client
        .admin()
        .listOffsets(scene.ends(topic).map((_, partition) => ({ topic, partition, at: 'end' as const })))
      const ends = scene.ends(topic)
      const certain = scene
        .acknowledged(topic)
        .filter(({ partition }) => isInDoubt[partition]?.offset === ends[partition])
        .toSorted((one, other) => one.offset - other.offset)
      return [...new Map(certain.map((one) => [`${one.partition} ${one.key}`, one])).values()]
    },
  },
  '`cleanup.policy=compact,delete`': {
    // The compaction lag keeps compaction from freeing the space before retention does.
    create: withConfigs({ 'cleanup.policy': 'compact,delete', 'min.compaction.lag.ms': '3600000' }),
    wayOut: expireAll,
  },
  '`cleanup.policy=snapshot`': {
    create: withConfigs({ 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' }),
    async wayOut(scene, t) {
      const cuts = cutsOf(scene)
      const content = 'state'.repeat(Math.ceil(100_000 / cuts.length))
      await Promise.all(
        cuts.map((offset, partition) => scene.client.snapshots.save({ topic, partition, offset, content })),
      )
      t.equal((await scene.client.snapshots.list(topic)).length, cuts.length)
      return above(scene, cuts)
    },
  },
  'a queue': {
    create: ({ client, setup }) =>
      client.admin().createQueue(topic, { partitions: setup.partitions, replicationFactor: setup.brokers }),
    async wayOut(scene, t) {
      await expireAll(scene)
      const left = new Set(scene.acknowledged(topic).map(({ partition, offset }) => `${partition} ${offset}`))
      const worker = scene.client.shareConsumer({ groupId: topic, topics: [topic] })
      const running = worker.run(({ partition, offset }) => void left.delete(`${partition} ${offset}`))
      await scene.until('all jobs have run', () => left.size === 0)
      await scene.untilRecovered()
      await Promise.all([worker.close(), running])
      t.pass('no job was deleted before it had run')
      return []
    },
  },
  'a tiered topic': {
    create: withConfigs({ 'remote.storage.enable': 'true' }),
    async wayOut(scene) {
      await scene.alter(topic, { 'local.retention.ms': '1000', 'segment.ms': '1000' })
      return scene.acknowledged(topic)
    },
  },
} satisfies Record<string, Row>

function test(name: keyof typeof rows, setup: Setup, { isRestarted = false } = {}): void {
  const { fileSystem, brokers, isShared, filler, partitions } = setup
  const title =
    `${name} with ${partitions} partition(s), ${brokers} broker(s) on ${isShared ? 'one ' : ''}${fileSystem}, ` +
    `filled by ${filler}${isRestarted ? ', after a kill' : ''}`
  t.test(title, { skip: unavailable(fileSystem), timeout: 240_000 }, async (t) => {
    const row: Row = rows[name]
    const scene = await new Scene(setup).launch(t)
    await scene.createTopic('bystander', 1)
    await scene.send('bystander', 5, 1)
    await row.create(scene)
    await scene.fill(topic)
    if (isRestarted) {
      const ids = scene.nodes.map(({ id }) => id)
      await scene.kill(...ids)
      for (const disk of scene.disks) disk.fill()
      await scene.start(...ids)
    }
    const kept = await row.wayOut(scene, t)
    await scene.untilRecovered()
    await scene.expect(t, topic, kept)
    await scene.expect(t, 'bystander', scene.acknowledged('bystander'))
    t.notOk(scene.nodes.some(({ hasDied }) => hasDied))
  })
}

const names = Object.keys(rows) as (keyof typeof rows)[]

t.test('the manual has the same rows', async (t) => {
  const page = readFileSync(join(root, 'docs/operations.md'), 'utf8')
  for (const name of names) t.ok(page.includes(`\n| ${name} |`), name)
})

/**
 * For any two parameters, these variants cover all four combinations of values. Each remedy runs with only three of the
 * variants, which still cover both values of each parameter.
 */
const variants = [
  { brokers: 1, filler: 'the broker', partitions: 1 },
  { brokers: 3, filler: 'another program', partitions: 1 },
  { brokers: 1, filler: 'another program', partitions: 40 },
  { brokers: 3, filler: 'the broker', partitions: 40 },
] as const

for (const [row, name] of names.entries()) {
  for (const [column, fileSystem] of (['ext4', 'xfs', 'tmpfs'] as const).entries())
    test(name, { fileSystem, ...(variants[(row + column) % variants.length] as (typeof variants)[number]) })
}

test('`cleanup.policy=snapshot`', { ...variants[3], fileSystem: 'ext4', isShared: true, partitions: 3 })
test('`cleanup.policy=snapshot`', { ...variants[0], fileSystem: 'btrfs' })
test('`cleanup.policy=delete`', { ...variants[2], fileSystem: 'xfs' }, { isRestarted: true })
test('a tiered topic', { ...variants[1], fileSystem: 'tmpfs' }, { isRestarted: true })

t.test(
  'a data directory without a reserve opens without space for one',
  { skip: unavailable('tmpfs') },
  async (t) => {
    const scene = await new Scene({ ...variants[0], fileSystem: 'tmpfs' }).launch(t)
    const node = scene.node(1)
    const [disk] = scene.disks
    const reserve = join(node.dataDir, 'reserve')
    await scene.createTopic('bystander', 1)
    await scene.send('bystander', 5, 1)
    await node.stop()
    rmSync(reserve, { recursive: true })
    disk?.fill()
    await node.start()
    await scene.expect(t, 'bystander', scene.acknowledged('bystander'))
    disk?.unfill()
    await scene.untilRecovered()
    t.ok(existsSync(reserve))
  },
)

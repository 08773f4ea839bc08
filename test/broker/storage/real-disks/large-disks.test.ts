// @needs debian root
// @slow mounts file systems, and writes about 2 GB
// @release
/** Frees ext4 disks of realistic sizes, with default settings and so many partitions that each has one segment. */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { sumOf } from '../../../../src/base/sum.ts'
import { describeFullBrokers } from '../../../../src/operations/space/full-brokers.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor } from '../../../tools/cli/executable.ts'
import { Scene } from './scene.ts'
import { mebibyte, unavailable } from './small-disk.ts'

t.setTimeout(900_000)
const options = { skip: unavailable('ext4'), timeout: 240_000 }
const partitions = 48

async function launch(t: Test, gibibytes: number, freeMebibytes: number): Promise<Scene> {
  const large = { imageBytes: gibibytes * 1024 * mebibyte, freeBytes: freeMebibytes * mebibyte }
  const scene = await new Scene({
    fileSystem: 'ext4',
    brokers: 1,
    filler: 'the broker',
    partitions,
    large,
  }).launch(t)
  await scene.createTopic('bystander', 1)
  await scene.send('bystander', 5, 1)
  await scene.createTopic('large', partitions)
  return scene
}

function reserveBytesOf(scene: Scene): number {
  const directory = join(scene.node(1).dataDir, 'reserve')
  return sumOf(
    readdirSync(directory),
    (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0,
  )
}

/** Lets root fill a disk that has about 200 MB of records. */
async function filledByRoot(t: Test): Promise<Scene> {
  const scene = await launch(t, 1, 450)
  for (let round = 0; round < 22; round++) await scene.send('large', partitions)
  await scene.until('the reserve has grown', () => reserveBytesOf(scene) > 40 * mebibyte)
  scene.disks[0]?.fill('root')
  await scene.until('the disk is full', () => scene.node(1).countOf('disk.low') > 0)
  return scene
}

t.test('the advised command frees a disk of 40 GB, and keeps the newest records', options, async (t) => {
  const scene = await launch(t, 40, 900)
  await scene.fill('large')
  const [broker] = await describeFullBrokers(scene.client, [1], [])
  t.match(broker?.topics, whole([{ command: /^lograft topic trim large/ }, { command: null }]))
  const [, ...words] = broker?.topics[0]?.command?.split(' ') ?? []
  t.equal((await commandsFor(scene.node(1).bootstrap).run(...words)).code, 0)
  await scene.untilRecovered()
  const ends = scene.ends('large')
  await scene.expect(
    t,
    'large',
    scene.acknowledged('large').filter(({ partition, offset }) => offset > 0.6 * (ends[partition] ?? 0)),
  )
})

t.test('retention frees a disk whose reserved blocks root has used', options, async (t) => {
  const scene = await filledByRoot(t)
  await scene.alter('large', { 'retention.ms': '1000' })
  await scene.untilRecovered()
  await scene.expect(t, 'bystander', scene.acknowledged('bystander'))
})

t.test(
  'on such a disk a trim says that it frees nothing, and costs neither reserve nor partitions',
  options,
  async (t) => {
    const scene = await filledByRoot(t)
    const { run } = commandsFor(scene.node(1).bootstrap)
    const reserveBytes = reserveBytesOf(scene)
    t.match(await run('topic', 'trim', 'large', '--before', '10', '--dry-run'), {
      stderr: /inside a segment frees nothing/,
    })
    t.match(await run('topic', 'trim', 'large', '--before', '10'), {
      stderr: /still out of disk space.*reserved blocks/,
    })
    await scene.until('the limit is reported', () => scene.node(1).countOf('disk.withheld') > 0)
    await scene.kill(1)
    await scene.start(1)
    await scene.expect(
      t,
      'large',
      scene.acknowledged('large').filter(({ offset }) => offset >= 10),
    )
    t.ok(reserveBytesOf(scene) > 0.7 * reserveBytes)
    t.equal((await run('topic', 'delete', 'large')).code, 0)
    await scene.untilRecovered()
    await scene.expect(t, 'bystander', scene.acknowledged('bystander'))
  },
)

// @slow starts many processes
/** `lograft backup`: the directories that it refuses. test/tools/backup has the rest. */
import { existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { temporaryDirectory } from '../../../security/tls/fixture.ts'
import { clientFor, clusterFor } from '../../../testkit/embedded/fixture.ts'
import { lograft } from '../executable.ts'

t.test('backups and data directories are kept apart', async (t) => {
  const cwd = temporaryDirectory()
  await using cluster = await startCluster({ dataDir: join(cwd, 'cluster'), topics: ['orders'] })
  const create = (dir: string) =>
    lograft(['backup', 'create', dir, '--bootstrap', cluster.bootstrap.join()], { cwd })
  const restore = (dir: string, dataDir: string) =>
    lograft(['backup', 'restore', dir, '--data-dir', dataDir], { cwd })

  symlinkSync('cluster/node-1/partitions', join(cwd, 'to-partitions'))
  for (const dir of ['cluster/node-1', 'cluster/node-1/backups/daily', 'to-partitions/backups'])
    t.match(await create(dir), { code: 2, stderr: /is within .*node-1, the data directory of a broker/ }, dir)
  t.notOk(existsSync(join(cwd, 'cluster/node-1/backups')))

  // A restore ignores lost+found when it checks that its directory is empty.
  const backups = 'disk/lost+found/backups'
  t.match(await create(backups), { code: 0 })
  const files = readdirSync(join(cwd, backups), { recursive: true })
  symlinkSync(`${backups}/objects`, join(cwd, 'to-objects'))
  symlinkSync(backups, join(cwd, 'to-backups'))
  for (const [dir, dataDir] of [
    [backups, backups],
    [join(cwd, backups), `./other/../${backups}/data/`],
    [backups, 'to-objects/new/data'],
    ['to-backups', `${backups}/data`],
  ] as const)
    t.match(await restore(dir, dataDir), { code: 2, stderr: /is within the backup directory/ }, dataDir)
  t.match(await restore('to-backups', 'disk'), { code: 2, stderr: /is within --data-dir/ })
  t.strictSame(readdirSync(join(cwd, backups), { recursive: true }), files)

  mkdirSync(join(cwd, `${backups}-restored`))
  t.match(await restore(backups, `${backups}-restored`), { code: 0 }, 'a common prefix is no overlap')
})

t.test('a delayed job still waits in a restored cluster', async (t) => {
  const cwd = temporaryDirectory()
  const original = await clusterFor(t, { topics: ['jobs'] })
  await clientFor(t, original)
    .producer()
    .sendAll([
      { topic: 'jobs', value: 'late', delayMs: 3_600_000 },
      { topic: 'jobs', value: 'ready' },
    ])
  t.match(await lograft(['backup', 'create', 'backups', '--bootstrap', original.bootstrap.join()], { cwd }), {
    code: 0,
  })
  t.match(await lograft(['backup', 'restore', 'backups', '--data-dir', 'new/node-1'], { cwd }), { code: 0 })
  const cluster = await clusterFor(t, { dataDir: join(cwd, 'new') })
  const handled: string[] = []
  const worker = clientFor(t, cluster).shareConsumer({
    groupId: 'g',
    discardFailed: true,
    topics: ['jobs'],
    from: 'beginning',
  })
  void worker.run(({ value }) => handled.push(String(value)))
  await cluster.settled({ groups: ['g'] })
  t.strictSame(handled, ['ready'])
  await cluster.clock.advance('1h')
  await cluster.settled()
  t.strictSame(handled, ['ready', 'late'])
})

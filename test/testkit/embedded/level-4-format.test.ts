// @slow
/** The data directories, the object store and the backups of d83ce4ba open whole. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import { untilEvicted } from '../../remote/until-evicted.ts'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { lograft } from '../../tools/cli/executable.ts'
import { levelOf, start as startOn, values, withStore } from './stored-data.ts'

const committedBelow = (length: number) => Array.from({ length }, (_, n) => n).filter((n) => n % 3 !== 2)

const copyOfStore = (t: Test): string => pathToFileURL(unpack(t, 'd83ce4ba', 'store')).href

const start = (dataDir: string, nodes: number, storeUrl?: string) =>
  startOn(dataDir, nodes, {
    'log.retention.check.interval.ms': 50,
    'remote.log.manager.task.interval.ms': 50,
    ...(storeUrl && withStore(storeUrl)),
  })

const events = async (client: Client, partition: number) =>
  (await values(client, 'events', partition)).map(Number)

async function checkWhole(t: Test, client: Client): Promise<void> {
  t.strictSame(await events(client, 0), committedBelow(75))
  t.strictSame(await events(client, 1), committedBelow(9))
  t.strictSame(await values(client, 'moved', 0), ['kept'])
  t.match(await client.admin().committedOffsets('audit'), whole([{ offset: 6 }, { offset: 6 }]))
}

t.test('a cluster continues its tiered topic, before and after the upgrade is finalized', async (t) => {
  await using running = await start(unpack(t, 'd83ce4ba', 'three'), 3, copyOfStore(t))
  const { client, cluster } = running
  await checkWhole(t, client)
  t.equal(await levelOf(client), baseLevel)

  const expected = committedBelow(75)
  await using producer = client.producer({ compression: 'none' })
  const append = () => {
    expected.push(expected.at(-1)! + 1)
    return producer.send({ topic: 'events', partition: 0, value: `${expected.at(-1)}`.padEnd(900) })
  }
  for (const level of new Set([baseLevel, newestLevel])) {
    await client.admin().updateFeatures({ 'lograft.version': level })
    const { offset } = await append()
    for (let n = 0; n < 3; n++) await append()
    await untilEvicted(cluster.bootstrap.join(), 'events', offset + 1)
    t.strictSame(await events(client, 0), expected, `at level ${level}`)
  }
  t.strictSame(running.errors, [])
})

t.test('a topic is restored from the store alone', async (t) => {
  await using running = await start(newDirectory(t), 1, copyOfStore(t))
  t.match(await lograft(['topic', 'restore', 'events', '--bootstrap', running.cluster.bootstrap.join()]), {
    code: 0,
  })
  t.strictSame(await events(running.client, 0), committedBelow(75))
  t.strictSame(await events(running.client, 1), committedBelow(9))
  t.strictSame(running.errors, [])
})

for (const [name, title] of [
  ['backup', 'refers to the store'],
  ['full-backup', 'includes the remote records'],
] as const) {
  t.test(`a backup that ${title} is verified and restored`, async (t) => {
    const [backup, dataDir] = [unpack(t, 'd83ce4ba', name), newDirectory(t)]
    const storeUrl = name === 'backup' ? copyOfStore(t) : undefined
    t.match(await lograft(['backup', 'verify', backup]), { code: 0 })
    if (storeUrl !== undefined) {
      const verify = (url: string) => lograft(['backup', 'verify', backup, '--remote-url', url])
      t.match(await verify(storeUrl), { code: 0, stdout: /The store has them/ })
      t.match(await verify(`${storeUrl}/other`), { code: 1, stdout: /\.log is missing, with offsets/ })
    }
    t.match(await lograft(['backup', 'restore', backup, '--data-dir', join(dataDir, 'node-1')]), { code: 0 })
    await using running = await start(dataDir, 1, storeUrl)
    await checkWhole(t, running.client)
    t.strictSame(running.errors, [])
  })
}

t.test(
  'a short list of controllers, which that release ignored, takes effect only when it is set again',
  async (t) => {
    await using running = await start(unpack(t, 'd83ce4ba', 'controllers'), 3)
    const admin = running.client.admin()
    const voters = async () => (await admin.describeQuorum()).voters.map(({ nodeId }) => nodeId)
    await running.cluster.clock.advance('1m')
    t.strictSame(await voters(), [1, 2, 3])
    await admin.alterConfigs({ type: 'broker', name: '' }, { 'lograft.controllers': '2' })
    await until('broker 2 is the only controller', async () => `${await voters()}` === '2')
  },
)

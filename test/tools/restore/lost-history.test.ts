// @slow runs brokers and commands in processes
/** The commands that `cluster recover` and `log repair` print bring back the records that only the store has. */
import { rmSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { newDirectory } from '../../support/directory.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { until } from '../../support/until.ts'
import { logger } from '../backup/site.ts'
import { commandsFor, lograft } from '../cli/executable.ts'
import { tiered } from '../tiered-site.ts'

const timeout = 240_000
t.setTimeout(2 * timeout)

async function start(t: Test, count: number) {
  const settings = {
    'remote.log.storage.system.enable': true,
    'lograft.remote.url': pathToFileURL(newDirectory(t)).href,
    'remote.log.manager.task.interval.ms': 100,
    'lograft.remote.delete.delay.ms': 0,
    'lograft.disk.free.bytes.min': 0,
  }
  const cluster = await startProcessCluster({ count, settings, readyWithinMs: 90_000 }, t)
  const client = new Client({ bootstrap: cluster.bootstrap, logger })
  t.teardown(() => client.close({ timeoutMs: 0 }))
  const admin = client.admin()
  const create = (name: string, replicationFactor: number) =>
    admin.createTopics([{ name, partitions: 1, replicationFactor, configs: tiered }])
  /** Each record fills a segment, so all but the last are uploaded. */
  const upload = async (topic: string, records: number): Promise<void> => {
    const producer = client.producer()
    let last = 0
    for (let n = 0; n < records; n++) last = (await producer.send({ topic, value: 'x'.repeat(800) })).offset
    const isEvicted = async () =>
      (await admin.describeRetention([{ topic, partition: 0 }]))[0]?.tiers?.localStart === last
    await until(`${topic} is uploaded`, isEvicted, 60_000)
  }
  const commands = commandsFor(cluster.node(1).bootstrap)
  const offsetsOf = async (topic: string) =>
    (await commands.run('consume', topic, '--exit-at-end', '--format', '%o ')).stdout
  const follow = async (advice: string): Promise<void> => {
    for (const node of cluster.nodes) await node.start(90_000)
    await until(
      'the history is offered',
      async () => (await admin.listRemoteTopics({ name: 'orders' })).length > 0,
      60_000,
    )
    for (const [, words = ''] of advice.matchAll(/^ {2}lograft (.*)/gm))
      t.match(await commands.run(...words.split(' ')), { code: 0 }, words)
  }
  return { cluster, admin, create, upload, follow, offsetsOf, commands }
}

t.test('after `log repair` of an only replica that was lost', { timeout }, async (t) => {
  const { cluster, admin, create, upload, follow, offsetsOf, commands } = await start(t, 1)
  const [topic] = await create('orders', 1)
  await upload('orders', 6)
  await cluster.node(1).stop()
  const { dataDir } = cluster.node(1)
  rmSync(`${dataDir}/partitions/${topic?.topicId}-0`, { recursive: true })
  await follow((await lograft(['log', 'repair', dataDir, '--yes'])).stderr)
  await admin.deleteTopics(['orders'])
  await until('the objects are kept', () =>
    cluster.node(1).events.some(({ event }) => event === 'remote.topic.kept'),
  )
  t.equal(await offsetsOf('orders-recovered'), '0 1 2 3 4 ')
  const { events } = cluster.node(1)
  const advice = String(events.find(({ event }) => event === 'remote.topic.kept')?.msg)
  const discard = () => commands.run(...(/`lograft (.*)`/.exec(advice)?.[1]?.split(' ') ?? []))
  await t.rejects(discard(), {
    message: /exit 1: .*topic 'orders-recovered' was restored from these objects/,
  })
  await t.rejects(admin.discardHistories('orders', { dryRun: true }), { message: /'orders-recovered'/ })
  await admin.deleteTopics(['orders-recovered'])
  t.match(await discard(), { code: 0, stdout: /2 histories of topic orders discarded/ })
  await until('the objects are removed', () =>
    events.some(({ event, topicId }) => event === 'remote.topic.deleted' && topicId === topic?.topicId),
  )
  t.strictSame(await admin.listRemoteTopics({ name: 'orders' }), [])
})

t.test('after `cluster recover` from a survivor that was behind', { timeout }, async (t) => {
  const { cluster, admin, create, upload, follow, offsetsOf } = await start(t, 3)
  await create('orders', 3)
  await upload('orders', 3)
  await cluster.node(1).stop()
  await upload('orders', 5)
  await create('later', 2)
  await upload('later', 3)
  await cluster.kill(2, 3)
  for (const id of [2, 3]) rmSync(cluster.node(id).dataDir, { recursive: true })
  await follow(
    (await lograft(['cluster', 'recover', cluster.node(1).dataDir, '--skip-offsets', '0', '--yes'])).stderr,
  )
  t.equal(await offsetsOf('orders-recovered'), '0 1 2 3 4 5 6 ')
  await admin.restoreTopic('later')
  t.equal(await offsetsOf('later'), '0 1 ')
})

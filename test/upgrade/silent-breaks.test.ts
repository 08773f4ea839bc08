// @needs previous
// @release
/** The changelog's steps for breaks that raise no error, on what the client and the brokers of 0.10 have stored. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import * as current from '../../client/client.ts'
import { original } from '../client/kafkajs/libraries.ts'
import { builds, executableOf, ReleaseCluster } from './release-cluster.ts'
import { release } from './releases.ts'

const { commit, directory, skip } = release('5a5c1411')
const quiet = () => {}
const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet }

interface Deposit {
  readonly wei: number | bigint
}
const doubles = { initial: () => 0, evolve: (sum: number, { wei }: Deposit) => sum + Number(wei) }

/** The snapshot holds a double, and one event beyond 2^53 follows it. */
async function storeTable(old: current.Client): Promise<void> {
  // The client of 0.10 requires neither `name` nor `keepHistory`.
  for (const snapshot of [{ every: 1 }, {}] as current.TableSnapshotOptions<number>[]) {
    await using table = await old.table('wallets', { ...doubles, snapshot })
    await table.update('ada', () => [{ wei: 1e18 }])
  }
}

async function valuesOf(client: current.Client, topic: string, groupId: string): Promise<(string | null)[]> {
  await using consumer = client.consumer({ topics: [topic], groupId, stopAtEnd: true })
  const values = []
  for await (const { value } of consumer) values.push(value?.toString() ?? null)
  return values
}

async function deadLetterOf(client: current.Client, groupId: string): Promise<string | null> {
  await using worker = client.shareConsumer({ groupId, topics: ['jobs'] })
  await using letters = client.consumer({ topics: [`dlq.${groupId}`], from: 'beginning' })
  const running = worker.run(() => {
    throw new current.RejectRecord('it fails')
  })
  const letter = await letters[Symbol.asyncIterator]().next()
  await Promise.all([worker.close(), running])
  return (letter.value as current.ConsumerRecord).value?.toString() ?? null
}

t.test(`the steps keep the behavior of ${commit}`, { skip, timeout: 300_000 }, async (t) => {
  const cluster = await new ReleaseCluster(executableOf(commit)).launch(t)
  const { bootstrap } = cluster
  const released = (await import(
    pathToFileURL(join(directory, 'build/bundle/client/client.js')).href
  )) as typeof current
  const oldCommand = (line: string) =>
    promisify(execFile)(process.execPath, [executableOf(commit), ...line.split(' '), '-b', String(bootstrap)])
  {
    await using old = new released.Client({ bootstrap, logger })
    const admin = old.admin()
    await storeTable(old)

    // The groups have started at the end, and have an offset only in partition 0.
    await admin.createTopics([{ name: 'orders', partitions: 2 }, { name: 'jobs' }])
    await old.producer().sendAll([0, 1].map((partition) => ({ topic: 'orders', partition, value: 'old' })))
    for (const group of ['reset', 'resolved', 'forgotten'])
      await oldCommand(`group reset-offsets ${group} --topic orders:0 --to end`)
    await oldCommand('group reset-offsets reset --topic orders:1 --to end')
    const kafkajs = new original.Kafka({ brokers: String(bootstrap).split(','), logLevel: 0 }).admin()
    await kafkajs.fetchOffsets({ groupId: 'resolved', topics: ['orders'], resolveOffsets: true })
    await kafkajs.disconnect()

    await old.producer().send({ topic: 'jobs', value: 'secret' })
    for (const name of ['private', 'open']) {
      const topic = `dlq.${name}`
      await admin.createTopics([{ name: topic, configs: { 'errors.deadletterqueue.group.enable': true } }])
      await admin.alterConfigs({ type: 'group', name }, { 'errors.deadletterqueue.topic.name': topic })
    }
    await oldCommand('group config private --config errors.deadletterqueue.copy.record.enable=false')
  }
  await cluster.restartAll(builds.current)
  await using client = new current.Client({ bootstrap, logger })

  const snapshot = { name: 'default', keepHistory: false }
  const rounding = client.typed({ wallets: { value: current.json<Deposit>({ exactIntegers: false }) } })
  const kept = await rounding.table('wallets', { ...doubles, snapshot })
  t.equal(kept.get('ada'), 2e18, 'a table keeps its results with exactIntegers: false')
  const exact = await client.table('wallets', {
    initial: () => 0n,
    evolve: (sum, { wei }: Deposit) => sum + BigInt(wei),
    snapshot: { ...snapshot, version: 2, minVersion: () => 1 },
  })
  t.equal(exact.get('ada'), 2n * 10n ** 18n, 'or folds bigints under a new version')

  await client.producer().send({ topic: 'orders', partition: 1, value: 'new' })
  t.strictSame(await valuesOf(client, 'orders', 'reset'), ['new'])
  t.strictSame(await valuesOf(client, 'orders', 'resolved'), ['new'], 'with kafkajs')
  t.strictSame(await valuesOf(client, 'orders', 'forgotten'), ['old', 'new'], 'without the reset')

  t.equal(await deadLetterOf(client, 'private'), null)
  t.equal(await deadLetterOf(client, 'open'), 'secret', 'without the config')
})

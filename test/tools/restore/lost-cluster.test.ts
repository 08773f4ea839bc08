// @needs stores
// @slow starts an S3 server, and three brokers twice
// @release
/** All disks of a cluster are lost under load, and the commands of the manual bring its tiered topics back. */
import { readFileSync, rmSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { quote, runPage } from '../../docs/page-shell.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { s3ServersSkip, startGarage } from '../../support/s3-servers.ts'
import { until } from '../../support/until.ts'
import { logger } from '../backup/site.ts'
import { executable } from '../cli/executable.ts'
import { tiered } from '../tiered-site.ts'

const timeout = 300_000
t.setTimeout(timeout)

const page = readFileSync(new URL('../../../docs/tiered-storage.md', import.meta.url), 'utf8')
const procedure = page.slice(page.indexOf('## Restore a topic from the store'))

interface Place {
  readonly topic: string
  readonly partition: number
}

const events = [0, 1, 2].map((partition) => ({ topic: 'events', partition }))
const payments = { topic: 'payments', partition: 0 }
const ledger = { topic: 'ledger', partition: 0 }
const value = 'x'.repeat(300)
const sequence = (length: number): string[] => Array.from({ length }, (_, n) => `${n}`)

function connect(t: Test, bootstrap: string): Client {
  const client = new Client({ bootstrap, logger })
  t.teardown(() => client.close({ timeoutMs: 0 }))
  return client
}

/** Commits the keys 0, 1, 2 and so on in every partition, until the client closes. The ledger's state is its keys. */
function startLoad(client: Client): Promise<never>[] {
  const plain = client.producer()
  const transactional = client.producer({ transactionalId: 'payer' })
  const pay = async (n: number): Promise<void> => {
    const aborted = transactional.transaction()
    await aborted.send({ ...payments, key: 'aborted', value })
    await aborted.abort()
    await transactional.transaction((transaction) => transaction.send({ ...payments, key: `${n}`, value }))
  }
  const book = async (n: number): Promise<void> => {
    await plain.send({ ...ledger, key: `${n}`, value })
    if (n % 20 === 19)
      await client.snapshots.save({ ...ledger, offset: n + 1, content: sequence(n + 1).join() })
  }
  const steps = [
    pay,
    book,
    ...events.map((place) => (n: number) => plain.send({ ...place, key: `${n}`, value })),
  ]
  return steps.map(async (step) => {
    for (let n = 0; ; n++) await step(n)
  })
}

/** The committed keys of a partition; those of the ledger begin with its snapshot. */
async function keysOf(client: Client, place: Place): Promise<string[]> {
  const keys: string[] = []
  const options = { assignments: [place], stopAtEnd: true, isolation: 'read_committed' } as const
  const consumer =
    place === ledger
      ? await client.snapshots.consumer({
          ...options,
          restore: async ({ content }) => void keys.push(...(await text(content)).split(',')),
        })
      : client.consumer({ ...options, from: 'beginning' })
  for await (const { key } of consumer) keys.push(String(key))
  return keys
}

t.test('every tiered topic returns up to its last upload', { skip: s3ServersSkip, timeout }, async (t) => {
  const { bucket, endpoint, env } = await startGarage(t)
  const settings = {
    'remote.log.storage.system.enable': true,
    'lograft.remote.url': `s3://${bucket}/production`,
    'lograft.remote.endpoint': endpoint,
    'remote.log.manager.task.interval.ms': 100,
    'log.retention.check.interval.ms': 200,
    'transaction.state.log.num.partitions': 1,
    'lograft.disk.free.bytes.min': 0,
  }
  const cluster = await startProcessCluster({ count: 3, env, settings, readyWithinMs: 90_000 }, t)
  const before = connect(t, cluster.bootstrap)
  const configs = { ...tiered, 'segment.bytes': '4096' }
  await before.admin().createTopics([
    { name: 'events', partitions: 3, replicationFactor: 3, configs },
    { name: 'payments', partitions: 1, replicationFactor: 3, configs },
    {
      name: 'ledger',
      partitions: 1,
      replicationFactor: 3,
      configs: { ...configs, 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' },
    },
  ])
  const places = [...events, payments, ledger]
  const load = startLoad(before)
  let evictedEnds: number[] = []
  const hasEvicted = async (): Promise<boolean> => {
    evictedEnds = (await before.admin().describeRetention(places)).map(({ tiers }) => tiers?.localStart ?? 0)
    const [start] = await before.admin().listOffsets([{ ...ledger, at: 'beginning' }])
    return evictedEnds.every((offset) => offset >= 100) && (start?.offset ?? 0) > 0
  }
  await Promise.race([...load, until('records of every partition have left the disks', hasEvicted, 120_000)])

  await cluster.kill(1, 2, 3)
  await Promise.allSettled([before.close({ timeoutMs: 0 }), ...load])
  for (const { dataDir } of cluster.nodes) rmSync(dataDir, { recursive: true })

  await cluster.start(1, 2, 3)
  const after = connect(t, cluster.bootstrap)
  const stored = await after.admin().listRemoteTopics()
  const lograft = `${quote(process.execPath)} ${quote(executable)} "$@" --bootstrap ${cluster.bootstrap}`
  t.equal(await runPage(t, procedure, { lograft }, 60_000), 2)

  const producer = after.producer({ transactionalId: 'payer' })
  for (const [at, place] of places.entries()) {
    const name = `${place.topic}-${place.partition}`
    const uploadedEnd =
      stored.find((topic) => topic.name === place.topic)?.partitions[place.partition]?.endOffset ?? 0
    const savedEnd = Math.max(uploadedEnd, evictedEnds[at] ?? Infinity)
    const keys = await keysOf(after, place)
    t.strictSame(keys, sequence(keys.length), `${name} has no gap, duplicate or aborted record`)
    // A payment takes four offsets: two records and two markers.
    const keysMin = place === payments ? Math.floor(savedEnd / 4) : savedEnd
    t.ok(keys.length >= keysMin, `${name} has ${keys.length} keys, and ${keysMin} were uploaded`)
    await producer.transaction((transaction) => transaction.send({ ...place, key: 'new', value }))
    await until(`${name} continues`, async () => (await keysOf(after, place)).at(-1) === 'new')
    t.strictSame(await keysOf(after, place), [...keys, 'new'])
  }
})

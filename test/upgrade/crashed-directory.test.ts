// @needs previous
// @slow kills brokers under load
// @release
import t from 'tap'
import { Client } from '../../client/client.ts'
import { startBroker } from '../support/process-cluster.ts'
import { until } from '../support/until.ts'
import { commandsFor, jsonLines, lograft } from '../tools/cli/executable.ts'
import { builds } from './release-cluster.ts'
import { previousRelease } from './releases.ts'

const partitions = 100
const logger = { debug() {}, info() {}, warn() {}, error() {} }

/** Sends small batches to all partitions, with both kinds of acks. `acknowledged` gets `partition@offset value`. */
function startLoad(bootstrap: string, acknowledged: string[]): () => Promise<void> {
  const client = new Client({ bootstrap, logger })
  const producers = [client.producer({ acks: 'all' }), client.producer({ acks: 1, idempotent: false })]
  let isStopped = false
  const senders = producers.flatMap((producer, kind) =>
    Array.from({ length: partitions }, async (_, partition) => {
      for (let count = 0; !isStopped; count++) {
        const value = `${kind}-${count}`.padEnd(200, '.')
        const { offset } = await producer.send({ topic: 'orders', partition, value })
        acknowledged.push(`${partition}@${offset} ${value}`)
      }
    }),
  )
  const ended = Promise.allSettled(senders)
  return async () => {
    isStopped = true
    await client.close({ timeoutMs: 0 })
    await ended
  }
}

async function consumed(bootstrap: string): Promise<Set<string>> {
  await using client = new Client({ bootstrap, logger })
  const records = new Set<string>()
  const consumer = client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true })
  for await (const { partition, offset, value } of consumer) records.add(`${partition}@${offset} ${value}`)
  return records
}

async function dumped(dataDir: string): Promise<Set<string>> {
  const batches = jsonLines(await lograft(['log', 'dump', dataDir, '--records', '--json']))
  return new Set(
    batches.flatMap(({ file, records }) => {
      const partition = /-(\d+)[\\/]\d+\.log$/.exec(String(file))?.[1]
      return (records as { offset: number; value: string }[]).map(
        ({ offset, value }) => `${partition}@${offset} ${value}`,
      )
    }),
  )
}

const { commit: name, skip } = previousRelease

t.test(
  `this build and ${name} open what the other has left after kill -9`,
  { skip, timeout: 180_000 },
  async (t) => {
    const broker = await startBroker(t, {}, { executable: builds.previous })
    await commandsFor(broker.bootstrap).run('topic', 'create', 'orders', '--partitions', `${partitions}`)
    const acknowledged: string[] = []
    const missingIn = (records: Set<string>) =>
      acknowledged.filter((record) => !records.has(record)).slice(0, 5)

    for (const next of ['this build', name, 'this build', 'this build']) {
      const wanted = acknowledged.length + 3000
      const stopLoad = startLoad(broker.bootstrap, acknowledged)
      await until('the load has begun', () => acknowledged.length >= wanted / 2, 60_000)
      t.match(await lograft(['log', 'verify', broker.dataDir]), { code: 0 }, 'a running broker has no damage')
      await until('enough records are acknowledged', () => acknowledged.length >= wanted, 60_000)
      await broker.kill()
      await stopLoad()
      t.strictSame(missingIn(await dumped(broker.dataDir)), [], 'a dump has every acknowledged record')

      const replayed = broker.counts.get('log.replayed') ?? 0
      broker.configure({ executable: next === name ? builds.previous : builds.current })
      await broker.start()
      t.strictSame(missingIn(await consumed(broker.bootstrap)), [], `${next} has every acknowledged record`)
      if (next === name) t.ok((broker.counts.get('log.replayed') ?? 0) > replayed, 'some were only in wal/')
    }
  },
)

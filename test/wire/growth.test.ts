// @needs debian kafka
/**
 * One broker grows to three by the steps of docs/operations.md, while librdkafka produces and Java consumes. Then the
 * first machine is destroyed. Nobody names a replication factor.
 */
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { Client } from '../../client/client.ts'
import { kafkaJars, patienceMs } from '../support/java.ts'
import { startProcessCluster } from '../support/process-cluster.ts'
import { until } from '../support/until.ts'
import { whole } from '../support/whole.ts'
import { commandsFor, lograft } from '../tools/cli/executable.ts'
import { missing, Peer } from './clients.ts'

const positions = fileURLToPath(new URL('./java/Positions.java', import.meta.url))
const schema = '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}'
const skip = kafkaJars.skip || missing('confluent_kafka')

interface Produced {
  readonly event: string
  readonly count?: number
  readonly sent?: number
}

t.test(
  'no record, offset or schema is lost with the first machine',
  { skip, timeout: 600_000 },
  async (t) => {
    const cluster = await startProcessCluster({ count: 1, http: true, readyWithinMs: patienceMs }, t)
    const first = cluster.node(1)
    const bootstrap = [1, 2, 3].map((id) => cluster.addressOf(id)).join()
    const { run } = commandsFor(bootstrap)
    const consume = (group: string) => {
      const args = kafkaJars.javaArguments(positions, [bootstrap, group, 'earliest', 'orders'])
      const peer = Peer.start<{ event: string; offset: number }>('java', args)
      t.teardown(() => peer.end('SIGKILL'))
      return peer
    }
    const load = { bootstrap, topic: 'orders', partitions: 1, name: 'order', perSecond: 20 }
    const producer = Peer.python<Produced>('steady', load)
    t.teardown(() => producer.end('SIGKILL'))
    const acked = (): number => producer.events.findLast(({ event }) => event === 'acked')?.count ?? 0
    const untilProgress = (): Promise<void> => {
      const goal = acked() + 20
      return producer.until('acknowledgements', () => acked() >= goal, patienceMs)
    }

    await untilProgress()
    const [early, steady] = [consume('early'), consume('steady')]
    for (const peer of [early, steady]) await peer.until('a record', () => peer.events.length > 0, patienceMs)
    early.say('stop')
    await once(early.child, 'close')
    const registered = await fetch(`${first.http}/subjects/orders-value/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schema }),
    })
    const { id: schemaId } = (await registered.json()) as { id: number }

    await first.stop()
    await cluster.add(1, { voters: cluster.votersOf([1]) }).start(patienceMs)
    await Promise.all([2, 3].map((id) => cluster.add(id, { join: cluster.peerOf(1) }).start(patienceMs)))
    t.match((await run('cluster', 'status')).stdout, /`lograft cluster add-controllers 2,3`/)
    await run('cluster', 'add-controllers', '2,3')
    const isHealthy = async () =>
      (await lograft(['cluster', 'status', '--check', '--bootstrap', bootstrap])).code === 0
    await until('the health check', isHealthy, patienceMs)

    await cluster.kill(1)
    rmSync(first.dataDir, { recursive: true })
    await untilProgress()
    producer.say('stop')
    await once(producer.child, 'close')
    const { sent = 0, ...outcome } = producer.events.at(-1) ?? {}
    t.strictSame(outcome, { event: 'done', acked: sent, failed: [] })
    await steady.until('the last record', () => steady.events.at(-1)?.offset === sent - 1, patienceMs)
    t.equal(new Set(steady.events.map(({ offset }) => offset)).size, sent, 'Java has consumed every record')

    await using client = new Client({ bootstrap })
    const values: string[] = []
    for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
      values.push(String(value))
    t.strictSame(
      values,
      Array.from({ length: sent }, (_, n) => `order:${n}`),
    )
    t.match(await client.admin().committedOffsets('early'), whole([{ offset: early.events.length }]))
    const stored = await fetch(`${cluster.node(2).http}/schemas/ids/${schemaId}`)
    t.match(await stored.json(), { schema })
  },
)

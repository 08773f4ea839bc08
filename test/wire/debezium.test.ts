// @needs kafka debezium postgres
// @release
/** Debezium captures a table of PostgreSQL, in the exactly-once mode of Kafka Connect. */
import { existsSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { newDirectory } from '../support/directory.ts'
import { connectWorker, kafkaJars, patienceMs } from '../support/java.ts'
import { postgresSkip, startPostgres } from '../support/postgres.ts'
import { follow, numbersUpTo, runThroughKills, startBrokers, whileRunning } from './pipeline.ts'

interface Row {
  readonly id: number
  readonly status: string
}

interface ChangeEvent {
  readonly op: string
  readonly after: Row | null
}

const timeout = 10 * patienceMs
t.setTimeout(timeout)

const plugin = join(toolsDirectory, 'debezium')
const skip = kafkaJars.skip || postgresSkip || (!existsSync(plugin) && notInstalled('Debezium'))
const topic = 'shop.public.orders'
/** These rows exist before the connector starts, and have the ids from -1 downwards. */
const snapshotRows = 100
const lifeOfRow = ['c new', 'u paid', 'd', 'tombstone']

function describeEvent(value: Buffer | null): string {
  if (value === null) return 'tombstone'
  const { op, after } = JSON.parse(`${value}`) as ChangeEvent
  return after === null ? op : `${op} ${after.status}`
}

t.test(
  'each row of the snapshot and each change arrives once, through broker kills',
  { skip, timeout },
  async (t) => {
    const postgres = await startPostgres(t)
    await postgres.execute(`
    CREATE TABLE orders (id integer PRIMARY KEY, status text);
    INSERT INTO orders SELECT -n, 'old' FROM generate_series(1, ${snapshotRows}) AS n`)
    const { cluster, client } = await startBrokers(t)
    const plugins = newDirectory(t)
    symlinkSync(plugin, join(plugins, 'debezium'))
    const worker = await connectWorker(t, {
      'bootstrap.servers': cluster.bootstrap,
      'plugin.path': plugins,
      'exactly.once.source.support': 'enabled',
      'key.converter': 'org.apache.kafka.connect.json.JsonConverter',
      'key.converter.schemas.enable': false,
      'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
      'value.converter.schemas.enable': false,
    })
    const program = worker.start()
    await worker.add('shop', {
      'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
      'database.hostname': postgres.host,
      'database.port': `${postgres.port}`,
      'database.user': postgres.user,
      'database.password': postgres.password,
      'database.dbname': postgres.database,
      'plugin.name': 'pgoutput',
      'topic.prefix': 'shop',
      'topic.creation.default.partitions': '3',
      'topic.creation.default.replication.factor': '3',
      'exactly.once.support': 'required',
    })
    const admin = client.admin()
    await whileRunning(program, 'Connect has created the topic', async () =>
      (await admin.listTopics()).some(({ name }) => name === topic),
    )

    const events = new Map<number, string[]>()
    follow(t, client, topic, ({ key, value }) => {
      const { id } = JSON.parse(`${key}`) as Pick<Row, 'id'>
      events.set(id, [...(events.get(id) ?? []), describeEvent(value)])
    })
    await whileRunning(program, 'the snapshot has arrived', () => events.size === snapshotRows)
    const written = await runThroughKills(cluster, {
      program,
      write: (id) =>
        postgres.execute(`
        INSERT INTO orders VALUES (${id}, 'new');
        UPDATE orders SET status = 'paid' WHERE id = ${id};
        DELETE FROM orders WHERE id = ${id}`),
      hasArrived: (id) => events.get(id)?.includes('tombstone') === true,
    })

    t.strictSame(
      Object.fromEntries(events),
      Object.fromEntries([
        ...numbersUpTo(snapshotRows).map((n) => [-n, ['r old']]),
        ...numbersUpTo(written).map((id) => [id, lifeOfRow]),
      ]),
    )
    t.comment(`${snapshotRows} rows of the snapshot, and ${written * lifeOfRow.length} later records`)
  },
)

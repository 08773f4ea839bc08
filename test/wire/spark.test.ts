// @needs spark
// @release
/** Spark's Structured Streaming reads from `earliest` with `failOnDataLoss`, so a missing offset ends its query. */
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { patienceMs, sparkJars } from '../support/java.ts'
import { clientFor, clusterFor } from '../testkit/embedded/fixture.ts'
import { follow, numbersUpTo, runThroughKills, startBrokers, whileRunning } from './pipeline.ts'

const timeout = 10 * patienceMs
t.setTimeout(timeout)

const options = { skip: sparkJars.skip, timeout }
const queries = fileURLToPath(new URL('./java/SparkQueries.java', import.meta.url))

// Spark's sink has no transactions. It repeats no record because its producer is idempotent, and no task may fail.
t.test('a query copies each record once, through broker kills', options, async (t) => {
  const { cluster, client } = await startBrokers(t)
  await client.admin().createTopics(['source', 'target'].map((name) => ({ name, partitions: 3 })))
  const producer = client.producer()
  const copied: number[] = []
  follow(t, client, 'target', ({ value }) => copied.push(Number(value)))
  const written = await runThroughKills(cluster, {
    program: sparkJars.start(t, queries, { 'bootstrap.servers': cluster.bootstrap }),
    write: (n) => producer.send({ topic: 'source', key: `${n}`, value: `${n}` }),
    hasArrived: (n) => copied.includes(n),
  })
  t.strictSame(
    copied.sort((a, b) => a - b),
    numbersUpTo(written),
  )
  t.comment(`${written} records`)
})

// With this retention a listed offset stays for a minute, which a busy machine does not exceed between plan and fetch.
t.test('queries start from the earliest offsets while retention deletes segments', options, async (t) => {
  const [retentionMs, intervalMs, records, partitions] = [14 * 60_000, 4000, 120, 6]
  const cluster = await clusterFor(t, { nodes: 3 })
  const client = clientFor(t, cluster)
  await client.admin().createTopics([
    { name: 'source', partitions, configs: { 'retention.ms': retentionMs } },
    { name: 'target', partitions },
  ])

  // Each record gets a segment. When the clock has reached the first deadline, one expires every four seconds.
  const producer = client.producer()
  const startMs = cluster.clock.now()
  for (const n of numbersUpTo(records)) {
    await producer.send({ topic: 'source', partition: n % partitions, value: `${n}` })
    await cluster.clock.advance(intervalMs)
  }
  await cluster.clock.advance(startMs + retentionMs - cluster.clock.now())
  const oldestStored = async () =>
    Math.min(...(await cluster.records('source')).map(({ value }) => Number(value)))

  const copies: number[][] = []
  const copiesOf = (query: number) => copies[query] ?? []
  follow(t, client, 'target', ({ key, value }) => {
    copies[Number(key)] = [...copiesOf(Number(key)), Number(value)]
  })
  const program = sparkJars.start(t, queries, { 'bootstrap.servers': cluster.bootstrap.join(), repeat: true })
  const starts: number[] = []
  // The queries continue until retention has deleted the record at which the second one started.
  do {
    const query = starts.length
    // In each partition of the target, the copies of a query follow those of the query before it.
    const hasEnded = () => new Set(copiesOf(query + 1).map((n) => n % partitions)).size === partitions
    await whileRunning(program, `query ${query} has ended`, hasEnded)
    const copied = copiesOf(query).toSorted((a, b) => a - b)
    const firstOfPartition = (n: number) => copied.find((other) => other % partitions === n % partitions) ?? 0
    t.strictSame(
      copied,
      numbersUpTo(records).filter((n) => n >= firstOfPartition(n)),
      `query ${query} has no gap and no duplicate`,
    )
    starts.push(Math.min(...copied))
  } while ((await oldestStored()) <= (starts[1] ?? Infinity))
  t.comment(`the queries started at the records ${starts.join(', ')}`)
})

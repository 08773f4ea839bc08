// @needs spark
// @release
/** Spark's Structured Streaming reads from `earliest` with `failOnDataLoss`, so a missing offset ends its query. */
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { patienceMs, sparkJars } from '../support/java.ts'
import { follow, numbersUpTo, runThroughKills, startBrokers } from './pipeline.ts'

const timeout = 10 * patienceMs
t.setTimeout(timeout)

const options = { skip: sparkJars.skip, timeout }
const queries = fileURLToPath(new URL('../../../test/wire/java/SparkQueries.java', import.meta.url))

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

/** What a quiet service notices of heavy work on its brokers. docs/reference/performance.md describes the method. */
import type { Benchmark, Options, Results, Sample, Samples, Scenario } from '../benchmark.ts'
import { connectTo, createTopic, deleteTopic, peerFlags, productsOf } from '../clusters.ts'
import { restoreLeaders, untilInSync } from '../production/replicas.ts'
import { valueIn } from '../results.ts'
import { formatValue } from '../tables.ts'
import { inTurns } from '../turns.ts'
import { untilSettled } from '../usage.ts'
import { partitions, type SharedCluster, startShared } from './shared-cluster.ts'

interface Row extends Scenario {
  readonly aimMs: number
  /** Whether the other rows of its series need it, so that it runs unmeasured when it is not selected. */
  readonly isNeeded?: boolean
  readonly work: (shared: SharedCluster) => Promise<Sample>
}

/** Rows that run one after the other in each turn of a product. */
interface Series {
  readonly rows: readonly Row[]
  before?(shared: SharedCluster): Promise<void>
  after?(shared: SharedCluster): Promise<void>
}

const warmUpSeconds = { jvm: 20, node: 5, afterRestart: 1 }

const row = (name: string, title: string): Row => ({
  name,
  title,
  part: 'one',
  aimMs: 50,
  work: (shared) => shared.act(name),
})
const onThree = (one: Row): Row => ({
  ...one,
  name: `three-${one.name}`,
  title: `${one.title}, three brokers`,
  part: 'three',
  aimMs: 300,
})
const alone = (name: string, title: string): Series => ({ rows: [row(name, title)] })
const writing = (name: string, title: string): Series => ({
  ...alone(name, title),
  before: ({ cluster }) => createTopic(cluster, 'bulk', partitions),
  after: ({ cluster }) => deleteTopic(cluster, 'bulk'),
})

const creation = { ...row('create', 'creating 1,000 partitions'), isNeeded: true }
const deletion = { ...row('delete', 'deleting 1,000 partitions'), isNeeded: true }
const settle = ({ cluster }: SharedCluster) => untilSettled(cluster.pids)

const oneBroker: readonly Series[] = [
  alone('nobody', 'none'),
  writing('import', 'a bulk import'),
  writing('import-zstd', 'a bulk import with zstd'),
  writing('tiny-batches', 'one record per batch'),
  alone('backlog', 'reading a backlog'),
  alone('logins', '500 TLS connections at once'),
  alone('http-search', 'searching over HTTP'),
  alone('http-read', 'reading over HTTP'),
  writing('http-post', 'writing over HTTP'),
  alone('http-schemas', 'registering wide schemas'),
  {
    rows: [
      creation,
      row('lag-exporter', 'listing the offsets of 1,000 partitions'),
      row('http-metrics', 'metrics with 1,000 partitions'),
      deletion,
    ],
    after: settle,
  },
  // This series comes last, because it leaves the broker cold.
  {
    rows: [{ ...row('http-first', 'the first HTTP request'), aimMs: 150 }],
    async before(shared) {
      await shared.cluster.stop(1)
      await shared.cluster.start(1)
      await shared.warmUp(warmUpSeconds.afterRestart)
    },
  },
]

const threeBrokers: readonly Series[] = [
  { rows: [creation, deletion].map(onThree), after: settle },
  {
    rows: [{ ...onThree(row('restart', 'a rolling restart')), isOptional: true, work: restartEach }],
    async after({ cluster }) {
      await using client = connectTo(cluster)
      await restoreLeaders(client.admin())
    },
  },
]

async function restartEach({ cluster }: SharedCluster): Promise<Sample> {
  const startMs = performance.now()
  for (const id of [1, 2, 3]) {
    await cluster.stop(id)
    await cluster.start(id)
    await using client = connectTo(cluster)
    await untilInSync(client.admin())
  }
  return { 'duration, ms': performance.now() - startMs }
}

export const neighbors: Benchmark<Row> = {
  summary: 'the latency of a quiet producer while others do heavy work on its brokers',
  flags: [...peerFlags, 'rounds', 'seconds'],
  scenarios: [...oneBroker, ...threeBrokers].flatMap(({ rows }) => rows),
  async *run(chosen, options) {
    yield* measureOn(1, oneBroker, chosen, options)
    yield* measureOn(3, threeBrokers, chosen, options)
  },
  judge,
}

async function* measureOn(
  brokers: number,
  all: readonly Series[],
  chosen: readonly Row[],
  options: Options,
): AsyncIterable<[Row, Samples]> {
  const selected = all.filter(({ rows }) => rows.some((one) => chosen.includes(one)))
  if (selected.length === 0) return
  const clusters: SharedCluster[] = []
  try {
    for (const product of productsOf(options)) clusters.push(await startShared(product, brokers, options))
    for (const shared of clusters)
      await shared.warmUp(options.quick ? 0.3 : warmUpSeconds[shared.name === 'Kafka' ? 'jvm' : 'node'])
    for (const series of selected) yield* await measureSeries(series, chosen, clusters, options)
  } finally {
    for (const shared of clusters) await shared.close()
  }
}

const supports = ({ cluster }: SharedCluster, { name }: Row) =>
  !name.startsWith('http') || cluster.http !== undefined

async function measureSeries(
  series: Series,
  chosen: readonly Row[],
  clusters: readonly SharedCluster[],
  options: Options,
): Promise<Map<Row, Samples>> {
  const measured = series.rows.filter((one) => chosen.includes(one))
  const contestants = clusters.filter((shared) => measured.some((one) => supports(shared, one)))
  const noSamples = () => Object.fromEntries(contestants.map(({ name }): [string, Sample[]] => [name, []]))
  const results = new Map(measured.map((one) => [one, noSamples()]))
  await inTurns(contestants, { rounds: 3, ...options, warmsUp: false }, async (shared) => {
    await series.before?.(shared)
    for (const one of series.rows.filter((each) => supports(shared, each))) {
      const samples = results.get(one)?.[shared.name]
      if (samples !== undefined) samples.push(await shared.observe(() => one.work(shared)))
      else if (one.isNeeded) await one.work(shared)
    }
    await series.after?.(shared)
    return {}
  })
  return results
}

function judge(results: Results): string[] {
  const median = (name: string, metric: string) => valueIn(results[name] ?? [], metric, 'lograft')?.median
  const verdict = (aim: number, isMet: boolean) => `the aim of ${aim} is ${isMet ? 'met' : 'MISSED'}`
  const lines = neighbors.scenarios.flatMap(({ name, aimMs }) => {
    const ms = median(name, 'p99 ms')
    return ms === undefined ? [] : `${name}: p99 is ${formatValue(ms)} ms: ${verdict(aimMs, ms <= aimMs)}`
  })
  const [reads, writes] = [median('http-read', 'records/s'), median('http-post', 'records/s')]
  if (reads === undefined || writes === undefined) return lines
  return [
    ...lines,
    `http-read: the rate is ${(reads / writes).toFixed(2)} of http-post's: ${verdict(1, reads >= writes)}`,
  ]
}

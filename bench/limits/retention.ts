/** What slowly written partitions cost when they keep one day, with the segments that each build gives them. */
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../client/client.ts'
import type { ProcessCluster } from '../../test/support/process-cluster.ts'
import { type Benchmark, type Options, oneByOne, type Sample } from '../benchmark.ts'
import { buildsOf } from '../builds.ts'
import { quietLogger, startLograft } from '../clusters.ts'
import { inTurns } from '../turns.ts'
import { cpuSecondsOf, megabytesOf, untilSettled } from '../usage.ts'
import { stopCleanly } from './restart.ts'

interface Broker {
  readonly name: string
  readonly cluster: ProcessCluster
  readonly topics: readonly string[]
  readonly partitions: number
}

/** Each partition gets a record this often, so that nearly every record begins a segment of a prompt topic. */
const writeEveryMs = 7_200_000
const writesPerDay = 12
const configs = { 'retention.ms': '86400000', 'message.timestamp.after.max.ms': '172500000' }
const slowCallMs = 170_000

export const retention: Benchmark = {
  summary: 'files, start and CPU time of slowly written partitions that keep one day',
  flags: ['build', 'node', 'node-flag', 'rounds'],
  scenarios: [
    {
      name: 'start',
      title: '10,000 partitions',
      targets: ['start, ms', 'idle CPU, %'].map((metric) => ({
        kind: 'aim',
        metric,
        ratio: 1.25,
        peer: 'other build',
      })),
    },
  ],
  run: oneByOne(async (_, options) => {
    const topics = Array.from({ length: 10 }, (_, index) => `slow-${index}`)
    const brokers: Broker[] = []
    for (const { name, executable } of buildsOf(options)) {
      const cluster = await startLograft(1, options, executable)
      const broker = { name, cluster, topics, partitions: options.quick ? 2 : 1000 }
      await fill(broker, options)
      brokers.push(broker)
    }
    const samples = await inTurns(brokers, { rounds: 3, warmsUp: false, ...options }, async (broker) => {
      const sample = await startAndIdle(broker, options)
      await stopCleanly(broker.cluster)
      return sample
    })
    for (const { cluster } of brokers) await cluster.close()
    return samples
  }),
}

async function startAndIdle(broker: Broker, options: Options): Promise<Sample> {
  const { cluster } = broker
  await startAt(broker, 0, options)
  const started = {
    'start, ms': cluster.readyMs,
    'CPU s of the start': cpuSecondsOf(cluster.pids),
    'MB when ready': megabytesOf(cluster.pids, 'VmRSS'),
  }
  await untilSettled(cluster.pids)
  const [idleMs, before] = [options.quick ? 100 : 8000, cpuSecondsOf(cluster.pids)]
  await sleep(idleMs)
  const idlePercent = (100_000 * (cpuSecondsOf(cluster.pids) - before)) / idleMs
  const files = readdirSync(directoriesOf(cluster).at(-1) ?? '').length
  return { 'files per partition': files, ...started, 'idle CPU, %': idlePercent }
}

/** Writes one partition for a day by a shifted clock, and copies its files to all others. The broker stops. */
async function fill(broker: Broker, options: Options): Promise<void> {
  const { cluster, topics, partitions } = broker
  const create = async (names: readonly string[], count: number): Promise<string[]> => {
    await using client = new Client({
      bootstrap: cluster.bootstrap,
      requestTimeoutMs: slowCallMs,
      logger: quietLogger,
    })
    const created = await client
      .admin({ timeoutMs: slowCallMs })
      .createTopics(names.map((name) => ({ name, partitions: count, configs })))
    return created.map(({ topicId }) => topicId)
  }
  const [templateId] = await create(['template'], 1)
  for (let left = options.quick ? 1 : writesPerDay - 1; left >= 0; left--) {
    await stopCleanly(cluster)
    await startAt(broker, -left * writeEveryMs, options)
    await write(cluster, 'template', 1)
  }
  for (const topic of topics) await create([topic], partitions)
  await stopCleanly(cluster)
  const template = join(cluster.node(1).dataDir, 'partitions', `${templateId}-0`)
  for (const directory of directoriesOf(cluster).filter((one) => one !== template)) {
    rmSync(directory, { recursive: true })
    cpSync(template, directory, { recursive: true })
  }
}

/** Those of the topics' partitions. The metadata log sorts first. */
function directoriesOf(cluster: ProcessCluster): string[] {
  const parent = join(cluster.node(1).dataDir, 'partitions')
  return readdirSync(parent)
    .sort()
    .slice(1)
    .map((name) => join(parent, name))
}

async function startAt(broker: Broker, aheadMs: number, options: Options): Promise<void> {
  const node = broker.cluster.node(1)
  const shift = `--import=data:text/javascript,const{now}=Date;Date.now=()=>now()+(${aheadMs})`
  // Without this file the broker accepts the new time at once.
  rmSync(join(node.dataDir, 'clock'), { force: true })
  // The scrubber reads each segment once after a start, which is no part of the idle time.
  node.configure({ settings: { 'lograft.scrub.bytes.per.second': 0 } })
  node.configure({ nodeFlags: [...(options['node-flag'] ?? []), ...(aheadMs === 0 ? [] : [shift])] })
  await broker.cluster.start(1)
}

async function write({ bootstrap }: ProcessCluster, topic: string, partitions: number): Promise<void> {
  await using client = new Client({ bootstrap, requestTimeoutMs: slowCallMs, logger: quietLogger })
  const value = 'x'.repeat(100)
  await client
    .producer()
    .sendAll(Array.from({ length: partitions }, (_, partition) => ({ topic, partition, value })))
}

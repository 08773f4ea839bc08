/** Measures the slopes of operations in this process, which runs both the brokers and the clients on real files and sockets. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { writeHeapSnapshot } from 'node:v8'
import { Client } from '../../client/client.ts'
import { defaultKnobs } from '../../src/config/knobs.ts'
import { planDismissal } from '../../src/operations/dead-letters/dismissal.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { type Operation, start } from './operations.ts'
import { type KitStage, patience, suites } from './suites.ts'
import { measureUsage, type Resource, resources, slopeOf, type Usage, usageFrom } from './usage.ts'

export interface Plan {
  readonly suite: string
  /** By default all of the suite. */
  readonly operations?: readonly string[] | undefined
  /** Multiplies the steps of a round, and so divides the smallest leak that is found. */
  readonly scale: number
  /** An operation leaks if it still grows after both. */
  readonly giveUpAfter: { readonly rounds: number; readonly ms: number }
  /** A directory for a heap snapshot after each third round. */
  readonly snapshots?: string | undefined
}

export interface Result {
  readonly operation: string
  readonly steps: number
  /** For each step, in the flattest window. */
  readonly slope: Usage
  /** The resources that grew in every window. */
  readonly growing: readonly Resource[]
  readonly samples: readonly Usage[]
}

/** The number of consecutive samples from which a slope is calculated. */
const windowSamples = 4

/** The growth in one round that counts as flat. */
const tolerance: Usage = { heap: 6_000, buffers: 4_000, descriptors: 0, files: 0, disk: 1_000 }

/** With these bounds, logs and caches reach their steady size within a round or two. */
const knobs = {
  imageChangesMax: 20,
  walFileBytes: 65_536,
  checkpointIntervalMs: 500,
  reserveBytesMax: 0,
  remoteNoticeMarginMs: 0,
}

export async function* measure(plan: Plan, directory: string): AsyncGenerator<Result> {
  const suite = suites[plan.suite]
  if (suite === undefined) throw new Error(`there is no suite ${plan.suite}`)
  Object.assign(defaultKnobs, knobs)
  const cluster = await startCluster({
    ...suite.cluster,
    dataDir: join(directory, 'data'),
    emptyFetchWaitMs: Infinity,
    settings: {
      'offsets.retention.minutes': 10_080,
      'lograft.election.timeout.ms': 1_500,
      'lograft.heartbeat.ms': 150,
      'lograft.preallocate.bytes.max': 0,
      'offsets.topic.num.partitions': 1,
      'transaction.state.log.num.partitions': 1,
      'connection.failed.authentication.delay.ms': 0,
      'remote.log.storage.system.enable': true,
      'remote.log.manager.task.interval.ms': 100,
      'lograft.remote.delete.delay.ms': 0,
      'lograft.remote.url': pathToFileURL(join(directory, 'store')).href,
    },
  })
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const clientOptions = { ...cluster.clientConfig('lograft'), logger, retryBackoffMs: 10 }
  const kafkajsOptions = {
    brokers: [...cluster.bootstrap],
    logLevel: 0,
    connectionTimeout: patience.timeoutMs,
  }
  const http = cluster.brokers[0]?.http ?? ''
  for (const topic of plan.operations ?? Object.keys(suite.operations)) {
    const operation = suite.operations[topic]
    if (operation === undefined) throw new Error(`suite ${plan.suite} has no operation ${topic}`)
    const client = new Client(clientOptions)
    const stage = {
      cluster,
      client,
      admin: client.admin(),
      producer: client.producer(),
      clientOptions,
      kafkajsOptions,
      http,
      topic,
    }
    yield await measureOperation(operation, stage, plan, directory)
    await client.close()
  }
}

/**
 * Runs rounds until each resource has been flat in some window. Warm-up and a busy machine therefore cost further rounds
 * instead of a failure, while a leak shows in all windows.
 */
async function measureOperation(
  operation: Operation<KitStage>,
  stage: KitStage,
  plan: Plan,
  directory: string,
): Promise<Result> {
  const { cluster, client, topic } = stage
  const { deadLetterTopic } = operation
  const step = await start(operation, stage)
  const steps = operation.steps * plan.scale
  const limit = usageFrom(
    (one) => tolerance[one] / steps + (operation.retains?.[one] ?? 0) * cluster.brokers.length,
  )
  const samples: Usage[] = []
  let slope = usageFrom(() => Infinity)
  const growing = () => resources.filter((one) => slope[one] > limit[one])
  const deadlineMs = performance.now() + plan.giveUpAfter.ms
  while (
    growing().length > 0 &&
    (samples.length < plan.giveUpAfter.rounds || performance.now() < deadlineMs)
  ) {
    for (let n = 0; n < steps; n++) await step()
    if (deadLetterTopic !== undefined)
      await (await planDismissal(client, deadLetterTopic, {})).store(client.admin())
    await cluster.clock.advance('40d', patience)
    samples.push(measureUsage(directory))
    if (plan.snapshots !== undefined && samples.length % 3 === 0)
      writeHeapSnapshot(join(plan.snapshots, `${topic}-${samples.length}.heapsnapshot`))
    if (samples.length < windowSamples) continue
    const latest = slopeOf(samples.slice(-windowSamples))
    slope = usageFrom((one) => Math.min(slope[one], latest[one] / steps))
  }
  return { operation: topic, steps: steps * samples.length, slope, growing: growing(), samples }
}

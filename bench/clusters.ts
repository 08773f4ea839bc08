/** The clusters that a benchmark compares: this build, and Apache Kafka, a different build or both. */
import { rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../client/client.ts'
import type { BrokerPlace, Settings } from '../test/support/broker-process.ts'
import { demotionsOf } from '../test/support/demotions.ts'
import { kafkaJars } from '../test/support/java.ts'
import { productionFlags, startKafka } from '../test/support/kafka.ts'
import { type ProcessCluster, startProcessCluster } from '../test/support/process-cluster.ts'
import type { Options } from './benchmark.ts'
import { type Build, buildsOf } from './builds.ts'
import { reportDemotions, reportWarnings } from './demotions.ts'
import { executable } from './lograft-bench.ts'
import type { Security } from './security.ts'
import type { Contestant } from './turns.ts'
import { untilSettled } from './usage.ts'

export interface Cluster {
  readonly bootstrap: string
  /** Of brokers 1, 2 and so on. */
  readonly pids: readonly number[]
  readonly readyMs: number
  /** The URL of the first broker's HTTP port, if it has one. */
  readonly http?: string | undefined
  readonly security?: Security | undefined
  close(): Promise<void>
}

export interface RestartableCluster extends Cluster {
  /** Shuts a broker down cleanly. */
  stop(id: number): Promise<void>
  /** Gives a stopped broker an empty data directory. */
  replaceDisk(id: number): Promise<void>
  start(id: number): Promise<void>
}

export interface Setup {
  readonly settings?: Settings
  /** Secures the listener for clients. Brokers talk to each other in plaintext. */
  readonly security?: Security | undefined
  readonly placeOf?: (id: number) => BrokerPlace
  /** Gives lograft's brokers an HTTP port. */
  readonly http?: boolean
  /** The id of the one broker whose demotion does not fail the benchmark. */
  readonly sickBroker?: number
}

export interface Product extends Contestant {
  start(brokers: number, setup?: Setup): Promise<RestartableCluster>
}

export interface Running extends Contestant {
  readonly cluster: RestartableCluster
}

/** The flags that `productsOf` honours. */
export const peerFlags = ['build', 'kafka', 'alone', 'node', 'node-flag'] as const

/** A broker may have thousands of partitions to open or create, on a busy machine. */
const readyWithinMs = 180_000
const slowRequestMs = 90_000
/** By default, Kafka would remove the files of a deleted topic a minute later, during some other turn. */
const deleteDelayMs = 50

/** For clients whose brokers are expected to be slow or silent. */
export const quietLogger = { debug() {}, info() {}, warn() {}, error() {} }

export function startLograft(
  count: number,
  options: Options,
  program = executable,
  settings: Settings = {},
  placeOf?: Setup['placeOf'],
  http = false,
): Promise<ProcessCluster> {
  const { node = process.execPath, 'node-flag': nodeFlags = [] } = options
  return startProcessCluster({
    count,
    executable: program,
    node,
    nodeFlags,
    readyWithinMs,
    settings,
    placeOf,
    http,
  })
}

async function startBuild(
  count: number,
  options: Options,
  build: Build,
  { settings, security, placeOf, http, sickBroker }: Setup = {},
): Promise<RestartableCluster> {
  const cluster = await startLograft(
    count,
    options,
    build.executable,
    {
      // A place may be a network namespace, which only the benchmark reaches.
      ...(placeOf && { 'lograft.peer.allow.anonymous': true }),
      ...settings,
      ...security?.lograftSettings,
    },
    placeOf,
    http,
  )
  return {
    bootstrap: cluster.bootstrap,
    get pids() {
      return cluster.pids
    },
    readyMs: cluster.readyMs,
    http: http ? cluster.node(1).http : undefined,
    security,
    async stop(id) {
      await cluster.node(id).stop()
    },
    replaceDisk: (id) => rm(cluster.node(id).dataDir, { recursive: true }),
    start: (id) => cluster.start(id),
    async close() {
      // Node writes a profile only when it exits by itself.
      if (options['node-flag'] !== undefined) await Promise.all(cluster.nodes.map((node) => node.stop()))
      await cluster.close()
      if (sickBroker !== undefined) reportWarnings(cluster.node(sickBroker))
      // A single broker has no peers to be compared with.
      if (count > 1)
        reportDemotions(build.name, demotionsOf(cluster.nodes.filter(({ id }) => id !== sickBroker)))
    },
  }
}

/** @throws when Kafka is not installed */
export function kafkaClassPath(): string {
  if (kafkaJars.skip !== false) throw new Error(kafkaJars.skip)
  return kafkaJars.classPath
}

export async function startProductionKafka(
  count: number,
  { settings: more, security, placeOf }: Setup = {},
): Promise<RestartableCluster> {
  const settings = {
    'group.initial.rebalance.delay.ms': 0,
    'log.segment.delete.delay.ms': deleteDelayMs,
    ...more,
    ...security?.kafka.settings,
  }
  // The CPU time of a compiler thread can only be read while the thread exists.
  const jvmFlags = [...productionFlags, '-XX:-UseDynamicNumberOfCompilerThreads']
  const cluster = await startKafka({
    ...security?.kafka,
    count,
    classPath: kafkaClassPath(),
    jvmFlags,
    settings,
    placeOf,
  })
  return Object.assign(cluster, { security })
}

export function productsOf(options: Options): Product[] {
  const { alone, build, kafka = !alone && build === undefined } = options
  const products = buildsOf(options).map(
    (one): Product => ({
      name: one.name,
      start: (brokers, setup) => startBuild(brokers, options, one, setup),
    }),
  )
  return kafka ? [...products, { name: 'Kafka', start: startProductionKafka }] : products
}

type SideBySide = Running[] & AsyncDisposable

/** Clusters with default settings that outlive a benchmark. An idle cluster uses CPU time too, so only one size runs. */
export class SharedClusters implements AsyncDisposable {
  #current: { readonly brokers: number; readonly running: SideBySide } | undefined

  /** Disposing of the result leaves the clusters running. */
  async borrow(brokers: number, start: () => Promise<SideBySide>): Promise<SideBySide> {
    if (this.#current?.brokers !== brokers) {
      await this[Symbol.asyncDispose]()
      this.#current = { brokers, running: await start() }
    }
    return Object.assign([...this.#current.running], { [Symbol.asyncDispose]: () => Promise.resolve() })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const running = this.#current?.running
    this.#current = undefined
    await running?.[Symbol.asyncDispose]()
  }
}

/** A benchmark passes its options on to `startAll`, and need not know whether its clusters are shared. */
export interface SharingOptions extends Options {
  readonly clusters?: SharedClusters
}

/** Provides one cluster of each product. They run side by side until they are disposed of. */
export function startAll(brokers: number, options: SharingOptions, setup?: Setup): Promise<SideBySide> {
  const start = () => startEach(brokers, options, setup)
  return setup === undefined && options.clusters !== undefined
    ? options.clusters.borrow(brokers, start)
    : start()
}

async function startEach(brokers: number, options: Options, setup?: Setup): Promise<SideBySide> {
  const running: Running[] = []
  for (const { name, start } of productsOf(options))
    running.push({ name, cluster: await start(brokers, setup) })
  return Object.assign(running, {
    async [Symbol.asyncDispose]() {
      for (const { cluster } of running) await cluster.close()
    },
  })
}

export const connectTo = ({ bootstrap, security }: Cluster) =>
  new Client({ bootstrap, requestTimeoutMs: slowRequestMs, logger: quietLogger, ...security?.clientOptions })

/**
 * Creates a topic with a replica on every broker. Resolves when each partition has accepted a record, so that no turn
 * pays for electing leaders or creating files.
 */
export async function createTopic(
  cluster: Cluster,
  topic: string,
  partitions: number,
  configs: Readonly<Record<string, string>> = {},
): Promise<void> {
  await using client = connectTo(cluster)
  const admin = client.admin({ timeoutMs: readyWithinMs })
  await admin.createTopics([{ name: topic, partitions, replicationFactor: cluster.pids.length, configs }])
  const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }))
  // Kafka names a leader before it has created the log. This call waits for that more cheaply than a producer's retries.
  await admin.listOffsets(all.map((one) => ({ ...one, at: 'end' })))
  await client.producer({ createTopics: false }).sendAll(all.map((one) => ({ ...one, value: '' })))
}

/** Resolves when the brokers have removed the files. */
export async function deleteTopic(cluster: Cluster, topic: string): Promise<void> {
  await using client = connectTo(cluster)
  await client.admin({ timeoutMs: readyWithinMs }).deleteTopics([topic])
  await sleep(2 * deleteDelayMs)
  await untilSettled(cluster.pids)
}

/** The id of each partition's leader. */
export async function leadersOf({ bootstrap }: Cluster, topic: string): Promise<number[]> {
  await using client = new Client({ bootstrap })
  const [description] = await client.admin().describeTopics([topic])
  return description?.partitions.map(({ leader }) => leader ?? -1) ?? []
}

/** The clusters that a benchmark compares: this build, and Apache Kafka, a different build or both. */
import { mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../client/client.ts'
import type { Settings } from '../test/support/broker-process.ts'
import { kafkaJars } from '../test/support/java.ts'
import { productionFlags, startKafka } from '../test/support/kafka.ts'
import { type ProcessCluster, startProcessCluster } from '../test/support/process-cluster.ts'
import type { Options } from './benchmark.ts'
import { buildsOf } from './builds.ts'
import { executable } from './lograft-bench.ts'
import type { Contestant } from './turns.ts'
import { untilSettled } from './usage.ts'

export interface Cluster {
  readonly bootstrap: string
  /** Of brokers 1, 2 and so on. */
  readonly pids: readonly number[]
  readonly readyMs: number
  close(): Promise<void>
}

export interface Product extends Contestant {
  /** @param parentDirectory where the data goes, instead of the temporary directory */
  start(brokers: number, parentDirectory?: string, settings?: Settings): Promise<Cluster>
}

export interface Running extends Contestant {
  readonly cluster: Cluster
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
  parentDirectory?: string,
  settings: Settings = {},
): Promise<ProcessCluster> {
  const { node = process.execPath, 'node-flag': nodeFlags = [] } = options
  return startProcessCluster({
    count,
    executable: program,
    node,
    nodeFlags,
    readyWithinMs,
    parentDirectory,
    settings,
  })
}

/** @throws when Kafka is not installed */
export function kafkaClassPath(): string {
  if (kafkaJars.skip !== false) throw new Error(kafkaJars.skip)
  return kafkaJars.classPath
}

export function startProductionKafka(
  count: number,
  more: Settings = {},
  parentDirectory?: string,
): Promise<Cluster> {
  const settings = {
    'group.initial.rebalance.delay.ms': 0,
    'log.segment.delete.delay.ms': deleteDelayMs,
    ...more,
  }
  // The CPU time of a compiler thread can only be read while the thread exists.
  const jvmFlags = [...productionFlags, '-XX:-UseDynamicNumberOfCompilerThreads']
  return startKafka({ count, classPath: kafkaClassPath(), jvmFlags, settings, parentDirectory })
}

export function productsOf(options: Options): Product[] {
  const { alone, build, kafka = !alone && build === undefined } = options
  const products = buildsOf(options).map(
    (one): Product => ({
      name: one.name,
      start: (brokers, directory, settings) =>
        startLograft(brokers, options, one.executable, directory, settings),
    }),
  )
  return kafka
    ? [
        ...products,
        {
          name: 'Kafka',
          start: (brokers, directory, settings) => startProductionKafka(brokers, settings, directory),
        },
      ]
    : products
}

/** The type that statfs(2) reports for a file system in memory. */
const tmpfsMagic = 0x01021994

/**
 * Creates a directory in the in-memory file system /dev/shm. The directory is removed when the process exits.
 * @throws if /dev/shm is not a tmpfs
 */
export function memoryDirectory(): string {
  if (statfsSync('/dev/shm').type !== tmpfsMagic) throw new Error('/dev/shm is not a tmpfs')
  const directory = mkdtempSync('/dev/shm/lograft-bench-')
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
  return directory
}

/** Starts one cluster of each product. They run side by side until they are disposed of. */
export async function startAll(
  brokers: number,
  options: Options,
  parentDirectory?: string,
  settings?: Settings,
): Promise<Running[] & AsyncDisposable> {
  const running: Running[] = []
  for (const { name, start } of productsOf(options))
    running.push({ name, cluster: await start(brokers, parentDirectory, settings) })
  return Object.assign(running, {
    async [Symbol.asyncDispose]() {
      for (const { cluster } of running) await cluster.close()
    },
  })
}

/**
 * Creates a topic with a replica on every broker. Resolves when each partition has accepted a record, so that no turn
 * pays for electing leaders or creating files.
 */
export async function createTopic(
  { bootstrap, pids }: Cluster,
  topic: string,
  partitions: number,
  configs: Readonly<Record<string, string>> = {},
): Promise<void> {
  await using client = new Client({ bootstrap, requestTimeoutMs: slowRequestMs, logger: quietLogger })
  const admin = client.admin({ timeoutMs: readyWithinMs })
  await admin.createTopics([{ name: topic, partitions, replicationFactor: pids.length, configs }])
  const all = Array.from({ length: partitions }, (_, partition) => ({ topic, partition }))
  // Kafka names a leader before it has created the log. This call waits for that more cheaply than a producer's retries.
  await admin.listOffsets(all.map((one) => ({ ...one, at: 'end' })))
  await client.producer({ createTopics: false }).sendAll(all.map((one) => ({ ...one, value: '' })))
}

/** Resolves when the brokers have removed the files. */
export async function deleteTopic({ bootstrap, pids }: Cluster, topic: string): Promise<void> {
  await using client = new Client({ bootstrap })
  await client.admin({ timeoutMs: readyWithinMs }).deleteTopics([topic])
  await sleep(2 * deleteDelayMs)
  await untilSettled(pids)
}

/** The id of each partition's leader. */
export async function leadersOf({ bootstrap }: Cluster, topic: string): Promise<number[]> {
  await using client = new Client({ bootstrap })
  const [description] = await client.admin().describeTopics([topic])
  return description?.partitions.map(({ leader }) => leader ?? -1) ?? []
}

/**
 * Brokers inside this process: for tests, for development, and for an application that wants a log of its
 * own.
 *
 *     await using cluster = await startCluster()
 *     const kafka = new Kafka({ brokers: cluster.bootstrap })        // kafkajs, or any other client
 *
 * These are the same brokers that `lograft start` runs. They listen on 127.0.0.1 and serve when
 * `startCluster` resolves. Data is kept in memory and lost when the cluster stops, unless `dataDir` is given.
 * Nothing is logged unless `onEvent` is given. Several clusters in one process are independent of each other.
 * After `stop` nothing keeps the process alive.
 *
 *   sim-disk.ts   a disk in memory, which a broker without `dataDir` uses
 *   sim-net.ts    a network in memory, which brokers of one cluster use among themselves
 *   virtual-clock.ts, seeded-random.ts   time and randomness under the control of a test
 */
import type { BrokerEvent } from '../base/event.ts'
import { Settings } from '../config/settings.ts'
import { NodeNet } from '../io/node-net.ts'
import { nodeWorld } from '../io/node-world.ts'
import { isTestProcess, keepAlive } from '../io/test-runner.ts'
import type { World } from '../io/world.ts'
import { type RunningBroker, type StartOptions, startBroker } from '../main.ts'
import { SeededRandom } from '../sim/seeded-random.ts'
import { SimDisk } from '../sim/sim-disk.ts'
import { SimNet } from '../sim/sim-net.ts'

export type { BrokerEvent } from '../base/event.ts'
export type { Clock, Disk, Net, Random, World } from '../io/world.ts'
export type { RunningBroker } from '../main.ts'

export interface ClusterOptions {
  /** How many brokers to start; 1 by default. The first three are controllers. */
  readonly nodes?: number
  /**
   * The port of the first broker; further brokers listen on the ports that follow. 0, the default, picks a
   * free port for each.
   */
  readonly port?: number
  /**
   * The folder that keeps the data between two starts, that of broker 1 in `node-1`. Data is kept in memory
   * by default.
   */
  readonly dataDir?: string
  /**
   * Settings by Kafka's names: { 'num.partitions': 6 }. The defaults are those of `lograft start`, except for
   * `group.initial.rebalance.delay.ms`, which is 0, so that a test does not wait three seconds for more group
   * members.
   */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /** Whether each broker serves HTTP on a free port, `brokers[i].http`. */
  readonly http?: boolean
  /** Receives the events of all brokers, from 'debug' to 'error'. */
  readonly onEvent?: (event: BrokerEvent, nodeId: number) => void
  /** Replaces Node's clock, disk, network or randomness. */
  readonly world?: Partial<World>
}

export interface Cluster {
  readonly clusterId: string
  /** The address of every broker, HOST:PORT, as clients take it for `brokers` or `bootstrap.servers`. */
  readonly bootstrap: string[]
  readonly brokers: readonly RunningBroker[]
  /** Answers the requests in progress, then stops all brokers and releases everything. */
  stop(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** Brokers beyond these are observers of the cluster's log. */
const controllersMax = 3
const peerPort = 9093
const portMax = 65_535

/**
 * Starts the brokers and resolves when each of them serves.
 * @throws RangeError when `nodes` is not a positive integer or `port` is not a port; Refused INVALID_CONFIG
 * with the name of the setting; Faulted when `port` is in use; DataFolderRefused and Faulted when `dataDir`
 * cannot be used
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const { nodes = 1, port = 0 } = options
  if (!Number.isSafeInteger(nodes) || nodes < 1) {
    throw new RangeError(`nodes must be a whole number, at least 1, not ${nodes}`)
  }
  if (!Number.isSafeInteger(port) || port < 0 || port + nodes - 1 > portMax) {
    throw new RangeError(`port must be a whole number, from 0 to ${portMax - nodes + 1}, not ${port}`)
  }
  // Clients use real sockets. Brokers talk to each other over a network inside the process.
  const clock = options.world?.clock ?? nodeWorld().clock
  const peers = new SimNet({ clock, random: new SeededRandom(nodes) })
  const ids = Array.from({ length: nodes }, (_, at) => at + 1)
  const voters = ids.slice(0, controllersMax).map((id) => ({ id, host: `node-${id}`, port: peerPort }))
  const starting = ids.map((nodeId) => {
    const cluster =
      nodes === 1 ? {} : { voters, peerPort, peerHost: `node-${nodeId}`, peerNet: peers.at(`node-${nodeId}`) }
    return startNode(options, nodeId, cluster)
  })
  const started = await whileAlive(Promise.allSettled(starting))
  const brokers = started.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []))
  const stop = async (): Promise<void> => {
    await Promise.all(brokers.map((broker) => broker.stop()))
  }
  const failed = started.find((outcome) => outcome.status === 'rejected')
  if (failed !== undefined) {
    await stop()
    throw failed.reason
  }
  return {
    clusterId: brokers[0]?.clusterId ?? '',
    bootstrap: brokers.map(({ bootstrap }) => bootstrap),
    brokers,
    stop,
    [Symbol.asyncDispose]: stop,
  }
}

/** Keeps the process alive for as long as a start or stop takes; in between, a test process may end (see `worldOf`). */
async function whileAlive<T>(work: Promise<T>): Promise<T> {
  const release = keepAlive()
  try {
    return await work
  } finally {
    release()
  }
}

async function startNode(
  options: ClusterOptions,
  nodeId: number,
  cluster: Partial<StartOptions>,
): Promise<RunningBroker> {
  const { onEvent } = options
  const broker = await startBroker({
    nodeId,
    dataDir: `${options.dataDir ?? '/memory'}/node-${nodeId}`,
    host: '127.0.0.1',
    port: options.port ? options.port + nodeId - 1 : 0,
    advertised: null,
    settings: settingsOf(options),
    onEvent: (event) => onEvent?.(event, nodeId),
    world: worldOf(options),
    http: options.http === true ? { port: 0 } : undefined,
    ...cluster,
  })
  return { ...broker, stop: () => whileAlive(broker.stop()) }
}

function settingsOf(options: ClusterOptions): Settings {
  const settings = new Settings()
  settings.set('group.initial.rebalance.delay.ms', '0', 'file')
  for (const [name, value] of Object.entries(options.settings ?? {}))
    settings.set(name, String(value), 'flag')
  return settings
}

function worldOf(options: ClusterOptions): World {
  const net = new NodeNet({ keepsAlive: !isTestProcess() })
  const world = { ...nodeWorld(), net, ...options.world }
  if (options.dataDir !== undefined || options.world?.disk !== undefined) return world
  return { ...world, disk: new SimDisk({ clock: world.clock }).mount() }
}

/** The options of `startCluster`, and the settings that follow from them. */

import { hasMachine } from '../../broker/partitions/internal-topics.ts'
import type { Knobs } from '../../config/knobs.ts'
import { Settings } from '../../config/settings.ts'
import type { World } from '../../io/world.ts'
import { type Check, checkArguments, is, required } from './check-options.ts'
import { checkLogger, type EventLogger, logBrokerEvent } from './event-logger.ts'
import type { ObservedEvent } from './observed-event.ts'
import { checkSecurity, type SecurityOptions } from './security/security-options.ts'

export type ConfigValues = Readonly<Record<string, string | number | boolean>>

export interface TopicOptions {
  readonly name: string
  /** The setting `num.partitions` by default, which is 1. */
  readonly partitions?: number | undefined
  /** By default a replica on each broker, at most three. */
  readonly replicationFactor?: number | undefined
  /** By Kafka's names: { 'cleanup.policy': 'compact' }. Times and sizes may have units: '7d', '10GiB'. */
  readonly configs?: ConfigValues | undefined
}

/**
 * The options of `startCluster`. Every method of the kit rejects an unknown option with a TypeError that suggests the
 * nearest one.
 */
export interface ClusterOptions {
  /** How many brokers to start; 1 by default. The first three are controllers. */
  readonly nodes?: number | undefined
  /**
   * Names or `TopicOptions` of the topics to create before the cluster is returned. One that `dataDir` already holds is
   * left as it is.
   */
  readonly topics?: readonly (string | TopicOptions)[] | undefined
  /**
   * The path of a [declaration file](../testing.md#the-declaration-file) in YAML or JSON, with topics, schemas and seed
   * records.
   */
  readonly file?: string | undefined
  /**
   * The port of the first broker; further brokers listen on the ports that follow. 0, the default, picks a
   * free port for each.
   */
  readonly port?: number | undefined
  /**
   * The directory that keeps the data between two starts, that of broker 1 in `node-1`. Data is kept in memory
   * by default.
   */
  readonly dataDir?: string | undefined
  /**
   * Settings by Kafka's names: { 'num.partitions': 6 }. The defaults are those of `lograft start`, except that
   * `group.initial.rebalance.delay.ms` is 0, `lograft.election.timeout.ms` is 500, `lograft.heartbeat.ms` is 50, and
   * nothing is preallocated in memory.
   *
   * They override what `security` sets. In `listeners`, port 0 gives each broker a free port, a fixed port counts up
   * with the node id, and an empty host is 127.0.0.1.
   */
  readonly settings?: ConfigValues | undefined
  /**
   * Whether each broker serves HTTP and the schema registry, at `brokers[i].http`. By default it does only with
   * `httpPort`, or when `file` declares schemas.
   */
  readonly http?: boolean | undefined
  /** As `port`, for HTTP and the schema registry. */
  readonly httpPort?: number | undefined
  /**
   * The longest wait of a fetch that finds no records; 100 by default, because kafkajs disconnects only when its
   * fetch has returned. With Infinity a fetch waits as long as it asks for, as in Kafka.
   */
  readonly emptyFetchWaitMs?: number | undefined
  /** Turns on TLS, SASL, ACLs and quotas. `cluster.clientConfig` returns what a client then needs. */
  readonly security?: SecurityOptions | undefined
  /**
   * Gives the brokers an object store in memory, for topics with `remote.storage.enable`. They look for closed segments
   * to upload every 100 ms. With `dataDir`, name a directory in the setting `lograft.remote.url` instead.
   */
  readonly tieredStorage?: boolean | undefined
  /** Receives the events of all brokers, from 'debug' to 'error'. */
  readonly onEvent?: ((event: ObservedEvent, nodeId: number) => void) | undefined
  /**
   * A pino logger, or any object with its `debug`, `info`, `warn` and `error`. It gets the events of all brokers, with
   * the broker's id in the field `node`. If it throws, the line is dropped.
   */
  readonly logger?: EventLogger | undefined
  /** Replaces Node's clock, disk, network or randomness. */
  readonly world?: Partial<World> | undefined
}

const portMax = 65_535
const emptyFetchWaitMs = 100

const topicOptions = is.options<TopicOptions>({
  name: required(is.text),
  partitions: is.integer(1),
  replicationFactor: is.integer(1),
  configs: is.recordOf(is.scalar),
})

/** @throws TypeError, RangeError */
export function checkClusterOptions(method: string, options: ClusterOptions): void {
  const unchecked = (): void => {}
  const firstPort: Check = (port, name) => is.integer(0, portMax - (options.nodes ?? 1) + 1)(port, name)
  checkArguments(method, options, {
    nodes: is.integer(1),
    topics: is.listOf((topic, name) => (typeof topic === 'string' ? is.text : topicOptions)(topic, name)),
    file: is.text,
    port: firstPort,
    dataDir: is.text,
    settings: is.object,
    http: is.flag,
    httpPort: firstPort,
    emptyFetchWaitMs: is.integer(1, Infinity),
    security: checkSecurity,
    tieredStorage: is.flag,
    onEvent: is.callback,
    logger: checkLogger,
    world: is.options<World>({
      clock: unchecked,
      disk: unchecked,
      net: unchecked,
      random: unchecked,
      buffers: unchecked,
      threads: unchecked,
      objectStore: unchecked,
    }),
  })
  const { nodes = 1, port, http, httpPort } = options
  if (http === false && httpPort !== undefined)
    throw new TypeError(`${method}: httpPort excludes http: false`)
  if (port && httpPort && Math.abs(port - httpPort) < nodes)
    throw new RangeError(
      `${method}: the ports from ${port} and the HTTP ports from ${httpPort} overlap; each broker needs one of each`,
    )
  const hasOtherStore =
    options.world?.objectStore !== undefined || 'lograft.remote.url' in (options.settings ?? {})
  if (options.tieredStorage === true && (hasOtherStore || options.dataDir !== undefined)) {
    throw new TypeError(
      `${method}: tieredStorage keeps objects in memory, so it excludes dataDir and a different store. For a store that lasts, ` +
        "omit it and pass the settings { 'remote.log.storage.system.enable': true, 'lograft.remote.url': 'file:///DIRECTORY' }",
    )
  }
  const names = initialTopics(options).map(({ name }) => name)
  const repeated = names.find((name, at) => names.indexOf(name) !== at)
  const internal = names.find(hasMachine)
  if (internal !== undefined)
    throw new TypeError(`${method}: topic '${internal}' is internal: the broker creates it itself`)
  if (repeated !== undefined) throw new TypeError(`${method}: topics names '${repeated}' twice`)
}

/** Passes a broker's event to the options `logger` and `onEvent`. */
export function deliverEvent(
  { logger, onEvent }: Pick<ClusterOptions, 'logger' | 'onEvent'>,
  event: ObservedEvent,
  nodeId: number,
): void {
  if (logger !== undefined) void logBrokerEvent(logger, event, nodeId)
  onEvent?.(event, nodeId)
}

export function initialTopics({ topics = [] }: ClusterOptions): TopicOptions[] {
  return topics.map((topic) => (typeof topic === 'string' ? { name: topic } : topic))
}

/** Short election timeouts are safe here: brokers in one process share their event loop, so they all stall together. */
const quickElections = { 'lograft.heartbeat.ms': 50, 'lograft.election.timeout.ms': 500 }

const quickTiering = {
  'remote.log.storage.system.enable': true,
  'remote.log.manager.task.interval.ms': 100,
  'lograft.remote.delete.delay.ms': 0,
}

/** The settings of one broker process. @throws Refused INVALID_CONFIG */
export function brokerSettings(options: ClusterOptions, knobs: Partial<Knobs> = {}): Settings {
  const given = options.settings ?? {}
  // Preallocation and the write-ahead log make syncs cheaper, and a sync in memory costs nothing.
  const isInMemory = options.dataDir === undefined && options.world?.disk === undefined
  const defaults = {
    'group.initial.rebalance.delay.ms': 0,
    // The delays and pauses that a test injects must not move its leaders.
    'lograft.broker.degraded': 'never',
    // The two depend on each other.
    ...(Object.keys(quickElections).some((name) => name in given) ? {} : quickElections),
    ...(isInMemory && { 'lograft.preallocate.bytes.max': 0 }),
    ...(options.tieredStorage === true && quickTiering),
  }
  const settings = new Settings({
    emptyFetchWaitMsMax: options.emptyFetchWaitMs ?? emptyFetchWaitMs,
    // A broker that is not there refuses a connection at once, so trying again costs little.
    peerBackoffMs: 2,
    peerBackoffMaxMs: 100,
    // A test gains more from a quick stop than from low latencies during it.
    stopSpreadMs: 0,
    ...(isInMemory && { walRecordBytesMax: 0, threadPoolWriteBytesMin: Infinity }),
    ...knobs,
  })
  for (const [name, value] of Object.entries(defaults)) settings.set(name, String(value), 'file')
  for (const [name, value] of Object.entries(given)) settings.set(name, String(value), 'flag')
  return settings
}

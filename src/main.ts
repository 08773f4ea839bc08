/** The composition root: the only place that joins the real clock, disk and network with a broker and its listener. */

import { availableParallelism, hostname } from 'node:os'
import { messageOf } from './base/errors.ts'
import type { BrokerEvent } from './base/event.ts'
import { Admitted } from './broker/admission/admission.ts'
import { type Figures, stallEvent } from './broker/figures.ts'
import { LocalBroker } from './broker/local-broker.ts'
import { producerMemory } from './broker/partitions/limit-events.ts'
import { Traffic } from './broker/partitions/traffic.ts'
import { validationThreads } from './broker/partitions/validation-threads.ts'
import type { Readiness } from './broker/readiness/readiness.ts'
import { RegistrySupport } from './broker/registry/registry-support.ts'
import { BrokerReports } from './broker/reports/broker-reports.ts'
import type { HostStatus } from './broker/status.ts'
import { statusOf } from './broker/status-of.ts'
import type { Voter } from './broker/storage/identity.ts'
import { checkListener } from './config/exposure.ts'
import { type ClientListener, clientListeners, type Listener, primaryOf } from './config/listeners.ts'
import type { Settings } from './config/settings.ts'
import { type ClientRuntime, Gateway } from './gateway/gateway.ts'
import type { ApiHandler } from './handlers/handler.ts'
import { partitionState } from './handlers/partition-state.ts'
import { BrokerTopics } from './handlers/topic-directory.ts'
import type { HttpContext } from './http/context.ts'
import type { HttpPort, ListenHttp } from './http/http-port.ts'
import { DeadlineDisk } from './io/deadline-disk.ts'
import { DurationHistogram } from './io/duration-histogram.ts'
import { EventCounter } from './io/event-counter.ts'
import { lazyModule } from './io/lazy-module.ts'
import { LoopBudget } from './io/loop-budget.ts'
import { LoopDelay } from './io/loop-delay.ts'
import { cpuTime } from './io/node-cpu.ts'
import { nodeDownload } from './io/node-download.ts'
import { heapLimit, memoryLimit, openFilesLimit } from './io/node-limits.ts'
import { nodeResolve } from './io/node-resolve.ts'
import { nodeWorld } from './io/node-world.ts'
import { isTestProcess } from './io/test-runner.ts'
import { TimedDisk } from './io/timed-disk.ts'
import { Workers } from './io/workers.ts'
import type { Net, World } from './io/world.ts'
import { PageCache } from './log/read/page-cache.ts'
import { IndexCache } from './log/segment/index-cache.ts'
import { SharedSchemaStore } from './registry/shared-store.ts'
import { Diverged } from './replica/diverged.ts'
import { BrokerAuthentication } from './security/authentication/broker-authentication.ts'
import { ConfiguredUsers } from './security/authentication/configured-users.ts'
import { TlsContexts } from './security/tls/tls-contexts.ts'
import { addressOverridesOf, reportPeerLimits } from './server/connection-counts.ts'
import {
  bootstrapOf,
  connectable,
  openListeners,
  type RunningListener,
  runningListener,
} from './server/open-listeners.ts'
import { ConfiguredPeerPort } from './server/peer-port.ts'
import { serverLoad } from './server/request-metrics.ts'
import { Server } from './server/server.ts'
import { Spool } from './server/spool.ts'

export type { Figures } from './broker/figures.ts'
export type { Voter } from './broker/storage/identity.ts'
export { DataFolderRefused } from './broker/storage/identity.ts'
export type { RunningListener } from './server/open-listeners.ts'

export interface StartOptions {
  readonly nodeId: number
  readonly dataDir: string
  /** The address to listen on, unless there are `listeners`. Port 0 picks a free one. */
  readonly host: string
  readonly port: number
  /** The address that clients are told; null for the one that the broker listens on. */
  readonly advertised: { readonly host: string; readonly port: number } | null
  /** The listeners for clients. By default those of the setting `listeners`, or else one at the address above. */
  readonly listeners?: readonly ClientListener[]
  /**
   * The port for other brokers, on `host`; 0 picks a free one. Without it the broker takes the port that
   * `voters` names for it, else that of the controller listener, else 9093. A broker without voters has no such port.
   */
  readonly peerPort?: number | null
  /** The host of the port for other brokers; by default that of the controller listener, or else `host`. */
  readonly peerHost?: string | undefined
  /** The host under which other brokers reach that port; by default from the settings, or else `peerHost`. */
  readonly peerAdvertised?: string | undefined
  /** A network that only brokers can reach, and that is therefore not secured. By default they use that of `world`. */
  readonly peerNet?: Net
  /**
   * The controllers that the cluster begins with, and where they listen for other brokers. Without them the
   * broker is alone, or it uses the controllers that its data directory knows. A broker that is not among them
   * joins them.
   */
  readonly voters?: readonly Voter[]
  /** Instead of `voters`: where any brokers of an existing cluster listen for other brokers. */
  readonly join?: readonly { readonly host: string; readonly port: number }[]
  /**
   * The port for HTTP, on `host`; 0 picks a free one. Without it there is none. `isOptional`: the broker
   * starts without HTTP when another program uses the port.
   */
  readonly http?: { readonly port: number; readonly isOptional?: boolean } | undefined
  readonly settings: Settings
  readonly onEvent: (event: BrokerEvent) => void
  /** Warns of an even number of controllers, and of too few brokers. Tests choose such sizes on purpose. */
  readonly checksClusterSize?: boolean
  /** Aborts a start that is waiting for the controllers of its cluster. */
  readonly signal?: AbortSignal
  /** Node's clock, disk, network and randomness by default. */
  readonly world?: World
  readonly clientRuntime?: ClientRuntime
  readonly listenHttp?: ListenHttp
  /** The history for the console's charts begins with the first request for it, instead of at the start. */
  readonly samplesOnDemand?: boolean
  /** For a broker that shares its machine with others under `lograft start --brokers` or `lograft dev`. */
  readonly supervision?: HostLink | undefined
  /** Test hooks for a broker that runs inside a test's process. No flag or setting can set them. */
  readonly embedding?: Embedding
}

/** What joins a broker to its supervisor. */
export interface HostLink {
  /** How many brokers share the cores, the memory and the disk. */
  readonly brokers: number
  /** Absent if each of them is a service of its own. */
  readonly host: HostStatus | undefined
  serving(parts: SupervisedParts): void
}

export interface SupervisedParts {
  readonly broker: LocalBroker
  readonly services: BrokerServices
  /** Returns this broker's metrics in Prometheus' text format, whether it has an HTTP port or not. */
  scrape(): Promise<string>
}

/** The hooks by which the test kit (src/testkit/embedded) injects faults, looks into a broker, and kills it. */
export interface Embedding {
  /** Request handlers that replace the built-in ones. */
  readonly handlers: readonly ApiHandler[]
  opened(broker: LocalBroker): void
  /** Passes the test kit `closeHttp`, which at once releases what the broker holds outside its `World`. */
  serving(closeHttp: () => Promise<void>): void
  /** Passes the test kit what it needs to register schemas and produce records without credentials. */
  connected?(services: BrokerServices): void
}

export interface BrokerServices {
  readonly gateway: Gateway
  readonly schemas: SharedSchemaStore
  readonly workers: Workers
}

export interface RunningBroker {
  readonly nodeId: number
  readonly clusterId: string
  /** Where clients connect, HOST:PORT: the first PLAINTEXT listener, or else the first one. */
  readonly bootstrap: string
  /** All listeners for clients, in the order of their configuration. */
  readonly listeners: readonly RunningListener[]
  /** Where other brokers connect, HOST:PORT; null for a broker without such a port. */
  readonly peer: string | null
  /** Where HTTP is served, http://HOST:PORT or https://HOST:PORT; null where it is not. */
  readonly http: string | null
  /** Returns the broker's metrics. */
  figures(): Figures
  /** What /health/ready reports. */
  readiness(): Readiness
  /** Resolves when this broker was removed from its cluster and has therefore stopped. */
  readonly retired: Promise<void>
  /**
   * Resolves with the reason when the disk or the metadata log has failed, and the broker has therefore begun to stop.
   * `stop` resolves when it has stopped.
   */
  readonly failed: Promise<string>
  /** Transfers leadership, responds to the requests in progress, flushes, and releases everything. */
  stop(): Promise<void>
}

/**
 * How often the delay of the event loop is measured, busy and idle. On an idle broker, a hundred measurements
 * a second take up to 3 % of a core.
 */
const loopIntervalMs = 10
const loopIdleIntervalMs = 100
/** The period that the metrics of the event loop cover. There is at most one warning for each. */
const loopWindowMs = 60_000
/**
 * How much of the newest data is assumed to be in the page cache; a quarter of the memory where that is less,
 * because other programs use the cache, too.
 */
const pageCacheBytesMax = 1024 * 1024 * 1024
/** The shares of the remaining shutdown timeout that HTTP requests may take, and then the transfers of leadership. */
const httpDrainShare = 0.5
const handOverShare = 0.75

/**
 * Starts one broker. Resolves when the broker has joined its cluster and serves every partition of which it
 * has the only replica.
 * @throws DataFolderRefused; Faulted('net') when the port is in use; Faulted('disk')
 */
export async function startBroker(given: StartOptions): Promise<RunningBroker> {
  const events = new EventCounter(given.onEvent)
  const options = { ...given, onEvent: events.report }
  const first = await startRun(options, events)
  return acrossRuns(
    first,
    (ports, signal) => startRun({ ...options, ...ports, signal }, events),
    options.onEvent,
  )
}

/** A broker from opening its data directory to closing it. */
interface Run extends RunningBroker {
  /** Resolves with what has happened to the metadata log, when that is cured by opening the data directory again. */
  readonly outdated: Promise<'diverged' | 'been interrupted'>
  /** The options with which the next run gets the ports that this one has picked. */
  readonly ports: Partial<StartOptions>
}

/** Starts a run, and starts over when the cluster has changed what the data directory holds. */
async function startRun(options: StartOptions, events: EventCounter): Promise<Run> {
  for (;;) {
    try {
      return await start(options, events)
    } catch (error) {
      if (!(error instanceof Admitted || error instanceof Diverged)) throw error
      options.signal?.throwIfAborted()
    }
  }
}

/** Presents successive runs as one broker: an outdated run is stopped, and the next takes its place. */
function acrossRuns(
  first: Run,
  startNext: (ports: Run['ports'], signal: AbortSignal) => Promise<Run>,
  onEvent: StartOptions['onEvent'],
): RunningBroker {
  const stopping = new AbortController()
  let current = first
  let reopening: Promise<unknown> = Promise.resolve()
  let retire: (retired: Promise<void>) => void = () => {}
  let fail: (reason: string) => void = () => {}
  const reopen = async (happened: string): Promise<void> => {
    try {
      await current.stop()
      stopping.signal.throwIfAborted()
      adopt(await startNext(current.ports, stopping.signal))
    } catch (error) {
      if (stopping.signal.aborted) return
      const reason = `it could not start again after its metadata log had ${happened}: ${messageOf(error)}`
      onEvent({ level: 'error', event: 'broker.failed', message: `this broker stops, because ${reason}` })
      fail(reason)
    }
  }
  const adopt = (run: Run): void => {
    current = run
    void Promise.allSettled([run.retired]).then(() => retire(run.retired))
    void run.failed.then((reason) => fail(reason))
    void run.outdated.then((happened) => (reopening = reopen(happened)))
  }
  adopt(first)
  const { outdated, ports, ...unchanging } = first
  return {
    ...unchanging,
    figures: () => current.figures(),
    readiness: () => current.readiness(),
    retired: new Promise((resolve) => (retire = resolve)),
    failed: new Promise((resolve) => (fail = resolve)),
    stop: once(async () => {
      stopping.abort()
      await Promise.all([current.stop(), reopening.then(() => current.stop())])
    }),
  }
}

async function start(options: StartOptions, events: EventCounter): Promise<Run> {
  const { nodeId, dataDir, host, settings, onEvent } = options
  const configured = listenersOf(options)
  const { knobs } = settings
  const machine = options.world ?? nodeWorld(onEvent)
  const syncs = new DurationHistogram()
  const deadlineDisk = machine.disk.limitWaits && new DeadlineDisk(machine.disk, machine.clock, dataDir)
  const world = { ...machine, disk: new TimedDisk(deadlineDisk ?? machine.disk, machine.clock, syncs) }
  const users = new ConfiguredUsers(settings, world.random)
  const brokersOnHost = options.supervision?.brokers ?? 1
  const memoryBytes = Math.floor(memoryLimit() / brokersOnHost)
  const cores = Math.floor(availableParallelism() / brokersOnHost)
  settings.fitToHeap(heapLimit())
  const { files, connections } = descriptors(settings)
  const freeBuffersMax = settings.bufferShare('free buffers', memoryBytes)
  world.buffers.configure({
    bytesMax: freeBuffersMax,
    sizeMin: knobs.pooledBytesMin,
  })
  let retire: () => void = () => {}
  const retired = new Promise<void>((resolve) => {
    retire = resolve
  })
  const ringBytes = Math.max(knobs.ringBytesMin, settings.bufferShare('newest batches', memoryBytes))
  const pageCache = new PageCache(Math.min(pageCacheBytesMax, memoryBytes / 4))
  const producers = producerMemory({ settings, clock: world.clock, onEvent })
  const indexes = new IndexCache(settings.bufferShare('segment indexes', memoryBytes))
  const workers = new Workers(world)
  const schemas = new SharedSchemaStore(onEvent)
  const loopBudget = new LoopBudget(world.clock, knobs.turnMsMax, undefined, world.net)
  const addressOverrides = await addressOverridesOf(settings, nodeResolve, onEvent)
  const tls = new TlsContexts(settings, world, onEvent)
  const peer = new ConfiguredPeerPort(
    options,
    { world, loopBudget, tls, listeners: configured, addressOverrides },
    hostname(),
  )
  const traffic = new Traffic(world.clock)
  const http = await openHttp(options, world, tls, configured)
  options.embedding?.serving(async () => void (await Promise.all([http?.close(), schemas.close()])))
  const broker = await LocalBroker.open({
    traffic,
    nodeId,
    world,
    loopBudget,
    dataDir,
    settings,
    openFilesMax: files,
    memoryBytes,
    brokersOnHost,
    deadlineDisk,
    meters: {
      takeSyncMs: () => world.disk.takeSyncMs(),
      cpuMs: () => (options.world === undefined ? cpuTime().usedMs : 0),
    },
    logMemory: { ringBytes, pageCache, producers, indexes },
    schemas,
    recompressionThread: world.threads?.create('records/recompression-thread.ts', 'lograft-compression'),
    validationThreads: options.world === undefined ? validationThreads({ cores, memoryBytes }, onEvent) : [],
    voters: options.voters ?? [],
    join: options.join ?? [],
    peer,
    tls,
    onEvent,
    onRetired: () => retire(),
  }).catch(async (error: unknown) => {
    tls.close()
    await http?.close()
    throw error
  })
  options.embedding?.opened(broker)
  const close = async (): Promise<void> => {
    try {
      if (deadlineDisk !== undefined) await deadlineDisk.stop()
      await broker.close()
    } finally {
      await http?.close()
    }
  }
  const abort = (): void => void broker.close()
  options.signal?.addEventListener('abort', abort)
  const authentication = new BrokerAuthentication({
    settings,
    world,
    image: broker.image,
    download: nodeDownload,
    resolve: nodeResolve,
    onEvent,
  })
  try {
    options.signal?.throwIfAborted()
    await peer.secureOrClose(broker.membership.peers)
    await authentication.open(configured)
    await http?.secure({ authenticator: authentication.authenticator, authorizer: broker.authorizer })
    const spool = new Spool({ world, dataDir, space: broker.space, onEvent })
    spool.clear()
    const server = new Server(broker, {
      spool,
      handlers: options.embedding?.handlers,
      resources: { memoryBytes, connectionsMax: connections },
      authentication,
      addressOverrides,
    })
    const reports = new BrokerReports(broker, traffic, () => serverLoad(server, syncs))
    const join = async (advertised: readonly Listener[]): Promise<void> => {
      await broker.join(advertised, () => server.checkSessions())
      await users.apply(broker, authentication.requiresScram)
    }
    const listeners = await openListeners(server, { join }, configured, hostname())
    const loop = options.world === undefined ? measureLoop(world, options) : null
    const gateway = new Gateway(broker, server, new BrokerTopics(broker), options.clientRuntime)
    schemas.connect(new RegistrySupport(broker), gateway)
    const services = { gateway, schemas, workers }
    options.embedding?.connected?.(services)
    const figures = (): Figures => ({
      connections: server.connections,
      ...server.memory,
      fetchesParked: broker.purgatory.size,
      fetchSessions: broker.fetchSessions.metrics,
      shareGroups: broker.shareGroups.metrics,
      deadLetters: broker.deadLetters.metrics,
      ...(broker.remoteTier && { remote: broker.remoteTier.metrics }),
      tailBytes: broker.replicas.ringBytes,
      ...(tls.expiries.length > 0 && { certificates: tls.expiries }),
      loop: loop === null ? null : { recent: loop.recent, sinceStart: loop.sinceStart },
    })
    let fail: (reason: string) => void = () => {}
    const failed = new Promise<string>((resolve) => {
      fail = resolve
    })
    let outdate: (happened: Awaited<Run['outdated']>) => void = () => {}
    const outdated: Run['outdated'] = new Promise((resolve) => {
      outdate = resolve
    })
    void broker.diverged.then(() => outdate('diverged'))
    const health = broker.checkHealth({
      onInterrupted: () => {
        const message =
          'the disk has hung in the middle of a change of the metadata log. This broker closes its connections, ' +
          'and starts again by itself when the disk responds'
        onEvent({ level: 'warn', event: 'broker.interrupted', message })
        outdate('been interrupted')
      },
      stateOf: (topic, index) => partitionState(broker, topic, index),
      onFailed: (reason) => {
        const message = `this broker stops, because ${reason}. Repair or replace the disk, and start it again`
        onEvent({ level: 'error', event: 'broker.failed', message })
        fail(reason)
        // Ignore errors from closing files on a failed disk. A later caller of `stop` still gets them.
        stop().catch(() => {})
      },
    })
    const status = statusOf(broker, traffic, health.partitions)
    const context: HttpContext = {
      authenticator: authentication.authenticator,
      admitConnection: (address, idle) => server.admitHttp(address, idle),
      authentications: () => authentication.counts,
      get authorizer() {
        return broker.authorizer
      },
      migrationFence: broker.migrationFence,
      schemas,
      status,
      host: options.supervision?.host,
      reports,
      clock: world.clock,
      workers,
      figures,
      memoryUses: () => ({
        ...server.memoryUses,
        ...broker.memoryUses(),
        'newest batches': { bytes: broker.replicas.ringBytes, bytesMax: ringBytes },
        'free buffers': { bytes: world.buffers.freeBytes, bytesMax: freeBuffersMax },
        'segment indexes': indexes,
        'producer states': { bytes: producers.bytes, bytesMax: settings.heapShare('producer states') },
        schemas: { bytes: schemas.heapBytes, bytesMax: settings.heapShare('schemas') },
      }),
      spoolBytes: () => spool.bytes,
      requests: () => server.requests,
      quotas: server.quotas,
      syncs,
      events: () => events.counts,
      onEvent,
    }
    http?.serve(gateway, context)
    options.supervision?.serving({ broker, services, scrape: lazyScraper(gateway, context) })
    tls.reportUnused()
    reportPeerLimits(settings, onEvent)
    broker.membership.hostReadiness.start({ isSupervised: context.host !== undefined })
    if (options.checksClusterSize === true) broker.membership.checkSize()
    // A broker that can no longer do its work must not pace its stop.
    let isImpaired = false
    void Promise.race([failed, outdated]).then(() => (isImpaired = true))
    const stop = once(async () => {
      health.stop()
      reports.close()
      tls.close()
      loop?.stop()
      const graceMs = settings.get('controlled.shutdown.timeout.ms')
      const endMs = world.clock.monotonic() + graceMs
      const leftMs = (): number => Math.max(0, endMs - world.clock.monotonic())
      await http?.drain(graceMs * httpDrainShare)
      await broker.membership.transferAllLeadership(leftMs() * handOverShare, () =>
        isImpaired ? 'none' : server.activeClients,
      )
      await schemas.close()
      workers.close()
      authentication.close()
      await Promise.all([server.close(leftMs()), broker.releaseWaiting()])
      await close()
    })
    const address = http?.address ?? null
    if (address !== null && options.samplesOnDemand !== true) reports.startSampling()
    return {
      nodeId,
      clusterId: broker.clusterId,
      bootstrap: bootstrapOf(primaryOf(listeners)),
      listeners: listeners.map((listener) => runningListener(listener, hostname())),
      peer: peerOf(broker),
      http: address && `${address.scheme}://${connectable(host)}:${address.port}`,
      figures,
      readiness: () => status.readiness(),
      retired: retired.then(stop),
      failed,
      stop,
      outdated,
      ports: {
        listeners,
        ...(options.peerPort === 0 && { peerPort: broker.peerAddress?.port ?? 0 }),
        ...(address !== null && { http: { ...options.http, port: address.port } }),
      },
    }
  } catch (error) {
    workers.close()
    authentication.close()
    tls.close()
    await close()
    throw error
  } finally {
    options.signal?.removeEventListener('abort', abort)
  }
}

const loadHttpPort = lazyModule(() => import('./http/http-port.ts'))

async function openHttp(
  { http, host, settings, onEvent, embedding, listenHttp }: StartOptions,
  { disk, clock }: World,
  tls: TlsContexts,
  listeners: readonly ClientListener[],
): Promise<HttpPort | null> {
  if (http === undefined) return null
  const { HttpPort } = await loadHttpPort()
  const { port, isOptional = false } = http
  const keepsAlive = embedding === undefined || !isTestProcess()
  return await HttpPort.open({
    disk,
    clock,
    listen: listenHttp,
    tls,
    listeners,
    host,
    port,
    isOptional,
    keepsAlive,
    settings,
    onEvent,
  })
}

function lazyScraper(gateway: Gateway, context: HttpContext): () => Promise<string> {
  let scrape: (() => Promise<string>) | undefined
  return async () => {
    const { metricsScraper } = await import('./http/metrics/metrics.ts')
    const { newBrokerClient } = await import('./http/broker-client.ts')
    scrape ??= metricsScraper(context, newBrokerClient(gateway, context))
    return await scrape()
  }
}

/** Starts measuring the event loop's delay. Called once the broker serves, because a slow start delays no client. */
function measureLoop({ clock }: World, { settings, onEvent }: StartOptions): LoopDelay {
  return new LoopDelay({
    clock,
    cpu: cpuTime,
    everyMs: loopIntervalMs,
    idleEveryMs: loopIdleIntervalMs,
    windowMs: loopWindowMs,
    onWindow: (window) => {
      const stalled = stallEvent(window, settings.get('lograft.loop.stall.warn.ms'))
      if (stalled !== null) onEvent(stalled)
    },
  })
}

function peerOf({ peerAddress }: LocalBroker): string | null {
  return peerAddress === null ? null : `${connectable(peerAddress.host)}:${peerAddress.port}`
}

function once(callback: () => Promise<void>): () => Promise<void> {
  let done: Promise<void> | null = null
  return () => {
    done ??= callback()
    return done
  }
}

/** @throws Refused INVALID_CONFIG */
function listenersOf(options: StartOptions): readonly ClientListener[] {
  const { settings } = options
  const listeners =
    options.listeners ?? clientListeners(settings, settings.get('listeners') === '' ? options : {})
  for (const event of listeners.flatMap((listener) => checkListener(settings, listener)))
    options.onEvent(event)
  return listeners
}

/** The default cap on open log files. Each costs about 2 KiB, mostly in the kernel, and no broker uses more at once. */
const openFilesMost = 65_536
/** Descriptors for other brokers, for HTTP, and for directories that are synced or removed. */
const otherDescriptorsMax = 256

/**
 * Divides the descriptors that the system allows: half are for the files of logs, which must never lack one
 * because clients hold many connections.
 */
function descriptors(settings: Settings): { readonly files: number; readonly connections: number } {
  const limit = openFilesLimit()
  const asked = settings.get('lograft.files.open.max')
  const files = asked > 0 ? Math.max(2, asked) : Math.max(16, Math.min(openFilesMost, Math.floor(limit / 2)))
  const others = Math.min(otherDescriptorsMax, Math.floor(limit / 8))
  return { files, connections: Math.max(1, limit - files - others) }
}

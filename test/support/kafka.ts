/** Apache Kafka in KRaft mode, for the tests and benchmarks that compare lograft with it. Skip with `kafkaJars.skip`. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { BrokerPlace, Settings } from './broker-process.ts'
import { formatProperties, kafkaJars, patienceMs, shortRunFlags } from './java.ts'
import { freePort } from './ports.ts'
import type { Owner } from './process-cluster.ts'
import { nextLine, type Server, spawnServer, stop } from './processes.ts'

export interface KafkaOptions {
  /** Each node is a broker and a controller. Default: 1. */
  readonly count?: number
  /** Of the listener CLIENTS. Nodes talk to each other over plaintext listeners, as User:ANONYMOUS. */
  readonly protocol?: string
  /** Override the launcher's. Listeners and their protocols are added to its own. */
  readonly settings?: Settings
  /** Default: the jars of `npm run test:install`. */
  readonly classPath?: string
  /** Default: `shortRunFlags`. A benchmark passes `productionFlags`. */
  readonly jvmFlags?: readonly string[]
  /** Further arguments of `kafka-storage format`, such as --add-scram. */
  readonly formatArguments?: readonly string[]
  readonly placeOf?: ((nodeId: number) => BrokerPlace) | undefined
}

export interface KafkaCluster {
  readonly bootstrap: string
  readonly pids: readonly number[]
  /** From the start of the processes until the last one is ready, without formatting. */
  readonly readyMs: number
  /** Kills a node, runs `meanwhile`, and starts the node again. Node ids begin at 1. */
  crash(nodeId: number, meanwhile?: () => Promise<void>): Promise<void>
  /** Shuts a node down cleanly, which needs a majority of the controllers. */
  stop(nodeId: number): Promise<void>
  /** Gives a stopped node an empty, formatted data directory. */
  replaceDisk(nodeId: number): Promise<void>
  start(nodeId: number): Promise<void>
  /** Kills the nodes and removes their data. After SIGTERM, the last node would wait minutes for a controller. */
  close(): Promise<void>
}

/** What Kafka's own start script gives a broker. */
export const productionFlags = [
  '-Xms1G',
  '-Xmx1G',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
]

/** Sends the ready line to stdout, whether the class path has slf4j-simple or Log4j. */
const loggingFlags = [
  '-Dorg.slf4j.simpleLogger.logFile=System.out',
  '-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaRaftServer=info',
  '-Dlog4j2.level=info',
]
const clusterId = 'bGlvbmVzc2xpb25lc3NsaQ'
const logKept = 8 * 1024

type Addresses = Readonly<Record<'clients' | 'internal' | 'controller', string>>

/** Resolves when all nodes serve. Without an owner, the caller closes the cluster. */
export async function startKafka(options: KafkaOptions = {}, owner?: Owner): Promise<KafkaCluster> {
  const { count = 1, classPath = kafkaJars.classPath, jvmFlags = shortRunFlags, placeOf } = options
  const directory = mkdtempSync(join(tmpdir(), 'lograft-kafka-'))
  const servers: Server[] = []
  async function close(): Promise<void> {
    await Promise.all(servers.map(({ child }) => stop(child, 'SIGKILL')))
    rmSync(directory, { recursive: true, force: true })
  }
  owner?.teardown(close)
  try {
    const nodes = await Promise.all(
      Array.from({ length: count }, (_, at) => freeAddresses(placeOf?.(at + 1).host)),
    )
    const dataDirOf = (nodeId: number) => placeOf?.(nodeId).dataDir ?? join(directory, `data-${nodeId}`)
    const files = nodes.map((own, at) => {
      const file = join(directory, `${at + 1}.properties`)
      const place = { 'node.id': at + 1, 'log.dirs': dataDirOf(at + 1) }
      writeFileSync(file, formatProperties({ ...place, ...propertiesOf(own, nodes, options) }))
      return file
    })
    const format = (file: string) =>
      promisify(execFile)('java', [
        ...[...shortRunFlags, '-cp', classPath, 'kafka.tools.StorageTool'],
        ...['format', '-t', clusterId, '-c', file, ...(options.formatArguments ?? [])],
      ])
    for (const file of files) await format(file)
    const startMs = performance.now()
    const java = ['java', ...jvmFlags, ...loggingFlags, `-Djava.io.tmpdir=${directory}`, '-cp', classPath]
    const spawnNode = (file: string, at: number) =>
      spawnServer([...(placeOf?.(at + 1).prefix ?? []), ...java, 'kafka.Kafka', file])
    servers.push(...files.map(spawnNode))
    await Promise.all(servers.map(untilStarted))
    async function start(nodeId: number): Promise<void> {
      const server = spawnNode(files[nodeId - 1] as string, nodeId - 1)
      servers[nodeId - 1] = server
      await untilStarted(server)
    }
    return {
      bootstrap: nodes.map(({ clients }) => clients).join(),
      get pids() {
        return servers.map(({ child }) => child.pid ?? -1)
      },
      readyMs: performance.now() - startMs,
      async crash(nodeId, meanwhile) {
        await stop((servers[nodeId - 1] as Server).child, 'SIGKILL')
        await meanwhile?.()
        await start(nodeId)
      },
      stop: (nodeId) => stop((servers[nodeId - 1] as Server).child),
      async replaceDisk(nodeId) {
        rmSync(dataDirOf(nodeId), { recursive: true })
        await format(files[nodeId - 1] as string)
      },
      start,
      close,
    }
  } catch (error) {
    await close()
    throw error
  }
}

/** Starts one node that ends with the test, and resolves with its address. */
export async function startApacheKafka(owner: Owner, protocol: string, settings: Settings): Promise<string> {
  const small = { 'log.cleaner.enable': false, 'share.coordinator.state.topic.num.partitions': 1 }
  return (await startKafka({ protocol, settings: { ...small, ...settings } }, owner)).bootstrap
}

async function freeAddresses(host = '127.0.0.1'): Promise<Addresses> {
  const address = async () => `${host}:${await freePort()}`
  return { clients: await address(), internal: await address(), controller: await address() }
}

function propertiesOf(own: Addresses, nodes: readonly Addresses[], options: KafkaOptions): Settings {
  const { protocol = 'PLAINTEXT', settings = {} } = options
  const extend = (name: string, list: string) => ({
    [name]: name in settings ? `${settings[name]},${list}` : list,
  })
  return {
    'process.roles': 'broker,controller',
    'controller.quorum.voters': nodes.map(({ controller }, at) => `${at + 1}@${controller}`).join(),
    'controller.listener.names': 'CONTROLLER',
    'inter.broker.listener.name': 'INTERNAL',
    'offsets.topic.replication.factor': nodes.length,
    'transaction.state.log.replication.factor': nodes.length,
    'transaction.state.log.min.isr': 1,
    'share.coordinator.state.topic.replication.factor': nodes.length,
    'share.coordinator.state.topic.min.isr': 1,
    ...settings,
    ...extend(
      'listeners',
      `CLIENTS://${own.clients},INTERNAL://${own.internal},CONTROLLER://${own.controller}`,
    ),
    ...('advertised.listeners' in settings &&
      extend('advertised.listeners', `CLIENTS://${own.clients},INTERNAL://${own.internal}`)),
    ...extend(
      'listener.security.protocol.map',
      `CLIENTS:${protocol},INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT`,
    ),
  }
}

async function untilStarted(server: Server): Promise<void> {
  let log = ''
  for (const output of [server.stdout, server.stderr]) {
    output.on('line', (line) => {
      log = `${log}${line}\n`.slice(-logKept)
    })
  }
  const line = await nextLine(server, /Kafka Server started/, patienceMs)
  if (line === null) throw new Error(`Kafka ended before it was ready; it said:\n${log}`)
}

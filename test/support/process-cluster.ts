/** Brokers in processes of their own, for tests and benchmarks. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type BrokerOptions, type BrokerPlace, BrokerProcess, type Settings } from './broker-process.ts'
import { freePorts } from './ports.ts'

/** A test, which releases what was started for it. */
export interface Owner {
  teardown(release: () => unknown): void
}

export interface ProcessClusterOptions extends Omit<Partial<BrokerOptions>, 'id' | 'dataDir'> {
  /** Brokers 1 to `count` start at once. If there are several, they are the voters. */
  readonly count: number
  /** Whether each broker has an HTTP port, which it keeps across restarts. */
  readonly http?: boolean
  readonly readyWithinMs?: number
  readonly placeOf?: ((id: number) => BrokerPlace) | undefined
}

/** Ports are reserved for this many brokers beyond `count`, because --voters may name them before they are added. */
const spareBrokers = 5

export class ProcessCluster {
  readonly directory: string
  readonly #options: ProcessClusterOptions
  readonly #nodes = new Map<number, BrokerProcess>()
  #ports: readonly number[] = []

  constructor(options: ProcessClusterOptions) {
    this.#options = options
    this.directory = mkdtempSync(join(tmpdir(), 'lograft-cluster-'))
  }

  /** Starts the first brokers. When they are ready, they have elected a controller. */
  async launch(owner?: Owner): Promise<this> {
    const { count, voters } = this.#options
    owner?.teardown(() => this.close())
    this.#ports = await freePorts(3 * (count + spareBrokers))
    const ids = Array.from({ length: count }, (_, at) => at + 1)
    try {
      for (const id of ids) this.add(id, count > 1 ? { voters: voters ?? this.votersOf(ids) } : {})
      await this.start(...ids)
    } catch (error) {
      await this.close()
      throw error
    }
    return this
  }

  /** Adds a broker without starting it, or replaces a stopped one, whose ports and data it keeps. */
  add(id: number, own: Partial<BrokerOptions> = {}): BrokerProcess {
    const settings = { 'group.initial.rebalance.delay.ms': 0, ...this.#options.settings, ...own.settings }
    const node = new BrokerProcess({ ...this.placeOf(id), ...this.#options, ...own, id, settings })
    this.#nodes.set(id, node)
    return node
  }

  /** Where a broker listens and keeps its data. */
  protected placeOf(id: number): BrokerOptions {
    const [port, peerPort, httpPort] = this.#ports.slice(3 * id - 3)
    if (!port || !peerPort || !httpPort) throw new Error(`no ports are reserved for broker ${id}`)
    const dataDir = join(this.directory, `broker-${id}`)
    return {
      dataDir,
      host: '127.0.0.1',
      port,
      peerPort,
      ...(this.#options.http && { httpPort }),
      ...this.#options.placeOf?.(id),
    }
  }

  /** The address for clients, also of a broker that is yet to be added. */
  addressOf(id: number): string {
    const { host, port } = this.placeOf(id)
    return `${host}:${port}`
  }

  /** The value of --join. */
  peerOf(id: number): string {
    const { host, peerPort } = this.placeOf(id)
    return `${host}:${peerPort}`
  }

  /** The value of --voters. */
  votersOf(ids: readonly number[]): string {
    return ids.map((id) => `${id}@${this.peerOf(id)}`).join()
  }

  get nodes(): BrokerProcess[] {
    return [...this.#nodes.values()]
  }

  node(id: number): BrokerProcess {
    const node = this.#nodes.get(id)
    if (node === undefined) throw new Error(`there is no broker ${id}`)
    return node
  }

  get bootstrap(): string {
    return this.nodes.map(({ bootstrap }) => bootstrap).join()
  }

  get pids(): number[] {
    return this.nodes.map(({ pid }) => pid)
  }

  /** How long the slowest broker took for its last start. */
  get readyMs(): number {
    return Math.max(...this.nodes.map(({ readyMs }) => readyMs))
  }

  async start(...ids: number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.node(id).start(this.#options.readyWithinMs)))
  }

  async kill(...ids: number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.node(id).kill()))
  }

  /** Kills the brokers and removes their data. */
  async close({ keepData = false } = {}): Promise<void> {
    await this.kill(...this.#nodes.keys())
    if (!keepData) rmSync(this.directory, { recursive: true, force: true })
  }
}

/** Without an owner, the caller closes the cluster. */
export const startProcessCluster = (options: ProcessClusterOptions, owner?: Owner): Promise<ProcessCluster> =>
  new ProcessCluster(options).launch(owner)

/** Starts a single broker that ends with the test. */
export async function startBroker(
  owner: Owner,
  settings: Settings = {},
  options: Partial<ProcessClusterOptions> = {},
): Promise<BrokerProcess> {
  return (await startProcessCluster({ count: 1, port: 0, settings, ...options }, owner)).node(1)
}

/**
 * Returns an address for tests that neither stop nor inspect the broker. LOGRAFT_TEST_BOOTSTRAP=host:port points
 * them at a cluster that runs already, such as Apache Kafka.
 */
export async function bootstrap(owner: Owner, settings: Settings = {}): Promise<string> {
  return process.env.LOGRAFT_TEST_BOOTSTRAP ?? (await startBroker(owner, settings)).bootstrap
}

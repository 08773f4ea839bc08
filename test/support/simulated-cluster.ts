/**
 * The simulated cluster of the tests: machines on one network. `SimulatedCluster` runs it in virtual time with a real
 * client; real-time-cluster.ts and the simulation (test/sim/cluster.ts) add what they need to `Machines`.
 */

import type { Test } from 'tap'
import { Client, type ClientOptions } from '../../client/client.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import type { Clock } from '../../src/io/world.ts'
import { simulatedTransport } from '../../src/testkit/simulate/simulated-transport.ts'
import { ProcessClock } from '../../src/testkit/world/process-clock.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { SimNet } from '../../src/testkit/world/sim-net.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { hostOf, Machine, type MachineOptions, port } from './machine.ts'
import type { SettingValues } from './settings.ts'

/** The content of a data directory by relative path, parents first; null for a directory. */
export type Files = ReadonlyMap<string, Buffer | null>

export const clusterLog = 'partitions/00000000-0000-0000-0000-000000000001-0'

const simulatedMsMax = 200_000

export interface SimulatedClusterOptions {
  readonly brokers: number
  /** The first brokers, up to this number, found the cluster. Defaults to 3. */
  readonly controllers?: number
  readonly settings?: SettingValues
  readonly seed?: number
}

export type NodeEvent = BrokerEvent & { readonly node: number }

/** The machines of a cluster, each of which is created when it is first named. */
export abstract class Machines<C extends Clock> {
  readonly clock: C
  readonly net: SimNet
  protected readonly random: SeededRandom
  readonly events: NodeEvent[] = []
  readonly #machines = new Map<number, Machine>()

  constructor(clock: C, net: SimNet, random: SeededRandom) {
    this.clock = clock
    this.net = net
    this.random = random
  }

  protected abstract optionsOf(
    id: number,
  ): Pick<MachineOptions, 'voters' | 'settings'> & Partial<MachineOptions>

  get machines(): Machine[] {
    return [...this.#machines.values()]
  }

  machine(id: number): Machine {
    const machine = this.#machines.get(id) ?? this.newMachine(id, `machine ${id}`)
    this.#machines.set(id, machine)
    return machine
  }

  protected newMachine(nodeId: number, name: string, changes: Partial<MachineOptions> = {}): Machine {
    const { clock, net } = this
    const onEvent = (event: BrokerEvent) => void this.events.push({ ...event, node: nodeId })
    return new Machine({
      nodeId,
      clock,
      net,
      random: this.random.fork(name),
      onEvent,
      ...this.optionsOf(nodeId),
      ...changes,
    })
  }

  /** Stops these brokers, or all. */
  async stop(...ids: number[]): Promise<void> {
    const machines = ids.length > 0 ? ids.map((id) => this.machine(id)) : this.machines
    await Promise.all(machines.map((machine) => machine.stop()))
  }

  eventsOf(id: number, name: string): NodeEvent[] {
    return this.events.filter(({ node, event }) => node === id && event === name)
  }

  /** Lets time pass. */
  pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.clock.setTimer(ms, resolve))
  }

  protected async poll(condition: () => boolean | Promise<boolean>, intervalMs: number, timeoutMs: number) {
    const endMs = this.clock.monotonic() + timeoutMs
    while (!(await condition())) {
      if (this.clock.monotonic() > endMs)
        throw new Error(`after ${timeoutMs} ms this does not hold: ${condition}`)
      await this.pass(intervalMs)
    }
  }
}

export class SimulatedCluster extends Machines<VirtualClock> {
  readonly ids: readonly number[]
  readonly #options: SimulatedClusterOptions

  /** Runs `scenario` with brokers that are not started yet, and advances the clock until it has ended. */
  static async run<T>(
    options: SimulatedClusterOptions,
    scenario: (cluster: SimulatedCluster) => Promise<T>,
  ): Promise<T> {
    const cluster = new SimulatedCluster(options)
    let isDone = false
    const running = scenario(cluster)
    void Promise.allSettled([running]).then(() => {
      isDone = true
    })
    while (!isDone) {
      if (cluster.clock.monotonic() > simulatedMsMax) throw new Error('the scenario hangs')
      await cluster.clock.advance(50)
    }
    return await running
  }

  private constructor(options: SimulatedClusterOptions, clock = new VirtualClock()) {
    const random = new SeededRandom(options.seed ?? 1)
    super(clock, new SimNet({ clock, random }), random)
    this.#options = options
    this.ids = Array.from({ length: options.brokers }, (_, at) => at + 1)
    for (const id of this.ids)
      this.machine(id).featureLevelMax = Number(options.settings?.featureLevelMax ?? Infinity)
  }

  protected optionsOf() {
    const { brokers, controllers = 3, settings } = this.#options
    return {
      voters: brokers === 1 ? [] : this.ids.slice(0, controllers),
      settings: { 'group.initial.rebalance.delay.ms': 0, ...fast, ...settings },
    }
  }

  /** Returns a second cluster with the same clock, on a network of its own. */
  another(options: SimulatedClusterOptions): SimulatedCluster {
    return new SimulatedCluster(options, this.clock)
  }

  /** Another machine with the id of a broker. Its events are those of node `-id`. */
  impostorOf(id: number): Machine {
    const onEvent = (event: BrokerEvent) => void this.events.push({ ...event, node: -id })
    return this.newMachine(id, `impostor ${id}`, { host: `other${id}`, onEvent })
  }

  /** An impostor with a copy of the broker's data directory as it is now. */
  cloneOf(id: number): Machine {
    const clone = this.impostorOf(id)
    addFiles(clone, this.files(id))
    clone.syncDisk()
    return clone
  }

  /** Starts these brokers, or all. @throws the error of one that refuses to start */
  async start(...ids: number[]): Promise<void> {
    await Promise.all((ids.length > 0 ? ids : this.ids).map((id) => this.machine(id).serve()))
  }

  /** Returns the options of a client that bootstraps from the brokers in `ids` that are up. */
  clientOptions(ids = this.ids, host = 'client'): ClientOptions {
    return {
      bootstrap: ids.filter((id) => this.machine(id).isUp).map((id) => `${hostOf(id)}:${port}`),
      transport: simulatedTransport(this.net.at(host), new ProcessClock(this.clock), this.random.fork(host)),
      logger: { debug() {}, info() {}, warn() {}, error() {} },
    }
  }

  /** Runs `work` with a new client that bootstraps from the running brokers in `ids`. Then closes the client. */
  async withClient<T>(work: (client: Client) => Promise<T>, ids = this.ids, host = 'client'): Promise<T> {
    const client = new Client(this.clientOptions(ids, host))
    try {
      return await work(client)
    } finally {
      await client.close({ timeoutMs: 0 })
    }
  }

  /** The leader of the topic's first partition in the metadata of broker `id`; -1 for none. */
  async leaderNamedBy(id: number, topic: string): Promise<number | undefined> {
    const topics = await this.withClient((client) => client.admin().listTopics(), [id])
    return topics.find(({ name }) => name === topic)?.partitions[0]?.leader
  }

  /** Creates a topic of one partition. Resolves with the relative path of its directory. */
  async createTopic(name: string, replicationFactor: number, configs: Record<string, string> = {}) {
    return await this.withClient(async (client) => {
      const [topic] = await client.admin().createTopics([{ name, partitions: 1, replicationFactor, configs }])
      return `partitions/${topic?.topicId}-0`
    })
  }

  async startReassignment(topic: string, replicas: readonly number[]): Promise<void> {
    await this.withClient((client) =>
      client.admin().alterPartitionReassignments([{ topic, partition: 0, replicas }]),
    )
  }

  async reassign(topic: string, replicas: readonly number[]): Promise<void> {
    await this.startReassignment(topic, replicas)
    await this.withClient((client) => client.admin().awaitReassignments([{ topic, partition: 0 }]))
  }

  /** Sends each value in a batch of its own, and resolves with the offset of the last. */
  async produce(topic: string, values: readonly string[]): Promise<number> {
    return await this.withClient(async (client) => {
      const producer = client.producer()
      let offset = -1
      for (const value of values) offset = Number((await producer.send({ topic, key: value, value })).offset)
      return offset
    })
  }

  /** The committed records before the first open transaction, as `<offset> <value>`. */
  async consume(topic: string): Promise<string[]> {
    return await this.withClient(async (client) => {
      const options = { from: 'beginning', stopAtEnd: true, isolation: 'read_committed' } as const
      const records: string[] = []
      const consumer = client.consumer({ topics: [topic], ...options })
      consumer.stopAtOpenTransactions()
      for await (const { offset, value } of consumer) records.push(`${offset} ${value}`)
      return records
    })
  }

  /** Resolves when every partition has a leader, and all of its replicas are in sync. */
  async untilInSync(): Promise<void> {
    await this.withClient((client) =>
      this.until(async () => {
        const topics = await client.admin().listTopics({ internal: true })
        const partitions = topics.flatMap((topic) => topic.partitions)
        return partitions.every(
          ({ leader, inSync, replicas }) => leader >= 0 && inSync.length === replicas.length,
        )
      }),
    )
  }

  /** Resolves when exactly these brokers are the controllers. */
  async untilControllers(...ids: number[]): Promise<void> {
    await this.withClient((client) =>
      this.until(async () => {
        const quorum = await client
          .admin()
          .describeQuorum()
          .catch(() => null)
        return (
          quorum?.voters
            .map(({ nodeId }) => nodeId)
            .sort()
            .join() === ids.join()
        )
      }),
    )
  }

  until(condition: () => boolean | Promise<boolean>): Promise<void> {
    return this.poll(condition, 200, 30_000)
  }

  /** Asserts that no broker has taken anything for lost. */
  assertNoAlarm(t: Test, message = 'nothing is taken for lost'): void {
    const alarms = /^(partition\.(offline|quarantined)|inventory\.|directory\.orphan)/
    t.strictSame(
      this.events.filter(({ event }) => alarms.test(event)),
      [],
      message,
    )
  }

  files(id: number): Files {
    const { mount, dataDir } = this.machine(id)
    const files = new Map<string, Buffer | null>()
    const add = (path: string): void => {
      const { isFolder = true, size = 0 } = mount.stat(`${dataDir}/${path}`) ?? {}
      const bytes = isFolder ? null : Buffer.alloc(size)
      files.set(path, bytes)
      if (bytes === null) for (const name of mount.list(`${dataDir}/${path}`)) add(`${path}/${name}`)
      else {
        const file = mount.open(`${dataDir}/${path}`, 'read')
        file.read(bytes, 0)
        file.close()
      }
    }
    for (const name of mount.list(dataDir)) add(name)
    return files
  }

  /** The directory that a broker has now for the partition that was created as `directory`, whatever its incarnation. */
  directoryOf(id: number, directory: string): string {
    const { mount, dataDir } = this.machine(id)
    const paths = mount.list(`${dataDir}/partitions`).map((name) => `partitions/${name}`)
    return paths.sort().findLast((path) => path.startsWith(`${directory}.`)) ?? directory
  }

  /** Replaces the data directory of a broker that does not run. */
  async setFiles(id: number, files: Files): Promise<void> {
    const { mount, dataDir } = this.machine(id)
    await mount.removeFolder(dataDir)
    addFiles(this.machine(id), files)
  }

  /** Removes files and directories of a broker that does not run. A partition's path means its present incarnation. */
  async remove(id: number, ...paths: string[]): Promise<void> {
    const present = paths.map((path) =>
      path.replace(/^partitions\/[^/]+/, (dir) => this.directoryOf(id, dir)),
    )
    await this.setFiles(id, without(this.files(id), present))
  }

  write(id: number, path: string, content: Buffer | string): void {
    addFiles(this.machine(id), new Map([[path, Buffer.from(content)]]))
  }

  /** Does what the error of a lost replica suggests as the last resort. */
  acceptLoss(id: number, directory: string, content = ''): void {
    this.write(id, directory.replace('partitions/', 'accept-loss-').replace(/\.\d+$/, ''), content)
  }
}

function addFiles({ mount, dataDir }: Machine, files: Files): void {
  mount.mkdir(dataDir)
  for (const [path, bytes] of files) {
    if (bytes === null) mount.mkdir(`${dataDir}/${path}`)
    else {
      const file = mount.open(`${dataDir}/${path}`, 'create')
      file.write([bytes], 0)
      file.close()
    }
  }
}

export function without(files: Files, paths: readonly string[]): Files {
  return new Map([...files].filter(([path]) => !paths.some((gone) => `${path}/`.startsWith(`${gone}/`))))
}

/** `count` values that are long enough to fill small segments. */
export function values(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${prefix}-${n}`.padEnd(100, '.'))
}

const fast = { 'lograft.heartbeat.ms': 100, 'lograft.election.timeout.ms': 400 }

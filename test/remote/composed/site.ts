/** One of several simulated clusters that share a clock and a bucket. Each has a network of its own. */
import { strict as assert } from 'node:assert'
import { Client, type ClientOptions } from '../../../client/client.ts'
import type { LocalBroker } from '../../../src/broker/local-broker.ts'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import { apiHandlers } from '../../../src/handlers/table.ts'
import { StoreFaulted } from '../../../src/io/object-store.ts'
import type { Disk } from '../../../src/io/world.ts'
// Loading it on demand would take real time, during which the simulated clock runs on.
import '../../../src/remote/remote-tier.ts'
import { simulatedTransport } from '../../../src/testkit/simulate/simulated-transport.ts'
import { ProcessClock } from '../../../src/testkit/world/process-clock.ts'
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { SimNet } from '../../../src/testkit/world/sim-net.ts'
import { SimObjectStore } from '../../../src/testkit/world/sim-object-store.ts'
import type { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { hostOf, port } from '../../support/machine.ts'
import { Machines } from '../../support/simulated-cluster.ts'
import { type LogModel, newLog } from './model.ts'

export const topics = ['events', 'state'] as const
export type TopicName = (typeof topics)[number]
export type Logs = Record<TopicName, LogModel>

export class Bucket extends SimObjectStore {
  isFull = false

  get isAbsent(): boolean {
    return this.faults.state !== 'up'
  }

  get isHealthy(): boolean {
    return !this.isFull && !this.isAbsent
  }

  override async put(key: string, content: readonly Buffer[]): Promise<void> {
    if (this.isFull) throw new StoreFaulted('unavailable', `put ${key}: the bucket is full`)
    await super.put(key, content)
  }
}

export interface Surroundings {
  readonly clock: VirtualClock
  readonly random: SeededRandom
  readonly bucket: Bucket
  readonly deleteDelayMs: number
}

/** The data directories of a stopped site. */
export interface DiskImage {
  readonly disk: Disk
  readonly size: number
  readonly ids: readonly number[]
  readonly logs: Logs
}

const settings = {
  'remote.log.storage.system.enable': true,
  'remote.log.manager.task.interval.ms': 500,
  'log.retention.check.interval.ms': 1000,
  'transaction.state.log.num.partitions': 1,
  'transaction.state.log.min.isr': 1,
  'lograft.preallocate.bytes.max': 0,
  remoteIndexEntries: 3,
  // A larger cache would hide that objects are gone.
  remoteCacheBytes: 2048,
}

export class Site extends Machines<VirtualClock> {
  readonly name: string
  logs: Logs = { events: newLog(), state: newLog() }
  /** The brokers that run. */
  ids: readonly number[]
  readonly #surroundings: Surroundings
  readonly #founders: readonly number[]
  readonly #brokers = new Map<number, LocalBroker>()
  #client: Client | null = null

  constructor(surroundings: Surroundings, name: string, size: number) {
    const { clock } = surroundings
    const random = surroundings.random.fork(name)
    super(clock, new SimNet({ clock, random }), random)
    this.name = name
    this.#surroundings = surroundings
    this.#founders = Array.from({ length: size }, (_, at) => at + 1)
    this.ids = this.#founders
  }

  protected optionsOf() {
    const { bucket, deleteDelayMs } = this.#surroundings
    return {
      voters: this.#founders.length > 1 ? this.#founders : [],
      settings: { ...settings, 'lograft.remote.delete.delay.ms': deleteDelayMs },
      objectStore: bucket,
    }
  }

  get clientOptions(): ClientOptions {
    return {
      bootstrap: this.ids.map((id) => `${hostOf(id)}:${port}`),
      transport: simulatedTransport(this.net.at('client'), new ProcessClock(this.clock), this.random),
      logger: { debug() {}, info() {}, warn() {}, error() {} },
      requestTimeoutMs: 8000,
      callTimeoutMs: 15_000,
    }
  }

  get client(): Client {
    this.#client ??= new Client(this.clientOptions)
    return this.#client
  }

  get clusterId(): string {
    return this.#brokers.get(this.ids[0] ?? 1)?.clusterId ?? ''
  }

  async start(): Promise<void> {
    const embeddingOf = (id: number) => ({
      handlers: apiHandlers,
      opened: (broker: LocalBroker) => void this.#brokers.set(id, broker),
      serving() {},
    })
    await Promise.all(this.ids.map((id) => this.machine(id).serve({ embedding: embeddingOf(id) })))
  }

  async kill(): Promise<void> {
    await this.#client?.close({ timeoutMs: 0 })
    this.#client = null
    for (const machine of this.machines) machine.kill()
  }

  async leaderOf(topic: TopicName): Promise<Partition> {
    const find = () =>
      [...this.#brokers.values()]
        .map((broker) => broker.partition(broker.image.topics.byName(topic)?.id ?? '', 0))
        .find((partition) => partition?.isReady)
    await this.poll(() => find() !== undefined, 200, 60_000)
    return find() ?? assert.fail('no leader')
  }

  saveDisks(logs: Logs): DiskImage {
    const disk = new SimDisk({}).mount()
    for (const { mount, dataDir } of this.machines) copyTree(mount, disk, dataDir)
    return { disk, size: this.#founders.length, ids: this.ids, logs }
  }

  loadDisks({ disk, ids, logs }: DiskImage): void {
    this.ids = ids
    this.logs = { ...logs }
    for (const id of ids) copyTree(disk, this.machine(id).mount, this.machine(id).dataDir)
  }
}

export function copyTree(from: Disk, to: Disk, path: string): void {
  const { isFolder = false, size = 0 } = from.stat(path) ?? {}
  if (isFolder) {
    to.mkdir(path)
    for (const name of from.list(path)) copyTree(from, to, `${path}/${name}`)
    return
  }
  const [source, target, bytes] = [from.open(path, 'read'), to.open(path, 'create'), Buffer.alloc(size)]
  source.read(bytes, 0)
  target.write([bytes], 0)
  source.close()
  target.close()
}

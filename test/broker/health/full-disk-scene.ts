/** A cluster with one topic, whose disks a test can fill. */
import type { LocalBroker } from '../../../src/broker/local-broker.ts'
import type { HostLink } from '../../../src/main.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import type { Replica } from '../../../src/replica/replica.ts'
// Load this module up front: loading it on demand takes real time, during which the simulated clock would advance.
import '../../../src/remote/remote-tier.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimObjectStore } from '../../../src/testkit/world/sim-object-store.ts'
import { SimulatedCluster, type SimulatedClusterOptions } from '../../support/simulated-cluster.ts'

const minBytes = 200_000
/** Free space just below the broker's minimum. The broker can still write the records that it has already accepted. */
export const low = minBytes - 20_000
/** An amount of free space far below the broker's minimum. */
export const exhausted = minBytes / 4
export const record = 'x'.repeat(20_000)

export class Scene {
  readonly cluster: SimulatedCluster
  topicId = ''
  readonly #brokers = new Map<number, LocalBroker>()

  readonly #objectStore: SimObjectStore

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.#objectStore = new SimObjectStore({ clock: cluster.clock, random: new SeededRandom(1) })
  }

  /**
   * Runs `scenario` with the topic `orders` replicated on all brokers, led by broker 1, and holding
   * 400 kB in small segments.
   */
  static run(scenario: (scene: Scene) => Promise<void>, options: Partial<SimulatedClusterOptions> = {}) {
    const settings = {
      'lograft.disk.free.bytes.min': minBytes,
      'lograft.preallocate.bytes.max': 0,
      'log.retention.check.interval.ms': 500,
      'leader.imbalance.check.interval.seconds': 2,
      'offsets.topic.num.partitions': 3,
      walRecordBytesMax: 0,
      ...options.settings,
    }
    return SimulatedCluster.run({ brokers: 3, ...options, settings }, async (cluster) => {
      const scene = new Scene(cluster)
      await Promise.all(cluster.ids.map((id) => scene.start(id)))
      const directory = await cluster.createTopic('orders', cluster.ids.length, { 'segment.bytes': '50000' })
      scene.topicId = directory.slice('partitions/'.length, -'-0'.length)
      await cluster.reassign('orders', cluster.ids)
      await cluster.until(() => scene.leader === 1)
      await scene.produce(20)
      await cluster.untilInSync()
      await scenario(scene)
    })
  }

  async start(id: number): Promise<void> {
    const supervision: HostLink = {
      brokers: 1,
      host: undefined,
      serving: ({ broker }) => this.#brokers.set(id, broker),
    }
    await this.cluster.machine(id).serve({ supervision, world: { objectStore: this.#objectStore } })
  }

  broker(id: number): LocalBroker {
    const broker = this.#brokers.get(id)
    if (broker === undefined) throw new Error(`broker ${id} does not serve`)
    return broker
  }

  replica(id: number): Replica {
    const partition = this.broker(id).partition(this.topicId, 0)
    if (partition === undefined) throw new Error(`broker ${id} has no replica`)
    return partition.replica
  }

  get leader(): number | undefined {
    const { ids } = this.cluster
    return ids.find(
      (id) => this.cluster.machine(id).isUp && this.broker(id).partition(this.topicId, 0)?.isReady,
    )
  }

  /** Fills the disks of the brokers `ids`, and resolves when all running brokers know that they are out of space. */
  async fill(leftBytes: number, ...ids: number[]): Promise<void> {
    for (const id of ids) this.cluster.machine(id).fillDisk(leftBytes)
    const running = this.cluster.ids.filter((id) => this.cluster.machine(id).isUp)
    await this.cluster.until(() => running.every((at) => ids.every((id) => this.broker(at).isOutOfSpace(id))))
  }

  produce(count: number): Promise<void> {
    return this.cluster.withClient(async (client) => {
      const producer = client.producer({ compression: 'none' })
      for (let sent = 0; sent < count; sent++) await producer.send({ topic: 'orders', value: record })
    })
  }

  /** Tries for two seconds to send one record. Resolves with the final error, or with '' on success. */
  tryProduce(): Promise<string> {
    return this.cluster.withClient(async (client) => {
      const producer = client.producer({ compression: 'none', deliveryTimeoutMs: 2000 })
      return await producer.send({ topic: 'orders', value: record }).then(() => '', describe)
    })
  }

  /**
   * Completely fills the disks of the brokers `ids`. Then appends a record that does not fit even into the space that
   * each broker sets aside for a full disk.
   */
  async blockRecord(...ids: number[]): Promise<void> {
    const { cluster } = this
    const leader = this.replica(1)
    const batch = new BatchBuilder({ codec: 'none' })
    const timestamp = Math.floor(cluster.clock.now())
    batch.append({ timestamp, key: null, value: Buffer.alloc(0.6 * minBytes), headers: [] })
    for (const id of ids) cluster.machine(id).fillDisk(0)
    const { highWatermark } = leader
    leader.propose(batch.build())
    await cluster.pass(2000)
    if (!leader.isReady || leader.highWatermark !== highWatermark)
      throw new Error('no record waits for disk space')
  }

  deleteRecords(offset: number | 'end') {
    return this.cluster.withClient((client) =>
      client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: offset }]),
    )
  }

  async untilRecovered(): Promise<void> {
    const { cluster } = this
    await cluster.until(() => cluster.ids.every((id) => !this.broker(id).isOutOfSpace(id)))
    await this.produce(1)
    await cluster.until(() => new Set(cluster.ids.map((id) => this.replica(id).highWatermark)).size === 1)
  }
}

function describe(error: unknown): string {
  return error instanceof Error
    ? `${error.message} ${error.cause ? describe(error.cause) : ''}`
    : String(error)
}

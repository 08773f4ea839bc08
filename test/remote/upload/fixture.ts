/** A simulated cluster with a store in memory and the tiered topic 'orders', which has one partition. */
import { strict as assert } from 'node:assert'
import type { LocalBroker } from '../../../src/broker/local-broker.ts'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import { apiHandlers } from '../../../src/handlers/table.ts'
import type { Manifest, ManifestState, RemoteRange } from '../../../src/log/state/manifest.ts'
import { parseObjectKey } from '../../../src/log/state/object-key.ts'
import * as batch from '../../../src/records/batch.ts'
import { readRecords } from '../../../src/records/records.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { copiesPrefix, type ManifestCopy, newestCopies, readCopy } from '../../../src/remote/manifest-copy.ts'
import { readIndex } from '../../../src/remote/object-format.ts'
// Loading it on demand would take real time, during which the simulated clock runs on.
import '../../../src/remote/remote-tier.ts'
import { nextLocalStart } from '../../../src/remote/upload/decisions.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimObjectStore } from '../../../src/testkit/world/sim-object-store.ts'
import type { SettingValues } from '../../support/settings.ts'
import { SimulatedCluster, type SimulatedClusterOptions, values } from '../../support/simulated-cluster.ts'

export interface TieredOptions extends Partial<SimulatedClusterOptions> {
  /** Of the topic. Unless they say otherwise, it keeps nothing on the disk that is uploaded. */
  readonly configs?: Record<string, string>
  readonly replicas?: number
  /** Otherwise expired objects are deleted at once, unless `settings` has a delay. */
  readonly hasDefaultDelay?: boolean
}

/** A segment holds `perSegment` of the records that `produce` sends. */
export const perSegment = 3
export const intervalMs = 500

export const tieredSettings: SettingValues = {
  'remote.log.storage.system.enable': true,
  'remote.log.manager.task.interval.ms': intervalMs,
  'log.retention.check.interval.ms': 1000,
  'log.segment.bytes': 1024,
  remoteIndexEntries: 3,
}

export class TieredCluster {
  readonly cluster: SimulatedCluster
  /** The test's own way to the bucket, which has no faults. */
  readonly store: SimObjectStore
  /** What `produce` has sent, as `<offset> <value>`. */
  readonly sent: string[] = []
  directory = ''
  readonly #brokers = new Map<number, LocalBroker>()
  readonly #stores = new Map<number, SimObjectStore>()

  static run(
    options: TieredOptions,
    scenario: (tier: TieredCluster, cluster: SimulatedCluster) => Promise<void>,
  ): Promise<void> {
    const { brokers = 3, replicas = Math.min(3, brokers), configs } = options
    const delay = options.hasDefaultDelay ? {} : { 'lograft.remote.delete.delay.ms': 0 }
    return SimulatedCluster.run(
      { ...options, brokers, settings: { ...tieredSettings, ...delay, ...options.settings } },
      async (cluster) => {
        const tier = new TieredCluster(cluster)
        await tier.start()
        await tier.createTopic(replicas, configs)
        await scenario(tier, cluster)
      },
    )
  }

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.store = new SimObjectStore({ clock: cluster.clock, random: new SeededRandom(1) })
  }

  async createTopic(replicas: number, configs: Record<string, string> = {}): Promise<void> {
    const all = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1', ...configs }
    this.sent.length = 0
    this.directory = await this.cluster.createTopic('orders', replicas, all)
  }

  /** The way of one broker to the bucket, with faults of its own. */
  storeOf(id: number): SimObjectStore {
    const world = { clock: this.cluster.clock, random: new SeededRandom(id) }
    const store = this.#stores.get(id) ?? new SimObjectStore(world, this.store.objects)
    this.#stores.set(id, store)
    return store
  }

  get stores(): SimObjectStore[] {
    return this.cluster.ids.map((id) => this.storeOf(id))
  }

  setFaults(faults: Partial<SimObjectStore['faults']>): void {
    for (const store of this.stores) Object.assign(store.faults, faults)
  }

  /** Starts these brokers, or all. */
  async start(...ids: number[]): Promise<void> {
    await Promise.all((ids.length > 0 ? ids : this.cluster.ids).map((id) => this.startWith(id, {})))
  }

  async startWith(id: number, set: SettingValues): Promise<void> {
    const embedding = {
      handlers: apiHandlers,
      opened: (broker: LocalBroker) => void this.#brokers.set(id, broker),
      serving() {},
    }
    await this.cluster.machine(id).serve({ set, embedding, world: { objectStore: this.storeOf(id) } })
  }

  broker(id: number): LocalBroker {
    const broker = this.#brokers.get(id)
    assert(broker !== undefined)
    return broker
  }

  get topicId(): string {
    return this.directory.slice('partitions/'.length, -'-0'.length)
  }

  /** The partition on a broker that runs. */
  partitionOn(id: number): Partition | undefined {
    return this.cluster.machine(id).isUp ? this.broker(id).partition(this.topicId, 0) : undefined
  }

  /** The ready leader with the highest epoch; -1 for none. */
  get leaderId(): number {
    const epochOf = (id: number) => this.partitionOn(id)?.replica.epoch ?? -1
    const ready = this.cluster.ids.filter((id) => this.partitionOn(id)?.isReady)
    return ready.toSorted((a, b) => epochOf(b) - epochOf(a))[0] ?? -1
  }

  get leader(): Partition {
    const partition = this.partitionOn(this.leaderId)
    assert(partition !== undefined)
    return partition
  }

  get manifest(): ManifestState {
    return this.leader.replica.log.manifest
  }

  async produce(count: number): Promise<void> {
    const sent = values(`v${this.sent.length}`, count)
    const first = (await this.cluster.produce('orders', sent)) - count + 1
    this.sent.push(...sent.map((value, at) => `${first + at} ${value}`))
  }

  async alter(configs: Record<string, string>): Promise<void> {
    await this.cluster.withClient((client) =>
      client.admin().alterConfigs({ type: 'topic', name: 'orders' }, configs),
    )
  }

  async deleteRecords(offset: number): Promise<void> {
    await this.leader.deleteRecords(offset)
  }

  /** Resolves when there is a leader that has uploaded its closed segments, and the bucket holds nothing else. */
  async settle(): Promise<void> {
    await this.cluster.until(async () => {
      if (this.leaderId < 0) return false
      const { log } = this.leader.replica
      const { start, entries } = log.manifest
      const isUploaded = (entries.at(-1)?.endOffset ?? start) >= (log.closedSegments.at(-1)?.endOffset ?? 0)
      const isEvicted = entries.length === 0 || nextLocalStart(this.leader, this.cluster.clock.now()) === null
      if (!isUploaded || !isEvicted || entries[0]?.kind === 'index') return false
      const copy = await this.copy().catch(() => null)
      const named = await this.objectsOf(log.manifest).catch(() => null)
      const keys = (manifest?: Manifest) => `${manifest?.start} ${manifest?.entries.map(({ key }) => key)}`
      // An index object stays as long as the objects in it.
      const owned = this.keys.filter(
        (key) =>
          key.includes(`-h${log.manifest.ownedEpoch}-`) && (key.endsWith('.log') || entries.length === 0),
      )
      return (
        keys(copy?.manifest) === keys(log.manifest) &&
        owned.every((key) => named?.some((one) => one.key === key))
      )
    })
  }

  /** The keys of the topic's objects of records and indexes, sorted. */
  get keys(): string[] {
    return [...this.store.objects.keys()]
      .filter((key) => parseObjectKey(key)?.topicId === this.topicId)
      .sort()
  }

  get copyKeys(): string[] {
    return [...this.store.objects.keys()].filter((key) => key.includes(`/manifests/${this.topicId}/`)).sort()
  }

  /** The newest copy of the manifest. */
  async copy(): Promise<ManifestCopy | null> {
    const [newest] = await newestCopies(this.store, copiesPrefix(this.broker(1).clusterId, this.topicId))
    return newest === undefined ? null : await readCopy(this.store, newest)
  }

  /** All objects that a manifest names, directly or not, in the order of their offsets. */
  async objectsOf({ entries }: Pick<Manifest, 'entries'>): Promise<RemoteRange[]> {
    const all: RemoteRange[] = []
    for (const range of entries) {
      all.push(range)
      if (range.kind === 'index')
        all.push(...(await this.objectsOf({ entries: await readIndex(this.store, range) })))
    }
    return all
  }

  /** The records of a replica from its log start on, as `<offset> <value>`, taken straight from bucket and log. */
  async recordsOn(id = this.leaderId): Promise<string[]> {
    const partition = this.partitionOn(id)
    assert(partition !== undefined)
    const { log } = partition.replica
    const objects = (await this.objectsOf(log.manifest)).filter(({ kind }) => kind === 'records')
    const remote = objects.map(
      ({ key, bytes }) => this.store.objects.get(key)?.subarray(0, bytes) ?? assert.fail(key),
    )
    const local = await log.read(log.start, { boundOffset: log.end, maxBytes: 1 << 24, minOne: true })
    return [...recordsIn(remote, partition.start, log.start), ...recordsIn(local.batches, log.start, log.end)]
  }
}

function recordsIn(runs: readonly Buffer[], from: number, to: number): string[] {
  const batches = runs.flatMap((run) => [...batchPositions(run)].map((at) => ({ run, at })))
  return batches
    .filter(({ run, at }) => !batch.isControl(run, at))
    .flatMap(({ run, at }) => readRecords(run, at, { maxExpandedBytes: 1 << 20 }))
    .filter(({ offset }) => offset >= from && offset < to)
    .map(({ offset, value }) => `${offset} ${value}`)
}

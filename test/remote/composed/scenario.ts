/**
 * Composes tiering, snapshots, backups, restores and recoveries in the order that a seed gives. Up to two clusters run
 * on one bucket, and after each step both must agree with the model.
 */
import { strict as assert } from 'node:assert'
import { messageOf } from '../../../src/base/errors.ts'
import type { Disk } from '../../../src/io/world.ts'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { StoreSession } from '../../../src/remote/stores/store-session.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { createBackup } from '../../../src/tools/backup/create/create.ts'
import { restoreBackup } from '../../../src/tools/backup/restore/restore.ts'
import { recover } from '../../tools/recovery/offline.ts'
import { checkOffered, checkRecords, checkState, observe } from './checks.ts'
import {
  type Archive,
  type Entry,
  type LogModel,
  mayLackObjects,
  recordsFrom,
  restoredFrom,
} from './model.ts'
import {
  Bucket,
  copyTree,
  type DiskImage,
  type Logs,
  Site,
  type Surroundings,
  type TopicName,
  topics,
} from './site.ts'

interface Backup {
  readonly path: string
  readonly backup: number
  readonly logs: Logs
}

/** Long enough for two logs to notice each other, and for the deletions that wait for that. */
const settleMs = 7000
const stepMsMax = 200_000
const progress = { begin: async () => {}, advance() {}, warn() {} }
const tiered = {
  'remote.storage.enable': 'true',
  'segment.bytes': '1024',
  'local.retention.bytes': '1',
  'retention.ms': '-1',
}

export class Scenario implements Surroundings {
  readonly clock = new VirtualClock()
  readonly random: SeededRandom
  readonly bucket: Bucket
  readonly deleteDelayMs: number
  readonly trace: string[] = []
  /** Apart from `random`, so that the steps of a seed do not depend on what the product draws. */
  readonly #choices: SeededRandom
  readonly #backupDisk: Disk = new SimDisk({}).mount()
  readonly #backups: Backup[] = []
  readonly #images = new Map<string, DiskImage>()
  /** What the store must keep of the logs that no longer run. */
  #archives: Archive[] = []
  #sites: Site[] = []
  #names = 0

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.#choices = this.random.fork('choices')
    this.bucket = new Bucket(this)
    this.bucket.faults.jitterMs = 4
    this.deleteDelayMs = seed % 4 === 3 ? 86_400_000 : 0
  }

  /** Resolves with the first violation, or with null. */
  async run(steps: number): Promise<string | null> {
    try {
      await this.#step('found', () => this.#found([]))
      for (let step = 0; step < steps; step++) {
        const [site, topic] = [this.#pick(this.#sites), this.#pick(topics)]
        const operations = this.#operations(site, topic)
        const [name, , operation] = this.#pick(
          operations.flatMap((one) => Array.from({ length: one[1] }, () => one)),
        )
        await this.#step(`${name} (${site.name}, ${topic})`, operation)
      }
      // Every run ends with the longest chain, which chance would seldom complete.
      await this.#step('the store works', async () => this.#setStore('up'))
      await this.#step('restore topics', () => this.#restoreTopics())
      const last = this.#sites.at(-1) as Site
      await this.#step('produce', () => this.#produce(last))
      await this.#step('back up with remote data', () => this.#backUp(last, true))
      for (const backup of this.#backups.slice(-2))
        await this.#step('restore a backup', () => this.#restoreBackup(backup))
      return null
    } catch (error) {
      return messageOf(error)
    }
  }

  /** Each with its weight, which is 0 while it is impossible. */
  #operations(site: Site, topic: TopicName): [string, number, () => Promise<unknown>][] {
    const { isHealthy, isAbsent } = this.bucket
    const { isTiered } = site.logs[topic]
    const image = this.#images.get(site.clusterId)
    return [
      ['produce', 6, () => this.#produce(site)],
      ['snapshot', 3, () => this.#snapshot(site)],
      ['trim', 3, () => this.#trim(site, topic)],
      [`turn tiering ${isTiered ? 'off' : 'on'}`, isTiered ? 1 : 8, () => this.#toggleTiering(site, topic)],
      ['back up', 2, () => this.#backUp(site, false)],
      ['back up with remote data', 2, () => this.#backUp(site, true)],
      [
        'restore a backup',
        this.#backups.length > 0 ? 3 : 0,
        () => this.#restoreBackup(this.#pick(this.#backups)),
      ],
      ['restore topics', isAbsent ? 0 : 2, () => this.#restoreTopics()],
      ['save the disks', image ? 1 : 3, () => this.#saveDisks(site)],
      ['return to old disks', image ? 2 : 0, () => this.#startFrom(site, 'old disks')],
      ['recover', (image ?? site).ids.length > 1 ? 3 : 0, () => this.#startFrom(site, 'one survivor')],
      ['start a copy', 2, () => this.#startFrom(site, 'copy')],
      ['the store is full', 1, async () => this.#setStore('full')],
      ['the store is absent', 1, async () => this.#setStore('absent')],
      ['the store works', isHealthy ? 0 : 12, async () => this.#setStore('up')],
    ]
  }

  async #step(name: string, operation: () => Promise<unknown>): Promise<void> {
    this.trace.push(name)
    const endMs = this.clock.monotonic() + stepMsMax
    const step = operation().then(() => this.#check())
    let isDone = false
    void Promise.allSettled([step]).then(() => {
      isDone = true
    })
    while (!isDone) {
      assert(this.clock.monotonic() < endMs, 'the step hangs')
      await this.clock.advance(250)
    }
    await step
  }

  async #check(): Promise<void> {
    for (const site of this.#sites) for (const topic of topics) await site.leaderOf(topic)
    await this.#sites[0]?.pass(settleMs)
    for (const site of this.#sites) {
      for (const topic of topics) {
        const {
          start,
          localStart,
          replica: { log },
        } = await site.leaderOf(topic)
        this.trace.push(
          `  ${site.name} ${topic}: ${start}-${log.end}, local from ${localStart}, uploaded to ${uploadedEnd(log.manifest)}, history ${log.manifest.ownedEpoch}`,
        )
        site.logs[topic] = await observe(site, topic, this.bucket)
        await checkRecords(site, topic, this.bucket)
      }
      if (!this.bucket.isAbsent) await checkState(site)
    }
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#choices.below(items.length)] as Item
  }

  #setStore(state: 'up' | 'full' | 'absent'): void {
    this.bucket.isFull = state === 'full'
    this.bucket.faults.state = state === 'absent' ? 'down' : 'up'
  }

  #update(site: Site, topic: TopicName, change: Partial<LogModel>): void {
    site.logs[topic] = { ...site.logs[topic], ...change }
  }

  /** Lets the log start reach `offset`. The delay of deletions keeps the objects for the whole run. */
  #release(site: Site, topic: TopicName, offset: number): void {
    const { family, startMax } = site.logs[topic]
    if (this.deleteDelayMs === 0) family.releasedEnd = Math.max(family.releasedEnd, offset)
    this.#update(site, topic, { startMax: Math.max(startMax, offset) })
  }

  /** Two interleaved transactions across both topics and several segments, each of which commits or aborts. */
  async #produce(site: Site): Promise<void> {
    const writers = ['a', 'b'].map((transactionalId) => {
      const producer = site.client.producer({ transactionalId })
      const sent: Record<TopicName, Entry[]> = { events: [], state: [] }
      return { producer, transaction: producer.transaction(), sent, isCommit: this.#choices.below(3) > 0 }
    })
    for (let left = 10 + this.#choices.below(16); left > 0; left--) {
      const [{ transaction, sent }, topic, value] = [
        this.#pick(writers),
        this.#pick(topics),
        `r${this.#names++}`,
      ]
      const { offset } = await transaction.send({ topic, key: value, value: Buffer.alloc(340) })
      sent[topic].push({ offset, value })
    }
    for (const { producer, transaction, sent, isCommit } of writers) {
      await (isCommit ? transaction.commit() : transaction.abort())
      await producer.close()
      for (const topic of isCommit ? topics : [])
        this.#update(site, topic, {
          records: [...site.logs[topic].records, ...sent[topic]].sort((a, b) => a.offset - b.offset),
        })
    }
  }

  async #snapshot(site: Site): Promise<void> {
    const log = site.logs.state
    const candidates = recordsFrom(log, Math.max(log.start, log.snapshot?.offset ?? 0))
    if (candidates.length === 0) return
    const snapshot = { offset: this.#pick(candidates).offset + 1, value: `s${this.#names++}` }
    await site.client.snapshots.save({
      topic: 'state',
      partition: 0,
      offset: snapshot.offset,
      content: Buffer.from(snapshot.value),
    })
    this.#update(site, 'state', { snapshot })
    this.#release(site, 'state', snapshot.offset)
  }

  async #trim(site: Site, topic: TopicName): Promise<void> {
    const log = site.logs[topic]
    const candidates = recordsFrom(log, log.start).slice(0, 4)
    if (candidates.length === 0) return
    const start = this.#pick(candidates).offset + 1
    await site.client.admin().deleteRecords([{ topic, partition: 0, before: start }])
    this.#update(site, topic, { start })
    this.#release(site, topic, start)
  }

  async #toggleTiering(site: Site, topic: TopicName): Promise<void> {
    const isTiered = !site.logs[topic].isTiered
    if (!isTiered) this.#release(site, topic, await uploadedEndOf(site, topic))
    const configs = { 'remote.storage.enable': String(isTiered), 'remote.log.delete.on.disable': 'true' }
    await site.client.admin().alterConfigs({ type: 'topic', name: topic }, configs)
    this.#update(site, topic, { isTiered })
  }

  async #backUp(site: Site, includeRemote: boolean): Promise<void> {
    const world = { clock: this.clock, random: this.random, disk: this.#backupDisk }
    const path = `/backups/${site.clusterId}`
    const logs = await borrowing(site)
    try {
      const { backup, remote } = await createBackup({
        world,
        path,
        client: site.clientOptions,
        progress,
        includeRemote,
        keep: 100,
        chunkBytes: 2000,
      })
      if (remote !== undefined) assert.equal(remote.validForMs, this.deleteDelayMs)
      for (const topic of topics)
        logs[topic] = {
          ...logs[topic],
          archive: null,
          ...(remote === undefined && { borrowedEnd: 0, isTiered: false }),
        }
      this.#backups.push({ path, backup, logs })
    } catch (error) {
      const mayFail = includeRemote && (this.bucket.isAbsent || Object.values(site.logs).some(mayLackObjects))
      if (!mayFail || !/(events|state)-0.*object store/.test(messageOf(error))) throw error
    }
  }

  async #restoreBackup({ path, backup, logs }: Backup): Promise<void> {
    const { clock, random, bucket } = this
    const site = await this.#newSite(1)
    const { mount: disk, dataDir } = site.machine(1)
    copyTree(this.#backupDisk, disk, path)
    const store = { clock, isRequired: false, open: async () => new StoreSession(bucket, clock) }
    const options = {
      world: { clock, random, disk },
      path,
      backup,
      dataDir,
      progress,
      nodeId: 1,
      voters: [],
      store,
    }
    await restoreBackup(options).catch((error: unknown) => {
      assert.match(messageOf(error), /is missing, with offsets \d+ to \d+ of (events|state)-0/)
      assert(Object.values(logs).some(mayLackObjects), `lost records: ${messageOf(error)}`)
      return restoreBackup({ ...options, allowMissing: true })
    })
    site.logs = { ...logs }
    await site.start()
  }

  #restoreTopics(): Promise<void> {
    return this.#found([...this.#archives, ...this.#sites.flatMap(archivesOf)])
  }

  /** Starts a new cluster, and restores each topic from one of its archives, or else creates it. */
  async #found(archives: readonly Archive[]): Promise<void> {
    const site = await this.#newSite(this.#pick([1, 1, 2]))
    await site.start()
    const [admin, replicationFactor] = [site.client.admin(), site.ids.length]
    // The cluster has then issued the producer id that the oldest records have.
    await site.client.producer({ transactionalId: 'a' }).initTransactions()
    for (const archive of archives) await checkOffered(site, archive)
    for (const name of topics) {
      const candidates = archives.filter(({ topic }) => topic === name)
      if (candidates.length === 0) {
        const configs = {
          ...tiered,
          ...(name === 'state' && { 'cleanup.policy': 'snapshot', 'lograft.snapshot.undo.ms': '0' }),
        }
        await admin.createTopics([{ name, partitions: 1, replicationFactor, configs }])
        continue
      }
      const archive = this.#pick(candidates)
      const { clusterId, topicId } = archive
      await admin.restoreTopic(name, {
        clusterId,
        topicId,
        history: await checkOffered(site, archive),
        replicationFactor,
      })
      site.logs[name] = restoredFrom(archive)
    }
    if (archives.length === 0) await this.#produce(site)
  }

  async #saveDisks(site: Site): Promise<DiskImage> {
    const logs = await borrowing(site)
    await site.kill()
    const image = site.saveDisks(logs)
    this.#images.set(site.clusterId, image)
    await site.start()
    return image
  }

  async #startFrom(original: Site, source: 'old disks' | 'one survivor' | 'copy'): Promise<void> {
    const image = this.#images.get(original.clusterId) ?? (await this.#saveDisks(original))
    if (source !== 'copy') await this.#lose(original)
    const site = await this.#newSite(image.size, original)
    site.loadDisks(source === 'one survivor' ? { ...image, ids: [this.#pick(image.ids)] } : image)
    for (const topic of topics) {
      // Disks that have missed nothing of a history may continue it.
      const { archive } = site.logs[topic]
      this.#archives = this.#archives.filter((one) => one !== archive)
      this.#update(site, topic, { archive: null })
    }
    if (source === 'one survivor') await recover(this.clock, site.machines)
    await site.start()
  }

  /** If two clusters run already, one of them loses all disks, but not `spared`. */
  async #newSite(size: number, spared?: Site): Promise<Site> {
    if (this.#sites.length === 2) await this.#lose(this.#pick(this.#sites.filter((site) => site !== spared)))
    const site = new Site(this, `site${this.#names++}`, size)
    this.#sites.push(site)
    return site
  }

  async #lose(site: Site): Promise<void> {
    await site.kill()
    this.#archives.push(...archivesOf(site))
    this.#sites = this.#sites.filter((one) => one !== site)
  }
}

const archivesOf = ({ logs }: Site): Archive[] => topics.flatMap((topic) => logs[topic].archive ?? [])

async function uploadedEndOf(site: Site, topic: TopicName): Promise<number> {
  return uploadedEnd((await site.leaderOf(topic)).replica.log.manifest)
}

/** The logs of a copy of the site that refers to its objects. */
async function borrowing(site: Site): Promise<Logs> {
  const of = async (topic: TopicName) => ({
    ...site.logs[topic],
    borrowedEnd: await uploadedEndOf(site, topic),
  })
  return { events: await of('events'), state: await of('state') }
}

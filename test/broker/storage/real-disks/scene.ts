/** Broker processes on small disks, and a producer that remembers which records the brokers have acknowledged. */
import { randomBytes } from 'node:crypto'
import { chmodSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Client } from '../../../../client/client.ts'
import type { BrokerOptions, BrokerProcess } from '../../../support/broker-process.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { unprivileged } from '../../../support/processes.ts'
import { until } from '../../../support/until.ts'
import { type FileSystem, mebibyte, SmallDisk } from './small-disk.ts'

export interface Setup {
  readonly fileSystem: FileSystem
  readonly brokers: 1 | 3
  /** Whether all brokers use one file system. */
  readonly isShared?: boolean
  readonly filler: 'the broker' | 'another program'
  readonly partitions: number
  /** A disk of realistic size, on which the broker has its default minimum of free space. */
  readonly large?: { readonly imageBytes: number; readonly freeBytes: number }
}

export interface Stored {
  readonly partition: number
  readonly offset: number
  readonly key: string
  /** The first characters of the record's random value, which identify the record. */
  readonly tag: string
}

const diskBytes = 40 * mebibyte
const valueBytes = 20_000
/** The number of records in the topic before another program fills the disk. */
const recordsBefore = 1000
const keysPerPartition = 3
const timeoutMs = 90_000

export class Scene extends ProcessCluster {
  readonly setup: Setup
  readonly disks: SmallDisk[]
  /** The acknowledged records, keyed by topic. */
  readonly #acknowledged = new Map<string, Stored[]>()
  #client: Client | undefined
  #sent = 0

  constructor(setup: Setup, options: Partial<BrokerOptions> = {}) {
    const settings = {
      ...(setup.large === undefined && { 'lograft.disk.free.bytes.min': 4 * mebibyte }),
      'offsets.topic.num.partitions': 3,
      'log.retention.check.interval.ms': 1000,
      'remote.log.storage.system.enable': true,
      'remote.log.manager.task.interval.ms': 500,
    }
    super({ ...options, count: setup.brokers, settings, prefix: unprivileged, readyWithinMs: timeoutMs })
    this.setup = setup
    mkdirSync(join(this.directory, 'store'))
    chmodSync(join(this.directory, 'store'), 0o777)
    chmodSync(this.directory, 0o755)
    const [count, freeBytes] = setup.isShared ? [1, setup.brokers * diskBytes] : [setup.brokers, diskBytes]
    const paths = Array.from({ length: count }, (_, at) => join(this.directory, `disk-${at}`))
    this.disks = paths.map(
      (path) =>
        new SmallDisk(path, setup.fileSystem, setup.large?.freeBytes ?? freeBytes, setup.large?.imageBytes),
    )
  }

  protected override placeOf(id: number): BrokerOptions {
    const { path } = this.disks[(id - 1) % this.disks.length] as SmallDisk
    return { ...super.placeOf(id), dataDir: join(path, `broker-${id}`) }
  }

  override add(id: number, own: Partial<BrokerOptions> = {}): BrokerProcess {
    const settings = { 'lograft.remote.url': `file://${this.directory}/store` }
    return super.add(id, { ...own, settings })
  }

  override async close(): Promise<void> {
    await this.#client?.close({ timeoutMs: 1000 })
    await super.close({ keepData: true })
    for (const disk of this.disks.splice(0)) disk.unmount()
    await super.close()
  }

  get client(): Client {
    this.#client ??= new Client({ bootstrap: this.bootstrap })
    return this.#client
  }

  acknowledged(topic: string): readonly Stored[] {
    return this.#acknowledged.get(topic) ?? []
  }

  /** The offset after the last acknowledged record of each partition. */
  ends(topic: string): number[] {
    const ends: number[] = []
    for (const { partition, offset } of this.acknowledged(topic))
      ends[partition] = Math.max(ends[partition] ?? 0, offset + 1)
    return ends
  }

  async createTopic(name: string, partitions: number, configs: Record<string, string> = {}): Promise<void> {
    await this.client
      .admin()
      .createTopics([{ name, partitions, replicationFactor: this.setup.brokers, configs }])
  }

  alter(name: string, configs: Record<string, string>): Promise<unknown> {
    return this.client.admin().alterConfigs({ type: 'topic', name }, configs)
  }

  /** Sends records round-robin to the partitions. Resolves with true if all records were acknowledged. */
  async send(topic: string, count: number, partitions = this.setup.partitions): Promise<boolean> {
    const producer = this.client.producer({ compression: 'none', deliveryTimeoutMs: 3000 })
    const acknowledged = this.#acknowledged.get(topic) ?? []
    this.#acknowledged.set(topic, acknowledged)
    const sendOne = async (): Promise<void> => {
      const number = this.#sent++
      const partition = number % partitions
      const key = `${Math.floor(number / partitions) % keysPerPartition}`
      const value = randomBytes(this.setup.large === undefined ? valueBytes : 10 * valueBytes)
      const { offset } = await producer.send({ topic, partition, key, value })
      acknowledged.push({ partition, offset, key, tag: value.toString('hex', 0, 8) })
    }
    const outcomes = await Promise.allSettled(Array.from({ length: count }, sendOne))
    await producer.close()
    return outcomes.every(({ status }) => status === 'fulfilled')
  }

  /** Writes to the topic until a majority of the brokers has run out of space. */
  async fill(topic: string): Promise<void> {
    const isFull = () =>
      this.nodes.filter((node) => node.countOf('disk.low') > 0).length > this.nodes.length / 2
    if (this.setup.filler === 'another program') {
      for (let sent = 0; sent < recordsBefore; sent += 40) await this.send(topic, 40)
      const inFlight = this.send(topic, 20)
      for (const disk of this.disks) disk.fill()
      await inFlight
    }
    await this.until('the disks are full', async () => isFull() || ((await this.send(topic, 40)) && isFull()))
  }

  /** Resolves when every broker has space, and records are accepted. */
  async untilRecovered(): Promise<void> {
    const stateEvents = ['disk.low', 'disk.room']
    const hasSpace = () =>
      this.nodes.every(
        ({ events }) => events.findLast(({ event }) => stateEvents.includes(event))?.event !== 'disk.low',
      )
    await this.until('records are accepted', async () => hasSpace() && (await this.send('bystander', 1, 1)))
  }

  /** Checks that the topic has these records. */
  async expect(t: Test, topic: string, expected: readonly Stored[]): Promise<void> {
    const found = new Set<string>()
    const options = { topics: [topic], from: 'beginning', stopAtEnd: true } as const
    for await (const { partition, offset, value } of this.client.consumer(options))
      found.add(`${partition} ${offset} ${value?.toString('hex', 0, 8)}`)
    const lost = expected.filter(({ partition, offset, tag }) => !found.has(`${partition} ${offset} ${tag}`))
    t.same(lost.slice(0, 3), [], `${topic} has the ${expected.length} records that were not given up`)
  }

  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const describe = () =>
      [
        what,
        `free: ${this.disks.map(({ freeBytes }) => freeBytes)}`,
        ...this.nodes.map((node) => node.tail()),
      ].join('\n')
    return until(describe, condition, timeoutMs)
  }
}

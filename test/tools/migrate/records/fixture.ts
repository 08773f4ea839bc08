/** A source and a target cluster for the tests of the record copier. */

import type { Test } from 'tap'
import type { TopicPartition } from '../../../../client/client.ts'
import { Client, type ClientOptions, type ProducerOptions } from '../../../../client/client.ts'
import { Cluster, settingsOf } from '../../../../client/internal.ts'
import { versionWithMigration } from '../../../../src/protocol/migrations.ts'
import type { ClusterOptions } from '../../../../src/testkit/embedded/embedded.ts'
import { Importer } from '../../../../src/tools/migrate/records/importer.ts'
import { LogClient, type OpenedLog } from '../../../../src/tools/migrate/records/log-client.ts'
import {
  RecordCopier,
  type RecordCopierOptions,
} from '../../../../src/tools/migrate/records/record-copier.ts'
import { clusterFor } from '../../../testkit/embedded/fixture.ts'

export const topic = 'orders'
export const first = { topic, partition: 0 }
export const partitionsOf = (count: number): TopicPartition[] =>
  Array.from({ length: count }, (_, partition) => ({ topic, partition }))
export const compacted = {
  'cleanup.policy': 'compact',
  'min.cleanable.dirty.ratio': '0.01',
  'segment.ms': '60000',
  'delete.retention.ms': '3600000',
}

const quiet = () => {}
const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet }

/** The clients of one cluster. They are closed when the test ends. */
export class Side {
  readonly client: Client
  readonly cluster: Cluster
  /** Its connections name a migration, as an import requires. */
  readonly importing: Cluster

  constructor(t: Test, bootstrap: string | string[], more: Partial<ClientOptions> = {}) {
    const options = { bootstrap, retryBackoffMs: 5, retryBackoffMaxMs: 50, logger, ...more }
    this.client = new Client(options)
    this.cluster = new Cluster(settingsOf(options))
    this.importing = new Cluster({
      ...this.cluster.settings,
      softwareVersion: versionWithMigration('1', 'test'),
    })
    t.teardown(async () => {
      this.cluster.close()
      this.importing.close()
      await this.client.close({ timeoutMs: 0 })
    })
  }

  get admin() {
    return this.client.admin()
  }

  /** Sends one batch. 'a=1' is a record with a key, and 'a=' a tombstone. */
  async send(texts: readonly string[], partition = 0, options: ProducerOptions = {}): Promise<void> {
    await using producer = this.client.producer({ lingerMs: 5, ...options })
    await producer.sendAll(texts.map((text) => ({ ...contentOf(text), topic, partition })))
  }

  async transact(outcome: 'commit' | 'abort', texts: readonly string[], partition = 0): Promise<void> {
    await using producer = this.client.producer({ transactionalId: `writer-${partition}` })
    const transaction = producer.transaction()
    await transaction.sendAll(texts.map((text) => ({ ...contentOf(text), topic, partition })))
    await transaction[outcome]()
    // The transaction marker is written after the commit returns. Fencing the producer waits for that marker.
    await this.admin.fenceProducer(`writer-${partition}`)
  }

  /** The committed records, with all their fields. */
  async read(partition = 0) {
    const assignments = [{ topic, partition }]
    const options = { assignments, from: 'beginning', isolation: 'read_committed', stopAtEnd: true } as const
    await using consumer = this.client.consumer(options)
    consumer.stopAtOpenTransactions()
    const records = []
    for await (const { offset, timestamp, key, value, headers } of consumer)
      records.push({ offset, timestamp, key: key?.toString(), value: value?.toString(), headers })
    return records
  }

  async offsets(partition = 0): Promise<number[]> {
    return (await this.read(partition)).map(({ offset }) => offset)
  }

  /** The log start offset and the end offset. */
  async range(partition = 0): Promise<number[]> {
    const positions = (['beginning', 'end'] as const).map((at) => ({ topic, partition, at }))
    return (await this.admin.listOffsets(positions)).map(({ offset }) => offset)
  }

  open(): Promise<OpenedLog> {
    const client = new LogClient(this.cluster, 'read_committed', 'source')
    return this.cluster.retry('open', () => client.open(first))
  }

  /** Appends batches to partition 0 with ImportRecords, lograft's API for writing records at their original offsets. */
  async import(
    records: Buffer[],
    endOffset: number,
    logStartOffset = 0,
    hidden: { from: number; end: number }[] = [],
  ): Promise<void> {
    const log = await this.open()
    await new Importer(this.importing).import(log, {
      expectedEnd: log.end,
      endOffset,
      logStartOffset,
      records,
      hidden,
    })
  }
}

function contentOf(text: string) {
  const [key = '', value] = text.split('=')
  return value === undefined ? { value: text } : { key, value: value || null }
}

export interface Sides {
  readonly source: Side
  readonly target: Side
}

export function copierFor({ source, target }: Sides, options: Partial<RecordCopierOptions> = {}) {
  return new RecordCopier({ source: source.cluster, target: target.importing, ...options })
}

/** Runs the copier once. Resolves with the final progress of each partition. */
export async function copy(sides: Sides, partitions = [first]) {
  const copier = copierFor(sides)
  await copier.checkTarget()
  copier.add(partitions)
  await copier.finished()
  return copier.progress()
}

/** Compares the clusters. Resolves with the kind of each partition's problem, or null where they agree. */
export async function compare(sides: Sides, depth: 'ends' | 'contents', partitions = [first]) {
  return (await copierFor(sides).compare(partitions, depth)).map(({ problem }) => problem?.kind ?? null)
}

export async function expectSame(t: Test, sides: Sides, partitions = [first]): Promise<void> {
  const { source, target } = sides
  for (const { partition } of partitions) {
    t.strictSame(await target.read(partition), await source.read(partition), `the records of ${partition}`)
    t.strictSame(await target.range(partition), await source.range(partition), `the offsets of ${partition}`)
  }
  t.strictSame(
    new Set(await compare(sides, 'contents', partitions)),
    new Set([null]),
    'the comparison agrees',
  )
}

type Configs = Record<string, string>

export interface SidesOptions {
  readonly partitions?: number
  readonly configs?: Configs
  /** The topic's configs in the target cluster. Defaults to `configs`. */
  readonly targetConfigs?: Configs
  readonly source?: ClusterOptions
  readonly target?: ClusterOptions
  readonly client?: Partial<ClientOptions>
}

/** Starts two clusters that have the topic. */
export async function startSides(t: Test, options: SidesOptions = {}) {
  const { partitions = 1, configs = {}, targetConfigs = configs } = options
  const start = (own: ClusterOptions | undefined, configs: Configs) =>
    clusterFor(t, { topics: [{ name: topic, partitions, configs }], ...own })
  const [from, to] = [await start(options.source, configs), await start(options.target, targetConfigs)]
  const [source, target] = [
    new Side(t, from.bootstrap, options.client),
    new Side(t, to.bootstrap, options.client),
  ]
  return { from, to, source, target }
}

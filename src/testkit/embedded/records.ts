/** Reads what a topic holds, straight from the logs of its leaders. */
import { AbortedTransactions } from '../../../client/internal.ts'
import { releaseAll } from '../../base/buffer-pool.ts'
import { hasMachine } from '../../broker/partitions/internal-topics.ts'
import type { IsolationLevel, Partition } from '../../broker/partitions/partition.ts'
import { lazyModule } from '../../io/lazy-module.ts'
import { isControl } from '../../records/batch.ts'
import { type RecordView, readRecords } from '../../records/records.ts'
import { batchPositions } from '../../records/scan.ts'
import { checkArguments, is } from './check-options.ts'
import type { HostedReplica } from './cluster-view.ts'
import type { KitContext } from './kit-context.ts'
import { pendingWrites } from './pending-writes.ts'
import type { TopicRecord } from './topic-record.ts'
import { type TimeoutOptions, timeoutChecks } from './waits.ts'

export interface RecordsOptions extends TimeoutOptions {
  /** Waits until there are at least this many records, and for the topic to be created. */
  readonly count?: number | undefined
  /** All partitions by default. */
  readonly partition?: number | undefined
  /** 'read_uncommitted' includes the records of open and aborted transactions. 'read_committed' by default. */
  readonly isolation?: 'read_committed' | 'read_uncommitted' | undefined
  /**
   * Keys, values and the values of headers are Buffers by default, and strings with 'utf8'. 'schema' decodes those that
   * name a registered schema to the JSON that `lograft consume --decode` prints, parsed. Others become strings if they
   * are text. It throws for a value whose schema is unknown, and for bytes that do not match their schema.
   */
  readonly encoding?: 'utf8' | 'schema' | undefined
}

const loadSchemaDecoding = lazyModule(() => import('./schema-decoding.ts'))

const readBytesMax = 1024 * 1024
/** No limit is needed, because Produce has validated the size of the records. */
const limits = { maxExpandedBytes: 2 ** 31 - 1 }

/** The records that a consumer at `offset` would get, without transaction markers. @throws Refused, Faulted */
export function recordsFrom(
  { partition, instance }: HostedReplica,
  offset: number,
  isolation: IsolationLevel,
): Promise<RecordView[]> {
  return instance.whileAlive(read(partition, Math.max(offset, partition.start), isolation))
}

async function read(partition: Partition, from: number, isolation: IsolationLevel): Promise<RecordView[]> {
  const boundOffset = partition.readableEnd(isolation)
  const records: RecordView[] = []
  for (let offset = from; offset < boundOffset;) {
    const { batches, bytes, nextOffset } = await partition.read(offset, {
      maxBytes: readBytesMax,
      minOne: true,
      boundOffset,
    })
    // Copy the batches, because the returned records are slices of them and must not share the log's memory.
    const copy = Buffer.concat(batches)
    releaseAll(batches)
    // Ask for each read separately: in a restored topic, a producer id may mean different producers in two reads.
    const aborted = new AbortedTransactions(
      isolation === 'read_committed' ? await partition.abortedTransactions(offset, nextOffset) : [],
    )
    for (const at of batchPositions(copy)) {
      if (aborted.includes(copy, at) || isControl(copy, at)) continue
      for (const record of readRecords(copy, at, limits)) if (record.offset >= from) records.push(record)
    }
    offset = bytes === 0 ? boundOffset : nextOffset
  }
  return records
}

/** See `Cluster.records`. */
export async function storedRecords(
  context: KitContext,
  name: string,
  options: RecordsOptions = {},
): Promise<TopicRecord<unknown>[]> {
  is.text(name, 'records: the topic')
  checkArguments('records', options, {
    count: is.integer(0),
    partition: is.integer(0),
    isolation: is.oneOf(['read_committed', 'read_uncommitted']),
    encoding: is.oneOf(['utf8', 'schema']),
    ...timeoutChecks,
  })
  if (hasMachine(name))
    throw new TypeError(`records: '${name}' holds the state of coordinators in a format of their own`)
  const { count = 0, partition, isolation = 'read_committed', encoding } = options
  const { view, waits } = context
  const unreplicated = pendingWrites(context, name)
  let found: RecordView[][] = []
  let indexes: number[] = []
  let readVersion = ''
  const hasEnough = async (): Promise<string[]> => {
    const topic = view.topic(name)
    if (topic === undefined) {
      const missing = view.describeMissing(name)
      if (options.count === undefined) throw new Error(`records: ${missing}`)
      return [missing]
    }
    const { length } = topic.placements
    if (partition !== undefined) is.integer(0, length - 1)(partition, `records: the partition of '${name}'`)
    indexes = partition === undefined ? [...topic.placements.keys()] : [partition]
    const leaders = indexes.map((index) => view.leader(topic, index))
    // A commit is acknowledged before its markers are written.
    const ending = view.endingTransactions
      .filter(({ partitions }) => partitions.has(name))
      .map(({ pending }) => pending)
    const unfinished = [...ending, ...unreplicated()]
    if (unfinished.length > 0) return unfinished
    const version = `${topic.id} ${leaders.map((leader) => leader.partition.readableEnd(isolation)).join()}`
    if (version !== readVersion)
      found = await Promise.all(
        leaders.map((leader) =>
          recordsFrom(leader, leader.broker.retention.listStart(leader.partition), isolation),
        ),
      )
    readVersion = version
    const total = found.reduce((sum, records) => sum + records.length, 0)
    const open = leaders.filter(({ partition }) => partition.readableEnd(isolation) < partition.highWatermark)
    const held = open.map(({ partition }) => `${partition.name} has an open transaction`)
    return total >= count ? [] : [`'${name}' has ${total} of ${count} records`, ...held]
  }
  await waits.until('records', hasEnough, options)
  const recordsWith = <Data>(decode: (bytes: Buffer | null) => Data | null): TopicRecord<Data>[] =>
    indexes.flatMap((index, at) =>
      (found[at] ?? []).map(({ offset, timestamp, key, value, headers }) => ({
        topic: name,
        partition: index,
        offset,
        timestamp,
        key: decode(key),
        value: decode(value),
        headers: headers.map((header) => ({ key: header.key, value: decode(header.value) })),
      })),
    )
  if (encoding === 'utf8') return recordsWith((bytes) => bytes?.toString() ?? null)
  const records = recordsWith((bytes) => bytes)
  return encoding === 'schema'
    ? await (await loadSchemaDecoding()).decodeBySchema(context, records, options)
    : records
}

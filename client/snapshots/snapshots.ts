/**
 * Saves, lists and restores snapshots of an application's state. A topic with `cleanup.policy=snapshot` keeps the
 * newest snapshots of each name, and every record that follows the oldest of these. Snapshots are stored as records of an
 * internal topic, in the format of src/protocol/snapshot-format.ts.
 */

import { crc32c } from '../../src/base/crc32c.ts'
import {
  encodeDescription,
  type SnapshotDescription,
  snapshotsTopicOf,
} from '../../src/protocol/snapshot-format.ts'
import {
  defaultName,
  isSameSeries,
  isSnapshotName,
  nameRule,
  type SeriesId,
} from '../../src/protocol/snapshot-series.ts'
import { describeStalledHold } from '../../src/protocol/stalled-holds.ts'
import type { CallOptions } from '../base/abort.ts'
import { describeValue } from '../base/describe-value.ts'
import { BrokerRefused, InvalidArgument, type KafkaError, SnapshotRefused } from '../base/errors.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import { checkBoolean, checkList, checkOptions, checkWholeNumber } from '../base/options.ts'
import { checkPartition, partitionName, type TopicPartition, toTopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { Consumer } from '../consumer/consumer.ts'
import type { ConsumerOptions } from '../consumer/consumer-settings.ts'
import type { RecordGuard } from '../consumer/restored-state.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import { createProducer, Producer } from '../producer/producer.ts'
import { readChunks, type SnapshotContent } from './content-chunks.ts'
import { checkKeyOptions, guardKeys } from './key-placement.ts'
import { holdLog } from './log-hold.ts'
import { ApplicationState, type StateSource } from './partition-state.ts'
import {
  alterSeries,
  describeAllSeries,
  describeSeries,
  type PartitionSeries,
  type SnapshotName,
  seriesIdOf,
  snapshotsIn,
} from './series.ts'
import { type RestoredSnapshot, type Snapshot, type SnapshotGap, toSnapshot } from './snapshot.ts'
import { findSnapshottedTopic, type SnapshottedTopic } from './snapshotted-topic.ts'
import { StatefulConsumer, type StateOptions } from './stateful-consumer.ts'
import { readContent, type StoredSnapshot } from './stored-snapshots.ts'

export interface NewSnapshot extends TopicPartition, SnapshotName {
  /** The offset of the first record that the state does not contain. */
  readonly offset: number
  /**
   * The state. A stream is read as fast as the brokers store it. Buffers are copied, so they may be reused as soon as
   * `save` has been called, or an iterable is asked for its next piece. A Node stream reads ahead, so pass a generator
   * that reuses its buffer directly, and not through `Readable.from`.
   */
  readonly content: SnapshotContent
  /**
   * The id of the topic from whose records the state was built; the save fails if the topic has been created again
   * since. Defaults to the topic that this client's `snapshots.consumer` is reading, else to the present one. Take it
   * from `admin.describeTopics` before you load the state.
   */
  readonly topicId?: string
  /** Replaces the newest snapshot, which must be at `offset`. That cannot be undone, and needs Delete on the topic. */
  readonly replace?: boolean
  /** Makes this name and version keep every record, until it is retired. */
  readonly keepHistory?: boolean
}

/** One version of one name in a partition. It holds the log from its oldest snapshot on, and all of it without one. */
export interface SnapshotSeries extends TopicPartition {
  readonly name: string
  readonly version: number
  readonly keepsHistory: boolean
  /** Instances of a table disagree about the snapshots from this offset on, which delete nothing; -1 if they agree. */
  readonly disputedFrom: number
  /** When an application last used it, to the hour; 0 if unknown. */
  readonly usedAtMs: number
  /** For how long other versions have been in use since. At `lograft.snapshot.rollback.ms` it is retired. */
  readonly unusedMs: number
  /** Present if it keeps the log from shrinking until someone acts: the cause, for how long, and a message with the remedy. */
  readonly stall?: {
    readonly cause: string
    readonly stalledMs: number
    readonly message: string
  }
  /** The oldest first. */
  readonly snapshots: readonly Snapshot[]
  /** Present if records after its newest snapshot were deleted. `snapshots` is then empty. */
  readonly gap?: SnapshotGap
}

export interface ListSnapshotsOptions extends CallOptions {
  /** Defaults to all. */
  readonly partitions?: readonly number[]
  readonly timeoutMs?: number
}

/** What all snapshot consumers accept. */
interface SnapshotReadOptions
  extends Omit<ConsumerOptions, 'topicPattern' | 'from' | 'offsetReset'>,
    SnapshotName {
  /**
   * Accept that compaction, while the topic had that cleanup.policy, or `lograft log repair` has removed records after
   * a snapshot. By default the loop throws NoOffset there.
   */
  readonly allowCompacted?: boolean
  /**
   * Read under a name that holds no records and cannot begin to, as without Write, on a standby or on a full disk, although other
   * names hold the log. The loop throws NoOffset when their snapshots delete records that it needs. By default it is refused.
   */
  readonly allowUnheld?: boolean
}

export interface SnapshotConsumerOptions extends Omit<SnapshotReadOptions, 'groupId'> {
  /** Loads the newest snapshot of a partition into the application's empty state, before any record of that partition. */
  readonly restore: (snapshot: RestoredSnapshot) => void | Promise<void>
}

export interface StatefulConsumerOptions<S extends object>
  extends Omit<SnapshotReadOptions, 'retryDelayMs' | 'deadLetter' | 'onFailure'>,
    StateOptions<S> {}

/** Each of these asks for a consumer that owns its states. */
const stateOptionNames = [
  'initial',
  'groupId',
  'save',
  'saveIntervalMs',
  'migrate',
  'keyed',
  'partitionOf',
  'skip',
] as const

/** Memory for the chunks that are not acknowledged yet. */
const bufferBytesMax = 8 * 1024 * 1024

export class Snapshots {
  readonly #cluster: Cluster
  /** By partition name: the newest consumer of each partition, and the id of the topic that it reads. */
  readonly #consumers = new Map<string, { readonly consumer: Consumer; readonly topicId: string }>()

  /** Use `client.snapshots`. */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Resolves when the snapshot is stored, and waits for elections as `send` does. The brokers remove the records
   * and snapshots that it replaces after `lograft.snapshot.undo.ms`, by default one day.
   * @throws SnapshotRefused with the code OFFSET_OUT_OF_RANGE below the log start offset or above the last stable
   *   offset, DUPLICATE_RESOURCE when a snapshot at this or a later offset exists, INVALID_RECORD when the content did
   *   not arrive whole (an overlapping save has trimmed it, or less than 512 KiB arrived in an hour: save again),
   *   UNKNOWN_TOPIC_ID when the topic was deleted and created again
   */
  save(snapshot: NewSnapshot, options: CallOptions = {}): Promise<Snapshot> {
    checkOptions('save', snapshot, [
      'topic',
      'partition',
      'offset',
      'content',
      'topicId',
      'name',
      'version',
      'replace',
      'keepHistory',
    ])
    const { replace = false, keepHistory = false } = snapshot
    checkBoolean('replace', replace)
    checkBoolean('keepHistory', keepHistory)
    const id = seriesIdOf(snapshot)
    const { topic, partition, offset, content, topicId = this.#topicIdInUse(snapshot) } = snapshot
    checkWholeNumber('offset', offset)
    if (topicId !== undefined && typeof topicId !== 'string') {
      throw new InvalidArgument(`topicId must be a string, not ${describeValue(topicId)}`)
    }
    const chunks = readChunks(content)
    return this.#cluster.runInScope('save', options, async (cluster) => {
      const present = await findSnapshottedTopic(cluster, { topic, partition })
      const target = { topic, partition, offset, topicId: topicId ?? present.topicId }
      checkTopicId(target, present.topicId)
      try {
        const series =
          id ?? (replace || keepHistory ? await indexedSeriesOf(cluster, present, partition) : null)
        // A replacement with a mistyped name must not leave a hold.
        if (series !== null && (keepHistory || !replace))
          await alterSeries(cluster, target, 'open', { ...series, keepsHistory: keepHistory })
        // An aborted call must not wait for the source of the content.
        const saved = await cluster.scope.race(upload(cluster, target, chunks, { series, replace }))
        return toSnapshot({ ...target, ...saved, ...series })
      } catch (error) {
        if (!(error instanceof BrokerRefused) || error.retriable) throw error
        throw new SnapshotRefused(nameOf(target), error)
      }
    })
  }

  #topicIdInUse(partition: TopicPartition): string | undefined {
    const used = this.#consumers.get(partitionName(partition))
    return used?.consumer.isReading === true ? used.topicId : undefined
  }

  /**
   * The snapshots of one name, each partition's oldest first; without `version`, of all its versions. The log has all
   * records after each of them.
   */
  async list(topic: string, options: ListSnapshotsOptions & SnapshotName = {}): Promise<Snapshot[]> {
    seriesIdOf(options)
    return (await this.#describe(topic, options)).flatMap(({ series }) =>
      withTails(snapshotsIn(series, options)),
    )
  }

  /** Every name and version that holds the log of a partition, with its snapshots. The most recently used is last. */
  async series(topic: string, options: ListSnapshotsOptions = {}): Promise<SnapshotSeries[]> {
    return (await this.#describe(topic, options)).flatMap(({ series, stalled, logStart }) =>
      series.map(({ fingerprint: _fingerprint, isIndexed: _isIndexed, ...one }) => {
        const hold = stalled.find((other) => isSameSeries(other, one))
        const stall = hold && {
          cause: hold.cause,
          stalledMs: hold.stalledMs,
          message: describeStalledHold(topic, hold),
        }
        return {
          ...one,
          snapshots: withTails(one.snapshots),
          ...(stall && { stall }),
          ...gapAfter(one.snapshots.at(-1), logStart),
        }
      }),
    )
  }

  #describe(topic: string, options: ListSnapshotsOptions): Promise<PartitionSeries[]> {
    return this.#cluster.runInScope('list', options, async (cluster) => {
      checkList('list: partitions', options.partitions ?? [])
      for (const partition of options.partitions ?? []) checkPartition(partition)
      const last = Math.max(0, ...(options.partitions ?? []))
      const present = await findSnapshottedTopic(cluster, { topic, partition: last })
      return await describeAllSeries(cluster, present, options.partitions)
    })
  }

  /**
   * Returns the newest snapshot of a partition, or the one at `offset`; null when there is none. The newest is
   * returned even if records after it were deleted, because nothing else has its state. Without a name and a
   * version, it searches all versions of the default name.
   * @throws KafkaError
   */
  async restore(
    from: TopicPartition & SnapshotName & { readonly offset?: number },
  ): Promise<RestoredSnapshot | null> {
    checkOptions('restore', from, ['topic', 'partition', 'offset', 'name', 'version'])
    const id = seriesIdOf(from)
    checkWholeNumber('offset', from.offset ?? 0)
    const topic = await findSnapshottedTopic(this.#cluster, from)
    const { series, logStart } = await describeSeries(this.#cluster, topic, from.partition)
    const found = snapshotsIn(series, id)
    const snapshot = found
      .filter(({ hasTail }, i) => hasTail || i === found.length - 1)
      .findLast(({ offset }) => offset === (from.offset ?? offset))
    if (snapshot === undefined) return null
    return {
      ...toSnapshot(snapshot),
      content: readContent(this.#cluster, snapshot),
      ...gapAfter(snapshot, logStart),
    }
  }

  /**
   * Returns a consumer that continues each partition after its newest snapshot, or at offset 0 without one. With a name
   * or a version, it holds the log for it.
   *
   * With `initial` it is a `StatefulConsumer`, which owns the states. With a `groupId` too, the members divide the
   * partitions and save their states, by default under the group's name. Without `initial`, the application keeps the
   * state: the call restores the partitions that exist now, and the loop fails if one of them needs a second restore.
   * @throws NoOffset when records are gone that no snapshot contains. So does the loop, also when the topic is
   *   created again
   * @throws KafkaError INVALID_PARTITIONS with `initial`, when partitions were added. So does the loop
   */
  consumer<S extends object>(options: StatefulConsumerOptions<S>): Promise<StatefulConsumer<S>>
  consumer(options: SnapshotConsumerOptions): Promise<Consumer>
  async consumer(
    options: SnapshotReadOptions & Partial<Record<keyof StateOptions<object>, unknown>>,
  ): Promise<Consumer> {
    checkConsumerOptions(options)
    const {
      name = nameOfGroup(options.groupId),
      version,
      allowCompacted = false,
      allowUnheld = false,
      ...others
    } = options
    checkBoolean('allowCompacted', allowCompacted)
    checkBoolean('allowUnheld', allowUnheld)
    const series = seriesIdOf({ name, version })
    const partitions = await this.#partitionsOf(options.assignments ?? [], options.topics ?? [])
    const topicIds = new Map(partitions.map(({ topic, topicId }) => [topic, topicId]))
    const sourceOf = ({ topic, partition }: TopicPartition): StateSource => {
      return { topic, partition, topicId: topicIds.get(topic) ?? '', series, allowCompacted, allowUnheld }
    }
    const consumer = stateOptionNames.some((option) => options[option] !== undefined)
      ? await this.#keepStates(topicIds.keys(), sourceOf, others as StatefulConsumerOptions<object>)
      : await this.#restoreAll(partitions.map(sourceOf), others as SnapshotConsumerOptions)
    for (const [key, used] of this.#consumers) if (!used.consumer.isReading) this.#consumers.delete(key)
    for (const one of partitions) this.#consumers.set(partitionName(one), { consumer, topicId: one.topicId })
    return consumer
  }

  async #keepStates(
    topics: Iterable<string>,
    sourceOf: (partition: TopicPartition) => StateSource,
    options: StatefulConsumerOptions<object>,
  ): Promise<Consumer> {
    checkKeyOptions(options)
    const guards = new Map<string, RecordGuard>()
    for (const topic of topics) {
      const found = await findSnapshottedTopic(this.#cluster, { topic, partition: 0 })
      guards.set(topic, await guardKeys(this.#cluster, found, options))
    }
    const { keyed: _keyed, partitionOf: _partitionOf, skip: _skip, ...others } = options
    return new StatefulConsumer(
      this.#cluster,
      { ...others, offsetReset: 'none' },
      {
        sourceOf,
        guardOf: (topic) => guards.get(topic),
        save: (snapshot, signal) => this.save(snapshot, { signal }),
      },
    )
  }

  async #restoreAll(
    sources: readonly StateSource[],
    { restore, topics: _topics, ...options }: SnapshotConsumerOptions,
  ): Promise<Consumer> {
    const assignments: (TopicPartition & { from: number })[] = []
    const states = new Map<string, ApplicationState>()
    for (const source of sources) {
      const state = new ApplicationState(source, restore)
      assignments.push({ ...toTopicPartition(source), from: await state.restore(this.#cluster) })
      states.set(partitionName(source), state)
    }
    let consumer: Consumer | undefined
    let isOpening = true
    const terms = { saves: false, isNeeded: () => isOpening || consumer?.isReading === true }
    const settings = { ...options, assignments, offsetReset: 'none' } as const
    try {
      await mapConcurrently(sources, (source) => holdLog(this.#cluster, source, terms))
      consumer = new Consumer(this.#cluster, createProducer, settings, (one) =>
        states.get(partitionName(one)),
      )
      return consumer
    } finally {
      isOpening = false
    }
  }

  async #partitionsOf(assignments: readonly TopicPartition[], topics: readonly string[]) {
    const found: (TopicPartition & { topicId: string })[] = []
    for (const { topic, partition } of assignments) {
      const { topicId } = await findSnapshottedTopic(this.#cluster, { topic, partition })
      found.push({ topic, partition, topicId })
    }
    for (const topic of topics) {
      const { topicId, partitions } = await findSnapshottedTopic(this.#cluster, { topic, partition: 0 })
      for (let partition = 0; partition < partitions; partition++) found.push({ topic, partition, topicId })
    }
    return found
  }
}

/** @throws InvalidArgument */
function checkConsumerOptions(options: Pick<ConsumerOptions, 'topics' | 'assignments'>): void {
  const option = (name: string): unknown => Reflect.get(Object(options), name)
  if (typeof option('restore') !== 'function')
    throw new InvalidArgument(`restore must be a function, not ${describeValue(option('restore'))}`)
  checkList('topics', options.topics ?? [])
  checkList('assignments', options.assignments ?? [])
  if (option('topicPattern') !== undefined)
    throw new InvalidArgument("a snapshot consumer has no option 'topicPattern': name its topics")
  const fixed = ['from', 'offsetReset'].find((name) => option(name) !== undefined)
  if (fixed !== undefined)
    throw new InvalidArgument(
      `a snapshot consumer has no option '${fixed}': it always continues from the snapshot`,
    )
}

/** Two groups with the same name for their snapshots would restore each other's states. */
function nameOfGroup(groupId: string | undefined): string | undefined {
  if (groupId === undefined || isSnapshotName(groupId)) return groupId
  throw new InvalidArgument(
    `group ${describeValue(groupId)} needs the option name, because the name of its snapshots must have ${nameRule}`,
  )
}

type Target = TopicPartition & { readonly offset: number; readonly topicId: string }

function nameOf(target: Target): string {
  return `snapshot of ${partitionName(target)} at offset ${target.offset}`
}

/** @throws SnapshotRefused */
function checkTopicId(target: Target, presentId: string): void {
  if (target.topicId === presentId) return
  const why = `topic ${target.topic} was deleted and created again since the state was read`
  throw new SnapshotRefused(nameOf(target), new BrokerRefused('UNKNOWN_TOPIC_ID', nameOf(target), why))
}

async function indexedSeriesOf(
  cluster: Cluster,
  topic: SnapshottedTopic,
  partition: number,
): Promise<SeriesId> {
  const { series } = await describeSeries(cluster, topic, partition)
  return { name: defaultName, version: series.find(({ isIndexed }) => isIndexed)?.version ?? 1 }
}

export interface Publication {
  /** A series that holds the log. With null, a description is produced, which adds the snapshot to the indexed series. */
  readonly series: SeriesId | null
  readonly replace?: boolean
  /** The upload to a series fails if this snapshot is discarded first. */
  readonly predecessor?: StoredSnapshot | undefined
}

export async function upload(
  cluster: Cluster,
  target: Target,
  chunks: AsyncIterable<Buffer>,
  { series, replace = false, predecessor }: Publication,
): Promise<SnapshotDescription> {
  const { topic, partition, offset, topicId } = target
  const to = { topic: snapshotsTopicOf(topic), partition }
  const firstChunk = (await listOffsets(cluster, [{ ...to, at: 'end' }]))[0]?.offset ?? 0
  const { random, clock } = cluster.settings.transport
  const key = `${random.float().toString(36).slice(2)}${random.float().toString(36).slice(2)}`
  const { callTimeoutMs } = cluster.settings
  const producer = new Producer(cluster, {
    bufferBytesMax,
    createTopics: false,
    // Bounds each chunk, because a large state may take longer.
    deliveryTimeoutMs: callTimeoutMs,
    waitTimeoutMs: callTimeoutMs,
  })
  let [sizeBytes, checksum] = [0, 0]
  let failure: KafkaError | null = null
  const throwFailure = (): void => {
    if (failure !== null) throw failure
  }
  try {
    for await (const value of chunks) {
      await producer.enqueue({ ...to, key, value, timestamp: -1 }, (error) => {
        failure ??= error
      })
      throwFailure()
      sizeBytes += value.length
      checksum = crc32c(value, checksum)
    }
    await producer.flush()
    throwFailure()
    // The broker checks this too, but reports it only as an invalid record.
    checkTopicId(target, (await findSnapshottedTopic(cluster, target)).topicId)
    const description = { offset, sizeBytes, checksum, firstChunk, savedAtMs: clock.now(), topicId }
    if (series === null)
      await producer.send({ ...to, key, value: encodeDescription(description), timestamp: offset })
    else {
      const change = {
        ...series,
        upload: { ...description, uploadId: key },
        predecessor: predecessor?.uploadId ?? '',
      }
      await alterSeries(cluster, target, replace ? 'replace' : 'save', change)
    }
    return description
  } finally {
    await producer.close({ timeoutMs: 0 })
  }
}

function withTails(stored: readonly StoredSnapshot[]): Snapshot[] {
  return stored.filter(({ hasTail }) => hasTail).map(toSnapshot)
}

function gapAfter(snapshot: StoredSnapshot | undefined, logStart: number): { gap?: SnapshotGap } {
  if (snapshot === undefined || snapshot.offset >= logStart) return {}
  return { gap: { from: snapshot.offset, to: logStart } }
}

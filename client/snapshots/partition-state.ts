/** Restores an application's state of one partition: at its start, and whenever a trim has overtaken its consumer. */
import { snapshotsTopicOf } from '../../src/protocol/snapshot-format.ts'
import type { SeriesId } from '../../src/protocol/snapshot-series.ts'
import { KafkaError, NoOffset } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { RestoredState } from '../consumer/restored-state.ts'
import { describeSeries, snapshotsIn } from './series.ts'
import { findSnapshottedTopic } from './snapshotted-topic.ts'
import { findSnapshots, logStartOf, readContent, type StoredSnapshot } from './stored-snapshots.ts'

type Restore = (snapshot: StoredSnapshot, content: AsyncIterable<Buffer>) => void | Promise<void>

/** How many snapshots in a row may be replaced while they are read, before the error reaches the caller. */
const replacementsMax = 10

export class PartitionState implements RestoredState {
  readonly topicId: string
  readonly #partition: TopicPartition
  readonly #restore: Restore
  readonly #allowCompacted: boolean
  /** The series to restore; null for the one that clients without a name and a version use. */
  readonly #series: SeriesId | null
  /** What the application's state has begun with. Only an empty state can begin without a snapshot. */
  #origin: 'empty' | 'log' | 'snapshot' = 'empty'

  constructor(
    partition: TopicPartition,
    topicId: string,
    restore: Restore,
    allowCompacted: boolean,
    series: SeriesId | null = null,
  ) {
    this.#series = series
    this.topicId = topicId
    this.#partition = partition
    this.#restore = restore
    this.#allowCompacted = allowCompacted
  }

  get needsEveryRecord(): boolean {
    return this.#origin === 'snapshot' && !this.#allowCompacted
  }

  async restoreAgain(cluster: Cluster, position: number): Promise<number | null> {
    const partition = this.#partition
    if ((await logStartOf(cluster, partition)) <= position) return null
    const from = await this.restoreNewest(cluster)
    cluster.settings.logger.warn(
      { ...partition, position },
      `consumer: offset ${position} of ${partitionName(partition)} was trimmed, so it has restored the snapshot at offset ${from}. ` +
        "If `restore` only adds to the state, keys that were deleted meanwhile remain: clear the partition's state in `restore` first",
    )
    return from
  }

  /** Resolves with the offset of the first record that the restored state does not contain. @throws NoOffset */
  async restoreNewest(cluster: Cluster): Promise<number> {
    const partition = this.#partition
    for (let attempt = 1; ; attempt++) {
      const topic = await findSnapshottedTopic(cluster, partition)
      if (topic.topicId !== this.topicId)
        throw new NoOffset(`topic ${topic.name} was deleted and created again`, 'restore the state again')
      // The log start is read first, because it advances only after the snapshot that covers it exists.
      const logStart = await logStartOf(cluster, partition)
      const stored =
        this.#series === null
          ? await findSnapshots(cluster, topic, [partition.partition])
          : snapshotsIn((await describeSeries(cluster, topic, partition.partition)).series, this.#series)
      const snapshot = stored.at(-1)
      if (snapshot === undefined) return await this.#startWithoutSnapshot(cluster, logStart)
      if (snapshot.offset < logStart) {
        const what = `the records of ${partitionName(partition)} from offset ${snapshot.offset} on were deleted`
        throw new NoOffset(what, repairAdvice(logStart))
      }
      const isLast = attempt === replacementsMax
      try {
        await this.#apply(cluster, snapshot)
        if (isLast || (await logStartOf(cluster, partition)) <= snapshot.offset) return snapshot.offset
      } catch (error) {
        if (isLast || !(error instanceof KafkaError && error.code === 'SNAPSHOT_NOT_FOUND')) throw error
      }
    }
  }

  /** Fails with an error of the content even when the application has caught it, because its state is incomplete. */
  async #apply(cluster: Cluster, snapshot: StoredSnapshot): Promise<void> {
    const failures: unknown[] = []
    async function* content(): AsyncGenerator<Buffer> {
      try {
        yield* readContent(cluster, snapshot)
      } catch (error) {
        failures.push(error)
        throw error
      }
    }
    cluster.scope.throwIfCancelled()
    this.#origin = 'snapshot'
    try {
      await this.#restore(snapshot, content())
    } catch (error) {
      failures.push(error)
    }
    if (failures.length > 0) throw failures[0]
  }

  async #startWithoutSnapshot(cluster: Cluster, logStart: number): Promise<number> {
    const partition = this.#partition
    const name = partitionName(partition)
    if (logStart === 0 && this.#origin !== 'empty')
      throw new NoOffset(
        `the snapshot of ${name} was discarded while it was read`,
        'begin with an empty state',
      )
    if (logStart > 0) {
      if (this.#origin !== 'empty' || this.#series !== null || (await hasLostSnapshots(cluster, partition))) {
        const what = `the records of ${name} below offset ${logStart} were deleted, and no snapshot contains them`
        throw new NoOffset(what, repairAdvice(logStart))
      }
      // No snapshot has ever replaced the first records: they were deleted as in any other topic.
      cluster.settings.logger.warn(
        { ...partition, position: logStart },
        `consumer: ${name} has never had a snapshot, so the state starts at its log start offset ${logStart}`,
      )
    }
    this.#origin = 'log'
    return logStart
  }
}

async function hasLostSnapshots(cluster: Cluster, { topic, partition }: TopicPartition): Promise<boolean> {
  return (await logStartOf(cluster, { topic: snapshotsTopicOf(topic), partition })) > 0
}

function repairAdvice(logStart: number): string {
  return `save a snapshot at offset ${logStart} or later, for example from a copy (lograft snapshot save)`
}

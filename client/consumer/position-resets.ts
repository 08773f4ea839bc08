/** Decides where a consumer continues when its position is no longer valid, or that it fails (`offsetReset`). */
import { snapshotsTopicOf } from '../../src/protocol/snapshot-format.ts'
import { channels } from '../base/diagnostics.ts'
import { asKafkaError, type KafkaError, LogTruncated, NoOffset, type Truncation } from '../base/errors.ts'
import type { Position } from '../base/offsets.ts'
import type { Cluster } from '../connection/cluster.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import { type ConsumerSettings, fromOf } from './consumer-settings.ts'
import { isOfDeletedTopic, type PartitionReader } from './partition-reader.ts'

type OffsetReset = Exclude<ConsumerSettings['offsetReset'], 'none'>

function toPosition(offsetReset: OffsetReset): Position {
  return typeof offsetReset !== 'string' ? offsetReset : offsetReset === 'earliest' ? 'beginning' : 'end'
}

function describePosition(position: Position): string {
  if (typeof position === 'string') return `the ${position}`
  return typeof position === 'number' ? `offset ${position}` : `timestamp ${position.timestamp}`
}

/**
 * Where to continue without a committed offset when the partition's log is not the one that was read; null when
 * that is an error.
 * @param former the reader of the partition in a former cluster; undefined when the topic was created again
 */
export function startInOtherLog(settings: ConsumerSettings, former?: PartitionReader): Position | null {
  const { offsetReset, hasOffsetReset, from } = settings
  if (hasOffsetReset && offsetReset !== 'latest')
    return offsetReset === 'none' ? null : toPosition(offsetReset)
  if (former === undefined) return hasOffsetReset ? 'end' : 'beginning'
  const first = former.firstStart === 'committed' ? from : former.firstStart
  // An offset of the former log may mean nothing in this one.
  if (!hasOffsetReset && first !== 'end') return typeof first === 'number' ? 'beginning' : first
  // A standby has the same offsets, so its end would skip the records that have arrived since `former` has stopped.
  return former.hasPosition ? former.processed : (former.uncommittedStart ?? 'end')
}

function replacedBySnapshot(name: string, offset: number): NoOffset {
  return new NoOffset(
    `offset ${offset} of ${name} was deleted after a seek, and the topic has snapshots, so a state would lack records`,
    "use snapshots.consumer, which restores the newer snapshot, or set offsetReset to 'earliest' to skip the records",
  )
}

export interface ResetListener {
  hasUnfinished(reader: PartitionReader): boolean
  failed(error: KafkaError): void
}

export class PositionResets {
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #listener: ResetListener

  constructor(cluster: Cluster, settings: ConsumerSettings, listener: ResetListener) {
    this.#cluster = cluster
    this.#settings = settings
    this.#listener = listener
  }

  /**
   * A reset would skip the records that are fetched or unfinished, so it waits for them. The next fetch after that
   * finds the invalid position again.
   */
  defers(reader: PartitionReader): boolean {
    reader.isResetPending = reader.hasData || this.#listener.hasUnfinished(reader)
    return reader.isResetPending
  }

  /** Like `outOfRange`, but a consumer of a restored state first tries a newer snapshot. @throws KafkaError */
  async restoreOrReset(reader: PartitionReader, code: string): Promise<void> {
    if (this.defers(reader)) return
    const { position, seeks, restored, soughtTo } = reader
    const from = soughtTo === null ? await restored?.restoreAgain?.(this.#cluster, position) : null
    const needsLogStart = typeof from !== 'number' && !this.#refusesResets
    const { topic, partition } = reader
    const [logStart] = needsLogStart
      ? await listOffsets(this.#cluster, [{ topic, partition, at: 'beginning' }])
      : []
    const isReplaced = position < (logStart?.offset ?? 0) && (await this.#continuesSnapshot(reader))
    if (reader.seeks !== seeks) return
    if (typeof from === 'number') reader.startAt(from)
    else if (isReplaced) this.#listener.failed(replacedBySnapshot(reader.name, position))
    else this.outOfRange(reader, position, code, logStart?.offset)
  }

  /**
   * Whether the application seems to continue a snapshot by hand. After a reset it would save a state without the skipped
   * records, and that snapshot would replace the right one.
   */
  async #continuesSnapshot({ topic, isPlacedByOffset }: PartitionReader): Promise<boolean> {
    const { hasOffsetReset, extension } = this.#settings
    // A kafkajs consumer has no option with which it could choose to skip the records.
    if (!isPlacedByOffset || hasOffsetReset || extension !== undefined) return false
    const { topics } = await this.#cluster.metadata.fetch([snapshotsTopicOf(topic)], false)
    return topics.size > 0
  }

  get #refusesResets(): boolean {
    return this.#settings.hasOffsetReset && this.#settings.offsetReset === 'none'
  }

  #offsetResetOf(reader: PartitionReader, isBelowLogStart: boolean): ConsumerSettings['offsetReset'] {
    const { hasOffsetReset, offsetReset } = this.#settings
    if (hasOffsetReset) return offsetReset
    if (isBelowLogStart) return 'earliest'
    return fromOf(this.#settings, reader.topic) === 'end' ? 'latest' : offsetReset
  }

  /** Continues from the position that `offsetReset` names, because `offset` is outside the log. */
  outOfRange(reader: PartitionReader, offset: number, code: string, logStart = 0): void {
    if (this.defers(reader)) return
    // This counts offsets, which transaction markers and compacted records have too.
    const deleted = logStart - offset
    const offsetReset = this.#offsetResetOf(reader, deleted > 0)
    const what = `offset ${offset} of ${reader.name} is out of range`
    if (offsetReset === 'none') {
      this.#listener.failed(new NoOffset(`${what}: retention has deleted it, or it was never written`))
      return
    }
    const { topic, partition } = reader
    const position = toPosition(offsetReset)
    const loss =
      deleted > 0 ? `: ${deleted} ${deleted === 1 ? 'record was' : 'records were'} deleted unread` : ''
    this.#cluster.settings.logger.warn(
      { code, topic, partition, position: offset, ...(deleted > 0 && { logStart, deleted }) },
      `consumer: ${what}, so it continues from ${describePosition(position)} (offsetReset)${loss}`,
    )
    reader.seek(position)
  }

  /**
   * Starts again with partitions whose topic was deleted and created again, which is another log (KIP-516). If the
   * cluster has changed too, the topic may be a copy, so the group's offset there comes first.
   * Returns false after a failure.
   */
  checkTopicIds(readers: readonly PartitionReader[]): boolean {
    const { metadata, settings } = this.#cluster
    for (const reader of readers) {
      reader.topicId ??= metadata.cachedTopic(reader.topic)?.topicId ?? null
      if (!isOfDeletedTopic(reader, metadata)) continue
      const hasSwitched = metadata.isOfFormerCluster(reader.topicId ?? '')
      const what = hasSwitched
        ? `topic ${reader.topic} is now served by a different cluster, ${metadata.clusterId}`
        : `topic ${reader.topic} was deleted and created again`
      const position = startInOtherLog(this.#settings, hasSwitched ? reader : undefined)
      if (position === null) {
        const owner = hasSwitched ? 'former cluster' : 'deleted topic'
        this.#listener.failed(
          new NoOffset(`${what}, so the position in ${reader.name} belongs to the ${owner}`),
        )
        return false
      }
      const usesCommit = hasSwitched && this.#settings.groupId !== null && reader.firstStart === 'committed'
      const where = `${usesCommit ? 'the committed offset, or else from ' : ''}${describePosition(position)}`
      settings.logger.warn(
        { topic: reader.topic, partition: reader.partition, position: reader.position },
        `consumer: ${what}, so it reads ${reader.name} from ${where}`,
      )
      reader.seek(usesCommit ? 'committed' : position)
      // A rebalance may come before the position is known.
      reader.uncommittedStart = position
      reader.committed = -1
    }
    return true
  }

  /** Reports records that were read and then lost in an unclean leader election. This is never silent. */
  truncated(reader: PartitionReader, truncation: Truncation): void {
    reader.checkedEpoch = -1
    if (reader.delivered < reader.position) {
      // The application has not seen these records. The next fetch checks the position of those that it has seen.
      reader.dropFetched()
      return
    }
    if (this.defers(reader)) return
    reader.managed?.discard()
    const { offsetReset, onTruncated } = this.#settings
    if (channels.truncated.hasSubscribers) channels.truncated.publish(truncation)
    const error = new LogTruncated(truncation)
    const { seeks } = reader
    try {
      onTruncated?.(truncation)
    } catch (cause) {
      this.#listener.failed(asKafkaError(cause))
      return
    }
    if (offsetReset === 'none') {
      this.#listener.failed(error)
      return
    }
    // The hook has chosen a position itself.
    if (reader.seeks !== seeks) return
    this.#cluster.settings.logger.warn(
      { code: error.code, ...truncation },
      `consumer: ${error.message}; it continues from offset ${truncation.divergedAt} (offsetReset)`,
    )
    reader.startAt(truncation.divergedAt)
  }
}

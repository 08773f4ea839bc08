/** Decides where a consumer continues when its position is no longer valid, or that it fails (`offsetReset`). */
import { channels } from '../base/diagnostics.ts'
import { asKafkaError, type KafkaError, LogTruncated, NoOffset, type Truncation } from '../base/errors.ts'
import type { Position } from '../base/offsets.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import { isOfDeletedTopic, type PartitionReader } from './partition-reader.ts'
import { describeSkipped, findSkipped, type SkippedRecords } from './skipped-records.ts'

type OffsetReset = Exclude<ConsumerSettings['offsetReset'], 'none'>

function toPosition(offsetReset: OffsetReset): Position {
  return typeof offsetReset !== 'string' ? offsetReset : offsetReset === 'earliest' ? 'beginning' : 'end'
}

function describePosition(position: Position): string {
  if (typeof position === 'string') return `the ${position}`
  return typeof position === 'number' ? `offset ${position}` : `timestamp ${position.timestamp}`
}

/** Where to continue in a topic that was deleted and created again; null when that is an error. */
export function startInNewTopic(reader: PartitionReader, settings: ConsumerSettings): Position | null {
  const { offsetReset, hasOffsetReset, from } = settings
  if (hasOffsetReset) return offsetReset === 'none' ? null : toPosition(offsetReset)
  const first = reader.firstStart === 'committed' ? from : reader.firstStart
  // An offset of the deleted log means nothing in the new one.
  return typeof first === 'number' ? 'beginning' : first
}

/**
 * Where to continue in a different cluster without a committed offset. A standby has the same offsets, so its end would
 * skip the records that have arrived since `former` has stopped.
 */
export function startInNewCluster(start: Position, former: PartitionReader): Position {
  if (start !== 'end') return start
  return former.hasPosition ? former.processed : (former.uncommittedStart ?? start)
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
    const offsetReset = this.#offsetResetOf(reader)
    const { topic, partition } = reader
    const skipped =
      typeof from === 'number' || offsetReset === 'none'
        ? null
        : await findSkipped(
            this.#cluster,
            { topic, partition, offset: position },
            toPosition(offsetReset),
            this.#settings,
          )
    if (reader.seeks !== seeks) return
    if (typeof from === 'number') reader.startAt(from)
    else this.outOfRange(reader, position, code, skipped)
  }

  #offsetResetOf(reader: PartitionReader): ConsumerSettings['offsetReset'] {
    return reader.offsetReset ?? this.#settings.offsetReset
  }

  /** Continues from the position that `offsetReset` names, because `offset` is outside the log. */
  outOfRange(
    reader: PartitionReader,
    offset: number,
    code: string,
    skipped: SkippedRecords | null = null,
  ): void {
    if (this.defers(reader)) return
    const offsetReset = this.#offsetResetOf(reader)
    const what = `offset ${offset} of ${reader.name} is out of range`
    if (offsetReset === 'none') {
      this.#listener.failed(new NoOffset(`${what}: retention has deleted it, or it was never written`))
      return
    }
    const position = toPosition(offsetReset)
    const cost = skipped === null ? '' : `: ${describeSkipped(reader, skipped, this.#settings.groupId)}`
    this.#cluster.settings.logger.warn(
      { code, topic: reader.topic, partition: reader.partition, position: offset, ...skipped },
      `consumer: ${what}, so it continues from ${describePosition(position)} (offsetReset)${cost}`,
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
      const start = startInNewTopic(reader, this.#settings)
      if (start === null) {
        const owner = hasSwitched ? 'former cluster' : 'deleted topic'
        this.#listener.failed(
          new NoOffset(`${what}, so the position in ${reader.name} belongs to the ${owner}`),
        )
        return false
      }
      const position = hasSwitched ? startInNewCluster(start, reader) : start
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

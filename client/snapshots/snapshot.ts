/** A snapshot as the application sees it. */
import { defaultName } from '../../src/protocol/snapshot-series.ts'
import type { TopicPartition } from '../base/partition.ts'

export interface Snapshot extends TopicPartition {
  /** Name and version are absent for version 1 of the default name. */
  readonly name?: string
  readonly version?: number
  /** The state contains the effect of all records below this offset. */
  readonly offset: number
  readonly sizeBytes: number
  /** Milliseconds since 1970. */
  readonly savedAtMs: number
}

/** Deleted records that a snapshot does not contain. */
export interface SnapshotGap {
  /** The offset of the snapshot. */
  readonly from: number
  /** The log start offset. */
  readonly to: number
}

export interface RestoredSnapshot extends Snapshot {
  /** Can be read once. Throws at its end if the content is damaged, so use the state only after that. */
  readonly content: AsyncIterable<Buffer>
  /** Present if records after it were deleted, so that the log cannot bring its state up to date. */
  readonly gap?: SnapshotGap
}

export function toSnapshot({
  topic,
  partition,
  offset,
  sizeBytes,
  savedAtMs,
  name = defaultName,
  version = 1,
}: Snapshot): Snapshot {
  const isNamed = name !== defaultName || version !== 1
  return { topic, partition, offset, sizeBytes, savedAtMs, ...(isNamed && { name, version }) }
}

/**
 * Finds the offsets at which a partition has no record, because a repair has given it up or compaction has removed it.
 * Empty batches hold its place in the same epoch, so a comparison of epochs takes the record for present.
 */
import { type Cluster, readPartition } from '../../../client/internal.ts'
import { partitionPoint } from '../../base/binary-search.ts'
import type { OffsetRange } from '../../log/recovery/survey.ts'
import * as batch from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'

export interface GappedPartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

const fetchBytesMax = 4_194_304

export class PartitionGaps {
  readonly #cluster: Cluster
  readonly #partition: GappedPartition
  readonly #gaps: OffsetRange[] = []
  /** The offset from which the partition is still unread. */
  #unreadFrom = 0

  constructor(cluster: Cluster, partition: GappedPartition) {
    this.#cluster = cluster
    this.#partition = partition
  }

  /** Whether `offset` lies in a gap. The partition is read once, so ask for new offsets in ascending order. @throws KafkaError */
  async has(offset: number): Promise<boolean> {
    if (offset >= this.#unreadFrom) this.#unreadFrom = await this.#fetch(offset)
    const gaps = this.#gaps
    const gap = gaps[partitionPoint(gaps.length, (at) => (gaps[at] as OffsetRange).to <= offset)]
    return gap !== undefined && gap.from <= offset
  }

  /** Notes the gaps in one response, and returns the offset at which the next one has to begin. */
  async #fetch(offset: number): Promise<number> {
    const request = { ...this.#partition, offset, bytesMax: fetchBytesMax }
    const fetched = await readPartition(this.#cluster, { ...request, isolation: 'read_uncommitted' })
    if (fetched.outcome !== 'batches') return Infinity
    const { bytes, nextOffset } = fetched
    // A repair may put a transaction's marker at the offset of a lost record.
    for (const at of batchPositions(bytes))
      if (batch.recordCount(bytes, at) === 0 || batch.isControl(bytes, at))
        this.#gaps.push({ from: batch.baseOffset(bytes, at), to: batch.nextOffset(bytes, at) })
    return nextOffset
  }
}

/**
 * Finds the offsets that `log repair` or `cluster recover` has given up in a partition. Empty batches hold their place, in
 * the epochs of the lost records, so a comparison of epochs takes those records for present.
 */
import { BrokerRefused, KafkaError } from '../../../client/client.ts'
import { type Cluster, configOfEach, fetchPartition, nothingFetched } from '../../../client/internal.ts'
import { partitionPoint } from '../../base/binary-search.ts'
import type { OffsetRange } from '../../log/recovery/survey.ts'
import * as batch from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'
import { printMessage } from './terminal.ts'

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
  /** The offset from which the partition is still unread; Infinity if nothing more can be learned. */
  #unreadFrom = 0

  constructor(cluster: Cluster, partition: GappedPartition) {
    this.#cluster = cluster
    this.#partition = partition
  }

  /** Whether the partition has given up `offset`. It is read once, so ask for new offsets in ascending order. */
  async has(offset: number): Promise<boolean> {
    if (offset >= this.#unreadFrom) await this.#read(offset)
    const gaps = this.#gaps
    const gap = gaps[partitionPoint(gaps.length, (at) => (gaps[at] as OffsetRange).to <= offset)]
    return gap !== undefined && gap.from <= offset
  }

  async #read(offset: number): Promise<void> {
    const { topic, partition } = this.#partition
    const what = `partition ${topic}-${partition}`
    try {
      // Compaction leaves empty batches too, and the records that it has removed must not replace newer ones.
      if (this.#unreadFrom === 0 && (await this.#isCompacted())) this.#unreadFrom = Infinity
      else this.#unreadFrom = await this.#cluster.retry(what, () => this.#fetch(offset, what))
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      this.#unreadFrom = Infinity
      printMessage(
        `Leaving out any records from offset ${offset} on that a repair has given up: ${error.message}`,
      )
    }
  }

  async #isCompacted(): Promise<boolean> {
    const { topic } = this.#partition
    const policy = (await configOfEach(this.#cluster, 'topic', [topic], 'cleanup.policy')).get(topic)
    if (typeof policy === 'string') return policy.includes('compact')
    throw new BrokerRefused('TOPIC_AUTHORIZATION_FAILED', `the cleanup policy of ${topic}`)
  }

  /** Notes the gaps in one response, and returns the offset at which the next one has to begin. */
  async #fetch(offset: number, what: string): Promise<number> {
    const request = { ...this.#partition, offset, bytesMax: fetchBytesMax }
    const fetched = await fetchPartition(this.#cluster, { ...request, isolation: 'read_uncommitted' })
    if (fetched.outcome === 'atEnd') return Infinity
    // Retention has deleted this batch meanwhile.
    if (fetched.outcome === 'outOfRange') return offset + 1
    if (fetched.outcome !== 'batches') throw nothingFetched(what, fetched)
    const { bytes, nextOffset } = fetched
    for (const at of batchPositions(bytes))
      if (batch.recordCount(bytes, at) === 0 && batch.producerId(bytes, at) < 0)
        this.#gaps.push({ from: batch.baseOffset(bytes, at), to: batch.nextOffset(bytes, at) })
    return nextOffset
  }
}

/** Notes where the uploads in progress begin, so that a series which saves often does not trim those of a slower one. */
import type { Clock } from '../../io/world.ts'
import { readRecords } from '../../records/records.ts'
import type { Partition } from '../partitions/partition.ts'
import { checkUploadId } from './catalog-record.ts'
import { recordLimits } from './stored-snapshots.ts'

interface ActiveUpload {
  readonly firstChunk: number
  /** The monotonic time of its last chunk. */
  readonly seenMs: number
}

/** An upload counts as in progress for this long after each chunk. No trim passes its first chunk meanwhile. */
const sparedMs = 30_000
const uploadsMax = 1000
const idBytesMax = 256

export class ActiveUploads {
  readonly #clock: Clock
  readonly #uploads = new WeakMap<Partition, Map<string, ActiveUpload>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Notes the uploads to which a client's batch belongs. Call it after the validation and before the append.
   * @throws Refused INVALID_RECORD if a record has the key of the catalog
   */
  admit(partition: Partition, records: Buffer): void {
    const uploads = this.#of(partition)
    for (const { key } of readRecords(records, 0, recordLimits)) {
      const uploadId = key?.toString('utf8', 0, idBytesMax) ?? 'null'
      checkUploadId(uploadId)
      const firstChunk = uploads.get(uploadId)?.firstChunk ?? partition.replica.log.end
      if (uploads.has(uploadId) || uploads.size < uploadsMax)
        uploads.set(uploadId, { firstChunk, seenMs: this.#clock.monotonic() })
    }
  }

  end(partition: Partition, uploadId: string): void {
    this.#of(partition).delete(uploadId)
  }

  /** The offset below which no upload in progress has a chunk. */
  startIn(partition: Partition): number {
    const starts = Array.from(this.#of(partition).values(), ({ firstChunk }) => firstChunk)
    return Math.min(partition.highWatermark, ...starts)
  }

  #of(partition: Partition): Map<string, ActiveUpload> {
    const uploads = this.#uploads.get(partition) ?? new Map<string, ActiveUpload>()
    this.#uploads.set(partition, uploads)
    const nowMs = this.#clock.monotonic()
    for (const [uploadId, { seenMs }] of uploads) if (nowMs - seenMs > sparedMs) uploads.delete(uploadId)
    return uploads
  }
}

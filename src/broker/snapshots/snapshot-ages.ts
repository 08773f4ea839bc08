/** Tells the age of snapshots, so that no single wrong clock shortens their undo period or makes it endless. */
import type { Clock } from '../../io/world.ts'
import { encodeDescription } from '../../protocol/snapshot-format.ts'
import * as batch from '../../records/batch.ts'
import { BatchBuilder } from '../../records/records.ts'
import type { AgreedClock } from '../clocks/agreed-clock.ts'
import type { Partition } from '../partitions/partition.ts'
import type { Series } from './series.ts'
import type { AgedSnapshot } from './snapshot-log-start.ts'
import type { StoredSnapshot, Upload } from './stored-snapshots.ts'

export interface SnapshotAgesOptions {
  readonly clock: Clock
  readonly agreedClock: Pick<AgreedClock, 'rangeOf'>
}

/** By how much the time in a description may precede its publication. */
const toleranceMs = 1000

export class SnapshotAges {
  readonly #options: SnapshotAgesOptions
  /** The monotonic time at which this broker first saw each snapshot. It ages those with a time in the future. */
  readonly #firstSeen = new WeakMap<Partition, ReadonlyMap<string, number>>()

  constructor(options: SnapshotAgesOptions) {
    this.#options = options
  }

  /** The earliest that the present can be by the clocks of the partition's replicas; -Infinity while they disagree. */
  nowMs({ replica }: Partition): number {
    return this.#options.agreedClock.rangeOf(replica.membership.voters).earliestMs
  }

  /** @param all every series of the partition, because other snapshots are forgotten */
  of(partition: Partition, all: readonly Series[]): Series<StoredSnapshot & AgedSnapshot>[] {
    const earliestMs = this.nowMs(partition)
    const monotonicMs = this.#options.clock.monotonic()
    const [before, seen] = [this.#firstSeen.get(partition), new Map<string, number>()]
    this.#firstSeen.set(partition, seen)
    const aged = (snapshot: StoredSnapshot) => {
      const key = `${snapshot.offset} ${snapshot.savedAtMs}`
      const seenMs = before?.get(key) ?? monotonicMs
      seen.set(key, seenMs)
      return {
        ...snapshot,
        ageMs: Math.max(monotonicMs - seenMs, earliestMs - snapshot.savedAtMs - toleranceMs),
      }
    }
    return all.map((series) => ({ ...series, snapshots: series.snapshots.map(aged) }))
  }

  /** The time of a new snapshot: the application's, unless that is behind the brokers'. */
  timeOf(partition: Partition, savedAtMs: number): number {
    const { latestMs } = this.#options.agreedClock.rangeOf(partition.replica.membership.voters)
    return savedAtMs >= latestMs - toleranceMs ? savedAtMs : Math.ceil(latestMs)
  }

  /** Returns the batch of a new description with the brokers' time; null unless the application's time is behind it. */
  restamped(partition: Partition, records: Buffer, { uploadId, ...description }: Upload): Buffer | null {
    const savedAtMs = this.timeOf(partition, description.savedAtMs)
    if (savedAtMs === description.savedAtMs) return null
    const builder = new BatchBuilder({
      codec: 'none',
      producerId: batch.producerId(records, 0),
      producerEpoch: batch.producerEpoch(records, 0),
      baseSequence: batch.baseSequence(records, 0),
      isTransactional: batch.isTransactional(records, 0),
    })
    const value = encodeDescription({ ...description, savedAtMs })
    builder.append({ key: Buffer.from(uploadId), value, timestamp: description.offset })
    return builder.build()
  }
}

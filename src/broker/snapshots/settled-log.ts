import { Refused } from '../../base/errors.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { BatchBuilder } from '../../records/records.ts'
import { type Proposed, whenCommitted } from '../../replica/replica.ts'
import type { Partition } from '../partitions/partition.ts'

const commitTimeoutMs = 10_000

/**
 * A partition of snapshots during one leadership of this broker, with all earlier descriptions and trims committed. What
 * was read from it is valid only as long as that leadership lasts, because another leader may publish and trim.
 */
export class SettledLog {
  readonly partition: Partition
  readonly #clock: Clock
  readonly #epoch: number

  /** @throws Refused NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT */
  static async of(partition: Partition, clock: Clock): Promise<SettledLog> {
    const settled = new SettledLog(partition, clock)
    settled.checkLeads()
    const { log, epoch, replicatedEnd } = partition.replica
    if (replicatedEnd < log.end) await settled.whenCommitted({ endOffset: log.end, epoch })
    // Until a trim is carried out, the snapshots that it removes hide their copies.
    if (settled.start > partition.start) await settled.trim(settled.start)
    return settled
  }

  private constructor(partition: Partition, clock: Clock) {
    this.partition = partition
    this.#clock = clock
    this.#epoch = partition.replica.epoch
  }

  get start(): number {
    return proposedStartOf(this.partition)
  }

  /** Checks the leadership. Call it right before each change. @throws Refused NOT_LEADER_OR_FOLLOWER */
  checkLeads(): void {
    const { isClosed, isReady, replica } = this.partition
    if (isClosed || !isReady || replica.epoch !== this.#epoch) throw new Refused('NOT_LEADER_OR_FOLLOWER')
  }

  /** @throws Refused */
  async whenCommitted(proposed: Pick<Proposed, 'endOffset' | 'epoch'>): Promise<void> {
    await withTimeout(this.#clock, whenCommitted(this.partition.replica, proposed), commitTimeoutMs, () => {
      throw new Refused('REQUEST_TIMED_OUT', `records of ${this.partition.name} are not committed yet`)
    })
  }

  /**
   * Appends one record and waits for its commit. This bypasses `Partition.append`, which has a stricter limit on disk
   * space and could reject the record on a full disk.
   * @throws Refused if this broker is not the leader, or if the record cannot be committed
   */
  async append(key: string, value: Buffer, timestamp: number): Promise<void> {
    await this.whenCommitted(this.propose(key, value, timestamp))
  }

  /** Like `append`, without the wait. */
  propose(key: string, value: Buffer, timestamp: number): Proposed {
    const builder = new BatchBuilder({ codec: 'none' })
    builder.append({ key: Buffer.from(key), value, timestamp })
    this.checkLeads()
    return this.partition.replica.propose(builder.build())
  }

  /** Removes the records below `offset`. @throws Refused */
  async trim(offset: number): Promise<void> {
    this.checkLeads()
    await this.partition.deleteRecords(offset)
  }
}

/** The log start offset, including advances that are in the log and not carried out yet. */
export function proposedStartOf(partition: Partition): number {
  const { log } = partition.replica
  let { start } = partition
  for (const { controlEntry } of log.controlEntriesBetween(log.base.position, log.endPosition)) {
    if (controlEntry.kind === 'logStart') start = Math.max(start, controlEntry.offset)
  }
  return start
}

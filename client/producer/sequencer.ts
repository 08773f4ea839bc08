/**
 * Decides which batch of a partition is sent next, under which epoch and sequence number, and what becomes of it after
 * an error. It has no clock and does no I/O, so that a model test can explore all its states.
 *
 *                  the oldest batch is acknowledged
 *        probing ------------------------------------> pipelining
 *         ^   |  <------------------------------------     |
 *     new |   |          a retry, or `probe()`             |
 *   epoch |   v                                            |
 *        broken <------------------------------------------'
 *                  a numbered batch is abandoned, or the broker reports a gap
 *
 * A broker that knows the producer stores only the next sequence number, and recognizes its last five batches when they
 * come again. A broker that does not know it accepts any sequence number.
 *
 * @source KIP-98, KIP-360
 */

/** Identifies an idempotent producer (KIP-98). */
export interface ProducerIdAndEpoch {
  readonly producerId: number
  readonly epoch: number
  /** Only the coordinator raises the epoch of a transactional producer. */
  readonly isTransactional?: boolean
  /** A transaction has left it unknown which sequence number a partition expects. */
  hasSequenceGap?: boolean
}

/** The sequencer's view of a batch. Nothing else writes these fields. */
export interface SequencedBatch {
  /** The number of records. */
  readonly count: number
  /** An abandoned batch is still in flight, but will not be sent again. */
  phase: 'queued' | 'inFlight' | 'abandoned'
  /** Of the first record; -1 while it has none. Unlike the number on the wire, it does not wrap around. */
  sequence: number
  /** The attempts that have failed, and that the broker may have stored or may yet store. */
  unknownOutcomes: number
}

/** Why an attempt has failed. */
export interface Failure {
  /** 'gap': the sequence number is not the expected one. 'epoch': the broker rejects the producer id or its epoch. */
  readonly kind: 'retriable' | 'final' | 'tooLarge' | 'gap' | 'epoch'
  readonly mayBeStored: boolean
}

/**
 * - probing: one batch at a time, because the broker may not know the producer, and would let a later batch overtake.
 * - pipelining: the batches in flight are the oldest ones and consecutive, so none can leave the broker's last five.
 * - broken: the numbering has a hole. Batches that must keep their numbers are resolved one at a time, and then the
 *   others are numbered again.
 */
export type SequencerState = 'probing' | 'pipelining' | 'broken'

export const epochMax = 32767

/** Its fields are ordinary properties, so that a state can be copied and compared. */
export class Sequencer<B extends SequencedBatch> {
  private state: SequencerState = 'probing'
  private readonly unresolved: B[] = []
  private inFlight = 0
  private identity: ProducerIdAndEpoch | null = null
  private nextSequence = 0
  /** The highest sequence number of this epoch that the broker has acknowledged. */
  private lastAcknowledged = -1
  /** The highest sequence number of this epoch in an attempt with an unknown outcome. */
  private lastInDoubt = -1

  /** The batches that are queued or in flight, oldest first. */
  get batches(): readonly B[] {
    return this.unresolved
  }

  /** What the sequence numbers belong to; null without idempotence. */
  get producer(): ProducerIdAndEpoch | null {
    return this.identity
  }

  /** The batch that `take` would return. */
  get next(): B | undefined {
    return this.state === 'pipelining' || this.inFlight === 0 ? this.unresolved[this.inFlight] : undefined
  }

  maySend(inFlightMax: number): boolean {
    return this.inFlight < inFlightMax && this.next !== undefined
  }

  /** Returns true when there is no producer id yet, or when its last epoch is used up. */
  needsProducerId(current: ProducerIdAndEpoch | null): boolean {
    if (current === null) return true
    if (this.state !== 'broken' || current.isTransactional === true) return false
    return this.identity?.producerId === current.producerId && this.identity.epoch >= epochMax
  }

  add(batch: B): void {
    this.unresolved.push(batch)
  }

  /** Stops pipelining until the next acknowledgement. */
  probe(): void {
    if (this.state === 'pipelining') this.state = 'probing'
  }

  /**
   * Numbers the next batch, and counts it as in flight.
   * @param current the producer's id; null to leave the batch without a number, when no other is in flight
   */
  take(current: ProducerIdAndEpoch | null): B | undefined {
    const batch = this.next
    if (batch === undefined) return undefined
    if (current !== null && this.inFlight === 0 && !this.isPinned(batch)) this.chooseEpoch(current)
    if (current !== null && batch.sequence < 0) {
      batch.sequence = this.nextSequence
      this.nextSequence += batch.count
    }
    batch.phase = 'inFlight'
    this.inFlight++
    return batch
  }

  /** The broker has stored a batch that was in flight. */
  acknowledge(batch: B): void {
    this.inFlight--
    this.replace(batch, [])
    this.lastAcknowledged = Math.max(this.lastAcknowledged, lastSequenceOf(batch))
    const isOvertaken = startsBy(this.unresolved[0], this.lastAcknowledged)
    if (this.state === 'probing' && this.inFlight === 0 && !isOvertaken) this.state = 'pipelining'
  }

  /** Queues a batch again after a failed attempt. Returns whether the caller is to `split` or `abandon` it instead. */
  reject(batch: B, { kind, mayBeStored }: Failure): 'retry' | 'split' | 'abandon' {
    const wasAbandoned = batch.phase === 'abandoned'
    batch.phase = 'queued'
    this.inFlight--
    this.probe()
    if (mayBeStored) {
      batch.unknownOutcomes++
      this.lastInDoubt = Math.max(this.lastInDoubt, lastSequenceOf(batch))
    }
    if (wasAbandoned || kind === 'final') return 'abandon'
    if (kind === 'retriable') return 'retry'
    if (kind === 'tooLarge') return batch.count > 1 ? 'split' : 'abandon'
    if (this.identity === null) return 'abandon'
    // The failure of an earlier batch explains the error, and its retry may close the gap.
    const isOldest = batch === this.unresolved[0]
    if (this.identity.isTransactional === true) return kind === 'gap' && !isOldest ? 'retry' : 'abandon'
    if (!isOldest) return 'retry'
    this.state = 'broken'
    return this.isPinned(batch) ? 'abandon' : 'retry'
  }

  /** Replaces a queued batch by its parts. They keep its numbers, so the broker refuses them if it has the whole. */
  split(batch: B, parts: readonly B[]): void {
    let { sequence } = batch
    for (const part of parts) {
      part.sequence = sequence
      part.unknownOutcomes = batch.unknownOutcomes
      if (sequence >= 0) sequence += part.count
    }
    this.replace(batch, parts)
  }

  /** Gives up on a batch, and returns its outcome. One that is in flight keeps its place until its response. */
  abandon(batch: B): 'notStored' | 'unknown' {
    if (batch.phase !== 'queued') {
      batch.phase = 'abandoned'
      this.probe()
      return 'unknown'
    }
    if (this.replace(batch, []) && batch.sequence >= 0) this.state = 'broken'
    return batch.unknownOutcomes > 0 ? 'unknown' : 'notStored'
  }

  /** No higher sequence number is in the log, or can get there except from a batch in flight. */
  private get lastPossiblyStored(): number {
    return Math.max(this.lastAcknowledged, this.lastInDoubt)
  }

  /** Whether the batch or a later one may be stored. Under new numbers it would be stored twice or out of order. */
  private isPinned(batch: B): boolean {
    return startsBy(batch, this.lastPossiblyStored)
  }

  private chooseEpoch(current: ProducerIdAndEpoch): void {
    const known = this.identity
    const isSameId = known?.producerId === current.producerId
    if (current.isTransactional === true) {
      if (!isSameId || known.epoch !== current.epoch) this.beginEpoch(current)
      // Before Kafka 2.5 the epoch outlasts an abort, so the numbers that the broker has refused must be used again.
      else if (this.state === 'broken') this.renumberFrom(this.lastPossiblyStored + 1)
    } else if (known === null || this.state === 'broken') {
      this.beginEpoch(isSameId ? { ...known, epoch: known.epoch + 1 } : current)
    }
  }

  private beginEpoch(identity: ProducerIdAndEpoch): void {
    // A broker that knows the producer id demands sequence 0 of a new epoch, so the next transaction needs no probe.
    if (identity.producerId !== this.identity?.producerId) this.probe()
    this.identity = identity
    this.lastAcknowledged = -1
    this.lastInDoubt = -1
    this.renumberFrom(0)
  }

  private renumberFrom(sequence: number): void {
    if (this.state === 'broken') this.state = 'probing'
    this.nextSequence = sequence
    for (const batch of this.unresolved) batch.sequence = -1
  }

  /** Returns false when the batch was resolved before. */
  private replace(batch: B, parts: readonly B[]): boolean {
    const at = this.unresolved.indexOf(batch)
    if (at >= 0) this.unresolved.splice(at, 1, ...parts)
    return at >= 0
  }
}

function lastSequenceOf({ sequence, count }: SequencedBatch): number {
  return sequence < 0 ? -1 : sequence + count - 1
}

/** Whether the batch is numbered, and starts at or before `sequence`. */
function startsBy(batch: SequencedBatch | undefined, sequence: number): boolean {
  return batch !== undefined && batch.sequence >= 0 && batch.sequence <= sequence
}

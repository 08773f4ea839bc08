/**
 * The records of one partition that `run` has taken and not finished. It decides which of them may be handled next, and
 * keeps the reader's `processed` at the oldest one, so that only a finished prefix is committed.
 *
 *     waiting --> decoding --> active --------------> finished
 *        ^                       |  '--> rejected -----^
 *        '- delayed <-----------------------'
 */
import { type ConsumerRecord, estimateSize } from '../base/record.ts'
import type { PartitionReader } from './partition-reader.ts'

export type Order = 'partition' | 'key'

/** The memory that a job and its record take in addition to the record's content. */
const jobBytes = 400
/** No new records start while this many wait for a retry or a dead letter, because they would probably fail as well. */
const delayedMax = 1_000

/** Idle lanes are swept whenever the map has grown by this many lanes. */
const idleLanesMax = 4_096

/** The unfinished records of one key. It outlives them, because most keys recur and a map entry per record is slow. */
interface Lane {
  newest: Job | null
}

export class Job {
  record: ConsumerRecord
  readonly lane: Lane | null
  readonly startOffset: number
  readonly startEpoch: number
  readonly bytesBefore: number
  /**
   * `decoding`: it waits for a serde, and may end in the same ways as `active`. `active`: its handler is running.
   * `rejected`: its dead letter is being written.
   */
  state: 'waiting' | 'decoding' | 'active' | 'rejected' | 'delayed' = 'waiting'
  /** The deliveries that have failed through the record's own fault. */
  failures = 0
  /** The attempts that have failed because a serde was unavailable. */
  outages = 0
  /** The unfinished neighbours, by offset. */
  previous: Job | null = null
  next: Job | null = null
  nextOfKey: Job | null = null
  readonly offset: number

  /**
   * @param lane null when the job need not wait for others
   * @param startOffset what to commit while this is the oldest job; below `offset` after a gap
   * @param startEpoch the leader epoch that belongs to `startOffset`
   * @param bytesBefore the size of all records that were taken before this one
   */
  constructor(
    record: ConsumerRecord,
    lane: Lane | null,
    startOffset: number,
    startEpoch: number,
    bytesBefore: number,
  ) {
    this.record = record
    this.lane = lane
    this.startOffset = startOffset
    this.startEpoch = startEpoch
    this.bytesBefore = bytesBefore
    this.offset = record.offset
  }
}

export class PartitionJobs {
  readonly reader: PartitionReader
  /** Whether the partition is in the dispatcher's queue for a free handler. */
  isQueued = false
  /** The topic from which the jobs were taken. The reader may have moved on to its successor. */
  topicId: string | null = null
  readonly #order: Order
  #oldest: Job | null = null
  #newest: Job | null = null
  readonly #lanes = new Map<string, Lane>()
  #lanesMax = idleLanesMax
  /** The waiting jobs that have no unfinished predecessor with their key. */
  #runnable: Job[] = []
  #active = 0
  #rejected = 0
  #delayed = 0
  #takenBytes = 0
  #highestStarted = -1
  /** Only jobs below this offset are started. It is finite while the partition is drained. */
  #startBelow = Infinity
  #isStopped = false
  /** The reader's `seeks` to which the jobs belong. */
  #seeks: number

  constructor(reader: PartitionReader, order: Order) {
    this.reader = reader
    this.#order = order
    this.#seeks = reader.seeks
  }

  get oldest(): Job | null {
    return this.#oldest
  }

  /** The position before the oldest job whose handler is still to be called, for the first time or again. */
  get firstUnreceived(): number | undefined {
    let job = this.isStale ? null : this.#oldest
    while (job?.state === 'active' || job?.state === 'rejected') job = job.next
    return job?.startOffset
  }

  /** The position has changed since the jobs were taken, so their outcomes no longer count. */
  get isStale(): boolean {
    return this.#seeks !== this.reader.seeks
  }

  /** Once stopped, it does not wait for dead letters: their topic may be unavailable for long. */
  get isDrained(): boolean {
    if (this.#active > 0 || (this.#rejected > 0 && !this.#isStopped)) return false
    return this.#runnable.length === 0 || this.#isHeld()
  }

  /**
   * Whether further records may be taken. The window reaches from the oldest unfinished record to the newest, finished
   * ones included: a record keeps its whole fetch response in memory, and a restart repeats the window.
   */
  hasSpace(windowBytes: number): boolean {
    if (this.#oldest === null) return true
    if (this.#order === 'partition' || this.#delayed + this.#rejected >= delayedMax) return false
    return this.#takenBytes - this.#oldest.bytesBefore < windowBytes
  }

  /**
   * Returns the next job that may run, which occupies a handler from now on.
   * @throws KafkaError CORRUPT_MESSAGE
   */
  start(windowBytes: number): Job | null {
    if (this.isStale && this.#active + this.#rejected === 0) this.#clear()
    if (this.#isHeld()) return null
    const job = this.#runnable.shift() ?? this.#takeRunnable(windowBytes)
    if (job === null) return null
    job.state = 'decoding'
    this.#active++
    if (job.offset > this.#highestStarted) this.#highestStarted = job.offset
    return job
  }

  finish(job: Job): void {
    const { previous, next, lane, nextOfKey } = job
    this.#leaveState(job)
    if (previous === null) this.#oldest = next
    else previous.next = next
    if (next === null) this.#newest = previous
    else next.previous = previous
    if (nextOfKey !== null) this.#makeRunnable(nextOfKey)
    else if (lane !== null) lane.newest = null
    if (previous === null) this.#markProcessed()
    // Whoever still holds this job, such as a handler's context, must not keep all later ones in memory.
    job.previous = null
    job.next = null
    job.nextOfKey = null
  }

  /** The job has failed for good, and holds up its key until its dead letter is stored. */
  reject(job: Job): void {
    this.#leaveState(job)
    job.state = 'rejected'
    this.#rejected++
  }

  /** The job has failed, and holds up its key until `retry`. */
  delay(job: Job): void {
    this.#leaveState(job)
    job.state = 'delayed'
    this.#delayed++
    if (this.#startBelow < Infinity) this.#startOnlyBelow(job.offset)
  }

  retry(job: Job): void {
    if (job.state !== 'delayed') return
    job.state = 'waiting'
    this.#delayed--
    this.#makeRunnable(job)
  }

  /**
   * Takes no more records. Jobs still start if that closes a gap before finished ones, which the next owner of the
   * partition would otherwise repeat.
   */
  drain(): void {
    let gapsEnd = this.#oldest
    while (gapsEnd !== null && gapsEnd.state !== 'delayed') gapsEnd = gapsEnd.next
    this.#startOnlyBelow(Math.min(this.#highestStarted, gapsEnd?.offset ?? Infinity))
  }

  /** Starts no more jobs. */
  stop(): void {
    this.#isStopped = true
    this.#startOnlyBelow(-1)
  }

  #leaveState({ state }: Job): void {
    if (state === 'rejected') this.#rejected--
    else this.#active--
  }

  #isHeld(): boolean {
    return this.isStale || this.reader.isPaused || this.reader.isLost || this.reader.isSuspended
  }

  #startOnlyBelow(offset: number): void {
    this.#startBelow = Math.min(this.#startBelow, offset)
    this.#runnable = this.#runnable.filter((job) => job.offset < this.#startBelow)
  }

  #makeRunnable(job: Job): void {
    if (job.offset < this.#startBelow) this.#runnable.push(job)
  }

  #takeRunnable(windowBytes: number): Job | null {
    const { reader } = this
    while (this.#startBelow === Infinity && reader.hasData && this.hasSpace(windowBytes)) {
      const { delivered, deliveredEpoch } = reader
      const record = reader.take()
      if (record === null) {
        this.#markProcessed()
        break
      }
      reader.endSeek()
      this.topicId = reader.topicId
      const job = this.#append(record, delivered, deliveredEpoch)
      if (job.lane === null) return job
      const predecessor = job.lane.newest
      job.lane.newest = job
      if (predecessor === null) return job
      predecessor.nextOfKey = job
    }
    return null
  }

  #laneOf({ key }: ConsumerRecord): Lane | null {
    if (key === null || this.#order === 'partition') return null
    // latin1 maps each byte to one character, so binary keys stay distinct.
    const name = key.toString('latin1')
    const known = this.#lanes.get(name)
    if (known !== undefined) return known
    if (this.#lanes.size >= this.#lanesMax) {
      for (const [other, { newest }] of this.#lanes) if (newest === null) this.#lanes.delete(other)
      this.#lanesMax = this.#lanes.size + idleLanesMax
    }
    const lane = { newest: null }
    this.#lanes.set(name, lane)
    return lane
  }

  #append(record: ConsumerRecord, startOffset: number, startEpoch: number): Job {
    const job = new Job(record, this.#laneOf(record), startOffset, startEpoch, this.#takenBytes)
    this.#takenBytes += jobBytes + estimateSize(record)
    job.previous = this.#newest
    if (this.#newest === null) this.#oldest = job
    else this.#newest.next = job
    this.#newest = job
    return job
  }

  #markProcessed(): void {
    if (this.isStale) return
    if (this.#oldest === null) this.reader.markProcessed()
    else this.reader.markProcessedBelow(this.#oldest.startOffset, this.#oldest.startEpoch)
  }

  #clear(): void {
    // The timers of delayed jobs then find nothing to retry.
    for (let job = this.#oldest; job !== null; job = job.next) job.state = 'waiting'
    this.#oldest = null
    this.#newest = null
    this.#lanes.clear()
    this.#runnable = []
    this.#delayed = 0
    this.#highestStarted = -1
    this.#seeks = this.reader.seeks
  }
}

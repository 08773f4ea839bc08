/**
 * Decides which records of a kept copy may be appended to a compacted partition. At its new offset a record replaces
 * the latest value of its key, so it is admitted only if that value is known to be older, or if there is none.
 * A key without a value may also have been deleted by a tombstone that has expired, which only the user can know.
 */
import { createHash } from 'node:crypto'
import { OffsetConflict, type Producer, type ProducerRecord } from '../../../client/client.ts'
import { AbortedTransactions, type Cluster, readPartition } from '../../../client/internal.ts'
import { recordsOf } from '../../log/recovery/dump.ts'
import * as batch from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'
import { expandedBytesMax } from './commands/log.ts'
import { CommandError } from './errors.ts'

type RecordView = ReturnType<typeof recordsOf>[number]

export interface RecoveryTarget {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  /** The offset from which the copy and the partition differ; null if their offsets are unrelated. */
  readonly divergence: number | null
}

export interface TombstoneRules {
  /** If a record is older than this time, a tombstone that followed it may have expired. */
  readonly expiredBeforeMs: number
  /** Whether a record is left out if such a tombstone may have deleted its key. */
  readonly skipsAbsentKeys: boolean
}

/** The committed records of one batch of the copy, and whether the partition lacks them. */
export interface CopiedRecords {
  readonly records: readonly RecordView[]
  readonly isLost: boolean
}

interface KeyState {
  /** The partition's latest record with the key. */
  latest: { readonly offset: number; readonly timestamp: number; readonly digest: string } | null
  /** The offset at which the copy has the same record, or null. An earlier run may have appended it from there. */
  copyOffset: number | null
  /** The copy's records with the key are admitted from this offset on. */
  admittedFrom: number
  /** Whether the partition may lack the key because its tombstone has expired. */
  mayBeDeleted?: boolean
}

const fetchBytesMax = 4_194_304
/** About 250 MB of memory. */
const keysMax = 1_000_000
const attemptsMax = 200
const conflictPauseMs = 10

const hashOf = (...parts: readonly (Buffer | string)[]): string =>
  parts
    .reduce((hash, part) => hash.update(part), createHash('sha256'))
    .digest()
    .toString('latin1', 0, 16)
const digestOf = ({ timestamp, value }: RecordView): string =>
  hashOf(`${timestamp}${value === null ? '-' : '='}`, value ?? '')

export class NewerValues {
  /** The number of lost records that are not admitted. */
  superseded = 0
  readonly #cluster: Cluster
  readonly #target: RecoveryTarget
  readonly #rules: TombstoneRules
  /** The keys of the lost records, by their hashes. */
  readonly #keys = new Map<string, KeyState>()
  /** The offset up to which the partition has been read. */
  #position = 0
  /** The partition has a record at every offset from this one up to `#position`. */
  #completeFrom = 0

  /** @param copy is read three times @throws CommandError, KafkaError */
  static async compare(
    cluster: Cluster,
    target: RecoveryTarget,
    rules: TombstoneRules,
    copy: () => AsyncIterable<CopiedRecords>,
  ): Promise<NewerValues> {
    const values = new NewerValues(cluster, target, rules)
    for await (const { records, isLost } of copy())
      if (isLost) for (const record of records) values.#track(record)
    await values.#readToEnd()
    for await (const { records } of copy()) for (const record of records) values.#match(record)
    for await (const { records, isLost } of copy())
      if (isLost) for (const record of records) values.#decide(record)
    return values
  }

  private constructor(cluster: Cluster, target: RecoveryTarget, rules: TombstoneRules) {
    this.#cluster = cluster
    this.#target = target
    this.#rules = rules
  }

  /** The number of lost keys that the partition may lack because their tombstones have expired. */
  get absentKeys(): number {
    return [...this.#keys.values()].filter(({ mayBeDeleted }) => mayBeDeleted).length
  }

  /**
   * Appends the admitted records, unless their keys have been written since they were compared.
   * @returns how many it has appended @throws CommandError, KafkaError
   */
  async append(producer: Producer, records: readonly RecordView[]): Promise<number> {
    const { topic, topicId, partition } = this.#target
    for (let attempt = 1; attempt <= attemptsMax; attempt++) {
      const admitted = records.filter((record) => record.offset >= (this.#stateOf(record)?.admittedFrom ?? 0))
      if (admitted.length === 0) return 0
      try {
        await producer.append({
          topic,
          topicId,
          partition,
          expectedOffset: this.#position,
          records: admitted.map(toAppend),
        })
        this.#position += admitted.length
        return admitted.length
      } catch (error) {
        if (!(error instanceof OffsetConflict)) throw error
        await this.#cluster.scope.sleep(conflictPauseMs)
        await this.#readToEnd()
      }
    }
    throw new CommandError(
      `${topic}-${partition} is written too often or has an open transaction, so a newer value could be replaced: ` +
        'pause its producers, and run the command again to continue',
    )
  }

  #stateOf({ key }: RecordView): KeyState | undefined {
    return key === null ? undefined : this.#keys.get(hashOf(key))
  }

  #track({ key }: RecordView): void {
    if (key !== null) this.#keys.set(hashOf(key), { latest: null, copyOffset: null, admittedFrom: Infinity })
    if (this.#keys.size <= keysMax) return
    throw new CommandError(
      `the copy has more than ${keysMax} lost keys to compare: append them to a topic without compaction, with --topic`,
    )
  }

  #match(record: RecordView): void {
    const state = this.#stateOf(record)
    if (state?.latest?.digest === digestOf(record)) state.copyOffset = record.offset
  }

  #decide(record: RecordView): void {
    const state = this.#stateOf(record)
    if (state === undefined || record.offset >= state.admittedFrom) return
    const mayBeDeleted = state.latest === null && this.#mayHaveExpiredTombstone(record)
    state.mayBeDeleted ||= mayBeDeleted
    if (mayBeDeleted ? this.#rules.skipsAbsentKeys : !this.#isNewer(record, state)) this.superseded++
    else state.admittedFrom = record.offset
  }

  /** An expired tombstone would have left a gap in the partition's offsets, after the record or after the divergence. */
  #mayHaveExpiredTombstone({ offset, timestamp, value }: RecordView): boolean {
    const hasGap = this.#completeFrom > Math.min(offset, this.#target.divergence ?? 0)
    return value !== null && hasGap && timestamp < this.#rules.expiredBeforeMs
  }

  #isNewer({ offset, timestamp }: RecordView, { latest, copyOffset }: KeyState): boolean {
    const { divergence } = this.#target
    if (latest === null) return true
    if (copyOffset !== null) return copyOffset < offset
    if (divergence === null) return latest.timestamp < timestamp
    // Offsets alone prove nothing, because the copy may begin after the true divergence.
    return latest.offset < Math.min(offset, divergence) && latest.timestamp <= timestamp
  }

  /** Reads the partition up to its present end. If it finds a newer record of a lost key, no more records of that key are appended. */
  async #readToEnd(): Promise<void> {
    for (let end = Infinity; this.#position < end;) end = Math.min(end, await this.#fetch())
  }

  /** Returns the last stable offset. */
  async #fetch(): Promise<number> {
    const { topic, topicId, partition } = this.#target
    const request = { topic, topicId, partition, offset: this.#position, bytesMax: fetchBytesMax }
    const fetched = await readPartition(this.#cluster, { ...request, isolation: 'read_committed' })
    if (fetched.outcome === 'outOfRange')
      throw new CommandError(
        `${topic}-${partition} has lost records while it was read: run the command again`,
      )
    if (fetched.offset > this.#position) this.#completeFrom = fetched.offset
    this.#position = fetched.offset
    if (fetched.outcome === 'atEnd') return this.#position
    const { bytes } = fetched
    const aborted = new AbortedTransactions(fetched.aborted)
    let expected = this.#position
    for (const at of batchPositions(bytes)) {
      const [base, next] = [batch.baseOffset(bytes, at), batch.nextOffset(bytes, at)]
      if (batch.recordCount(bytes, at) < next - base) this.#completeFrom = next
      else if (base > expected) this.#completeFrom = base
      expected = next
      if (aborted.includes(bytes, at) || batch.isControl(bytes, at)) continue
      for (const record of recordsOf(bytes, at, expandedBytesMax)) {
        const state = this.#stateOf(record)
        if (state === undefined) continue
        state.latest = { offset: record.offset, timestamp: record.timestamp, digest: digestOf(record) }
        state.admittedFrom = Infinity
      }
    }
    this.#position = fetched.nextOffset
    return fetched.lastStableOffset
  }
}

export function toAppend({
  key,
  value,
  headers,
  timestamp,
}: RecordView): Omit<ProducerRecord, 'topic' | 'partition'> {
  return { key, value, headers, ...(timestamp >= 0 && { timestamp }) }
}

/**
 * A replica whose role, commits and faults are set by the test. Its log keeps batches in memory, without
 * indexes and recovery, which the tests of the log cover.
 */
import { Faulted, Refused } from '../../src/base/errors.ts'
import type { Log, ProducerStates, ReadBatches, RecordPlace } from '../../src/log/log.ts'
import { emptyManifest } from '../../src/log/state/manifest.ts'
import * as batch from '../../src/records/batch.ts'
import type { Proposed, Replica, ReplicaStatus } from '../../src/replica/replica.ts'

interface Waiter {
  readonly endOffset: number
  readonly epoch: number
  readonly callback: (refused: Refused | null) => void
}

export class FakeReplica implements Replica {
  readonly member = 1
  readonly membership = { voters: [1], outgoing: [], revision: 0 }
  readonly isMembershipCommitted = true
  readonly mayBeVoter = true
  readonly isNonElectable = false
  readonly isInDoubt = false
  readonly voteFile = { path: '/fake/vote', isIntact: async () => true, storeAgain: async () => true }
  readonly name = 'fake'
  readonly batches: Buffer[] = []
  role: Replica['role'] = 'leader'
  epoch = 3
  nextEpoch = (): number => this.epoch + 1
  sinceFailoverMs = Infinity
  leaderId = 1
  readonly hasLeader = true
  voters = [1]
  inSync = [1]
  observers: number[] = []
  isReady = true
  isReadOnly = false
  readonly lacksReplicas = false
  followerSync: Replica['followerSync'] = 'out-of-sync'
  highWatermark = 0
  fault: Faulted | null = null
  readonly space = {
    state: 'available',
    isShort: false,
    lacksMajority: false,
    refusal: () => null,
    deletionFor: () => null,
    unlessDiskHangs: <Value>(read: Promise<Value>) => read,
    accept() {},
  } as const
  start = 0
  manifest = emptyManifest
  /** [epoch, its first offset], in order. */
  epochs: [number, number][] = [[3, 0]]
  /** The result of checking the sequence of the next batches. */
  verdict: ReturnType<ProducerStates['check']> = 'append'
  /** When set, reads fail with this error. */
  readFault: Error | null = null
  reads = 0
  uncommittedBytesMax = Infinity
  readonly #waiters = new Set<Waiter>()
  readonly #listeners = new Set<(replica: Replica) => void>()

  readonly areVotersFinal = true

  get isServing(): boolean {
    return this.isReady || this.isReadOnly
  }

  get isSingleVoter(): boolean {
    return this.voters.length === 1
  }

  get end(): number {
    const last = this.batches.at(-1)
    return last === undefined ? this.start : batch.nextOffset(last, 0)
  }
  get listeners(): number {
    return this.#listeners.size
  }

  propose(bytes: Buffer): Proposed {
    if (this.role !== 'leader') throw new Refused('NOT_LEADER_OR_FOLLOWER')
    const baseOffset = this.end
    batch.stamp(bytes, 0, { baseOffset, leaderEpoch: this.epoch })
    this.batches.push(bytes)
    return { baseOffset, endOffset: this.end, epoch: this.epoch }
  }
  atEndOfTurn(callback: () => void): void {
    setImmediate(callback)
  }

  isBusy(bytes: number): boolean {
    const uncommitted = this.log.bytesBetween(this.highWatermark, this.end)
    return this.role === 'leader' && (!this.isReady || uncommitted + bytes > this.uncommittedBytesMax)
  }
  onCommitted(endOffset: number, epoch: number, callback: (refused: Refused | null) => void): void {
    if (endOffset <= this.highWatermark) callback(null)
    else this.#waiters.add({ endOffset, epoch, callback })
  }
  /** A batch counts as written at the end of the turn. */
  onWritten(_endOffset: number, _epoch: number, callback: (refused: Refused | null) => void): void {
    setImmediate(() => callback(this.fault && new Refused('KAFKA_STORAGE_ERROR', this.fault.message)))
  }
  /** Commits everything below `offset`, by default the whole log. */
  commit(offset = this.end): void {
    this.highWatermark = Math.max(this.highWatermark, offset)
    for (const waiter of this.#waiters) {
      if (waiter.endOffset > this.highWatermark) continue
      this.#waiters.delete(waiter)
      waiter.callback(null)
    }
    this.advance()
  }
  get lastLeaderId(): number {
    return this.leaderId
  }
  /** Makes another broker the leader. */
  resign(leaderId: number, epoch: number): void {
    this.role = 'follower'
    this.isReady = false
    this.leaderId = leaderId
    this.epoch = epoch
    for (const waiter of [...this.#waiters])
      waiter.callback(new Refused('NOT_LEADER_OR_FOLLOWER', 'leadership lost'))
    this.#waiters.clear()
    this.advance()
  }
  fail(): void {
    this.fault = new Faulted('disk', 'sync')
    for (const waiter of [...this.#waiters]) waiter.callback(new Refused('KAFKA_STORAGE_ERROR'))
    this.#waiters.clear()
    this.advance()
  }
  advance(): void {
    for (const listener of this.#listeners) listener(this)
  }
  storeHighWatermark(): void {}
  advanceLogStart(offset: number): Promise<number> {
    if (offset <= this.start) return Promise.resolve(this.start)
    this.start = offset
    this.advance()
    return Promise.resolve(offset)
  }
  changeManifest(): Promise<void> {
    return Promise.resolve()
  }
  raiseEpoch(): void {}
  async whenVerified(): Promise<void> {}
  whenReady(): Promise<void> {
    return Promise.resolve()
  }
  onChange(listener: (replica: Replica) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
  configure(): void {}
  requireReplicas(): void {}
  get replicatedEnd(): number {
    return this.highWatermark
  }
  retainFrom(): void {}
  trimEarly(): void {}
  changeVoters(voters: readonly number[]): Promise<void> {
    this.voters = [...voters]
    return Promise.resolve()
  }
  confirmLeadership(): Promise<void> {
    return Promise.resolve()
  }
  cancelVoterChange(): void {}
  observe(observers: readonly number[]): void {
    this.observers = [...observers]
  }
  stepDown(): void {}
  campaign(): void {}
  readonly handOver = {
    review: () => null,
    leaveFor: () => false,
    pin() {},
    unpin() {},
    hurryForStop: () => false,
    transferredEpoch: null,
  }
  transferLeadership(): void {}
  replicationStatus(): readonly ReplicaStatus[] {
    return []
  }
  close(): Promise<void> {
    return Promise.resolve()
  }
  discard(): Promise<void> {
    return Promise.resolve()
  }

  get maintenance(): Log {
    return this.log
  }
  get log(): Log {
    const { start, end } = this
    const sizeBytes = this.batches.reduce((sum, { length }) => sum + length, 0)
    return {
      cleanProducers: async () => {},
      directory: 'memory',
      start,
      end,
      manifest: this.manifest,
      writeStall: null,
      sizeBytes,
      diskBytes: sizeBytes,
      producers: {
        check: () => this.verdict,
        checkMarker: () => 'append',
        epoch: () => -1,
        transactionStart: (producerId) => {
          const own = this.#batchesOf(producerId)
          const first = own[own.findLastIndex((bytes) => batch.isControl(bytes, 0)) + 1]
          return first !== undefined && batch.isTransactional(first, 0) ? batch.baseOffset(first, 0) : -1
        },
        lastOffset: (producerId) => {
          const last = this.#batchesOf(producerId).at(-1)
          return last === undefined ? -1 : batch.lastOffset(last, 0)
        },
        lastStableOffset: (highWatermark) => highWatermark,
        highWatermarkAdvanced: () => {},
        size: 0,
        list: () => this.producers,
        expireIdle: () => {},
      } satisfies ProducerStates,
      read: (offset: number, limits: Parameters<Log['read']>[1]) => this.#read(offset, limits),
      pinExtent: () => null,
      bytesBetween: (from: number, to: number) =>
        this.#between(from, to).reduce((sum, { length }) => sum + length, 0),
      abortedTransactions: () => [],
      offsetForTime: (timestamp: number, bound: number) =>
        Promise.resolve(this.#place(bound, (bytes) => batch.maxTimestamp(bytes, 0) >= timestamp)),
      offsetOfMaxTimestamp: (bound: number) => {
        const latest = Math.max(...this.#between(0, bound).map((bytes) => batch.maxTimestamp(bytes, 0)))
        return Promise.resolve(this.#place(bound, (bytes) => batch.maxTimestamp(bytes, 0) === latest))
      },
      epochOf: (offset: number) => this.epochs.findLast(([, from]) => from <= offset)?.[0] ?? -1,
      epochEnd: (epoch: number) => {
        const at = this.epochs.findLastIndex(([known]) => known <= epoch)
        const found = this.epochs[at]
        if (found === undefined || epoch > (this.epochs.at(-1)?.[0] ?? -1))
          return { epoch: -1, endOffset: -1 }
        return { epoch: found[0], endOffset: this.epochs[at + 1]?.[1] ?? end }
      },
    } as unknown as Log
  }
  producers: ReturnType<ProducerStates['list']> = []

  #batchesOf(producerId: number): Buffer[] {
    return this.batches.filter((bytes) => batch.producerId(bytes, 0) === producerId)
  }
  #between(from: number, to: number): Buffer[] {
    return this.batches.filter(
      (bytes) => batch.nextOffset(bytes, 0) > from && batch.baseOffset(bytes, 0) < to,
    )
  }
  #place(bound: number, matches: (bytes: Buffer) => boolean): RecordPlace | null {
    const found = this.#between(this.start, bound).find(matches)
    if (found === undefined) return null
    return {
      offset: batch.baseOffset(found, 0),
      timestamp: batch.maxTimestamp(found, 0),
      epoch: batch.leaderEpoch(found, 0),
    }
  }
  async #read(offset: number, limits: Parameters<Log['read']>[1]): Promise<ReadBatches> {
    this.reads++
    await Promise.resolve()
    if (this.readFault !== null) throw this.readFault
    if (offset < this.start || offset > this.end) throw new Refused('OFFSET_OUT_OF_RANGE')
    const batches: Buffer[] = []
    let bytes = 0
    for (const next of this.#between(offset, limits.boundOffset)) {
      if (bytes + next.length > limits.maxBytes && !(limits.minOne && bytes === 0)) break
      batches.push(next)
      bytes += next.length
    }
    const last = batches.at(-1)
    return { batches, bytes, nextOffset: last === undefined ? offset : batch.nextOffset(last, 0) }
  }
}

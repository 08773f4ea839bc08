// @slow
import assert from 'node:assert/strict'
import t from 'tap'
import { Refused } from '../../../src/base/errors.ts'
import { type Acknowledgement, acknowledgementTypes } from '../../../src/broker/share/acknowledgements.ts'
import { Acquisition, type AcquisitionOptions, overshootMax } from '../../../src/broker/share/acquisition.ts'
import { archivingMax, SharePartition } from '../../../src/broker/share/share-partition.ts'
import { type DeliveryRange, emptyQueueState, lagOf } from '../../../src/machines/share-state/state.ts'
import { runs } from '../../machines/properties/hostile.ts'
import fc from '../../support/fast-check.ts'

const defaults: AcquisitionOptions = {
  ...{ memberId: 'a', isLease: false, deadlineMs: 10, maxRecords: 500, isRecordLimit: false, batchSize: 500 },
  ...{ maxRecordLocks: 2000, deliveryCountLimit: 5 },
}
const empty = { ...emptyQueueState, endOffset: 0, unfinished: [] }
const upTo = (deliveryCountLimit: number) => ({
  deliveryCountLimit,
  hasDeadLetters: false,
  nowMs: 0,
  backoffMsAfter: null,
  latestMsOf: () => Infinity,
})
const fresh = () => new SharePartition(empty)
const text = (ranges: readonly DeliveryRange[]) =>
  ranges
    .map(({ firstOffset, lastOffset, deliveryCount }) => `${firstOffset}-${lastOffset}#${deliveryCount}`)
    .join(' ')

/** Offers batches that end at these offsets, as a fetch does. */
function acquire(
  share: SharePartition,
  batchEnds: readonly number[],
  options: Partial<AcquisitionOptions> = {},
) {
  const acquisition = new Acquisition({ ...defaults, ...options })
  for (const [at, end] of batchEnds.entries()) {
    if (acquisition.wanted > 0) share.acquire(batchEnds[at - 1] ?? 0, end, acquisition)
  }
  return acquisition.ranges
}

t.test('the acquire modes, the batch size and the lock limit shape an acquisition', async (t) => {
  const batches = [4, 8, 12]
  t.equal(text(acquire(fresh(), batches, { maxRecords: 5 })), '0-7#1')
  t.equal(text(acquire(fresh(), batches, { maxRecords: 5, isRecordLimit: true })), '0-4#1')
  t.equal(text(acquire(fresh(), batches, { batchSize: 5 })), '0-7#1 8-11#1')
  t.equal(text(acquire(fresh(), batches, { maxRecordLocks: 6 })), '0-7#1')
  t.equal(text(acquire(fresh(), batches, { maxRecordLocks: 6, isRecordLimit: true })), '0-5#1')
  t.equal(
    text(acquire(fresh(), [1_000_000], { maxRecords: 1 })),
    `0-${overshootMax}#1`,
    'a huge batch is split',
  )
})

t.test(
  'records that keep failing are delivered in smaller sets, and alone on their last attempt',
  async (t) => {
    const share = fresh()
    const deliveries = Array.from({ length: 7 }, () => {
      const ranges = acquire(share, [8])
      share.close('a', upTo(5))
      return text(ranges)
    })
    t.same(deliveries, ['0-7#1', '0-7#2', '0-7#3', '0-3#4', '0-0#5', '1-1#5', '2-2#5'])
  },
)

t.test(
  'due records that await a download take no locks, and a bounded number of them is available',
  async (t) => {
    const share = fresh()
    const [localStart, maxRecordLocks] = [300, 100]
    for (let offset = 0; offset < 310; offset++) share.delay(offset, 5, maxRecordLocks)
    for (const _ of [1, 2]) share.wake(5, maxRecordLocks, localStart)
    t.equal(share.inFlight, 110)
    const acquisition = new Acquisition({ ...defaults, maxRecordLocks, isRecordLimit: true })
    share.acquire(localStart, 1000, acquisition)
    t.equal(text(acquisition.ranges), '300-399#1')
  },
)

t.test('records that await their dead letters take locks only beyond their own bound', async (t) => {
  const share = fresh()
  const policy = { ...upTo(1), hasDeadLetters: true }
  for (let rounds = 0; rounds < 200; rounds++) {
    acquire(share, [1_000_000], { maxRecordLocks: 100, isRecordLimit: true })
    share.close('a', policy)
  }
  t.equal(share.endOffset, archivingMax + 100)
})

t.test('one slow record does not hold up the records after it', async (t) => {
  const share = fresh()
  const options = { maxRecordLocks: 2, maxRecords: 1, isRecordLimit: true }
  acquire(share, [100], { ...options, memberId: 'slow' })
  for (let offset = 1; offset < 100; offset++) {
    acquire(share, [100], options)
    share.acknowledge('a', [{ firstOffset: offset, lastOffset: offset, type: 'accept' }], 0, upTo(5))
  }
  t.same(share.progress(), {
    endOffset: 100,
    unfinished: [{ firstOffset: 0, lastOffset: 0, deliveryCount: 0 }],
    archiving: [],
    discarded: 0,
  })
})

/** The same rules for each single offset. */
interface ModelRecord {
  isFinished: boolean
  attempts: number
  owner: string | null
  deadlineMs: number
}

const logEnd = 40
const member = fc.constantFrom('a', 'b', 'c')
const offset = fc.nat(logEnd)
const fetch = fc.record({
  op: fc.constant('fetch'),
  member,
  maxRecords: fc.integer({ min: 1, max: 9 }),
  isRecordLimit: fc.boolean(),
})
const types = fc.array(fc.option(fc.constantFrom(...acknowledgementTypes, 'release')), {
  minLength: 1,
  maxLength: 4,
})
const step = fc.oneof(
  { weight: 6, arbitrary: fetch },
  { weight: 5, arbitrary: fc.record({ op: fc.constant('acknowledge'), member, types }) },
  fc.record({ op: fc.constant('guess'), member, offset, length: fc.nat(4) }),
  fc.record({ op: fc.constant('close'), member }),
  fc.record({ op: fc.constant('wait'), ms: fc.nat(12) }),
  fc.record({ op: fc.constant('skip'), offset, length: fc.nat(4) }),
  fc.record({ op: fc.constant('trim'), offset: fc.nat((logEnd / 3) | 0) }),
  fc.record({ op: fc.constant('failover') }),
)
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never

class Model {
  readonly batchEnds: readonly number[]
  readonly limits: { maxRecordLocks: number; deliveryCountLimit: number }
  readonly records: ModelRecord[] = Array.from({ length: logEnd }, () => ({
    isFinished: false,
    attempts: 0,
    owner: null,
    deadlineMs: 0,
  }))
  share = fresh()
  nowMs = 0

  constructor(batchEnds: readonly number[], limits: { maxRecordLocks: number; deliveryCountLimit: number }) {
    this.batchEnds = batchEnds
    this.limits = limits
  }

  run(step: Step): void {
    const { share, records } = this
    const limit = upTo(this.limits.deliveryCountLimit)
    switch (step.op) {
      case 'fetch':
        this.#fetch(step.member, step)
        break
      case 'acknowledge': {
        const held = [...records.keys()].filter((at) => records[at]?.owner === step.member)
        const typed = held.map((at, n) => ({
          firstOffset: at,
          lastOffset: at,
          type: step.types[n % step.types.length],
        }))
        this.#acknowledge(
          step.member,
          typed.flatMap(({ type, ...range }) => (type == null ? [] : { ...range, type })),
        )
        break
      }
      case 'guess':
        this.#acknowledge(step.member, [
          { firstOffset: step.offset, lastOffset: step.offset + step.length, type: 'accept' },
        ])
        break
      case 'close':
        share.close(step.member, limit)
        for (const record of records) if (record.owner === step.member) this.#endAttempt(record)
        break
      case 'wait':
        this.nowMs += step.ms
        share.expire(this.nowMs, limit)
        for (const record of records)
          if (record.owner !== null && record.deadlineMs <= this.nowMs) this.#endAttempt(record)
        break
      case 'skip': {
        const end = Math.min(logEnd, step.offset + step.length)
        // Offsets beyond the first undelivered one are not tracked, and are skipped when a fetch reaches them.
        const isTracked = step.offset <= share.progress().endOffset
        share.skip(step.offset, end)
        for (const record of records.slice(step.offset, end))
          record.isFinished ||= isTracked && record.owner === null
        break
      }
      case 'trim':
        share.advanceTo(step.offset)
        for (const record of records.slice(0, step.offset))
          Object.assign(record, { isFinished: true, owner: null })
        break
      case 'failover':
        this.share = new SharePartition({ ...empty, ...share.progress() })
        for (const record of records) record.owner = null
    }
    this.#compare()
  }

  #fetch(memberId: string, options: { maxRecords: number; isRecordLimit: boolean }): void {
    const { maxRecordLocks, deliveryCountLimit } = this.limits
    const deadlineMs = this.nowMs + 10
    const before = this.share.inFlight
    const next = this.share.nextOffset(0, maxRecordLocks)
    const ranges = acquire(this.share, this.batchEnds, { ...this.limits, ...options, memberId, deadlineMs })
    const available = this.records.findIndex(({ isFinished, owner }) => !isFinished && owner === null)
    if (next < logEnd)
      assert.deepEqual([next, ranges[0]?.firstOffset], [available, available], 'the oldest goes first')
    else
      assert.ok(
        ranges.length === 0 && (available < 0 || before >= maxRecordLocks),
        'only the limit withholds records',
      )
    let count = 0
    for (const { firstOffset, lastOffset, deliveryCount } of ranges) {
      for (const record of this.records.slice(firstOffset, lastOffset + 1)) {
        assert.ok(!record.isFinished && record.owner === null, 'only available records are delivered')
        assert.ok(deliveryCount === record.attempts + 1 && deliveryCount <= deliveryCountLimit)
        Object.assign(record, { owner: memberId, deadlineMs })
        count++
      }
    }
    if (!options.isRecordLimit) return
    assert.ok(count <= options.maxRecords && this.share.inFlight <= Math.max(before, maxRecordLocks))
  }

  #acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[]): void {
    const start = this.#startOffset
    const named = acknowledgements.flatMap(({ firstOffset, lastOffset, type }) =>
      Array.from({ length: lastOffset - firstOffset + 1 }, (_, n) => ({ at: firstOffset + n, type })),
    )
    const apply = () =>
      this.share.acknowledge(
        memberId,
        acknowledgements,
        this.nowMs + 10,
        upTo(this.limits.deliveryCountLimit),
      )
    if (named.some(({ at }) => at >= start && this.records[at]?.owner !== memberId)) {
      assert.throws(apply, Refused)
      return
    }
    apply()
    for (const { at, type } of named) {
      const record = this.records[at]
      if (record === undefined || at < start) continue
      if (type === 'renew') record.deadlineMs = this.nowMs + 10
      else if (type === 'release') this.#endAttempt(record)
      else Object.assign(record, { isFinished: true, owner: null })
    }
  }

  #endAttempt(record: ModelRecord): void {
    record.owner = null
    record.isFinished = ++record.attempts >= this.limits.deliveryCountLimit
  }

  get #startOffset(): number {
    const first = this.records.findIndex(({ isFinished }) => !isFinished)
    return first < 0 ? logEnd : first
  }

  #compare(): void {
    const progress = this.share.progress()
    const stored = this.records.map((_, at) => {
      if (at >= progress.endOffset) return 0
      return progress.unfinished.find((range) => range.firstOffset <= at && at <= range.lastOffset)
        ?.deliveryCount
    })
    assert.deepEqual(
      stored,
      this.records.map(({ isFinished, attempts }) => (isFinished ? undefined : attempts)),
    )
    const lag = this.records.filter(({ isFinished }) => !isFinished).length
    assert.equal(lagOf(progress, { logStart: 0, highWatermark: logEnd }), lag)
    assert.equal(this.share.inFlight, lag - (logEnd - progress.endOffset))
    assert.equal(this.share.startOffset, this.#startOffset)
    const deadlines = this.records.flatMap(({ owner, deadlineMs }) => (owner === null ? [] : deadlineMs))
    assert.equal(this.share.deadlineMs, Math.min(...deadlines))
  }
}

t.test(
  'random histories agree with a model of single records, and every record finishes in the end',
  async (t) => {
    const batchEnds = fc.uniqueArray(fc.integer({ min: 1, max: logEnd - 1 }), { maxLength: 15 })
    const limits = fc.record({
      maxRecordLocks: fc.integer({ min: 1, max: 30 }),
      deliveryCountLimit: fc.integer({ min: 2, max: 6 }),
    })
    const history = fc.array(step, { maxLength: 80, size: 'max' })
    const property = fc.property(batchEnds, limits, history, (ends, limits, steps) => {
      const model = new Model([...ends.toSorted((a, b) => a - b), logEnd], limits)
      for (const next of steps) model.run(next)
      for (let rounds = 0; model.share.startOffset < logEnd; rounds++) {
        assert.ok(rounds <= logEnd * limits.deliveryCountLimit, 'each round ends an attempt')
        model.run({ op: 'fetch', member: 'a', maxRecords: 9, isRecordLimit: false })
        model.run({ op: 'wait', ms: 10 })
      }
    })
    await t.resolves(fc.assert(property, runs(150)))
  },
)

t.test('each delivery that ends without acceptance is reported with its cause', async (t) => {
  const failures: string[] = []
  const share = new SharePartition(empty, 0, ({ cause, isDiscarded, ...range }) => {
    failures.push(`${text([range])} ${cause}${isDiscarded ? ', discarded' : ''}`)
  })
  acquire(share, [4])
  const types = ['accept', 'reject', 'release', 'renew'] as const
  share.acknowledge(
    'a',
    types.map((type, at) => ({ type, firstOffset: at, lastOffset: at })),
    20,
    upTo(2),
  )
  t.strictSame(
    share.inFlightRanges().map(({ memberId }) => memberId),
    [null, 'a'],
  )
  acquire(share, [4])
  share.expire(10, upTo(2))
  share.close('a', upTo(2))
  t.strictSame(failures, [
    '1-1#1 reject, discarded',
    '2-2#1 release',
    '2-2#2 expiry, discarded',
    '3-3#1 disconnect',
  ])
})

t.test(
  'a late acceptance of a record that has a dead letter is refused, and that of a deleted one ignored',
  async (t) => {
    const share = fresh()
    const policy = { ...upTo(1), hasDeadLetters: true }
    const accept = (firstOffset: number, lastOffset: number) => () =>
      share.acknowledge('a', [{ firstOffset, lastOffset, type: 'accept' }], 0, policy)
    acquire(share, [1])
    share.expire(10, policy)
    t.throws(accept(0, 0), { code: 'INVALID_RECORD_STATE' })
    share.archive(share.archiving, 1)
    t.throws(accept(0, 0), { code: 'INVALID_RECORD_STATE' })
    acquire(share, [1, 3])
    share.advanceTo(2)
    t.doesNotThrow(accept(1, 2))
  },
)

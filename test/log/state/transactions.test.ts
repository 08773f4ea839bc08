/** Transactions in a log, compared with a scan of all its batches. */

import t from 'tap'
import type { AbortedTransaction, Log } from '../../../src/log/log.ts'
import { Producers } from '../../../src/log/state/producers.ts'
import * as batch from '../../../src/records/batch.ts'
import {
  buildEndTransactionMarker,
  readEndTransactionMarker,
} from '../../../src/records/end-transaction-marker.ts'
import fc from '../../support/fast-check.ts'
import { append, Bench, batchAt, directory, flush, startEpoch } from '../fixture.ts'

interface Transaction {
  readonly producerId: number
  readonly firstOffset: number
  /** Infinity while it is open. */
  markerOffset: number
  isAborted: boolean
}

/** All transactions in these batches, by a plain scan. */
function transactionsIn(batches: readonly Buffer[]): Transaction[] {
  const found: Transaction[] = []
  for (const bytes of batches) {
    const producerId = batch.producerId(bytes, 0)
    const open = found.find((one) => one.producerId === producerId && one.markerOffset === Infinity)
    const marker = batch.isControl(bytes, 0) ? readEndTransactionMarker(bytes, 0) : null
    const offset = batch.baseOffset(bytes, 0)
    if (marker !== null) {
      if (open !== undefined) Object.assign(open, { markerOffset: offset, isAborted: !marker.isCommit })
    } else if (open === undefined && batch.isTransactional(bytes, 0))
      found.push({ producerId, firstOffset: offset, markerOffset: Infinity, isAborted: false })
  }
  return found
}

function abortedIn(batches: readonly Buffer[], from: number, to: number): AbortedTransaction[] {
  return transactionsIn(batches)
    .filter((one) => one.isAborted && one.markerOffset >= from && one.firstOffset < to)
    .sort((a, b) => a.markerOffset - b.markerOffset)
    .map(({ producerId, firstOffset }) => ({ producerId, firstOffset }))
}

/** The last stable offset when all below `committed` is committed. */
function stableBelow(batches: readonly Buffer[], committed: number): number {
  const undecided = transactionsIn(batches).filter(({ markerOffset }) => markerOffset >= committed)
  return Math.min(committed, ...undecided.map(({ firstOffset }) => firstOffset))
}

function appendMarker(log: Log, producerId: number, isCommit: boolean, producerEpoch = 0): Buffer {
  const bytes = buildEndTransactionMarker({ producerId, producerEpoch, coordinatorEpoch: 1, isCommit }, 1000)
  batch.stamp(bytes, 0, { baseOffset: log.end, leaderEpoch: log.lastEpoch })
  log.append(bytes)
  return bytes
}

const part = fc.integer({ min: 0, max: 1000 }).map((thousandths) => thousandths / 1000)
const operation = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.record({
      op: fc.constant('append' as const),
      producerId: fc.integer({ min: 0, max: 3 }),
      count: fc.integer({ min: 1, max: 3 }),
    }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      op: fc.constant('end' as const),
      producerId: fc.integer({ min: 0, max: 3 }),
      isCommit: fc.boolean(),
    }),
  },
  { weight: 2, arbitrary: fc.record({ op: fc.constantFrom('truncate' as const, 'advance' as const), part }) },
  {
    weight: 2,
    arbitrary: fc.record({ op: fc.constantFrom('close' as const, 'kill' as const, 'power' as const) }),
  },
  { weight: 1, arbitrary: fc.record({ op: fc.constantFrom('loseSnapshots' as const, 'plain' as const) }) },
)
type Operation = typeof operation extends fc.Arbitrary<infer Value> ? Value : never

class Run {
  readonly #bench = new Bench({ openMax: 4, settings: { segmentBytesMax: 400 } })
  #log!: Log
  /** All that was appended, also below the log start. */
  #batches: Buffer[] = []
  readonly #sequences = new Map<number, number>()
  #hasLostSnapshots = false

  async do(operation: Operation): Promise<void> {
    const log = this.#log
    switch (operation.op) {
      case 'append': {
        const { producerId, count } = operation
        const baseSequence = this.#sequences.get(producerId) ?? 0
        this.#sequences.set(producerId, baseSequence + count)
        const shape = { producerId, producerEpoch: 0, baseSequence, isTransactional: true }
        this.#batches.push(append(log, { count, ...shape }))
        return
      }
      case 'plain':
        this.#batches.push(append(log))
        return
      case 'end':
        this.#batches.push(appendMarker(log, operation.producerId, operation.isCommit))
        return
      case 'truncate': {
        const kept = this.#batches.filter((bytes) => batch.baseOffset(bytes, 0) >= log.base.offset)
        const at = kept[Math.floor(operation.part * kept.length)]
        if (at === undefined) return
        log.truncate(log.positionOf(batch.baseOffset(at, 0)))
        this.#batches.splice(this.#batches.indexOf(at))
        startEpoch(log)
        return
      }
      case 'advance': {
        if (this.#hasLostSnapshots) return
        await flush(log)
        await log.advanceLogStart(Math.floor(operation.part * log.end))
        return
      }
      case 'loseSnapshots':
        // Only snapshots know what deleted batches said.
        if (log.start > 0) return
        this.#hasLostSnapshots = true
        await flush(log)
        for (const name of this.#bench.mount.list(directory))
          if (name.endsWith('.producers'))
            this.#bench.disk.damage(`${directory}/${name}`, () => Buffer.alloc(0))
        return
      default:
        await this.#reopen(operation.op)
    }
  }

  async start(): Promise<void> {
    this.#log = await this.#bench.open()
    startEpoch(this.#log)
  }

  async #reopen(how: 'close' | 'kill' | 'power'): Promise<void> {
    if (how === 'close') await this.#log.close()
    else await flush(this.#log)
    if (how === 'power') this.#bench.losePower()
    else this.#bench.kill()
    await this.start()
  }

  async check(): Promise<void> {
    const log = this.#log
    await flush(log)
    const { start, end } = log
    const step = Math.max(1, Math.floor((end - start) / 6))
    same('last stable offset', log.producers.lastStableOffset(end), stableBelow(this.#batches, end))
    for (let from = start; from < end; from += step) {
      for (let to = from + 1; to <= end; to += step)
        same(
          `aborted in ${from}..${to}`,
          await log.abortedTransactions(from, to),
          abortedIn(this.#batches, from, to),
        )
    }
    for (const { producerId, currentTransactionStart } of log.producers.list()) {
      const open = transactionsIn(this.#batches).findLast((one) => one.producerId === producerId)
      const first = open?.markerOffset === Infinity ? open.firstOffset : -1
      same(`transaction of ${producerId}`, currentTransactionStart, first)
    }
  }
}

function same(what: string, actual: unknown, wanted: unknown): void {
  const [a, w] = [JSON.stringify(actual), JSON.stringify(wanted)]
  if (a !== w) throw new Error(`${what}: ${a} where ${w} should be`)
}

/** An operation after which much may be wrong. */
function isLarge({ op }: Operation): boolean {
  return op !== 'append' && op !== 'end' && op !== 'plain'
}

t.test('transactions follow from the log, whatever happens to it', async (t) => {
  const property = fc.property(
    fc.array(operation, { minLength: 5, maxLength: 60, size: 'max' }),
    async (operations) => {
      const run = new Run()
      await run.start()
      for (const one of operations) {
        await run.do(one)
        if (isLarge(one)) await run.check()
      }
      await run.check()
    },
  )
  await t.resolves(fc.assert(property, { numRuns: Number(process.env.LOG_MODEL_RUNS ?? 60) }))
})

/** Producer 7 at the end of a log. */
class Sender {
  nowMs = 0
  end = 0
  readonly producers = new Producers({ producerExpirationMs: 1000, producersMax: 2 }, this)

  now(): number {
    return this.nowMs
  }
  monotonic(): number {
    return this.nowMs
  }

  send(baseSequence: number, producerEpoch: number, isTransactional = true, producerId = 7): string {
    const bytes = batchAt(this.end, 1, { producerId, producerEpoch, baseSequence, isTransactional })
    const verdict = this.producers.check(bytes)
    if (verdict === 'append') this.#append(bytes)
    return this.#nameOf(verdict)
  }

  controlEntry(
    producerEpoch: number,
    transactionVersion: number,
    coordinatorEpoch = 1,
    isCommit = true,
  ): string {
    const marker = { producerId: 7, producerEpoch, coordinatorEpoch, isCommit }
    const verdict = this.producers.checkMarker(marker, transactionVersion)
    const bytes = buildEndTransactionMarker(marker, 0)
    batch.stamp(bytes, 0, { baseOffset: this.end, leaderEpoch: 1 })
    if (verdict === 'append') this.#append(bytes)
    return this.#nameOf(verdict)
  }

  #append(bytes: Buffer): void {
    this.producers.append(bytes, 0)
    this.end++
  }

  #nameOf(verdict: 'append' | { baseOffset: number } | { refused: string }): string {
    if (verdict === 'append') return verdict
    return 'refused' in verdict ? verdict.refused : `at ${verdict.baseOffset}`
  }
}

t.test('transaction version 2: each transaction has an epoch, and a marker ends only its own', async (t) => {
  const s = new Sender()
  t.equal(s.send(0, 0), 'append')
  t.equal(s.producers.transactionStart(7, 0), 0)
  t.equal(s.controlEntry(0, 2), 'INVALID_PRODUCER_EPOCH', 'the epoch of the records')
  t.equal(s.controlEntry(1, 2), 'append')
  t.equal(s.controlEntry(1, 2), 'at 1', 'the same marker again')
  t.equal(s.send(1, 0), 'INVALID_PRODUCER_EPOCH', 'a batch that arrives after the end of its transaction')
  t.equal(s.send(1, 1), 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'sequences begin again')
  t.equal(s.send(0, 1), 'append')
  t.equal(
    s.controlEntry(1, 2),
    'INVALID_PRODUCER_EPOCH',
    'the first marker does not end the second transaction',
  )
  t.equal(s.producers.transactionStart(7, 1), 2)
  t.equal(s.controlEntry(2, 2, 0), 'TRANSACTION_COORDINATOR_FENCED')
  t.equal(s.controlEntry(2, 2, 2), 'append')
  t.equal(s.producers.transactionStart(7, 2), -1)
})

t.test('older transaction versions: markers have the epoch of the records', async (t) => {
  const s = new Sender()
  t.equal(s.send(0, 3), 'append')
  t.equal(s.controlEntry(2, 0), 'INVALID_PRODUCER_EPOCH')
  t.equal(s.controlEntry(3, 0), 'append')
  t.equal(s.controlEntry(3, 1), 'append', 'it may be of another transaction')
  t.equal(s.send(1, 3), 'append', 'sequences go on')
  t.equal(s.send(0, 3), 'at 0', 'and duplicates are recognised')
  t.equal(s.send(2, 3, false), 'INVALID_TXN_STATE', 'a batch outside the transaction')
})

t.test('a transaction is decided when its marker is committed', async (t) => {
  const s = new Sender()
  const { producers } = s
  s.send(0, 0, false, 8)
  s.send(0, 0)
  s.send(1, 0, false, 8)
  t.same(
    [0, 1, 3].map((highWatermark) => producers.lastStableOffset(highWatermark)),
    [0, 1, 1],
  )
  s.controlEntry(1, 2)
  t.equal(producers.lastStableOffset(3), 1, 'the marker is at 3')
  t.equal(producers.lastStableOffset(4), 4)
  producers.highWatermarkAdvanced(3)
  t.equal(producers.lastStableOffset(3), 1)
  producers.highWatermarkAdvanced(4)
  t.equal(producers.lastStableOffset(4), 4)
})

t.test('a producer with an open transaction never expires', async (t) => {
  const s = new Sender()
  s.send(0, 0)
  for (const producerId of [1, 2, 3, 4]) s.send(0, 0, false, producerId)
  s.nowMs = 5000
  s.send(0, 0, false, 5)
  t.equal(s.producers.lastStableOffset(s.end), 0)
  t.equal(s.send(5, 0), 'OUT_OF_ORDER_SEQUENCE_NUMBER')
  t.equal(s.controlEntry(1, 2), 'append')
  s.nowMs = 9000
  t.same(s.producers.list(), [])
})

t.test('a follower that is installed learns the transactions below its log', async (t) => {
  const leader = new Sender()
  leader.send(0, 0)
  leader.controlEntry(1, 2)
  leader.send(0, 0, true, 8)
  leader.send(1, 0, true, 8)
  const follower = new Sender()
  follower.producers.restore(leader.producers.entriesBelow(3), 3)
  follower.end = 3
  t.equal(follower.producers.lastStableOffset(3), 2)
  t.equal(follower.producers.transactionStart(8, 0), 2)
  t.equal(follower.send(1, 0), 'INVALID_PRODUCER_EPOCH', 'a batch of the transaction that has ended')
})

t.test(
  'aborted transactions are found when no snapshot could be kept, also in a segment that grows',
  async (t) => {
    const bench = new Bench({ settings: { segmentBytesMax: 600 } })
    let log = await bench.open()
    startEpoch(log)
    const loseSnapshots = () => {
      for (const name of bench.mount.list(directory))
        if (name.endsWith('.producers')) bench.disk.damage(`${directory}/${name}`, () => Buffer.alloc(0))
    }
    const abortOne = (producerId: number) => {
      append(log, { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true })
      appendMarker(log, producerId, false)
    }
    while (log.segmentSummaries.length < 2) {
      append(log, { size: 100 })
      await flush(log)
    }
    const start = log.segmentSummaries[1]?.baseOffset ?? 0
    const first = bench.disk.bytesOf(`${directory}/${'0'.repeat(20)}.log`)
    abortOne(7)
    await flush(log)
    await log.advanceLogStart(start)
    // A crash before the files below the log start were deleted: the next start deletes them, and writes a snapshot.
    bench.kill()
    const file = bench.mount.open(`${directory}/${'0'.repeat(20)}.log`, 'create')
    file.write([first], 0)
    file.close()
    log = await bench.open()
    loseSnapshots()
    const found = { producerId: 7, firstOffset: start + 1 }
    t.same(await log.abortedTransactions(start, log.end), [found])
    const { end } = log
    abortOne(8)
    while (log.segmentSummaries.length < 2) {
      append(log, { size: 100 })
      await flush(log)
    }
    loseSnapshots()
    t.same(await log.abortedTransactions(end, log.end), [{ producerId: 8, firstOffset: end }])
    t.same(await log.abortedTransactions(start, log.end), [found, { producerId: 8, firstOffset: end }])
  },
)

t.test('a search that begins below the log start finds nothing once all records are deleted', async (t) => {
  const log = await new Bench({ settings: { segmentBytesMax: 400 } }).open()
  startEpoch(log)
  for (let producerId = 0; producerId < 10; producerId++) {
    append(log, { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true })
    appendMarker(log, producerId, false)
    await flush(log)
  }
  await log.advanceLogStart(log.end)
  t.same(await log.abortedTransactions(0, log.end), [])
})

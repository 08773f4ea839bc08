/** Idempotence as Kafka's ProducerAppendInfo and ProducerStateManager define it. */

import t from 'tap'
import { Producers } from '../../../src/log/state/producers.ts'
import fc from '../../support/fast-check.ts'
import { append, Bench, batchAt, directory, flush, startEpoch } from '../fixture.ts'

const still = { now: () => 0, monotonic: () => 0 }
const options = { producerExpirationMs: 1000, producersMax: 1000 }

/**
 * Producer states and a log of consecutive batches. `send` appends a batch if `check` allows it, and returns
 * the result.
 */
class Sender {
  nowMs = 0
  /** By how much the wall clock has stepped. */
  steppedMs = 0
  offset = 0
  readonly producers: Producers

  constructor(bounds = options) {
    this.producers = new Producers(bounds, {
      now: () => this.nowMs + this.steppedMs,
      monotonic: () => this.nowMs,
    })
  }

  send(baseSequence: number, shape: { count?: number; epoch?: number; id?: number } = {}): unknown {
    const { count = 1, epoch = 0, id = 7 } = shape
    const bytes = batchAt(this.offset, 1, { count, producerId: id, producerEpoch: epoch, baseSequence })
    const verdict = this.producers.check(bytes)
    if (verdict === 'append') {
      this.producers.append(bytes, 0)
      this.offset += count
      return verdict
    }
    return 'refused' in verdict ? verdict.refused : verdict.baseOffset
  }
}

t.test('sequences must be consecutive, and duplicates are recognised', async (t) => {
  const s = new Sender()
  t.equal(s.send(0, { count: 3 }), 'append')
  t.equal(s.send(3), 'append')
  t.equal(s.send(4, { count: 2 }), 'append')
  t.equal(s.send(7), 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'a gap')
  t.equal(s.send(6), 'append')
  t.equal(s.send(7), 'append')
  t.same(
    [s.send(0, { count: 3 }), s.send(3), s.send(4, { count: 2 }), s.send(6), s.send(7)],
    [0, 3, 4, 6, 7],
    'each of the last five',
  )
  t.equal(s.send(0, { count: 2 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'the same start is not the same batch')
  t.equal(s.send(8), 'append')
  t.equal(s.send(0, { count: 3 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'the sixth is forgotten')
  t.equal(s.send(3), 3)
})

t.test('a producer expires by the time that passes, not by steps of the clock', async (t) => {
  for (const steppedMs of [2 * 86_400_000, -2 * 86_400_000]) {
    const s = new Sender()
    s.send(0)
    s.nowMs += options.producerExpirationMs - 1
    s.steppedMs = steppedMs
    t.equal(s.send(0), 0, 'while the broker runs')
    const restarted = new Sender()
    restarted.nowMs = 5
    restarted.steppedMs = steppedMs
    restarted.producers.restore(s.producers.entries(), s.offset)
    t.equal(restarted.send(0), 0, 'after a restart')
    restarted.nowMs += options.producerExpirationMs
    t.equal(restarted.send(0), 'append', 'it has expired')
  }
})

t.test('the result for a duplicate has the offsets of the original batch', async (t) => {
  const s = new Sender()
  s.send(0, { count: 2 })
  s.send(2, { count: 3 })
  const again = batchAt(99, 1, { count: 3, producerId: 7, producerEpoch: 0, baseSequence: 2 })
  t.match(s.producers.check(again), { baseOffset: 2, lastOffset: 4, timestamp: 1004 })
})

t.test('sequences wrap at 2^31, also inside a batch', async (t) => {
  const s = new Sender()
  t.equal(s.send(2147483646), 'append', 'an unknown producer may begin anywhere')
  t.equal(s.send(2147483647), 'append')
  t.equal(s.send(0), 'append')
  const wrapped = new Sender()
  wrapped.send(2147483640, { count: 5 })
  t.equal(wrapped.send(2147483645, { count: 5 }), 'append', 'from 2147483645 to 1')
  t.equal(wrapped.send(2147483645, { count: 5 }), 5, 'recognised')
  t.equal(wrapped.send(2), 'append')
})

t.test('an older epoch is fenced, and a newer one begins with sequence 0', async (t) => {
  const s = new Sender()
  s.send(0, { epoch: 3 })
  s.send(1, { epoch: 3 })
  t.equal(s.send(2, { epoch: 2 }), 'INVALID_PRODUCER_EPOCH')
  t.equal(s.send(2, { epoch: 4 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER')
  t.equal(s.send(0, { epoch: 4 }), 'append')
  t.equal(
    s.send(0, { epoch: 3 }),
    'INVALID_PRODUCER_EPOCH',
    'what the old epoch sent is no duplicate any more',
  )
  t.equal(s.send(1, { epoch: 4 }), 'append')
})

t.test('batches without a producer id are not checked', async (t) => {
  const s = new Sender()
  t.equal(s.send(-1, { id: -1, epoch: -1 }), 'append')
  t.equal(s.send(-1, { id: -1, epoch: -1 }), 'append')
  t.equal(s.producers.size, 0)
})

t.test('producers expire, and the least recently used are dropped beyond the limit', async (t) => {
  const s = new Sender({ producerExpirationMs: 1000, producersMax: 3 })
  s.send(0, { id: 1 })
  s.nowMs = 999
  t.equal(s.send(5, { id: 1 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER')
  s.nowMs = 1000
  t.same(s.producers.list(), [])
  t.equal(s.send(5, { id: 1 }), 'append', 'expired: begins anywhere')
  t.equal(s.send(0, { id: 1 }), 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'and what it sent before is forgotten')
  for (const id of [2, 3, 4]) s.send(0, { id })
  t.same(
    s.producers.list().map(({ producerId }) => producerId),
    [2, 3, 4],
  )
  s.send(1, { id: 2 })
  s.send(0, { id: 5 })
  t.same(
    s.producers.list().map(({ producerId }) => producerId),
    [4, 2, 5],
  )
})

t.test('a rollback restores the states from before', async (t) => {
  const batches = fc.array(
    fc.record({
      id: fc.integer({ min: 0, max: 6 }),
      epoch: fc.integer({ min: 0, max: 2 }),
      count: fc.integer({ min: 1, max: 3 }),
      isControl: fc.boolean(),
    }),
    { maxLength: 200, size: 'max' },
  )
  const property = fc.property(
    batches,
    fc.array(fc.double({ min: 0, max: 1, noNaN: true }), { maxLength: 3 }),
    (list, cuts) => {
      const bounds = { producerExpirationMs: 1000, producersMax: 4 }
      let log: Buffer[] = []
      let offset = 0
      const states = new Producers(bounds, still)
      const add = (list_: typeof list): void => {
        for (const { id, epoch, count, isControl } of list_) {
          const bytes = batchAt(offset, 1, {
            count,
            producerId: id,
            producerEpoch: epoch,
            baseSequence: offset,
            isControl,
          })
          log.push(bytes)
          states.append(bytes, 0)
          offset += count
        }
      }
      add(list)
      for (const part of cuts) {
        const keep = Math.max(0, log.length - Math.floor(part * 40))
        const to = log.slice(0, keep).reduce((end, bytes) => end + bytes.readInt32BE(23) + 1, 0)
        if (!states.rollBack(to)) return
        log = log.slice(0, keep)
        offset = to
        const fresh = new Producers(bounds, still)
        for (const bytes of log) fresh.append(bytes, 0)
        if (JSON.stringify([...states.entries()]) !== JSON.stringify([...fresh.entries()]))
          throw new Error('they differ')
        add(list.slice(0, 5))
      }
    },
  )
  await t.resolves(fc.assert(property, { numRuns: 200 }))
})

t.test('the changes of committed batches are not kept', async (t) => {
  const s = new Sender()
  for (let sequence = 0; sequence < 4; sequence++) s.send(sequence)
  s.producers.highWatermarkAdvanced(2)
  t.notOk(s.producers.rollBack(1), 'below the high watermark the states must be rebuilt')
  t.equal(s.producers.lastOffset(7), 3)
  t.ok(s.producers.rollBack(2))
  t.equal(s.producers.lastOffset(7), 1)
})

t.test('a truncation that a rollback cannot undo rebuilds the states from the log', async (t) => {
  const bench = new Bench({ settings: { segmentBytesMax: 6000 } })
  const log = await bench.open()
  startEpoch(log)
  const sequences = [0, 0, 0]
  const add = (id: number): void => {
    const baseSequence = sequences[id] ?? 0
    append(log, { producerId: id, producerEpoch: 0, baseSequence })
    sequences[id] = baseSequence + 1
  }
  for (let i = 0; i < 600; i++) {
    add(i % 3)
    if (i % 50 === 0) await flush(log)
  }
  await flush(log)
  t.ok(log.segmentSummaries.length > 5)
  const lastOf = (): number[] => log.producers.list().map(({ lastSequence }) => lastSequence)
  t.same(lastOf(), [199, 199, 199])
  for (const position of [500, 130, 31]) {
    log.truncate(position) // one control entry before the records
    const kept = position - 1
    const wanted = [0, 1, 2].map((id) => Math.ceil((kept - id) / 3) - 1)
    t.same(
      log.producers
        .list()
        .map(({ producerId, lastSequence }) => [producerId, lastSequence])
        .sort(),
      wanted.map((last, id) => [id, last]),
    )
  }
  await flush(log)
  const known = log.producers.list()
  t.equal(known.length, 3)
  await log.close()
  const again = await bench.open()
  t.same(again.producers.list(), known, 'the clean marker has them')
})

t.test('the states survive a clean close, a crash and the loss of their snapshots', async (t) => {
  const bench = new Bench()
  let log = await bench.open()
  startEpoch(log)
  for (let i = 0; i < 60; i++)
    append(log, { producerId: i % 4, producerEpoch: 1, baseSequence: Math.floor(i / 4) })
  await flush(log)
  const wanted = JSON.stringify(log.producers.list())
  await log.close()
  bench.kill()
  log = await bench.open()
  t.equal(JSON.stringify(log.producers.list()), wanted, 'after a close')
  startEpoch(log)
  append(log, { producerId: 9, producerEpoch: 0, baseSequence: 5 })
  await flush(log)
  const more = JSON.stringify(log.producers.list())
  bench.losePower()
  log = await bench.open()
  t.equal(JSON.stringify(log.producers.list()), more, 'after a loss of power')
  for (const name of bench.mount.list(directory))
    if (name.endsWith('.producers'))
      bench.disk.damage(`${directory}/${name}`, (bytes) => bytes.fill(1, 10, 20))
  bench.kill()
  log = await bench.open()
  t.equal(JSON.stringify(log.producers.list()), more, 'from the log alone')
})

t.test('a producer is still known when all its batches are deleted', async (t) => {
  const ends = {
    power: (bench: Bench) => bench.losePower(),
    'kill, then power': async (bench: Bench) => {
      bench.kill()
      await bench.open()
      bench.losePower()
    },
  }
  for (const [how, end] of Object.entries(ends)) {
    for (let seed = 1; seed <= 20; seed++) {
      const bench = new Bench({ seed })
      const log = await bench.open()
      startEpoch(log)
      const quiet = append(log, { producerId: 7, producerEpoch: 0, baseSequence: 0 })
      let sequence = 0
      const fill = async (segments: number): Promise<void> => {
        const wanted = (log.segmentSummaries.at(-1)?.baseOffset ?? 0) + 1
        for (let count = 0, last = wanted - 1; count < segments;) {
          append(log, { producerId: 8, producerEpoch: 0, baseSequence: sequence++ })
          await flush(log)
          const now = log.segmentSummaries.at(-1)?.baseOffset ?? 0
          if (now !== last) count++
          last = now
        }
      }
      // The kernel has written back some files by itself, and not necessarily the barrier.
      await fill(2)
      bench.disk.syncAll()
      await log.advanceLogStart(log.segmentSummaries[1]?.baseOffset ?? 0)
      await fill(4)
      await end(bench)
      const again = await bench.open()
      const verdict = again.producers.check(quiet)
      t.match(verdict, { baseOffset: 0 }, `${how}, seed ${seed}`)
      const back = again.positionOf(again.start)
      again.truncate(back + 1)
      t.match(again.producers.check(quiet), { baseOffset: 0 }, `${how}, seed ${seed}: cut far back`)
    }
  }
})

t.test('snapshots that a crash destroyed are written again before segments are deleted', async (t) => {
  for (let seed = 1; seed <= 10; seed++) {
    const bench = new Bench({ seed })
    const log = await bench.open()
    startEpoch(log)
    const quiet = append(log, { producerId: 7, producerEpoch: 0, baseSequence: 0 })
    for (let i = 0; i < 80; i++) append(log, { producerId: 8, producerEpoch: 0, baseSequence: i })
    await flush(log)
    bench.disk.syncAll()
    bench.kill()
    for (const name of bench.mount.list(directory))
      if (name.endsWith('.producers')) bench.mount.remove(`${directory}/${name}`)
    const again = await bench.open()
    t.ok(again.segmentSummaries.length > 4)
    await again.advanceLogStart(again.segmentSummaries[1]?.baseOffset ?? 0)
    bench.losePower()
    const last = await bench.open()
    t.ok(last.start > 0)
    t.match(last.producers.check(quiet), { baseOffset: 0 }, `seed ${seed}`)
  }
})

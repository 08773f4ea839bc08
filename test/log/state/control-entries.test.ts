/** Tests the lookups between offsets, Raft log positions and epochs that Raft and KIP-320 need. */
import t from 'tap'
import type { ControlEntry } from '../../../src/log/log.ts'
import { ControlEntries } from '../../../src/log/state/control-entries.ts'
import { whole } from '../../support/whole.ts'
import { append, Bench, startEpoch } from '../fixture.ts'

/**
 * Builds the non-record entries of the log `E r r r E r r S V r`. E begins an epoch, S sets the log start, V sets the
 * voters, and r is a record.
 */
function drawn(): ControlEntries {
  const controlEntries = new ControlEntries({ offset: 0, position: 0, epoch: 0, start: 0 })
  const add = (controlEntry: ControlEntry, offset: number, position: number, epoch: number): void =>
    controlEntries.append({ controlEntry, offset, position, epoch })
  add({ kind: 'epochStart', leaderId: 1 }, 0, 0, 1)
  add({ kind: 'epochStart', leaderId: 2 }, 3, 4, 3)
  add({ kind: 'logStart', offset: 2 }, 5, 7, 3)
  add({ kind: 'voters', voters: [1, 2, 3], outgoing: [], revision: 0 }, 5, 8, 3)
  return controlEntries
}

const range = (end: number): number[] => Array.from({ length: end }, (_, i) => i)

t.test('offsets and positions convert into each other', async (t) => {
  const controlEntries = drawn()
  t.same(
    range(6).map((offset) => controlEntries.positionOf(offset)),
    [1, 2, 3, 5, 6, 9],
  )
  t.same(
    range(11).map((position) => controlEntries.offsetAt(position)),
    [0, 0, 1, 2, 3, 3, 4, 5, 5, 5, 6],
  )
  t.same(
    range(11).map((position) => controlEntries.epochBefore(position)),
    [0, 1, 1, 1, 1, 3, 3, 3, 3, 3, 3],
  )
  t.same(
    range(6).map((offset) => controlEntries.epochOf(offset)),
    [1, 1, 1, 3, 3, 3],
  )
  t.same(
    controlEntries.between(4, 8).map(({ position }) => position),
    [4, 7],
  )
  t.equal(controlEntries.lastEpoch, 3)
})

t.test('advancing the base changes no position or epoch above it', async (t) => {
  for (let start = 0; start <= 6; start++) {
    const controlEntries = drawn()
    const whole = drawn()
    controlEntries.advanceLogStart(start, start)
    const { position, offset } = controlEntries.base
    t.equal(offset, start)
    t.equal(
      position,
      start === 0 ? 0 : whole.positionOf(start - 1) + 1,
      'control entries at the start stay above it',
    )
    for (let at = position; at <= 10; at++) {
      t.equal(controlEntries.offsetAt(at), whole.offsetAt(at), `offset at ${at} from ${start}`)
      t.equal(controlEntries.epochBefore(at), whole.epochBefore(at), `epoch before ${at} from ${start}`)
    }
    for (let at = start; at < 6; at++) {
      t.equal(controlEntries.positionOf(at), whole.positionOf(at), `position of ${at} from ${start}`)
      t.equal(controlEntries.epochOf(at), whole.epochOf(at))
    }
    t.same(controlEntries.between(position, 99), whole.between(position, 99))
  }
  const controlEntries = drawn()
  controlEntries.advanceLogStart(6, 6)
  t.match(
    controlEntries.list,
    whole([
      { controlEntry: { kind: 'epochStart' }, epoch: 3 },
      { controlEntry: { kind: 'voters', voters: [1, 2, 3] } },
    ]),
  )
  t.equal(controlEntries.epochOf(2), -1, 'below the first known epoch')
  t.equal(controlEntries.epochOf(4), 3)
  t.equal(controlEntries.lastEpoch, 3)
})

t.test('a log start inside a batch leaves the base where the batch begins', async (t) => {
  const controlEntries = drawn()
  const whole = drawn()
  controlEntries.advanceLogStart(4, 3)
  t.same(
    controlEntries.base,
    { offset: 3, position: 4, epoch: 1, start: 4 },
    'offsets 3 and 4 came as one batch',
  )
  t.same(controlEntries.between(4, 99), whole.between(4, 99))
  for (let at = 4; at <= 10; at++) {
    t.equal(controlEntries.offsetAt(at), whole.offsetAt(at))
    t.equal(controlEntries.epochBefore(at), whole.epochBefore(at))
  }
  t.equal(controlEntries.epochOf(3), 3)
  t.same(controlEntries.epochEnd(1, 6), { epoch: 1, endOffset: 4 }, 'never below the log start')
  controlEntries.advanceLogStart(3, 3)
  t.equal(controlEntries.start, 4, 'the log start never moves back')
  controlEntries.advanceLogStart(5, 5)
  t.same(controlEntries.base, { offset: 5, position: 7, epoch: 3, start: 5 })
})

t.test('the end offset of an epoch (KIP-320)', async (t) => {
  const controlEntries = drawn()
  t.same(controlEntries.epochEnd(3, 6), { epoch: 3, endOffset: 6 }, 'the newest ends with the log')
  t.same(controlEntries.epochEnd(1, 6), { epoch: 1, endOffset: 3 })
  t.same(
    controlEntries.epochEnd(2, 6),
    { epoch: 1, endOffset: 3 },
    'unknown in between: the largest below it',
  )
  t.same(
    controlEntries.epochEnd(0, 6),
    { epoch: 0, endOffset: 0 },
    'below the first: that one, and where the first begins',
  )
  t.same(controlEntries.epochEnd(4, 6), { epoch: -1, endOffset: -1 }, 'above the newest: unknown')
  t.same(controlEntries.epochEnd(-1, 6), { epoch: -1, endOffset: -1 })
  controlEntries.append({
    controlEntry: { kind: 'epochStart', leaderId: 1 },
    offset: 6,
    position: 10,
    epoch: 5,
  })
  controlEntries.append({
    controlEntry: { kind: 'epochStart', leaderId: 1 },
    offset: 6,
    position: 11,
    epoch: 6,
  })
  t.same(
    controlEntries.epochEnd(5, 6),
    { epoch: 3, endOffset: 6 },
    'an epoch without a record is none, unless it is the newest',
  )
  t.same(controlEntries.epochEnd(6, 6), { epoch: 6, endOffset: 6 })
  controlEntries.advanceLogStart(5, 5)
  t.same(controlEntries.epochEnd(1, 6), { epoch: 1, endOffset: 5 }, 'never below the start of the log')
  t.same(controlEntries.epochEnd(3, 6), { epoch: 3, endOffset: 6 })
  controlEntries.advanceLogStart(6, 6)
  t.same(controlEntries.epochEnd(3, 6), { epoch: 3, endOffset: 6 })
})

t.test('calls that would break the order of the log fail', async (t) => {
  const bench = new Bench()
  const log = await bench.open()
  t.throws(() => append(log, { count: 1 }) && startEpoch(log, 0), /epochs grow/)
  startEpoch(log, 2)
  t.throws(() => startEpoch(log, 2), /epochs grow/)
  t.throws(
    () => log.appendControlEntry({ kind: 'voters', voters: [], outgoing: [], revision: 0 }, 1),
    /epochs grow/,
  )
  const other = await new Bench().open()
  startEpoch(other, 1)
  t.throws(() => log.append(append(other)), /end of the log|epoch/)
  t.throws(() => log.truncate(99), /truncation lies in the log/)
  await t.rejects(log.advanceLogStart(99), /starts in the log/)
})

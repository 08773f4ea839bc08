import { deepStrictEqual, equal } from 'node:assert/strict'
import t from 'tap'
import { ReplayMarks } from '../../src/protocol/replay-marks.ts'
import fc from '../support/fast-check.ts'

t.test('marks are a set of offsets, and survive their encoding', async (t) => {
  const runs = fc.array(fc.tuple(fc.nat(90), fc.nat(9)))
  const property = fc.property(fc.constantFrom(0, 2 ** 52), runs, (base, added) => {
    const ranges = added.map(([from, length]) => ({ from: base + from, to: base + from + length }))
    const marks = ranges.reduce(
      (before, one) => ReplayMarks.of(before.with([one]).toCommitted()),
      ReplayMarks.none,
    )
    const offsets = Array.from({ length: 101 }, (_, n) => base + n)
    const expected = offsets.filter((offset) => ranges.some(({ from, to }) => from <= offset && offset < to))
    deepStrictEqual(
      offsets.filter((offset) => marks.has(offset)),
      expected,
    )
    equal(marks.countIn(base + 20, base + 60), expected.filter((n) => n >= base + 20 && n < base + 60).length)
    equal(
      marks.firstPending,
      [0, ...offsets].find((offset) => !expected.includes(offset)),
    )
  })
  await t.resolves(fc.assert(property))
})

t.test('the stored form', async (t) => {
  const rangesOf = (offset: number, metadata: string | null) =>
    ReplayMarks.of({ offset, metadata })
      .ranges.map(({ from, to }) => `${from}-${to}`)
      .join()
  t.equal(rangesOf(6, 'replayed:qw'), '0-2,3-6')
  t.equal(rangesOf(4, 'replayed:qw'), '0-2,3-4', 'the offset limits the ranges')
  t.equal(rangesOf(4, null), '0-4', 'a plain offset')
  t.equal(rangesOf(-1, ''), '')
  for (const malformed of ['q', 'q!w', 'B', `g${'A'.repeat(10)}${'_'.repeat(11)}`])
    t.equal(rangesOf(9, `replayed:${malformed}`), '', malformed)
})

t.test('the worst pattern of 16,000 offsets fits into the metadata', async (t) => {
  const pairs = Array.from({ length: 4000 }, (_, n) => ({ from: 2 ** 50 + 4 * n, to: 2 ** 50 + 4 * n + 2 }))
  t.ok(ReplayMarks.none.with(pairs).toCommitted().metadata.length <= 4096)
})

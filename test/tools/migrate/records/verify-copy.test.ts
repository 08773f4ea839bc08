// @slow
import t, { type Test } from 'tap'
import { whole } from '../../../support/whole.ts'
import { compacted, compare, copy, expectSame, first, type Sides, startSides, topic } from './fixture.ts'

/** Expects that both a copy and a comparison report the problem, and that the target is unchanged. */
async function expectRefusal(t: Test, sides: Sides, kind: string, message = /./) {
  const before = [await sides.target.read(), await sides.target.range()]
  t.match(await copy(sides), whole([{ state: 'stopped', problem: { kind, message } }]))
  t.strictSame(await compare(sides, 'ends'), [kind])
  t.strictSame([await sides.target.read(), await sides.target.range()], before)
}

t.test('a target with other records is refused', async (t) => {
  const sides = await startSides(t)
  await sides.source.send(['a', 'b'])
  await sides.target.send(['a', 'b'], 0, { idempotent: false })
  await expectRefusal(t, sides, 'foreign-records', /the last is at offset 1/)
  await sides.source.send(['c', 'd'])
  await sides.source.admin.deleteRecords([{ ...first, before: 3 }])
  await expectRefusal(t, sides, 'foreign-records')
})

t.test('an aborted transaction in the target counts as other records', async (t) => {
  const sides = await startSides(t)
  await sides.source.send(['a', 'b', 'c'])
  await sides.target.transact('abort', ['x'])
  await expectRefusal(t, sides, 'foreign-records')
})

t.test(
  'a target whose other records were deleted is refused, because it would lack the first ones',
  async (t) => {
    const sides = await startSides(t)
    await sides.source.send(['a', 'b', 'c'])
    await sides.target.send(['x'])
    await sides.target.admin.deleteRecords([{ ...first, before: 1 }])
    await expectRefusal(t, sides, 'missing-records', /starts at offset 1/)
  },
)

t.test("records that the target's retention has deleted first are not missing", async (t) => {
  const sides = await startSides(t, { targetConfigs: { 'retention.ms': '3600000' } })
  await sides.source.client.producer().send({ ...first, value: 'old', timestamp: Date.now() - 7_200_000 })
  await copy(sides)
  await sides.to.clock.advance('2h')
  await sides.source.send(['new'])
  t.match(await copy(sides), whole([{ state: 'caught-up' }]))
  t.strictSame([await sides.target.offsets(), await compare(sides, 'contents')], [[1], [null]])
})

t.test('a re-created source is refused, whatever it has at the end of the copy', async (t) => {
  const sides = await startSides(t)
  const { source } = sides
  const record = { ...first, value: 'same', timestamp: 1 }
  await source.client.producer().send(record)
  await copy(sides)
  await source.admin.deleteTopics([topic])
  await source.admin.createTopics([{ name: topic, partitions: 1 }])
  await expectRefusal(t, sides, 'source-recreated')
  await source.client.producer().send(record)
  await expectRefusal(t, sides, 'source-recreated')
  await source.send(['b', 'c'])
  await source.admin.deleteRecords([{ ...first, before: 2 }])
  await expectRefusal(t, sides, 'source-recreated')
})

t.test('a truncated source is refused, also when it has grown again and is compacted', async (t) => {
  const sides = await startSides(t, { configs: compacted })
  const { source } = sides
  await source.send(['a=1'])
  const checkpoint = await sides.from.checkpoint()
  await source.send(['b=1'])
  await copy(sides)
  await checkpoint.restore()
  await expectRefusal(t, sides, 'source-truncated', /it ends at offset 1, and the target at 2/)
  await source.send(['c=1', 'c=2'])
  await expectRefusal(t, sides, 'source-truncated', /the records at offset 1 differ/)
  await sides.from.clock.advance('2m')
  t.strictSame(await source.offsets(), [0, 2])
  await expectRefusal(t, sides, 'source-truncated', /lost the records from offset 1 on/)
})

t.test('a source that has records where the target has a gap is refused', async (t) => {
  const sides = await startSides(t)
  await sides.source.send(['a'])
  const checkpoint = await sides.from.checkpoint()
  await sides.source.transact('abort', ['b'])
  await copy(sides)
  await checkpoint.restore()
  await sides.source.send(['c', 'd', 'e'])
  await expectRefusal(t, sides, 'source-truncated', /the target lacks the record at offset 1/)
})

t.test('a copy continues after its last record was compacted, and after a long gap', async (t) => {
  const sides = await startSides(t, { configs: compacted })
  const { source } = sides
  await source.send(['a=1', 'b=1'])
  await source.import([], 2 ** 34)
  await copy(sides)
  await sides.from.brokers[0]?.restart()
  await source.send(['b=2'])
  await sides.from.clock.advance('2m')
  t.strictSame(await source.offsets(), [0, 2 ** 34])
  t.match(await copy(sides), whole([{ state: 'caught-up', copiedRecords: 1 }]))
  await sides.to.clock.advance('2m')
  await expectSame(t, sides)
})

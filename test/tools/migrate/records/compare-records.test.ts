// @slow
import t from 'tap'
import { sizeOf } from '../../../../src/base/bytes.ts'
import { BatchBuilder } from '../../../../src/records/records.ts'
import { LogClient } from '../../../../src/tools/migrate/records/log-client.ts'
import { stampOrigin, topicHashOf } from '../../../../src/tools/migrate/records/origin.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { compacted, compare, copierFor, copy, expectSame, first, startSides } from './fixture.ts'

t.test('compacted logs agree although either has superseded records or tombstones', async (t) => {
  const sides = await startSides(t, { configs: compacted })
  await sides.source.send(['a=1', 'b=1', 'c=1', 'a=2'])
  await sides.source.send(['b=', 'd=1'])
  await copy(sides)
  await sides.from.clock.advance('3h')
  await sides.source.send(['c=2'])
  await sides.from.clock.advance('2m')
  t.strictSame(await sides.source.offsets(), [3, 5, 6])
  t.strictSame(
    await compare(sides, 'contents'),
    ['behind'],
    'a record that is not copied yet explains a hole',
  )
  await sides.source.send(['c=3', 'd=', 'e=1'])
  await copy(sides)
  t.strictSame(await compare(sides, 'contents'), [null])
  await sides.to.clock.advance('3h')
  await sides.source.send(['f=1'])
  await copy(sides)
  await sides.to.clock.advance('2m')
  t.strictSame([await sides.target.offsets(), await compare(sides, 'contents')], [[3, 7, 9, 10], [null]])
})

t.test('logs that were compacted differently are read once', async (t) => {
  const [keys, valueBytes] = [400, 10_000]
  const sides = await startSides(t, { configs: compacted })
  for (const letter of 'ab') {
    const texts = Array.from({ length: keys }, (_, key) => `${key}=${letter.repeat(valueBytes)}`)
    await sides.source.send(texts, 0, { batchBytesMax: 50_000, compression: 'none' })
  }
  await copy(sides)
  await sides.to.clock.advance('2m')
  t.equal((await sides.target.offsets()).length, keys)
  const fetches = t.capture(LogClient.prototype, 'fetch', LogClient.prototype.fetch)
  t.strictSame(await compare(sides, 'contents'), [null])
  let bytes = 0
  for (const call of fetches()) if ('returned' in call) bytes += sizeOf((await call.returned).batches)
  t.equal(Math.round(bytes / (3 * keys * valueBytes)), 1)
})

t.test('batches with holes are copied as they are', async (t) => {
  const sides = await startSides(t, { configs: compacted })
  await sides.source.send(['a=1', 'b=1', 'c=', 'a=2', 'd=1'], 0, { compression: 'lz4' })
  await sides.source.send(['e=1'])
  await sides.source.send(['d=2', 'e=2'])
  await sides.from.clock.advance('2m')
  await copy(sides)
  t.strictSame(await sides.target.offsets(), [1, 2, 3, 6, 7])
  await expectSame(t, sides)
})

t.test('a tombstone that the source has removed before the copy saw it stops every run', async (t) => {
  const sides = await startSides(t, { configs: compacted })
  await sides.source.send(['a=1', 'b=1'])
  await copy(sides)
  await sides.source.send(['a=', 'c=1'])
  await sides.from.clock.advance('3h')
  await sides.source.send(['d=1'])
  await sides.from.clock.advance('2m')
  t.strictSame(await sides.source.offsets(), [1, 3, 4])
  const stopped = {
    state: 'stopped',
    problem: { kind: 'missed-tombstone', message: /at offset 0/ },
    targetEnd: 2,
  }
  t.match([await copy(sides), await copy(sides)], whole([[stopped], [stopped]]))
  t.strictSame(
    [await compare(sides, 'ends'), await compare(sides, 'contents')],
    [['behind'], ['missed-tombstone']],
  )
})

t.test('a tombstone that the source removes during the copy is found at the end', async (t) => {
  const sides = await startSides(t, { configs: compacted })
  const { source, from } = sides
  await source.send(['a=1', 'b=1'])
  await copy(sides)
  await source.send(['c=1', 'c=2'])
  await source.send(['a=', 'd=1'])
  await from.clock.advance('3h')
  sides.to.faults.fillDisk()
  const copier = copierFor(sides)
  copier.add([first])
  await until('the first comparison has passed', () => copier.progress()[0]?.state === 'retrying')
  await source.send(['e=1'])
  await from.clock.advance('2m')
  // The copier retries while the target's disk is full. An attempt that began before the source was compacted may have
  // fetched the tombstone. Keep the disk full until a later attempt has begun, so that the tombstone is never copied.
  await source.send(['f=1'])
  await until('an attempt has begun after the compaction', () => copier.progress()[0]?.sourceEnd === 8)
  sides.to.faults.clear()
  await copier.finished()
  t.match(copier.progress(), whole([{ problem: { kind: 'missed-tombstone' }, targetEnd: 8 }]))
})

t.test('only the comparison of contents finds a difference before the last batch', async (t) => {
  const original = { key: Buffer.from('a'), value: Buffer.from('1'), timestamp: 1 }
  const variants = {
    'the records at offset 0 differ': [
      { ...original, value: null },
      { ...original, key: Buffer.from('b') },
      { ...original, timestamp: 2 },
      { ...original, headers: [{ key: 'trace', value: null }] },
    ],
    'the target lacks the record at offset 0': [null],
  }
  const sides = await startSides(t)
  await sides.source.client.producer().send({ ...first, ...original })
  await sides.source.send(['last'])
  const [{ topicId = '' } = {}] = await sides.source.admin.describeTopics([first.topic])
  const empty = await sides.to.checkpoint()
  for (const [message, records] of Object.entries(variants)) {
    for (const record of records) {
      const builder = new BatchBuilder({ codec: 'none' })
      builder.append(record ?? original)
      const bytes = builder.build()
      stampOrigin(bytes, topicHashOf(topicId))
      await empty.restore()
      await sides.target.import(record === null ? [] : [bytes], 1)
      // The copier would refuse to continue, because the target now differs from the source. So copy the last batch
      // here.
      const log = await sides.source.open()
      const { batches } = await log.client.fetch(log, 1, 1000)
      for (const one of batches) stampOrigin(one, topicHashOf(topicId))
      await sides.target.import([...batches], 2)
      t.strictSame(await compare(sides, 'ends'), [null])
      t.match(
        await copierFor(sides).compare([first], 'contents'),
        whole([{ problem: { kind: 'different-records', message } }]),
      )
    }
  }
})

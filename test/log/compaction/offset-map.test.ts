import t from 'tap'
import { Chaskey } from '../../../src/base/chaskey.ts'
import { OffsetMap } from '../../../src/log/compaction/offset-map.ts'
import fc from '../../support/fast-check.ts'

t.test(
  'a record is replaced by any later dirty record with its key, however far the offsets are apart',
  async (t) => {
    const step = fc.record({ key: fc.nat(30), gap: fc.constantFrom(1, 1, 1, 1, 7, 100, 2 ** 32) })
    const steps = fc.array(step, { minLength: 1, maxLength: 100, size: 'max' })
    const property = fc.property(
      steps,
      fc.nat(),
      fc.integer({ min: 100, max: 2000 }),
      (all, clean, bytesMax) => {
        let end = 0
        const records = all.map(({ key, gap }) => {
          end += gap
          return { key: Buffer.from(`${key}`), offset: end - 1 }
        })
        const dirty = records.slice(clean % records.length)
        const map = new OffsetMap(
          new Chaskey(Buffer.alloc(16, 1)),
          { from: dirty[0]?.offset ?? 0, end },
          bytesMax,
        )
        const mappedEnd = dirty.find(({ key, offset }) => !map.put(key, 0, key.length, offset))?.offset ?? end
        const isReplaced = (key: Buffer, offset: number) =>
          dirty.some((later) => later.offset > offset && later.offset < mappedEnd && later.key.equals(key))
        return (
          map.bytes <= bytesMax &&
          records
            .filter(({ offset }) => offset < mappedEnd)
            .every(
              ({ key, offset }) => map.isReplaced(key, 0, key.length, offset) === isReplaced(key, offset),
            )
        )
      },
    )
    await t.resolves(fc.assert(property, { numRuns: 300 }))
  },
)

t.test('a map of several pages holds one key for 32 bytes, and counts the replaced offsets', async (t) => {
  const keys = 70_000
  const from = 2 ** 32 - 1000
  const map = new OffsetMap(new Chaskey(Buffer.alloc(16, 1)), { from, end: from + 3 * keys }, 32 * keys)
  const key = Buffer.alloc(4)
  let end = from
  const put = (id: number) => map.put(key, 0, key.writeInt32BE(id), end++)
  const ids = Array.from({ length: keys }, (_, id) => id)
  t.ok(ids.every(put))
  t.notOk(put(keys), 'a full map refuses a new key')
  t.ok(ids.filter((id) => id % 2 === 0).every(put))
  t.equal(map.countReplaced(0, 2 ** 40), keys / 2)
  t.ok(ids.every((id) => map.countReplaced(from + id, from + id + 1) === 1 - (id % 2)))
  t.ok(ids.every((id) => map.isReplaced(key, 0, key.writeInt32BE(id), from - 1)))
  t.notOk(map.isReplaced(key, 0, key.writeInt32BE(keys), from - 1))
})

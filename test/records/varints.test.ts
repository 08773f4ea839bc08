import t from 'tap'
import { MalformedRecords } from '../../src/records/errors.ts'
import {
  RecordCursor,
  varintSize,
  varlongSize,
  writeVarint,
  writeVarlong,
} from '../../src/records/varints.ts'
import fc from '../support/fast-check.ts'

t.test('varints of 32 and 64 bits', async () => {
  const buffer = Buffer.alloc(16)
  const int32 = fc.integer()
  const int53 = fc.oneof(fc.maxSafeInteger(), fc.integer())
  await fc.assert(
    fc.property(int32, (value) => {
      const end = writeVarint(buffer, 0, value)
      return new RecordCursor(buffer, 0, end).varint() === value && end === varintSize(value)
    }),
  )
  await fc.assert(
    fc.property(int53, (value) => {
      const end = writeVarlong(buffer, 0, value)
      return new RecordCursor(buffer, 0, end).varlong() === value && end === varlongSize(value)
    }),
  )
})

t.test('nothing is read beyond the end of a record', async (t) => {
  const buffer = Buffer.from([0x80, 0x02, 0x04])
  for (const read of ['varint', 'varlong', 'byte', 'nullableBytes'] as const) {
    t.throws(() => new RecordCursor(buffer, 1, 1)[read](), MalformedRecords, read)
  }
  t.throws(() => new RecordCursor(buffer, 0, 1).varint(), MalformedRecords)
  t.throws(() => new RecordCursor(buffer, 1, 2).bytes(2), MalformedRecords)
})

t.test('a timestamp at the ends of int64', async (t) => {
  const read = (hex: string) => new RecordCursor(Buffer.from(hex, 'hex'), 0, hex.length / 2).varlong()
  t.equal(read('feffffffffffffffff01'), 2 ** 63)
  t.equal(read('ffffffffffffffffff01'), -(2 ** 63))
  t.equal(read('01'), -1)
  t.equal(read('8001'), 64)
})

import { RecordCursor, writeVarint } from './varints.ts'

const varintBytesMax = 5

/**
 * A copy of `count` records with the offset deltas 0, 1, 2 and so on, -1 for every negative length, and no padding.
 * `scanRecords` must have accepted them.
 */
export function normalizeRecords(records: Buffer, count: number): Buffer {
  const cursor = new RecordCursor(records, 0, records.length)
  // Only the offset delta can grow, and the length of the record with it.
  const out = Buffer.allocUnsafeSlow(records.length + (count + 1) * varintBytesMax)
  let end = 0
  for (let index = 0; index < count; index++) {
    // The length is known last, so the fields are written after a gap and then moved up.
    const body = end + varintBytesMax
    cursor.varint()
    const from = cursor.at
    cursor.skip(1)
    cursor.varlong()
    let to = body + records.copy(out, body, from, cursor.at)
    cursor.varint()
    to = writeVarint(out, to, index)
    to = copyField(cursor, out, copyField(cursor, out, to))
    const headerCount = cursor.varint()
    to = writeVarint(out, to, headerCount)
    for (let i = 0; i < 2 * headerCount; i++) to = copyField(cursor, out, to)
    end = writeVarint(out, end, to - body)
    out.copyWithin(end, body, to)
    end += to - body
  }
  return out.subarray(0, end)
}

/** Returns the position after the copy. */
function copyField(cursor: RecordCursor, out: Buffer, at: number): number {
  const length = Math.max(-1, cursor.varint())
  const to = writeVarint(out, at, length)
  return length <= 0 ? to : to + cursor.bytes(length).copy(out, to)
}

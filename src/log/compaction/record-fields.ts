import type { LoopBudget } from '../../io/loop-budget.ts'
import { MalformedRecords } from '../../records/errors.ts'
import { RecordCursor } from '../../records/varints.ts'

/**
 * A cursor over the uncompressed records of a batch. It reads only the fields that compaction needs, and allocates no
 * object per record.
 * @see records/record.ts for the format
 */
class RecordFields {
  /** The current record lies in [from, end), including its length prefix. */
  from = 0
  end = 0
  timestampDelta = 0
  /** Where the fields after the timestamp delta begin. */
  restFrom = 0
  offsetDelta = 0
  /** The key lies in [keyFrom, keyEnd). Without a key both are -1. */
  keyFrom = 0
  keyEnd = 0
  hasValue = false
  readonly #cursor: RecordCursor

  constructor(bytes: Buffer) {
    this.#cursor = new RecordCursor(bytes, 0, bytes.length)
  }

  /** Moves to the next record. @throws MalformedRecords */
  next(): void {
    const cursor = this.#cursor
    this.from = cursor.at = this.end
    const length = cursor.varint()
    if (length <= 0 || length > cursor.end - cursor.at) {
      throw new MalformedRecords(`a record of ${length} bytes where ${cursor.end - cursor.at} follow`)
    }
    this.end = cursor.at + length
    cursor.byte()
    this.timestampDelta = cursor.varlong()
    this.restFrom = cursor.at
    this.offsetDelta = cursor.varint()
    const keyLength = cursor.varint()
    this.keyFrom = keyLength < 0 ? -1 : cursor.at
    this.keyEnd = keyLength < 0 ? -1 : cursor.at + keyLength
    if (this.keyEnd > this.end) throw new MalformedRecords(`a key of ${keyLength} bytes`)
    if (keyLength > 0) cursor.at += keyLength
    this.hasValue = cursor.varint() >= 0
  }
}

/** The number of records that are visited between two readings of the clock. */
const recordsPerStep = 256

/** Calls `visit` for the first `count` of the `records`, until it returns false. @throws MalformedRecords */
export async function visitRecords(
  records: Buffer,
  count: number,
  budget: Pick<LoopBudget, 'yieldIfSpent'>,
  visit: (fields: RecordFields) => boolean | undefined,
): Promise<void> {
  const fields = new RecordFields(records)
  for (let i = 1; i <= count; i++) {
    if (i % recordsPerStep === 0) await budget.yieldIfSpent()
    fields.next()
    if (visit(fields) === false) return
  }
}

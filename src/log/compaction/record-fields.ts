import type { LoopBudget } from '../../io/loop-budget.ts'
import { RecordCursor } from '../../records/varints.ts'

/**
 * A cursor over the uncompressed records of a batch. It reads only the fields that compaction needs, and allocates no
 * object per record. The records must have passed `checkStoredRecords`.
 * @see records/record.ts for the format
 */
class RecordFields {
  /** The current record lies in [from, end), including its length prefix. */
  from = 0
  end = 0
  /** Where the fields after the timestamp delta begin. */
  restFrom = 0
  offsetDelta = 0
  /** The key lies in [keyFrom, keyEnd). Without a key both are -1. */
  keyFrom = 0
  keyEnd = 0
  hasValue = false
  readonly #bytes: Buffer
  #timestampFrom = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /** It is decoded on demand, because only the records that stay need it. */
  get timestampDelta(): number {
    return new RecordCursor(this.#bytes, this.#timestampFrom, this.restFrom).varlong()
  }

  /** Moves to the next record. */
  next(): void {
    const bytes = this.#bytes
    this.from = this.end
    let at = afterVarint(bytes, this.from)
    this.end = at + varintIn(bytes, this.from, at)
    this.#timestampFrom = at + 1
    this.restFrom = afterVarint(bytes, at + 1)
    at = afterVarint(bytes, this.restFrom)
    this.offsetDelta = varintIn(bytes, this.restFrom, at)
    const keyFrom = afterVarint(bytes, at)
    const keyLength = varintIn(bytes, at, keyFrom)
    this.keyFrom = keyLength < 0 ? -1 : keyFrom
    this.keyEnd = keyLength < 0 ? -1 : keyFrom + keyLength
    // The lowest bit of the value's length is its sign.
    this.hasValue = (bytes[keyLength < 0 ? keyFrom : this.keyEnd]! & 1) === 0
  }
}

function afterVarint(bytes: Buffer, from: number): number {
  let at = from
  while (bytes[at]! >= 0x80) at++
  return at + 1
}

function varintIn(bytes: Buffer, from: number, end: number): number {
  let bits = bytes[end - 1]!
  for (let at = end - 2; at >= from; at--) bits = (bits << 7) | (bytes[at]! & 0x7f)
  return (bits >>> 1) ^ -(bits & 1)
}

/** The number of records that are visited between two readings of the clock. */
const recordsPerStep = 256

/** Calls `visit` for the first `count` of the `records`, until it returns false. */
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

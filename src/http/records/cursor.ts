/**
 * A cursor is a position in each partition of a topic: the records below it are older, the others newer. It holds
 * all of its state, so any broker continues it, in either direction.
 */
import { HttpProblem } from '../problem.ts'

export interface Cursor {
  /** Tells a re-created topic from its predecessor. */
  readonly topicTag: string
  /** null for all partitions. */
  readonly partition: number | null
  /** By partition, or the one offset of `partition`. A partition that was added later is at offset 0. */
  readonly offsets: readonly number[]
}

export const topicTagOf = (topicId: string): string => topicId.replaceAll('-', '').slice(-12)

/** Offsets are varints of their difference from the previous one: about two bytes for each partition. */
export function formatCursor({ topicTag, partition, offsets }: Cursor): string {
  const bytes: number[] = []
  const put = (value: number): void => {
    let rest = value
    for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push(128 + (rest % 128))
    bytes.push(rest)
  }
  // Write the count first, so that a truncated cursor is detected.
  put(offsets.length)
  let previous = 0
  for (const offset of offsets) {
    put(offset >= previous ? 2 * (offset - previous) : 2 * (previous - offset) - 1)
    previous = offset
  }
  return `${topicTag}.${partition ?? 'all'}.${Buffer.from(bytes).toString('base64url')}`
}

/** @throws HttpProblem 400 */
export function parseCursor(text: string): Cursor {
  const [, topicTag = '', partition = '', packed = ''] =
    /^([\da-f]{12})\.(all|\d{1,9})\.([\w-]+)$/.exec(text) ?? []
  const numbers: number[] = []
  let value = 0
  let scale = 1
  for (const byte of Buffer.from(packed, 'base64url')) {
    value += (byte % 128) * scale
    scale *= 128
    if (byte >= 128) continue
    numbers.push(value)
    value = 0
    scale = 1
  }
  let previous = 0
  const offsets = numbers.slice(1).map((zigzag) => {
    previous += zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2
    return previous
  })
  const cursor = { topicTag, partition: partition === 'all' ? null : Number(partition), offsets }
  const isValid =
    offsets.every((offset) => Number.isSafeInteger(offset) && offset >= 0) &&
    (cursor.partition === null || offsets.length === 1) &&
    formatCursor(cursor) === text
  if (!isValid)
    throw new HttpProblem(
      400,
      'Invalid cursor',
      'the cursor is incomplete or changed: pass it as it was returned',
    )
  return cursor
}

/**
 * Which dead letters of a partition have been replayed. The marks are a committed offset of the topic's replay group:
 * the offset is the end of the last marked range, and its metadata has the ranges. An offset without such metadata, as
 * after a reset, marks everything before it. The marks are valid up to the end of the offset's leader epoch: beyond it
 * the log has lost the marked records, and new ones may have their offsets (KIP-320).
 *
 * The metadata holds the lengths of the alternating pending and marked runs in Elias gamma code. That takes at most
 * 1.5 bits for each offset, so any pattern of 16,000 offsets fits into the default `offset.metadata.max.bytes`.
 */

const groupPrefix = 'lograft.replays.'
const metadataPrefix = 'replayed:'
const base64url = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'
const bitsOfDigit = new Map([...base64url].map((digit, value) => [digit, value.toString(2).padStart(6, '0')]))

export const replayGroupOf = (topic: string): string => groupPrefix + topic
export const isReplayGroup = (groupId: string): boolean => groupId.startsWith(groupPrefix)
export const hasRanges = (metadata: string): boolean => metadata.startsWith(metadataPrefix)

export interface MarkedRange {
  readonly from: number
  /** Exclusive. */
  readonly to: number
}

export interface CommittedMarks {
  readonly offset: number
  readonly metadata: string
}

export class ReplayMarks {
  static readonly none = new ReplayMarks([])
  /** Ascending, with a gap between any two. They may include offsets that have no record. */
  readonly ranges: readonly MarkedRange[]

  private constructor(ranges: readonly MarkedRange[]) {
    this.ranges = ranges
  }

  /** Malformed ranges mark nothing, so that they cannot hide a failure. */
  static of(
    committed: { readonly offset: number; readonly metadata: string | null } | undefined,
  ): ReplayMarks {
    const end = Math.min(committed?.offset ?? 0, Number.MAX_SAFE_INTEGER)
    const metadata = committed?.metadata ?? ''
    const ranges = hasRanges(metadata)
      ? decode(metadata.slice(metadataPrefix.length))
      : [{ from: 0, to: end }]
    return ReplayMarks.none.with(ranges.map(({ from, to }) => ({ from, to: Math.min(to, end) })))
  }

  get firstPending(): number {
    return this.firstPendingFrom(0)
  }

  /** The first offset from `start` on that has no mark. */
  firstPendingFrom(start: number): number {
    return this.ranges.find(({ from, to }) => from <= start && start < to)?.to ?? start
  }

  has(offset: number): boolean {
    return this.countIn(offset, offset + 1) > 0
  }

  /** Counts the marked offsets from `from` to before `to`. */
  countIn(from: number, to: number): number {
    let at = 0
    for (let high = this.ranges.length; at < high;) {
      const middle = (at + high) >> 1
      if ((this.ranges[middle]?.to ?? 0) <= from) at = middle + 1
      else high = middle
    }
    let count = 0
    for (let one = this.ranges[at]; one !== undefined && one.from < to; one = this.ranges[++at])
      count += Math.max(0, Math.min(one.to, to) - Math.max(one.from, from))
    return count
  }

  /** Returns the union. The added ranges may be empty, overlap, and have any order. */
  with(added: readonly MarkedRange[]): ReplayMarks {
    const union: { from: number; to: number }[] = []
    for (const { from, to } of [...this.ranges, ...added].sort((a, b) => a.from - b.from)) {
      const last = union.at(-1)
      if (last !== undefined && from <= last.to) last.to = Math.max(last.to, to)
      else if (from < to) union.push({ from, to })
    }
    return new ReplayMarks(union)
  }

  toCommitted(): CommittedMarks {
    return { offset: this.ranges.at(-1)?.to ?? 0, metadata: metadataPrefix + encode(this.ranges) }
  }
}

/** The code has no zero, so the first pending run starts before the first offset. */
const origin = -1

function gamma(length: number): string {
  const binary = length.toString(2)
  return '0'.repeat(binary.length - 1) + binary
}

function encode(ranges: readonly MarkedRange[]): string {
  return ranges
    .map(({ from, to }, at) => gamma(from - (ranges[at - 1]?.to ?? origin)) + gamma(to - from))
    .join('')
    .replace(/.{1,6}/g, (bits) => base64url.charAt(Number.parseInt(bits.padEnd(6, '0'), 2)))
}

function decode(text: string): MarkedRange[] {
  if (!/^[\w-]*$/.test(text)) return []
  const bits = Array.from(text, (digit) => bitsOfDigit.get(digit)).join('')
  let at = 0
  const readLength = (): number => {
    const start = bits.indexOf('1', at)
    at = 2 * start - at + 1
    return start < 0 || at > bits.length ? Number.NaN : Number.parseInt(bits.slice(start, at), 2)
  }
  const ranges: MarkedRange[] = []
  while (bits.includes('1', at)) {
    const from = (ranges.at(-1)?.to ?? origin) + readLength()
    const to = from + readLength()
    if (!Number.isSafeInteger(to)) return []
    ranges.push({ from, to })
  }
  return ranges
}

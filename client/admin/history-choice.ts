/** Chooses the history from which each partition of a topic is restored. */
import { longestHistory } from '../../src/protocol/remote-history.ts'
import { InvalidArgument } from '../base/errors.ts'

/** One version of a partition in the object store. A further one begins when its log is recovered, restored or copied. */
export interface RemoteHistory {
  /** Unique within the partition. */
  readonly id: number
  readonly logStart: number
  readonly endOffset: number
  readonly bytes: number
  /** When it last changed, in ms since 1970; null if the store does not say. */
  readonly writtenAt: number | null
  /** Why it cannot be restored; null if it can. */
  readonly damage: string | null
}

/** The history with the highest end offset, the one that began last, or the ids of histories by partition. */
export type HistoryChoice = 'longest' | 'latest' | { readonly [partition: number]: number }

/** @throws InvalidArgument */
export function checkHistoryChoice(choice: HistoryChoice | undefined, partitions: number): void {
  if (choice === undefined || choice === 'longest' || choice === 'latest') return
  if (
    Object.prototype.toString.call(choice) !== '[object Object]' ||
    !Object.values(choice).every(Number.isInteger)
  )
    throw new InvalidArgument(
      "history must be 'longest', 'latest', or an object with the ids of histories by partition",
    )
  const unknown = Object.keys(choice).find((key) => !/^(0|[1-9]\d*)$/.test(key) || Number(key) >= partitions)
  if (unknown !== undefined)
    throw new InvalidArgument(`history names partition ${unknown}, which the topic does not have`)
}

/** Returns undefined for a partition without histories. @throws InvalidArgument */
export function chooseHistory(
  partition: number,
  histories: readonly RemoteHistory[],
  choice: HistoryChoice | undefined,
): RemoteHistory | undefined {
  const wanted = typeof choice === 'object' ? choice[partition] : choice
  const offered = histories.map(describe).join('; ') || 'none, because it has at most one'
  if (wanted === 'latest') return histories.at(-1)
  if (typeof wanted === 'number') {
    const named = histories.find(({ id }) => id === wanted)
    if (named !== undefined) return named
    throw new InvalidArgument(`partition ${partition} offers no history ${wanted}. The choices: ${offered}`)
  }
  const longest = longestHistory(histories)
  // A recovery may skip offsets, so the highest end offset alone does not prove that a history has the most records.
  if (wanted === 'longest' || histories.every(({ bytes }) => bytes <= (longest?.bytes ?? 0))) return longest
  throw new InvalidArgument(
    `it is not clear which history of partition ${partition} is the longest, because the one with the highest offset has fewer bytes. ` +
      `Set the history option to longest, latest or an id for this partition: ${offered}`,
  )
}

function describe({ id, logStart, endOffset, bytes, damage }: RemoteHistory): string {
  return `id ${id}, ${damage === null ? `offsets ${logStart}-${endOffset}, ${bytes} bytes` : 'damaged'}`
}

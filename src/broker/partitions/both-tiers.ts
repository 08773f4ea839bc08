/**
 * Answers questions about a partition from the object store and the local log together. The boundary between the two
 * may move up during any await, and what has left the local log meanwhile is then looked up remotely.
 */
import { Refused } from '../../base/errors.ts'
import type { AbortedTransaction, RecordPlace } from '../../log/log.ts'
import type { RemoteLog } from '../../log/remote-log.ts'

export interface Tiers {
  readonly start: number
  readonly localStart: number
  /** @throws Refused if this broker has no object store */
  readonly remote: RemoteLog
}

/** Whether a local read has failed only because its records have been evicted, and are in the object store. */
export function wasEvicted(
  { start, localStart }: Omit<Tiers, 'remote'>,
  offset: number,
  error: unknown,
): boolean {
  return (
    error instanceof Refused && error.code === 'OFFSET_OUT_OF_RANGE' && start <= offset && offset < localStart
  )
}

export async function abortedInBothTiers(
  tiers: Tiers,
  from: number,
  to: number,
  local: (from: number) => readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]>,
): Promise<readonly AbortedTransaction[]> {
  // A transaction that spans the boundary is found in both tiers.
  const byFirstOffset = new Map<number, AbortedTransaction>()
  for (let offset = from; offset < to;) {
    const isRemote = offset < tiers.localStart
    const end = isRemote ? Math.min(to, tiers.localStart) : to
    try {
      const found = await (isRemote ? tiers.remote.abortedTransactions(offset, end) : local(offset))
      for (const aborted of found) byFirstOffset.set(aborted.firstOffset, aborted)
      offset = end
    } catch (error) {
      if (isRemote || !wasEvicted(tiers, offset, error)) throw error
    }
  }
  return [...byFirstOffset.values()]
}

/** The first record in [`fromOffset`, `boundOffset`) whose timestamp is at least `timestamp`. */
export async function findTimeInBothTiers(
  tiers: Tiers,
  timestamp: number,
  fromOffset: number,
  boundOffset: number,
  local: () => Promise<RecordPlace | null>,
): Promise<RecordPlace | null> {
  for (let searched = fromOffset; ;) {
    const { start, localStart } = tiers
    const [from, to] = [Math.max(searched, start), Math.min(localStart, boundOffset)]
    const remote = from < to ? await tiers.remote.offsetForTime(timestamp, from, to) : null
    if (remote !== null) return remote
    const found = await local()
    if (tiers.localStart === localStart) return found
    searched = Math.max(searched, localStart)
  }
}

/** The first record in [`fromOffset`, `boundOffset`) with the largest timestamp. */
export async function findMaxTimestampInBothTiers(
  tiers: Tiers,
  fromOffset: number,
  boundOffset: number,
  local: () => Promise<RecordPlace | null>,
): Promise<RecordPlace | null> {
  const found = await local()
  const [from, to] = [Math.max(tiers.start, fromOffset), Math.min(tiers.localStart, boundOffset)]
  if (from >= to) return found
  // Give the local result as a floor. Timestamps usually grow, so the manifest alone shows that no object reaches it.
  return (await tiers.remote.offsetOfMaxTimestamp(found?.timestamp ?? 0, from, to)) ?? found
}

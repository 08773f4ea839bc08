/** Sends queries about many partitions to their leaders, with one call to each broker. */
import { Refused } from '../../base/errors.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import type { PartitionId, PeerCalls } from './peer-calls.ts'

export interface LeaderCaller {
  readonly clock: Clock
  readonly calls: Pick<PeerCalls, 'call' | 'leaderOrSelf'>
}

/** Pairs every query with its result, if that has arrived in time. A result has the position of its query in `at`. */
export async function askLeaders<
  Sent,
  Query extends Sent & PartitionId,
  Result extends { readonly at: number },
>(
  { calls, clock }: LeaderCaller,
  call: PeerCall<{ queries: readonly Sent[] }, { results: readonly Result[] }>,
  all: readonly Query[],
): Promise<(readonly [Query, Result | undefined])[]> {
  const byLeader = Map.groupBy(all, (query) => calls.leaderOrSelf(query))
  const lists = [...byLeader].map(async ([leader, queries]) => {
    const results = new Map<number, Result>()
    try {
      // A call to this broker has no timeout of its own, and its disk may have stalled.
      const response = await withTimeout(
        clock,
        calls.call(leader, call, { queries }),
        call.timeoutMs,
        () => null,
      )
      for (const result of response?.results ?? []) results.set(result.at, result)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
    }
    return queries.map((query, at) => [query, results.get(at)] as const)
  })
  return (await Promise.all(lists)).flat()
}

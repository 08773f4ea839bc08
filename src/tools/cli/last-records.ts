/** Finds where the last records of partitions begin, for `consume --from -N`. */
import type { Client, TopicPartition } from '../../../client/client.ts'
import type { Isolation } from '../../../client/internal.ts'

interface Search {
  readonly last: number
  readonly isolation: Isolation
  /** Whether the records behind open transactions count, as for a read that will wait for them. */
  readonly waits: boolean
  readonly signal: AbortSignal
}

interface Start extends TopicPartition {
  readonly from: number
}

/**
 * Transaction markers, aborted records and compaction leave offsets without a record, so subtracting from the end
 * offset is not enough. This reads ever longer tails of the partitions, which are of one topic, until they have enough.
 */
export async function findLastRecords(
  client: Client,
  partitions: readonly TopicPartition[],
  search: Search,
): Promise<Start[]> {
  const { last, signal } = search
  const list = (at: 'beginning' | 'end') =>
    client.admin({ signal }).listOffsets(partitions.map((partition) => ({ ...partition, at })))
  const [beginnings, ends] = await Promise.all([list('beginning'), list('end')])
  const beginningOf = new Map(beginnings.map(({ partition, offset }) => [partition, offset]))
  const found = new Map<number, Start>()
  for (let length = last; found.size < ends.length && !signal.aborted; length *= 4) {
    const tails = ends
      .filter(({ partition }) => !found.has(partition))
      .map(({ topic, partition, offset }) => ({
        topic,
        partition,
        from: Math.max(offset - length, beginningOf.get(partition) ?? 0),
      }))
    const offsets = await lastOffsets(client, tails, search)
    for (const tail of tails) {
      const from = offsets.get(tail.partition)?.at(-last)
      if (from !== undefined) found.set(tail.partition, { ...tail, from })
      else if (tail.from === beginningOf.get(tail.partition)) found.set(tail.partition, tail)
    }
  }
  return [...found.values()]
}

async function lastOffsets(
  client: Client,
  assignments: readonly Start[],
  { last, isolation, waits, signal }: Search,
): Promise<Map<number, number[]>> {
  const offsets = new Map<number, number[]>(assignments.map(({ partition }) => [partition, []]))
  const consumer = client.consumer({
    assignments,
    isolation,
    signal,
    stopAtEnd: true,
    offsetReset: 'earliest',
  })
  if (!waits) consumer.stopAtOpenTransactions()
  for await (const { partition, records } of consumer.batches()) {
    const kept = offsets.get(partition) ?? []
    for (const { offset } of records) kept.push(offset)
    if (kept.length > 2 * last) offsets.set(partition, kept.slice(-last))
  }
  return offsets
}

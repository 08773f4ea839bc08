/** Immutable sets of partitions, by topic id. No topic has an empty entry. */

/** The partitions of each topic are in ascending order. */
export type Assignment = ReadonlyMap<string, readonly number[]>

/** Partitions, each with the member epoch at which the member received it (KIP-1251). */
export type Holdings = ReadonlyMap<string, ReadonlyMap<number, number>>

/** Partitions as requests and responses list them. */
export type PartitionList = readonly { readonly topicId: string; readonly partitions: readonly number[] }[]

export const noPartitions: Assignment & Holdings = new Map<string, never>()

export class HoldingsBuilder {
  readonly holdings = new Map<string, Map<number, number>>()

  add(topicId: string, partition: number, epoch: number): void {
    this.holdings.getOrInsertComputed(topicId, () => new Map()).set(partition, epoch)
  }
}

export function holdingsOf(list: PartitionList, epoch: number): Holdings {
  const builder = new HoldingsBuilder()
  for (const { topicId, partitions } of list)
    for (const index of partitions) builder.add(topicId, index, epoch)
  return builder.holdings
}

export function listHoldings(holdings: Holdings): PartitionList {
  return [...holdings].map(([topicId, held]) => ({ topicId, partitions: [...held.keys()].sort(ascending) }))
}

export function listAssignment(assignment: Assignment): PartitionList {
  return [...assignment].map(([topicId, partitions]) => ({ topicId, partitions }))
}

/** @param list has each topic once, with its partitions in ascending order */
export function assignmentOf(list: PartitionList): Assignment {
  return new Map(list.map(({ topicId, partitions }) => [topicId, partitions]))
}

export function holds(holdings: Holdings, topicId: string, partition: number): boolean {
  return holdings.get(topicId)?.has(partition) === true
}

export function holdsAny(holdings: Holdings, list: PartitionList): boolean {
  return list.some(({ topicId, partitions }) => partitions.some((index) => holds(holdings, topicId, index)))
}

export function holdsAll(parts: readonly Holdings[], list: PartitionList): boolean {
  return list.every(({ topicId, partitions }) =>
    partitions.every((index) => parts.some((holdings) => holds(holdings, topicId, index))),
  )
}

/** Compares the partitions, and ignores their epochs. */
export function isSameHoldings(one: Holdings, other: Holdings): boolean {
  if (one === other) return true
  if (one.size !== other.size) return false
  for (const [topicId, held] of one) {
    const others = other.get(topicId)
    if (others?.size !== held.size) return false
    for (const index of held.keys()) if (!others.has(index)) return false
  }
  return true
}

export function isSameAssignment(one: Assignment, other: Assignment): boolean {
  if (one.size !== other.size) return false
  for (const [topicId, partitions] of one) {
    const others = other.get(topicId)
    if (others?.length !== partitions.length || partitions.some((index, at) => index !== others[at]))
      return false
  }
  return true
}

export const ascending = (one: number, other: number): number => one - other

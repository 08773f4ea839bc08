/** Enough to hide the latency of a network, and few enough for a connection's request queue. */
const concurrency = 16

/** Maps items in parallel, and keeps their order. After a failure it starts no more, and waits for those in progress. */
export async function mapConcurrently<T, R>(items: readonly T[], map: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  const failures: unknown[] = []
  const remaining = items.entries()
  const work = async (): Promise<void> => {
    for (const [index, item] of remaining) if (failures.length === 0) results[index] = await map(item)
  }
  await Promise.all(
    items.slice(0, concurrency).map(() => work().catch((error: unknown) => failures.push(error))),
  )
  if (failures.length > 0) throw failures[0]
  return results
}

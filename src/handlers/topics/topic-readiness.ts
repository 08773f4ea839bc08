import type { Broker } from '../../broker/broker.ts'
import { withTimeout } from '../../io/waiting.ts'

/** How long a response waits for the first leaders of a new topic. */
const leadersWaitMs = 500

/**
 * Resolves when the topics' partitions can be used. A new topic is in the image some milliseconds before its
 * partitions are open and have leaders. The client that creates it gets its response only then, and other
 * clients do not see a topic without leaders either, unless an election takes longer than `leadersWaitMs`.
 * @param names null for all topics
 */
export async function whenTopicsReady(broker: Broker, names: readonly string[] | null): Promise<void> {
  const all = names ?? [...broker.image.topics.all()].map(({ name }) => name)
  const underWay = all.flatMap((name) => broker.controller.underWay(name) ?? [])
  if (underWay.length > 0) await Promise.all(underWay)
  const beginning = all.flatMap((name) => broker.controller.beginning(name) ?? [])
  if (beginning.length === 0) return
  await withTimeout(broker.world.clock, Promise.all(beginning), leadersWaitMs, () => {})
}

/** The rows of this many partitions take about as much heap as a connection. */
const negligiblePartitions = 32

/**
 * Resolves when a response with this many partitions may be built. Requests that have waited for the same topic would
 * otherwise all build theirs before the first is encoded, and exhaust the heap. Await nothing else after it.
 */
export async function admitDescription({ loopBudget }: Broker, partitions: number): Promise<void> {
  if (partitions > negligiblePartitions) await loopBudget.admit()
}

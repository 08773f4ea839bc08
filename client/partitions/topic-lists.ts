/** Requests list their partitions by topic, and so do responses. This converts between such lists and queries. */
import type { PartitionRoute, Query } from './leader-queue.ts'

/** APIs differ in what they call these fields, and in whether they identify a topic by its name or by its id. */
interface TopicRows<Row> {
  readonly name?: string
  readonly topic?: string
  readonly topicId?: string
  readonly partitions: readonly Row[]
}

type PartitionRow = { partitionIndex?: number; partition?: number; index?: number }

/** Returns the topics of a request. Each has every field by which an API may identify it. */
export function byTopic<Q extends Query, Part>(queries: readonly Q[], partOf: (query: Q) => Part) {
  return [...Map.groupBy(queries, ({ route }) => `${route.topic} ${route.topicId}`).values()].map((own) => {
    const { topic, topicId } = (own[0] as Q).route
    return { name: topic, topic, topicId, partitions: own.map(partOf) }
  })
}

/** Returns a function that finds a partition in the topics of a response; undefined if the response leaves it out. */
export function rowFinder<Row extends PartitionRow>(
  topics: readonly TopicRows<Row>[],
): (route: PartitionRoute) => Row | undefined {
  const rows = new Map<string, Row>()
  for (const { name, topic, topicId, partitions } of topics)
    for (const row of partitions)
      rows.set(`${name || topic || topicId} ${row.partitionIndex ?? row.partition ?? row.index}`, row)
  return ({ topic, topicId, partition }) =>
    rows.get(`${topicId} ${partition}`) ?? rows.get(`${topic} ${partition}`)
}

/** Deals with clients that expect Kafka's format in the topics of the coordinators. */
import { groupsTopicName } from '../../broker/partitions/internal-topics.ts'
import type { RequestContext } from '../handler.ts'

/**
 * Whether a request for offsets is Burrow's, which is then refused and reported. Burrow exits if it cannot list the
 * offsets of the groups' topic at its start, whereas it survives failed fetches and keeps reporting itself healthy.
 * Other clients must be served: exporters list the offsets of all topics, and a subscription to `.*` includes this
 * topic in kafkajs.
 */
export function refusesLagMonitor(topic: string, context: RequestContext): boolean {
  // Its default client id is burrow-lagchecker.
  if (topic !== groupsTopicName || !/burrow/i.test(context.clientId ?? '')) return false
  warnOfForeignFormat(topic, context)
  return true
}

/** Tools such as Burrow skip the records that they cannot decode, and then report that no group lags. */
export function warnOfForeignFormat(topic: string, { broker, clientId, clientHost }: RequestContext): void {
  const remedy =
    topic === groupsTopicName
      ? 'A lag monitor such as Burrow finds no groups there. Use the metric lograft_group_lag_records, kafka_exporter, or kminion with scrapeMode=adminApi'
      : 'Use ListTransactions and DescribeTransactions'
  broker.hourlyEvents.reportLimited(`${topic} ${clientHost}`, {
    level: 'warn',
    event: 'fetch.internal',
    message: `client '${clientId ?? ''}' at ${clientHost} reads ${topic}, whose records are not in Kafka's format. ${remedy}`,
    topic,
    clientId: clientId ?? '',
  })
}

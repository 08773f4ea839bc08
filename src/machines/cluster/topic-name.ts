/** @source Kafka's org.apache.kafka.common.internals.Topic */
import { Refused } from '../../base/errors.ts'
import { topicNameFault } from '../../protocol/topic-name.ts'
import type { ClusterState } from './state.ts'

/**
 * @throws Refused INVALID_TOPIC_EXCEPTION, also when the names
 * of two topics would be equal in metrics ('a.b' and 'a_b')
 */
export function checkNewTopicName(state: Readonly<ClusterState>, name: string): void {
  const fault = topicNameFault(name)
  if (fault !== null) throw new Refused('INVALID_TOPIC_EXCEPTION', fault)
  const alike = state.topics.withSameMetricName(name)
  if (alike !== undefined && alike.name !== name) {
    throw new Refused(
      'INVALID_TOPIC_EXCEPTION',
      `'${name}' collides with the existing topic '${alike.name}': metric names treat '.' and '_' as the same character`,
    )
  }
}

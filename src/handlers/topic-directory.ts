/** What Metadata and DescribeConfigs would tell the gateway about a topic, without the cost of a request. */
import type { Broker } from '../broker/broker.ts'
import { topicRules } from '../broker/partitions/component-settings.ts'
import { topicSettings } from '../config/topic-settings.ts'
import { Produce } from '../protocol/apis/produce.ts'
import type { ProduceRules } from '../records/produce-rules.ts'
import { leaderOf, type PartitionLeadership } from './partition-state.ts'

export class BrokerTopics {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  find(name: string) {
    const topic = this.#broker.image.topics.byName(name)
    return topic === undefined ? undefined : { name, id: topic.id, partitionCount: topic.placements.length }
  }

  leaderOf(topicId: string, partition: number): PartitionLeadership {
    return leaderOf(this.#broker, topicId, partition)
  }

  rulesOf(topicId: string): ProduceRules | undefined {
    const { image, settings, world } = this.#broker
    const topic = image.topics.byId(topicId)
    if (topic === undefined) return undefined
    return {
      partition: topic.name,
      topic: topicRules(topicSettings(settings, topic.configs)),
      request: { version: Produce.max, nowMs: world.clock.now() },
    }
  }
}

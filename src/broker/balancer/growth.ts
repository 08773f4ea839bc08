/** Which topics get more replicas as the cluster grows. Pure. docs/internals/replicas.md#the-balancer has the reasons. */
import { countHosts } from '../../base/hosts.ts'
import { type ClusterState, fullFactor, openBrokers, type Topic } from '../../machines/cluster/state.ts'
import type { GrowthState } from '../../protocol/apis/describe-balancer.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { hasMachine } from '../partitions/internal-topics.ts'

export interface ShortTopic {
  readonly topic: string
  readonly growth: GrowthState
}

/** Whether nobody has chosen the topic's factor. A topic that does not record this counts as chosen, unless it is internal. */
export function hasUnchosenFactor({ name, factorSource }: Topic): boolean {
  return factorSource === undefined
    ? hasMachine(name) || name === schemasTopicName
    : factorSource === 'default'
}

/** The replicas that a reassignment adds count only when it is finished. */
export function isShort(topic: Topic, index: number): boolean {
  return (topic.reassignments.get(index)?.from ?? topic.placements[index] ?? []).length < fullFactor
}

function hasShortPartition(topic: Topic): boolean {
  return topic.placements.some((_, index) => isShort(topic, index))
}

export function needsGrowth(topic: Topic): boolean {
  return hasUnchosenFactor(topic) && hasShortPartition(topic)
}

/** Whether the hosts that run allow growth. */
export function canGrow(image: Readonly<ClusterState>, isRunning: (broker: number) => boolean): boolean {
  const running = openBrokers(image).filter(({ id }) => isRunning(id))
  return countHosts(running) >= fullFactor
}

/**
 * The topics that have fewer than three replicas, although nobody is known to have chosen that.
 * @param unchosen the state of those that are meant to grow
 */
export function shortTopics(
  image: Readonly<ClusterState>,
  unchosen: Exclude<GrowthState, 'kept'>,
): ShortTopic[] {
  return [...image.topics.all()]
    .filter((topic) => topic.factorSource !== 'chosen' && hasShortPartition(topic))
    .map((topic) => ({ topic: topic.name, growth: hasUnchosenFactor(topic) ? unchosen : 'kept' }))
}

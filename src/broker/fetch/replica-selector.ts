/**
 * Chooses the replica that a consumer with a rack reads from.
 * @source KIP-392, Kafka's RackAwareReplicaSelector
 */
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { rackAwareSelector } from '../../config/table.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { Leaders } from '../cluster/leaders.ts'
import { hasMachine } from '../partitions/internal-topics.ts'
import type { Partition } from '../partitions/partition.ts'
import type { PartitionToFetch } from './fetch-session.ts'

/** No preferred read replica: the consumer keeps fetching from the broker that it has asked. */
export const noReadReplica = -1

interface SelectingBroker {
  readonly nodeId: number
  readonly settings: Settings
  readonly image: Readonly<ClusterState>
  readonly leaders: Pick<Leaders, 'of'>
  isAlive(nodeId: number): boolean
  endpoint(nodeId: number, listener: string): object | undefined
}

interface Consumer {
  readonly rackId: string
  readonly listener: string
  readonly fetchOffset: number
}

/** Warns of an unknown `replica.selector.class`. The broker still starts, as leaders serve every consumer. */
export function reportUnknownSelector(settings: Settings, onEvent: (event: BrokerEvent) => void): void {
  const name = settings.get('replica.selector.class')
  if (name === '' || name === rackAwareSelector) return
  onEvent({
    level: 'warn',
    event: 'replica.selector.unknown',
    message: `replica.selector.class names ${name}, which this broker does not have, so consumers read from leaders. To let them read from their own rack, set it to ${rackAwareSelector}`,
  })
}

/** Picks, of the in-sync followers in the consumer's rack that have its offset, the one with the longest log. */
export function preferredReadReplica(
  broker: SelectingBroker,
  { replica, topic }: Partition,
  { rackId, listener, fetchOffset }: Consumer,
): number {
  const { settings, image } = broker
  if (settings.get('replica.selector.class') !== rackAwareSelector || !replica.isReady) return noReadReplica
  if (hasMachine(topic.name)) return noReadReplica
  const isInRack = (id: number): boolean => image.brokers.get(id)?.rack === rackId
  if (isInRack(broker.nodeId)) return noReadReplica
  const nearby = replica.inSync.filter(
    (id) => isInRack(id) && broker.isAlive(id) && broker.endpoint(id, listener) !== undefined,
  )
  if (nearby.length === 0) return noReadReplica
  const [best] = replica
    .replicationStatus()
    .filter(({ id, durableOffset }) => nearby.includes(id) && durableOffset >= fetchOffset)
    .sort((one, other) => other.durableOffset - one.durableOffset || one.id - other.id)
  return best?.id ?? noReadReplica
}

/**
 * Returns the leader to which a follower redirects a rack-aware consumer that it cannot serve. An error would not work:
 * while the leader stays the same, librdkafka and franz-go retry the follower for minutes. The leader need not be
 * reachable from this broker.
 */
export function leaderToReturnTo(
  { settings, leaders, nodeId }: SelectingBroker,
  topicId: string,
  { partition, currentLeaderEpoch }: PartitionToFetch,
): number {
  const leader = leaders.of(topicId, partition)
  if (settings.get('replica.selector.class') !== rackAwareSelector || leader === undefined)
    return noReadReplica
  // If the epochs differ, respond with an error instead, which makes the consumer look up the leader.
  const isSameEpoch = currentLeaderEpoch < 0 || currentLeaderEpoch === leader.epoch
  return isSameEpoch && leader.leaderId >= 0 && leader.leaderId !== nodeId ? leader.leaderId : noReadReplica
}

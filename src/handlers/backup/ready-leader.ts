import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { findPartitionOf } from '../find-partition.ts'

/** @throws Refused unless this broker leads the partition, as far as it knows */
export function readyLeader(broker: Broker, topic: Topic | undefined, index: number): Partition {
  const found = topic === undefined ? 'UNKNOWN_TOPIC_OR_PARTITION' : findPartitionOf(broker, topic, index)
  if (typeof found === 'string') throw new Refused(found)
  const refusal = found.refusal(-1) ?? (found.isReady ? null : 'NOT_LEADER_OR_FOLLOWER')
  if (refusal !== null) throw new Refused(refusal)
  return found
}

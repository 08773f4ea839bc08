/**
 * A quorum of two cannot remove a voter without it. But it commits only what both have, so when the disk of one was
 * replaced, the other can continue as the only voter and loses nothing. The new replica is then added as after any
 * repair (repairs.ts).
 */
import { Refused } from '../../base/errors.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { membershipsOf } from '../../replica/log-summary.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedTopics } from '../controller/hosted-topics.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import { keyOf } from '../partitions/partition-table.ts'
import type { DataFolder } from '../storage/data-folder.ts'

export interface ContinueAloneOptions {
  readonly folder: Pick<DataFolder, 'identity' | 'inventory'>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly topics: Pick<HostedTopics, 'continueAlone'>
  readonly calls: Pick<PeerCalls, 'serve'>
}

export function serveContinueAlone({ folder, partitions, topics, calls }: ContinueAloneOptions): void {
  calls.serve(peerCalls.continueAlone, async ({ topicId, index }, from) => {
    const partition = partitions.get(topicId, index)
    if (partition === undefined || !isIntactHalf(partition, from, folder))
      throw new Refused(
        'NOT_LEADER_OR_FOLLOWER',
        'this broker is not the remaining intact voter of a quorum of two',
      )
    await topics.continueAlone(partition)
  })
}

/** The replicas of a partition, without those that a reassignment is adding. */
export function settledReplicas({ reassignments, placements }: Topic, index: number): readonly number[] {
  return reassignments.get(index)?.from ?? placements[index] ?? []
}

function isIntactHalf(
  { topic, index, replica }: Partition,
  other: number,
  folder: ContinueAloneOptions['folder'],
): boolean {
  const { nodeId, diskId } = folder.identity
  const initial = { voters: replica.voters, outgoing: [], disks: [] }
  const { voters, outgoing, disks } = membershipsOf(replica.log, initial).at(-1) ?? initial
  const sets = outgoing.length > 0 ? [voters, outgoing] : [voters]
  return (
    replica.fault === null &&
    // During a change of voters, nothing is committed without this broker only if both sets need it.
    sets.every((set) => set.includes(nodeId) && set.length <= 2) &&
    sets.flat().includes(other) &&
    // A replica that is being added may have copied only the part of the log in which it was a voter before.
    settledReplicas(topic, index).includes(nodeId) &&
    // A log that is still being copied may name an earlier disk of this broker.
    (disks[voters.indexOf(nodeId)] || diskId) === diskId &&
    !folder.inventory.hasLostLog(keyOf(topic.id, index))
  )
}

/**
 * A broker that was offline when a partition moved off it still has the files. No tombstone or marker has been kept
 * for them since, so a reassignment back to that broker must not continue from them. A broker that was only cut off
 * may even have the replica still open, because it applies both reassignments at once.
 *
 * The leader asks for their removal before it replicates, because only it knows that the broker does not vote.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { UnsupportedCall } from '../../peers/unsupported-call.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PartitionId, PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from '../controller/commands.ts'
import type { HostedTopics } from '../controller/hosted-topics.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'

export interface LeftoverReplicasOptions {
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly topics: Pick<HostedTopics, 'discard'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly commands: Pick<Commands, 'catchUp'>
  readonly onEvent: (event: BrokerEvent) => void
}

interface LeftoverRequest extends PartitionId {
  /** Of the leader. */
  readonly epoch: number
  readonly highWatermark: number
}

export class LeftoverReplicas {
  readonly #options: LeftoverReplicasOptions
  /** The reassignment during which each replica was found empty. Tombstones are kept for it while that lasts. */
  readonly #emptyDuring = new WeakMap<Partition, number>()

  constructor(options: LeftoverReplicasOptions) {
    this.#options = options
    options.calls.serve(peerCalls.discardLeftover, (request) => this.#discard(request))
  }

  /**
   * As the leader: resolves when none of the brokers that are about to be added has leftover files.
   * @throws Refused while one of them is offline or has not opened its replica
   */
  async discardOn(partition: Partition, added: readonly number[]): Promise<void> {
    const { topic, index, replica } = partition
    if (!mayLackTombstones(partition)) return
    const request = { topicId: topic.id, index, epoch: replica.epoch, highWatermark: replica.highWatermark }
    const members = replica.replicationStatus().map(({ id }) => id)
    await Promise.all(added.filter((id) => !members.includes(id)).map((id) => this.#ask(id, request)))
  }

  async #ask(to: number, request: LeftoverRequest): Promise<void> {
    try {
      await this.#options.calls.call(to, peerCalls.discardLeftover, request)
    } catch (error) {
      // Reassignments to an older release keep working. Without one, the broker is only catching up.
      const mayBeOlder = !isEnabled(this.#options.image, 'discardLeftovers')
      if (!(error instanceof UnsupportedCall && mayBeOlder)) throw error
    }
  }

  async #discard({ topicId, index, epoch, highWatermark }: LeftoverRequest): Promise<void> {
    const { partitions, topics, commands, onEvent } = this.#options
    // With an image from before its removal, this broker would open the empty replica as one of the first voters.
    await commands.catchUp()
    const partition = partitions.get(topicId, index)
    if (partition === undefined) throw new Refused('REPLICA_NOT_AVAILABLE', 'the new replica is not open yet')
    const { name, topic, replica } = partition
    // A later leader may count on this replica already. The caller cannot replicate to it any more.
    if (replica.epoch > epoch) return
    const reassignment = topic.reassignments.get(index)
    // The request is late, and the replica may be a voter by now.
    if (reassignment === undefined) return
    if (replica.log.end === 0) this.#emptyDuring.set(partition, reassignment.id)
    if (this.#emptyDuring.get(partition) === reassignment.id) return
    // The log end offset counts only in the leader's epoch, because an older log may end in uncommitted records.
    if (replica.log.lastEpoch === epoch && replica.log.end >= highWatermark) return
    await topics.discard(partition)
    onEvent({
      level: 'info',
      event: 'partition.leftover.removed',
      message:
        `the files that ${name} had here are removed, because they may lack deletions that compaction has ` +
        'applied elsewhere; the reassignment copies the whole log',
      partition: name,
    })
    // The caller asks again, and so learns whether the files are really gone.
    throw new Refused('REPLICA_NOT_AVAILABLE', 'the new replica is being opened again')
  }
}

/** The topic is compacted, or was before its policy changed. */
function mayLackTombstones({ settings, replica: { log } }: Partition): boolean {
  try {
    return settings.isCompacted || Math.max(log.cleanOffset, log.uncoordinatedOffset) > log.start
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
    return true
  }
}

/** The leader's part in a repair (repairs.ts): removes a lost replica from the voters, and adds its replacement. */
import { Refused } from '../../base/errors.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { haveSameMembers } from '../../raft/membership.ts'
import type { Replica } from '../../replica/replica.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from '../controller/commands.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { keyOf } from '../partitions/partition-table.ts'

export interface RepairDeskOptions {
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  readonly commands: Pick<Commands, 'catchUp'>
}

export class RepairDesk {
  readonly #options: RepairDeskOptions
  /** The leader replicas with a pending voter change that adds a repaired replica. A reassignment cancels that change. */
  readonly #adding = new Map<string, Replica>()

  constructor(options: RepairDeskOptions) {
    this.#options = options
    options.calls.serve(peerCalls.restore, ({ topicId, index, isLost }, from) =>
      this.#restore(from, topicId, index, isLost),
    )
  }

  cancelAdding(topic: Topic, index: number): void {
    this.#adding.get(keyOf(topic.id, index))?.cancelVoterChange()
  }

  /**
   * Broker `from` has lost its replica, or has an empty one again. Resolves
   * when the quorum continues without the replica, or when the leader has begun to add it.
   * @throws Refused when this broker does not lead, when another change of the voters is under way, or when
   *   `from` should have no replica
   */
  async #restore(
    from: number,
    topicId: string,
    index: number,
    isLost: boolean,
    isImageCurrent = false,
  ): Promise<void> {
    const topic = this.#options.image.topics.byId(topicId)
    if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_ID')
    const replica = this.#options.partitions.get(topicId, index)?.replica
    const placement = topic.placements[index] ?? []
    if (replica?.isReady !== true) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    if (topic.reassignments.has(index) && !isLost)
      throw new Refused('REASSIGNMENT_IN_PROGRESS', 'a reassignment is changing the voters')
    if (!placement.includes(from)) {
      throw new Refused(
        'INVALID_REPLICA_ASSIGNMENT',
        `broker ${from} should have no replica of ${topic.name}-${index}`,
      )
    }
    const others = placement.filter((id) => id !== from)
    const { voters } = replica
    if (isLost && !voters.includes(from)) await this.#releaseObserver(replica, from)
    else if (isLost) {
      // A pending voter change would block the removal. Its initiator retries it.
      replica.cancelVoterChange()
      await replica.changeVoters(voters.filter((id) => id !== from))
    } else if (!voters.includes(from)) {
      if (!voters.every((id) => others.includes(id)))
        throw new Refused('REASSIGNMENT_IN_PROGRESS', 'the voters differ from the planned ones')
      if (isImageCurrent || haveSameMembers(others, voters))
        return this.#add(
          topic,
          index,
          replica,
          placement.filter((id) => id === from || voters.includes(id)),
        )
      // A second replica is missing from the voters, or this broker's metadata is stale. Catching up rules out the latter.
      await this.#options.commands.catchUp()
      await this.#restore(from, topicId, index, isLost, true)
    }
  }

  /**
   * Lets a lost replica restart with an empty log, which is safe because it does not vote: it has been removed already,
   * or a reassignment was still copying the log to it. @throws Refused while a voter change is uncommitted
   */
  async #releaseObserver(replica: Replica, id: number): Promise<void> {
    await replica.confirmLeadership()
    if (replica.voters.includes(id) || !replica.areVotersFinal)
      throw new Refused('REASSIGNMENT_IN_PROGRESS', 'the voters are being changed')
    // A pending voter change may rely on entries that the replica has lost. Its initiator retries it.
    replica.cancelVoterChange()
  }

  #add(topic: Topic, index: number, replica: Replica, voters: readonly number[]): void {
    const key = keyOf(topic.id, index)
    if (this.#adding.get(key) === replica) return
    this.#adding.set(key, replica)
    const done = (): void => void this.#adding.delete(key)
    // After a refusal (leadership was lost, or a reassignment has begun) the missing replica sends its
    // request again.
    replica.changeVoters(voters).then(done, (error: unknown) => {
      done()
      if (!(error instanceof Refused)) throw error
    })
  }
}

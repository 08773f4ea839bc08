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
  /** Partitions that are adding the replica of another broker to their voters. */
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
      // A change that waits is started again by whoever asked for it.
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
      // Either another replica is missing too, or the image is older than the quorum.
      await this.#options.commands.catchUp()
      await this.#restore(from, topicId, index, isLost, true)
    }
  }

  /**
   * A lost replica that is no voter may start over: its removal is complete, or a reassignment was still copying
   * the log to it and would otherwise wait indefinitely. @throws Refused unless that is certain
   */
  async #releaseObserver(replica: Replica, id: number): Promise<void> {
    await replica.confirmLeadership()
    if (replica.voters.includes(id) || !replica.areVotersFinal)
      throw new Refused('REASSIGNMENT_IN_PROGRESS', 'the voters are being changed')
    // A change that waits may count on what the replica had. It is started again by whoever asked for it.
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

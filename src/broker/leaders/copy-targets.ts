/**
 * A new replica of an existing partition asks the leader for its epoch and high watermark before it takes part.
 * Voters are named by broker id, so a deposed leader would take it for an earlier replica on this broker, and
 * commit with it. The leader responds only when a majority has confirmed it. A deposed one finds no such majority,
 * because new replicas are silent until then, and are in a later epoch afterwards.
 *
 * Naming each replica in memberships and messages, as CockroachDB's replica ids do, was rejected: it changes the
 * format of the log and of every message, for a case that one call per new replica covers.
 */
import { Refused } from '../../base/errors.ts'
import { Pauses } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'

export interface CopyTargetsOptions {
  readonly clock: Clock
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly calls: Pick<PeerCalls, 'serve' | 'callLeader'>
}

const retryMs = 200

export class CopyTargets {
  readonly #calls: CopyTargetsOptions['calls']
  readonly #asking = new Set<Partition>()
  readonly #pauses: Pauses
  #isClosed = false

  constructor({ clock, partitions, calls }: CopyTargetsOptions) {
    this.#calls = calls
    this.#pauses = new Pauses(clock)
    calls.serve(peerCalls.copyTarget, ({ topicId, index }) => {
      const partition = partitions.get(topicId, index)
      if (partition === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
      return partition.replica.copyStart.confirmTarget()
    })
  }

  /** May be called when nothing has changed. */
  reconcile(partition: Partition): void {
    if (!partition.replica.copyStart.needsTarget || this.#asking.has(partition)) return
    this.#asking.add(partition)
    void this.#ask(partition).finally(() => this.#asking.delete(partition))
  }

  close(): void {
    this.#isClosed = true
    this.#pauses.close()
  }

  async #ask({ topic, index, replica: { copyStart } }: Partition): Promise<void> {
    const id = { topicId: topic.id, index }
    while (!this.#isClosed && copyStart.needsTarget) {
      try {
        copyStart.begin(await this.#calls.callLeader(id, peerCalls.copyTarget, id))
        return
      } catch (error) {
        if (!(error instanceof Refused)) throw error
      }
      await this.#pauses.wait(retryMs)
    }
  }
}

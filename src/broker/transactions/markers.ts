/**
 * Writes the markers that end transactions, in the partitions that this broker leads. A marker for a
 * partition of the groups' topic is a command of the group coordinator there, whose state holds the offsets
 * of transactions.
 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { EndTransactionMarker } from '../../records/end-transaction-marker.ts'
import { whenCommitted } from '../../replica/when-committed.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Coordinators } from '../groups/coordinators.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { groupsTopicName } from '../partitions/internal-topics.ts'

export interface TopicPartition {
  readonly topic: string
  readonly index: number
}

export interface MarkerRequest extends EndTransactionMarker {
  /** See `Partition.appendMarker`. */
  readonly transactionVersion: number
  readonly partitions: readonly TopicPartition[]
}

export interface MarkersOptions {
  readonly clock: Pick<Clock, 'now'>
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly groups: Pick<Coordinators, 'forPartition'>
  readonly calls: Pick<PeerCalls, 'serve'>
}

export class Markers {
  readonly #options: MarkersOptions

  constructor(options: MarkersOptions) {
    this.#options = options
    options.calls.serve(peerCalls.writeMarkers, async (request) => ({
      errorCodes: (await this.write(request)).map(errorCode),
    }))
  }

  /** Resolves with an error for each partition, NONE where the marker is committed. */
  async write(request: MarkerRequest): Promise<ErrorName[]> {
    return await Promise.all(
      request.partitions.map(async (partition) => {
        try {
          await this.#write(request, partition)
          return 'NONE'
        } catch (error) {
          if (!(error instanceof Refused)) throw error
          return error.code
        }
      }),
    )
  }

  async #write(request: MarkerRequest, { topic: name, index }: TopicPartition): Promise<void> {
    const { clock, image, partitions, groups } = this.#options
    const { producerId, producerEpoch, isCommit, transactionVersion } = request
    if (name === groupsTopicName) {
      const coordinator = groups.forPartition(index)
      if (coordinator === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
      const command = { producerId, producerEpoch, isCommit, transactionVersion }
      await coordinator.execute<'endTransaction'>({ type: 'endTransaction', ...command })
      return
    }
    const topic = image.topics.byName(name)
    if (topic?.placements[index] === undefined) throw new Refused('UNKNOWN_TOPIC_OR_PARTITION')
    const partition = partitions.get(topic.id, index)
    if (partition === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    const options = { nowMs: clock.now(), transactionVersion }
    await whenCommitted(partition.replica, partition.appendMarker(request, options))
  }
}

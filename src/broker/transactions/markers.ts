/**
 * Writes the markers that end transactions, in the partitions that this broker leads. A marker for a
 * partition of the groups' topic is a command of the group coordinator there, whose state holds the offsets
 * of transactions.
 *
 * A stale marker must not end the producer's next transaction. The producer epoch fences it from
 * transaction.version 2 on, and the coordinator epoch fences that of a deposed coordinator. That leaves a call
 * that timed out, was retried, and still arrives, with both epochs current. So the sender of a marker without an
 * epoch bump is asked to confirm it.
 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { epochBumpSince } from '../../machines/transactions/transitions.ts'
import { recordsEpochOf, type TransactionPart } from '../../machines/transactions/verdicts.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import type { EndTransactionMarker } from '../../records/end-transaction-marker.ts'
import { whenCommitted } from '../../replica/replica.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Coordinators } from '../groups/coordinators.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { groupsTopicName, transactionsTopicName } from '../partitions/internal-topics.ts'
import type { Partition } from '../partitions/partition.ts'

export interface TopicPartition {
  readonly topic: string
  readonly index: number
}

export const topicPartitionOf = ({ topic, index }: Partition): TopicPartition => ({
  topic: topic.name,
  index,
})

export interface MarkerRequest extends EndTransactionMarker {
  /** See `Partition.appendMarker`. */
  readonly transactionVersion: number
  readonly partitions: readonly TopicPartition[]
}

export type OpenTransaction = Omit<EndTransactionMarker, 'isCommit'>

export interface MarkersOptions {
  readonly nodeId: number
  readonly clock: Pick<Clock, 'now'>
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'get'>
  readonly groups: Pick<Coordinators, 'forPartition'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

export class Markers {
  readonly #options: MarkersOptions

  constructor(options: MarkersOptions) {
    this.#options = options
    options.calls.serve(peerCalls.writeMarkers, async (request, from) => {
      const records = { producerId: request.producerId, producerEpoch: recordsEpochOf(request) }
      for (const partition of request.partitions) this.checkNoEarlierOpen({ ...records, ...partition })
      const mayBeDelayed = from !== options.nodeId && request.transactionVersion < epochBumpSince
      const errors = await (mayBeDelayed ? this.#writeConfirmed(request, from) : this.write(request))
      return { errorCodes: errors.map(errorCode) }
    })
  }

  /** Resolves with an error for each partition, NONE where the marker is committed. */
  async write(request: MarkerRequest): Promise<ErrorName[]> {
    return await Promise.all(request.partitions.map((partition) => this.#outcome(request, partition)))
  }

  /**
   * Keeps an interrupted transaction from becoming part of a later one, until interrupted-transactions.ts has ended it.
   * @throws Refused CONCURRENT_TRANSACTIONS
   */
  checkNoEarlierOpen(part: TransactionPart): void {
    const known = this.producerIn(part.producerId, part)
    if (known?.isOpen === true && known.epoch < part.producerEpoch)
      throw new Refused(
        'CONCURRENT_TRANSACTIONS',
        `an earlier transaction is still open in ${part.topic}-${part.index}`,
      )
  }

  /** Whether this broker leads a partition, and knows all its producers. */
  serves({ topic, index }: TopicPartition): boolean {
    const { image, partitions, groups } = this.#options
    if (topic === groupsTopicName) return groups.forPartition(index)?.isReady === true
    return partitions.get(image.topics.byName(topic)?.id ?? '', index)?.isReady === true
  }

  /** A producer's latest epoch in a partition, and whether it has a transaction open there. */
  producerIn(
    producerId: number,
    { topic, index }: TopicPartition,
  ): { epoch: number; isOpen: boolean } | undefined {
    const { image, partitions, groups } = this.#options
    if (topic === groupsTopicName) {
      const coordinator = groups.forPartition(index)
      const known = coordinator?.isReady
        ? coordinator.query(({ producers }) => producers.get(producerId))
        : undefined
      return known && { epoch: known.epoch, isOpen: known.pending.size > 0 }
    }
    const producers = partitions.get(image.topics.byName(topic)?.id ?? '', index)?.replica.log.producers
    const epoch = producers?.epoch(producerId) ?? -1
    return producers && { epoch, isOpen: producers.transactionStart(producerId, epoch) >= 0 }
  }

  /** The transactions that await a marker in a partition; null while this broker does not serve it. */
  openTransactions({ topic, index }: TopicPartition): OpenTransaction[] | null {
    const { image, partitions, groups } = this.#options
    if (topic === groupsTopicName) {
      const coordinator = groups.forPartition(index)
      if (coordinator?.isReady !== true) return null
      return [...coordinator.query(({ producers }) => producers)]
        .filter(([, { pending }]) => pending.size > 0)
        .map(([producerId, { epoch, coordinatorEpoch }]) => ({
          producerId,
          producerEpoch: epoch,
          coordinatorEpoch,
        }))
    }
    const partition = partitions.get(image.topics.byName(topic)?.id ?? '', index)
    if (partition?.isReady !== true) return null
    const { producers, end } = partition.replica.log
    if (producers.lastStableOffset(end) === end) return []
    return producers.list().filter((one) => one.currentTransactionStart >= 0)
  }

  /** @throws Refused when the sender cannot be asked */
  async #writeConfirmed(request: MarkerRequest, from: number): Promise<ErrorName[]> {
    const { producerId, partitions } = request
    const before = partitions.map((partition) => this.producerState(producerId, partition))
    const { isCurrent } = await this.#options.calls.call(from, peerCalls.confirmMarker, request)
    return await Promise.all(
      partitions.map(async (partition, at) => {
        // Check that the producer's state is unchanged: its next transaction may have begun during the confirmation.
        const isUnchanged = this.producerState(producerId, partition) === before[at]
        return isCurrent && isUnchanged ? await this.#outcome(request, partition) : 'CONCURRENT_TRANSACTIONS'
      }),
    )
  }

  /** Returns a value that changes with every batch, offset commit and marker of the producer. */
  producerState(producerId: number, { topic, index }: TopicPartition): unknown {
    const { image, partitions, groups } = this.#options
    if (topic === groupsTopicName) {
      const coordinator = groups.forPartition(index)
      return coordinator?.isReady ? coordinator.query(({ producers }) => producers.get(producerId)) : null
    }
    const replica = partitions.get(image.topics.byName(topic)?.id ?? '', index)?.replica
    return replica && `${replica.epoch} ${replica.log.producers.lastOffset(producerId)}`
  }

  async #outcome(request: MarkerRequest, partition: TopicPartition): Promise<ErrorName> {
    try {
      await this.#write(request, partition)
      return 'NONE'
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return error.code
    }
  }

  async #write(request: MarkerRequest, { topic: name, index }: TopicPartition): Promise<void> {
    const { clock, image, partitions, groups } = this.#options
    const { producerId, producerEpoch, coordinatorEpoch, isCommit, transactionVersion } = request
    if (producerId < 0) throw new Refused('INVALID_REQUEST', `a marker names producer ${producerId}`)
    // No client can write to this topic, so there is no transaction to end.
    if (name === transactionsTopicName) return
    if (name === groupsTopicName) {
      const coordinator = groups.forPartition(index)
      if (coordinator === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
      const command = { producerId, producerEpoch, coordinatorEpoch, isCommit, transactionVersion }
      await coordinator.execute<'endTransaction'>({ type: 'endTransaction', ...command })
      return
    }
    // A snapshots topic accepts no transactional records, and the timestamp of a marker would hide later snapshots.
    if (isSnapshotsTopic(name)) return
    const topic = image.topics.byName(name)
    if (topic?.placements[index] === undefined) throw new Refused('UNKNOWN_TOPIC_OR_PARTITION')
    const partition = partitions.get(topic.id, index)
    if (partition === undefined) throw new Refused('NOT_LEADER_OR_FOLLOWER')
    const options = { nowMs: clock.now(), transactionVersion }
    await whenCommitted(partition.replica, partition.appendMarker(request, options))
  }
}

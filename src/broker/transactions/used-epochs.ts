/**
 * Keeps a coordinator from issuing a producer epoch twice. After a restore, partitions may know later epochs than it does,
 * and would fence the new producer, or drop its batches as duplicates. So it asks their leaders before it first starts a
 * producer under an id that it has inherited.
 */
import { Refused } from '../../base/errors.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { Transaction } from '../../machines/transactions/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { mayHaveSkippedSince } from '../../raft/epochs.ts'
import type { Replica } from '../../replica/replica.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { transactionsTopicName } from '../partitions/internal-topics.ts'
import { type Markers, topicPartitionOf } from './markers.ts'

export interface UsedEpochsOptions {
  readonly clock: Pick<Clock, 'monotonic' | 'setTimer'>
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'all' | 'get'>
  readonly markers: Pick<Markers, 'serves' | 'producerIn'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

type EpochReport = ReturnType<typeof peerCalls.producerEpoch.decodeResponse>

/** How long to wait for partitions that are electing a leader. */
const electionWaitMs = 3000
const retryMs = 200
const rememberedMax = 10_000

export class UsedEpochs {
  readonly #options: UsedEpochsOptions
  readonly #scope: TaskScope
  /** By producer id: the leader epoch in which its coordinator here last started a producer. */
  readonly #startedIn = new Map<number, number | undefined>()
  readonly #replaced = new Set<number>()
  /** When the wait for leaderless partitions ends. All producers share it, so that an outage delays them only once. */
  #waitEndMs: number | null = null

  constructor(options: UsedEpochsOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    options.calls.serve(peerCalls.producerEpoch, ({ producerId }) => this.#report(producerId))
  }

  /** Whether the coordinator on partition `index` has not started a producer with this id since it was elected. */
  isInherited(index: number, producerId: number): boolean {
    return this.#startedIn.get(producerId) !== this.#replicaOf(index)?.epoch
  }

  /** Whether a coordinator here has recently replaced this id, where it would otherwise have raised its epoch. */
  isReplaced(producerId: number): boolean {
    return this.#replaced.has(producerId)
  }

  /** @param replacedId the id that the new producer's id replaces, or -1 */
  started(index: number, producerId: number, replacedId: number): void {
    if (this.#replaced.size >= rememberedMax) this.#replaced.clear()
    if (replacedId >= 0) this.#replaced.add(replacedId)
    if (this.#startedIn.size >= rememberedMax) this.#startedIn.clear()
    this.#startedIn.set(producerId, this.#replicaOf(index)?.epoch)
  }

  /**
   * Resolves with the producer's highest epoch in any partition that has a leader. If one has none, and the coordinator
   * on partition `index` may have forgotten epochs, it resolves with Infinity.
   */
  async highest(index: number, transaction: Transaction): Promise<number> {
    const { clock, image } = this.#options
    for (;;) {
      const reports = await Promise.all(
        Array.from(image.brokers.keys(), (id) => this.#ask(id, transaction.producerId)),
      )
      const covered = reports.reduce((sum, { partitions }) => sum + partitions, 0)
      const all = [...image.topics.all()].reduce((sum, { placements }) => sum + placements.length, 0)
      if (covered >= all) this.#waitEndMs = null
      if (covered >= all || !this.#mayBeRestored(index, transaction))
        return Math.max(...reports.map(({ epoch }) => epoch))
      this.#waitEndMs ??= clock.monotonic() + electionWaitMs
      if (clock.monotonic() >= this.#waitEndMs || this.#scope.isCancelled) return Infinity
      await this.#scope.sleep(retryMs)
    }
  }

  close(): void {
    this.#scope.cancel()
  }

  async #ask(broker: number, producerId: number): Promise<EpochReport> {
    try {
      return await this.#options.calls.call(broker, peerCalls.producerEpoch, { producerId })
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return { epoch: -1, partitions: 0 }
    }
  }

  #report(producerId: number): EpochReport {
    const { partitions, markers } = this.#options
    const led = Array.from(partitions.all(), topicPartitionOf).filter((place) => markers.serves(place))
    const epoch = led.reduce(
      (max, place) => Math.max(max, markers.producerIn(producerId, place)?.epoch ?? -1),
      -1,
    )
    return { epoch, partitions: led.length }
  }

  /**
   * Whether the coordinator may have been restored since the producer was last active. An ordinary failover skips no
   * leader epochs, and a restore does unless the coordinator has only one replica (raft/restores.ts).
   */
  #mayBeRestored(index: number, { phase, startMs, updatedMs }: Transaction): boolean {
    const replica = this.#replicaOf(index)
    // In the other phases, the last update may be the coordinator's own, such as an abort after a timeout.
    const activeMs = phase === 'Empty' ? updatedMs : startMs
    return replica === undefined || replica.voters.length < 2 || mayHaveSkippedSince(replica.epoch, activeMs)
  }

  #replicaOf(index: number): Replica | undefined {
    const { image, partitions } = this.#options
    return partitions.get(image.topics.byName(transactionsTopicName)?.id ?? '', index)?.replica
  }
}

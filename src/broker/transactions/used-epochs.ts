/**
 * Keeps a coordinator from issuing a producer epoch twice. After a restore, partitions may know later epochs than it does,
 * and would fence the new producer, or drop its batches as duplicates. So it asks their leaders before it first starts a
 * producer under an id that it has inherited.
 */
import { Refused } from '../../base/errors.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { UnsupportedCall } from '../../peers/unsupported-call.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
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

  constructor(options: UsedEpochsOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    options.calls.serve(peerCalls.producerEpoch, ({ producerId }) => this.#report(producerId))
  }

  /** Whether the coordinator on partition `index` has not started a producer with this id since it was elected. */
  isInherited(index: number, producerId: number): boolean {
    return this.#startedIn.get(producerId) !== this.#leaderEpoch(index)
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
    this.#startedIn.set(producerId, this.#leaderEpoch(index))
  }

  /** Resolves with the producer's highest epoch in any partition, or with Infinity if one has no leader to tell. */
  async highest(producerId: number): Promise<number> {
    const { clock, image } = this.#options
    const endMs = clock.monotonic() + electionWaitMs
    while (clock.monotonic() < endMs && !this.#scope.isCancelled) {
      const reports = await Promise.all(Array.from(image.brokers.keys(), (id) => this.#ask(id, producerId)))
      const covered = reports.reduce((sum, { partitions }) => sum + partitions, 0)
      const all = [...image.topics.all()].reduce((sum, { placements }) => sum + placements.length, 0)
      if (covered >= all) return Math.max(...reports.map(({ epoch }) => epoch))
      await this.#scope.sleep(retryMs)
    }
    return Infinity
  }

  close(): void {
    this.#scope.cancel()
  }

  async #ask(broker: number, producerId: number): Promise<EpochReport> {
    try {
      return await this.#options.calls.call(broker, peerCalls.producerEpoch, { producerId })
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      // During an upgrade, make do with the brokers that can tell.
      return { epoch: -1, partitions: error instanceof UnsupportedCall ? Infinity : 0 }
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

  #leaderEpoch(index: number): number | undefined {
    const { image, partitions } = this.#options
    return partitions.get(image.topics.byName(transactionsTopicName)?.id ?? '', index)?.replica.epoch
  }
}

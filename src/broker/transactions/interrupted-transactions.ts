/**
 * Ends the transactions that no coordinator is going to end, in the partitions that this broker leads. After a recovery
 * or a restore, their coordinator may have forgotten them, or may have completed them with a marker that is lost.
 *
 * A restore looks like a power failure, so the check follows every election of the partition or of a coordinator. It
 * finds nothing unless a log has lost committed entries: a coordinator lists a partition before its first batch, and
 * until its marker is committed.
 */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from '../controller/commands.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { transactionsTopicName } from '../partitions/internal-topics.ts'
import type { Partition } from '../partitions/partition.ts'
import { type Markers, type OpenTransaction, topicPartitionOf } from './markers.ts'

export interface InterruptedTransactionsOptions {
  readonly clock: Clock
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly leaders: Pick<Leaders, 'of'>
  readonly markers: Pick<Markers, 'openTransactions' | 'producerState' | 'write'>
  readonly commands: Pick<Commands, 'catchUp'>
  readonly calls: Pick<PeerCalls, 'callLeader'>
  readonly onEvent: (event: BrokerEvent) => void
}

interface Suspect extends OpenTransaction {
  readonly partition: Partition
  /** `Markers.producerState` before the coordinators were asked. Their response holds only while it is the same. */
  readonly state: unknown
}

const intervalMs = 1000
const partsPerCall = 2000

export class InterruptedTransactions extends BackgroundLoop {
  readonly #options: InterruptedTransactionsOptions
  /** The sum of a partition's leader epoch and those of the coordinators when it last agreed with them. */
  readonly #agreedIn = new WeakMap<Partition, number>()

  constructor(options: InterruptedTransactionsOptions) {
    super(options.clock)
    this.#options = options
  }

  protected async runRound(): Promise<void> {
    const suspects = this.#findSuspects()
    for (let at = 0; at < suspects.length; at += partsPerCall)
      await this.#check(suspects.slice(at, at + partsPerCall))
    await this.scope.sleep(intervalMs)
  }

  /**
   * Returns the open transactions of the partitions that were not checked since the last election, and marks those
   * partitions as checked. `#check` removes the mark where the check has to be repeated.
   */
  #findSuspects(): Suspect[] {
    const { image, partitions, leaders, markers } = this.#options
    const topic = image.topics.byName(transactionsTopicName)
    const coordinatorEpochs =
      topic?.placements.reduce((sum, _, index) => sum + (leaders.of(topic.id, index)?.epoch ?? 0), 0) ?? 0
    const suspects: Suspect[] = []
    for (const partition of partitions.all()) {
      const epochs = partition.replica.epoch + coordinatorEpochs
      if (!partition.isReady || this.#agreedIn.get(partition) === epochs) continue
      const place = topicPartitionOf(partition)
      const open = markers.openTransactions(place)
      if (open === null) continue
      this.#agreedIn.set(partition, epochs)
      for (const one of open)
        suspects.push({ ...one, partition, state: markers.producerState(one.producerId, place) })
    }
    return suspects
  }

  async #check(suspects: readonly Suspect[]): Promise<void> {
    let doubtful = suspects
    try {
      const running = await this.#askCoordinators(peerCalls.runningTransactions, suspects)
      doubtful = suspects.filter((one) => !running.has(one))
      const interrupted = doubtful.filter((one) => this.#isUnchanged(one))
      const committed = await this.#askCoordinators(peerCalls.committedTransactions, interrupted)
      await Promise.all(interrupted.map((one) => this.#end(one, committed.has(one))))
    } catch (error) {
      if (!(error instanceof Refused)) throw error
    }
    for (const { partition } of doubtful) this.#agreedIn.delete(partition)
  }

  /**
   * Resolves with the suspects for which any coordinator responds true. All are asked, because a partition does not know
   * the transactional id, which selects the coordinator.
   * @throws Refused while one is unavailable
   */
  async #askCoordinators(
    call: typeof peerCalls.runningTransactions,
    suspects: readonly Suspect[],
  ): Promise<Set<Suspect>> {
    const { image, commands, calls } = this.#options
    if (suspects.length === 0) return new Set()
    if (image.topics.byName(transactionsTopicName) === undefined) await commands.catchUp()
    const topic = image.topics.byName(transactionsTopicName)
    if (topic === undefined) return new Set()
    const parts = suspects.map(({ producerId, producerEpoch, partition }) => ({
      producerId,
      producerEpoch,
      ...topicPartitionOf(partition),
    }))
    const responses = await Promise.all(
      topic.placements.map((_, index) =>
        calls.callLeader({ topicId: topic.id, index }, call, { index, parts }),
      ),
    )
    return new Set(suspects.filter((_, at) => responses.some(({ matches }) => matches[at] === true)))
  }

  #isUnchanged({ partition, producerId, state }: Suspect): boolean {
    return (
      partition.isReady &&
      this.#options.markers.producerState(producerId, topicPartitionOf(partition)) === state
    )
  }

  /** Writes the marker. If that fails, the next round finds the transaction again. */
  async #end(suspect: Suspect, isCommit: boolean): Promise<void> {
    const { markers, onEvent } = this.#options
    const { partition, producerId, producerEpoch, coordinatorEpoch } = suspect
    if (this.scope.isCancelled || !this.#isUnchanged(suspect)) return
    // The marker raises neither epoch, so that it fences neither the present producer nor its coordinator.
    const [error] = await markers.write({
      producerId,
      producerEpoch,
      coordinatorEpoch: Math.max(coordinatorEpoch, 0),
      isCommit,
      transactionVersion: 0,
      partitions: [topicPartitionOf(partition)],
    })
    if (error !== 'NONE') return
    const outcome = isCommit
      ? 'committed there, as its coordinator had decided. Its last records may be missing'
      : 'aborted there. If it had been committed, other partitions may hold a part of it'
    onEvent({
      level: 'warn',
      event: 'transaction.interrupted',
      message: `a recovery or a restore has left a transaction of producer ${producerId} open in ${partition.name}, and it is now ${outcome}: check the application`,
      partition: partition.name,
    })
  }
}

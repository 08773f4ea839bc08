/**
 * Completes the transactions whose outcome the coordinators on this broker have decided: has the leaders of
 * their partitions write the markers, for as long as that takes, and reports it to the machine. A coordinator
 * that fails meanwhile is followed by one that starts this again; a marker that is written already is not
 * written twice.
 * @source Kafka's TransactionMarkerChannelManager
 */
import { type ErrorName, errorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { exponentialBackoff, TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { Transaction } from '../../machines/transactions/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { Commands } from '../controller/commands.ts'
import type { Partition } from '../partitions/partition.ts'
import type { MarkerRequest, TopicPartition } from './markers.ts'
import type { TransactionExecutor } from './transaction-executor.ts'

export interface CompletionsOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly image: Readonly<ClusterState>
  readonly commands: Pick<Commands, 'catchUp'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call' | 'leaderOrSelf'>
  readonly onEvent: (event: BrokerEvent) => void
}

/** A prepared transaction, and the coordinator that has decided it. */
export interface Prepared {
  readonly transactionalId: string
  readonly transaction: Transaction
  readonly executor: TransactionExecutor
  /** The partition of the coordinator, whose epoch is that of the markers. */
  readonly partition: Partition
}

interface Completion extends Prepared {
  readonly marker: Omit<MarkerRequest, 'partitions'>
  /** The partitions that had no marker after the last attempt; undefined during the first one. */
  unmarked?: readonly TopicPartition[]
}

/** The delay between attempts to write markers. It starts short, because a new leader is usually known soon. */
const backoff = exponentialBackoff(20, 1000)
/** A transaction that takes longer to complete is reported, once. */
const reportedAfterMs = 30_000

export class Completions {
  readonly #options: CompletionsOptions
  readonly #scope: TaskScope
  /** By transactional id: callers that wait until its transaction is complete. */
  readonly #waiting = new Map<string, Set<() => void>>()
  /** The completions in progress, by producer id. */
  readonly #running = new Map<number, Completion>()

  constructor(options: CompletionsOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
    options.calls.serve(
      peerCalls.confirmMarker,
      ({ producerId, producerEpoch, coordinatorEpoch, isCommit }) => {
        const marker = this.#running.get(producerId)?.marker
        const isSameEpoch =
          marker?.producerEpoch === producerEpoch && marker.coordinatorEpoch === coordinatorEpoch
        return { isCurrent: isSameEpoch && marker.isCommit === isCommit }
      },
    )
  }

  /** Resolves when the transaction is complete, or after `timeoutMs`. */
  whenComplete(transactionalId: string, timeoutMs: number): Promise<void> {
    const waiting = this.#waiting.get(transactionalId) ?? new Set()
    this.#waiting.set(transactionalId, waiting)
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        waiting.delete(end)
        if (waiting.size === 0) this.#waiting.delete(transactionalId)
        resolve()
      }
      const timer = this.#options.clock.setTimer(timeoutMs, end)
      waiting.add(end)
    })
  }

  /** The partitions of a prepared transaction that have no marker yet; undefined before the first attempt. */
  unmarked(producerId: number): readonly TopicPartition[] | undefined {
    return this.#running.get(producerId)?.unmarked
  }

  /**
   * Writes the markers and completes the transaction, unless this broker ceases to coordinate it. A coordinator
   * that has reloaded its state calls this again for the same transaction, which cancels the earlier call.
   */
  async complete(prepared: Prepared): Promise<void> {
    const { producerId, producerEpoch, phase, transactionVersion } = prepared.transaction
    const coordinatorEpoch = prepared.partition.replica.epoch
    const isCommit = phase === 'PrepareCommit'
    const marker = { producerId, producerEpoch, isCommit, coordinatorEpoch, transactionVersion }
    const completion = { ...prepared, marker }
    this.#running.set(producerId, completion)
    const isMarked = (await this.#mark(completion)) && this.#isCurrent(completion)
    if (this.#running.get(producerId) === completion) this.#running.delete(producerId)
    if (isMarked) await this.#markComplete(prepared)
  }

  /** Retries until every partition has the marker. Returns false if the completion is cancelled first. */
  async #mark(completion: Completion): Promise<boolean> {
    const { transactionalId, transaction, marker } = completion
    let left: readonly TopicPartition[] = [...transaction.partitions].flatMap(([topic, indexes]) =>
      [...indexes].map((index) => ({ topic, index })),
    )
    let reportAtMs = this.#options.clock.monotonic() + reportedAfterMs
    const outcome = await this.#scope.retry(backoff, async () => {
      if (!this.#isCurrent(completion)) return 'cancelled'
      left = await this.#writeMarkers({ ...marker, partitions: left })
      if (left.length === 0) return 'marked'
      if (!this.#isCurrent(completion)) return 'cancelled'
      completion.unmarked = left
      if (this.#options.clock.monotonic() >= reportAtMs) {
        reportAtMs = Number.POSITIVE_INFINITY
        this.#reportIncomplete(transactionalId, left)
      }
      return false
    })
    return outcome === 'marked'
  }

  #isCurrent(completion: Completion): boolean {
    const { executor, partition, marker } = completion
    const isCoordinator = executor.isReady && partition.replica.epoch === marker.coordinatorEpoch
    return !this.#scope.isCancelled && isCoordinator && this.#running.get(marker.producerId) === completion
  }

  async #markComplete({ transactionalId, transaction, executor }: Prepared): Promise<void> {
    const { producerId, producerEpoch } = transaction
    const command = { transactionalId, producerId, producerEpoch }
    const completed = executor.execute<'completeTransaction'>({ type: 'completeTransaction', ...command })
    // Wake the waiting commands before the commit: they follow this one in the log, and can share its sync.
    for (const end of this.#waiting.get(transactionalId) ?? []) end()
    try {
      await completed
    } catch (error) {
      // Ignore a refusal: the next coordinator completes the transaction.
      if (!(error instanceof Refused)) throw error
    }
  }

  close(): void {
    this.#scope.cancel()
    for (const waiting of this.#waiting.values()) for (const end of waiting) end()
  }

  #reportIncomplete(transactionalId: string, left: readonly TopicPartition[]): void {
    const [first] = left
    const partition = `${first?.topic}-${first?.index}`
    const others = left.length === 1 ? '' : ` and ${left.length - 1} others`
    this.#options.onEvent({
      level: 'warn',
      event: 'transaction.incomplete',
      message:
        `the transaction of '${transactionalId}' has ended, but ${partition}${others} cannot accept its marker: ` +
        'read_committed consumers wait there, and the producer cannot continue; find out why the partition has no leader or too few in-sync replicas',
      transactionalId,
      partition,
    })
  }

  /** Returns the partitions that still need the marker. */
  async #writeMarkers(request: MarkerRequest): Promise<TopicPartition[]> {
    const byLeader = Map.groupBy(request.partitions, (partition) => this.#leaderOf(partition))
    const left = [...byLeader].map(async ([leader, partitions]) => {
      const errors = await this.#writeAt(leader, { ...request, partitions })
      const unfinished = partitions.filter((_, at) => !isFinal(errors[at]))
      const isUnknown = errors.includes('UNKNOWN_TOPIC_OR_PARTITION')
      return isUnknown ? await this.#withoutDeleted(unfinished) : unfinished
    })
    return (await Promise.all(left)).flat()
  }

  #leaderOf({ topic, index }: TopicPartition): number {
    const { image, calls, nodeId } = this.#options
    const topicId = image.topics.byName(topic)?.id
    return topicId === undefined ? nodeId : calls.leaderOrSelf({ topicId, index })
  }

  async #writeAt(leader: number, request: MarkerRequest): Promise<readonly ErrorName[]> {
    try {
      const { errorCodes } = await this.#options.calls.call(leader, peerCalls.writeMarkers, request)
      return errorCodes.map(errorName)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return request.partitions.map(() => error.code)
    }
  }

  /** Drops the partitions of deleted topics. It catches up first, because an unknown topic may also just be new. */
  async #withoutDeleted(partitions: readonly TopicPartition[]): Promise<readonly TopicPartition[]> {
    const { commands, image } = this.#options
    try {
      await commands.catchUp()
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return partitions
    }
    return partitions.filter(
      ({ topic, index }) => image.topics.byName(topic)?.placements[index] !== undefined,
    )
  }
}

/** Whether a partition needs no retry. INVALID_PRODUCER_EPOCH means that a later transaction has begun there. */
function isFinal(error: ErrorName | undefined): boolean {
  return error === 'NONE' || error === 'INVALID_PRODUCER_EPOCH'
}

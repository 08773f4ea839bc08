/**
 * Finds the coordinator of a transactional id, and asks it. Transactional ids are spread over the partitions
 * of the internal topic __transaction_state, and the leader of a partition coordinates its ids.
 */
import { Refused } from '../../base/errors.ts'
import type { Clock } from '../../io/world.ts'
import { isFromBeforeRecovery, producerIdRangeStart } from '../../machines/cluster/producer-id-ranges.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type {
  EndTxnCommand,
  InitProducerIdCommand,
  ProducerIdReply,
  TransactionCommand,
  TransactionDescription,
  TransactionReplies,
} from '../../machines/transactions/commands.ts'
import { isPrepared } from '../../machines/transactions/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { ClusterController } from '../controller/cluster-controller.ts'
import type { ProducerIds } from '../controller/producer-ids.ts'
import { groupPartition } from '../groups/coordinators.ts'
import { transactionsTopicName } from '../partitions/internal-topics.ts'
import { CommitHolds } from './commit-holds.ts'
import type { Completions } from './completions.ts'
import type { Markers } from './markers.ts'
import type { TransactionExecutor } from './transaction-executor.ts'
import type { TransactionsTopic } from './transactions-topic.ts'
import type { UsedEpochs } from './used-epochs.ts'

export interface TransactionCoordinatorsOptions {
  readonly clock: Pick<Clock, 'monotonic' | 'setTimer'>
  readonly image: Readonly<ClusterState>
  readonly topic: Pick<TransactionsTopic, 'executors'>
  readonly completions: Pick<Completions, 'whenComplete' | 'unmarked'>
  readonly controller: Pick<ClusterController, 'ensureTransactionsTopic'>
  readonly producerIds: Pick<ProducerIds, 'next'>
  readonly markers: Pick<Markers, 'checkNoEarlierOpen'>
  readonly usedEpochs: Pick<UsedEpochs, 'isInherited' | 'isReplaced' | 'started' | 'highest'>
  readonly calls: Pick<PeerCalls, 'serve' | 'callLeader'>
}

/** A partition that is to get the first batch of a transaction, or the offsets of one. */
export interface JoiningPartition {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
  readonly topic: string
  readonly index: number
  /**
   * The `transaction.version`. From 2 on, a partition joins the transaction with its first batch. Below that the client
   * has added it beforehand, and the coordinator only verifies that (KIP-890).
   */
  readonly transactionVersion: number
}

type IdentifiedCommand = Exclude<TransactionCommand, { type: 'tick' | 'expire' | 'listTransactions' }>
type CommandOf<T> = Extract<IdentifiedCommand, { type: T }>
type WithoutProducerId<C> = C extends unknown ? Omit<C, 'freshProducerId'> : never

/**
 * How long a request waits for the markers of the previous transaction. That saves the client a refusal and a backoff.
 */
const completionWaitMs = 500

const isCommit = (command: IdentifiedCommand): boolean => command.type === 'endTxn' && command.isCommit

export class TransactionCoordinators {
  readonly holds: CommitHolds
  readonly #options: TransactionCoordinatorsOptions

  constructor(options: TransactionCoordinatorsOptions) {
    this.#options = options
    this.holds = new CommitHolds(options.clock)
    options.calls.serve(peerCalls.joinTransaction, (partition) => this.#joinHere(partition))
  }

  /**
   * Creates the topic of the transactions if there is none. @throws Refused COORDINATOR_NOT_AVAILABLE when
   * that fails
   */
  async ensure(): Promise<void> {
    try {
      await this.#options.controller.ensureTransactionsTopic()
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      throw new Refused(
        'COORDINATOR_NOT_AVAILABLE',
        `__transaction_state cannot be created: ${error.message}`,
      )
    }
  }

  /** @throws Refused COORDINATOR_NOT_AVAILABLE without the transactions' topic */
  partitionOf(transactionalId: string): number {
    const { executors } = this.#options.topic
    if (executors.length > 0) return groupPartition(transactionalId, executors.length)
    throw new Refused('COORDINATOR_NOT_AVAILABLE', '__transaction_state does not exist yet')
  }

  /** @throws Refused as `partitionOf`; NOT_COORDINATOR when the partition is not open here */
  coordinatorOf(transactionalId: string): TransactionExecutor {
    const index = this.partitionOf(transactionalId)
    const executor = this.#options.topic.executors[index]
    if (executor !== undefined) return executor
    throw new Refused(
      'NOT_COORDINATOR',
      `transactional id '${transactionalId}' belongs to partition ${index} of __transaction_state, which is ` +
        'offline here or on other nodes',
    )
  }

  /** The coordinators on partitions that this broker leads. */
  all(): TransactionExecutor[] {
    return this.#options.topic.executors.flatMap((executor) => (executor?.isReady ? executor : []))
  }

  /**
   * Executes a command on this broker's coordinator, waiting briefly for the markers of the previous transaction.
   * @throws Refused as the machine decides, and as `coordinatorOf`
   */
  async execute<T extends IdentifiedCommand['type']>(command: CommandOf<T>): Promise<TransactionReplies[T]> {
    const { clock, completions } = this.#options
    const { transactionalId } = command
    this.#checkNotInterrupted(command)
    const endMs = clock.monotonic() + completionWaitMs
    for (;;) {
      while (this.holds.isHeld && isCommit(command)) await this.holds.whenReleased()
      const coordinator = this.coordinatorOf(transactionalId)
      try {
        return await coordinator.execute<T>(command as never)
      } catch (error) {
        const leftMs = endMs - clock.monotonic()
        const isConcurrent = error instanceof Refused && error.code === 'CONCURRENT_TRANSACTIONS'
        if (!isConcurrent || leftMs <= 0) throw error
        const isIncomplete = coordinator.query(({ transactions }) => {
          const transaction = transactions.get(transactionalId)
          return transaction !== undefined && isPrepared(transaction)
        })
        if (isIncomplete) await completions.whenComplete(transactionalId, leftMs)
      }
    }
  }

  /**
   * Resolves when every transaction that a coordinator has committed has all of its markers.
   * @throws Refused REQUEST_TIMED_OUT when the hold ends first; as the coordinator does
   */
  async whenCommitsComplete(index: number, holdId: string): Promise<void> {
    const { topic, completions } = this.#options
    while (this.holds.has(holdId)) {
      const coordinator = topic.executors[index]
      if (coordinator === undefined) throw new Refused('COORDINATOR_LOAD_IN_PROGRESS')
      const [listed] = await coordinator.execute<'listTransactions'>({
        type: 'listTransactions',
        phases: ['PrepareCommit'],
      })
      if (listed === undefined) return
      const { transactionalId } = listed
      const phase = coordinator.query(({ transactions }) => transactions.get(transactionalId)?.phase)
      if (phase === 'PrepareCommit') await completions.whenComplete(transactionalId, completionWaitMs)
    }
    throw new Refused('REQUEST_TIMED_OUT', 'a committed transaction still lacks markers')
  }

  /**
   * Fences a producer from before a cluster recovery: its transaction may have lost records, and the coordinator may
   * have forgotten epochs that the partitions know. Also fences one whose id was replaced for the latter reason.
   * @throws Refused PRODUCER_FENCED
   */
  #checkNotInterrupted(command: IdentifiedCommand): void {
    if (command.type === 'describeTransaction') return
    const producer = command.type === 'initProducerId' ? command.current : command
    if (producer === null) return
    if (this.#options.usedEpochs.isReplaced(producer.producerId))
      throw new Refused('PRODUCER_FENCED', `producer ${producer.producerId} was replaced`)
    if (!isFromBeforeRecovery(this.#options.image, producer.producerId)) return
    throw new Refused(
      'PRODUCER_FENCED',
      `the cluster was recovered after producer ${producer.producerId} had started: start a new producer`,
    )
  }

  /** Describes a transaction. For a prepared one, it lists only the partitions without a marker, as Kafka does. */
  async describe(transactionalId: string): Promise<TransactionDescription> {
    const described = await this.execute({ type: 'describeTransaction', transactionalId })
    const unmarked = this.#options.completions.unmarked(described.producerId)
    if (!isPrepared(described) || unmarked === undefined) return described
    const partitions = new Map<string, Set<number>>()
    for (const { topic, index } of unmarked) {
      partitions.set(topic, (partitions.get(topic) ?? new Set()).add(index))
    }
    return { ...described, partitions }
  }

  /** As `execute`, for a command that may need a new producer id. */
  async executeWithProducerId(
    command: WithoutProducerId<InitProducerIdCommand | EndTxnCommand>,
  ): Promise<Extract<ProducerIdReply, { type: 'producerId' }>> {
    const { image, usedEpochs, producerIds } = this.#options
    const { transactionalId } = command
    const isNewProducer = command.type === 'initProducerId' && command.current === null
    const spentId = isNewProducer ? await this.#spentProducerId(transactionalId) : -1
    const producerIdMin = Math.max(producerIdRangeStart(image), spentId + 1)
    let freshProducerId: number | null = null
    for (;;) {
      const reply: ProducerIdReply = await this.execute<typeof command.type>({
        ...command,
        freshProducerId,
        ...(command.type === 'initProducerId' && { producerIdMin }),
      })
      if (reply.type === 'producerId') {
        if (isNewProducer) usedEpochs.started(this.partitionOf(transactionalId), reply.producerId, spentId)
        return reply
      }
      freshProducerId = await producerIds.next()
    }
  }

  /** Resolves with the producer id of a transactional id if its next epoch may have been used already, else with -1. */
  async #spentProducerId(transactionalId: string): Promise<number> {
    const { usedEpochs } = this.#options
    const read = () =>
      this.coordinatorOf(transactionalId).query(({ transactions }) => transactions.get(transactionalId))
    const index = this.partitionOf(transactionalId)
    const inherited = read()
    if (inherited === undefined || !usedEpochs.isInherited(index, inherited.producerId)) return -1
    const { producerId } = inherited
    const highest = await usedEpochs.highest(index, inherited)
    const known = read()
    return known?.producerId === producerId && known.producerEpoch < highest ? producerId : -1
  }

  /**
   * Has the coordinator, here or on another broker, agree to the first batch of a transaction in a partition.
   * @throws Refused TRANSACTION_ABORTABLE when the partition was to be added before, and was not; and as the
   *   machine decides
   */
  async join(partition: JoiningPartition): Promise<void> {
    const { image, calls, markers } = this.#options
    const index = this.partitionOf(partition.transactionalId)
    const topicId = image.topics.byName(transactionsTopicName)?.id
    if (topicId === undefined) await this.#joinHere(partition)
    else await calls.callLeader({ topicId, index }, peerCalls.joinTransaction, partition)
    markers.checkNoEarlierOpen(partition)
  }

  /** Performs `join` on the coordinator's broker: adds the partition to the transaction, or verifies that it was. */
  async #joinHere({ topic, index, transactionVersion, ...producer }: JoiningPartition): Promise<void> {
    const partitions = new Map([[topic, new Set([index])]])
    if (transactionVersion >= 2) {
      await this.execute<'addPartitions'>({
        type: 'addPartitions',
        ...producer,
        partitions,
        transactionVersion,
      })
      return
    }
    const verified = await this.execute<'verifyPartitions'>({
      type: 'verifyPartitions',
      ...producer,
      partitions,
    })
    for (const { error } of verified) {
      if (error !== 'NONE') throw new Refused(error, `${topic}-${index} was not added to the transaction`)
    }
  }
}

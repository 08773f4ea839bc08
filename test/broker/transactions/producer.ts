/**
 * A transactional producer that sends single requests, in the versions of older or of newer clients
 * (KIP-890).
 */
import { errorName } from '../../../src/base/error-codes.ts'
import { AddOffsetsToTxn } from '../../../src/protocol/apis/add-offsets-to-txn.ts'
import { AddPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { EndTxn } from '../../../src/protocol/apis/end-txn.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { TxnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import { type AnyApi, type RequestInput, type ResponseOf, zeroUuid } from '../../../src/protocol/notation.ts'
import { batchOf } from '../../handlers/fixture.ts'

/** Sends requests: a Node, or a connection to one. */
export interface Asking {
  ask<A extends AnyApi>(api: A, request: RequestInput<A>, version?: number): Promise<ResponseOf<A>>
}

export class TransactionalProducer {
  readonly node: Asking
  readonly transactionVersion: 0 | 2
  readonly transactionalId: string
  producerId = -1
  producerEpoch = -1
  readonly #sequences = new Map<string, number>()

  constructor(node: Asking, transactionVersion: 0 | 2, transactionalId = 'tx') {
    this.node = node
    this.transactionVersion = transactionVersion
    this.transactionalId = transactionalId
  }

  async findCoordinator(): Promise<string> {
    const keys = { keyType: 1, coordinatorKeys: [this.transactionalId] }
    const { coordinators } = await this.node.ask(FindCoordinator, keys)
    return errorName(coordinators[0]?.errorCode ?? -1)
  }

  /** These resolve with the name of the error, 'NONE' for success. */
  async init(timeoutMs = 60_000): Promise<string> {
    const { transactionalId } = this
    const answer = await this.node.ask(InitProducerId, {
      transactionalId,
      transactionTimeoutMs: timeoutMs,
    })
    if (answer.errorCode === 0) this.#take(answer)
    return errorName(answer.errorCode)
  }

  async add(topic: string, ...partitions: number[]): Promise<string> {
    const { resultsByTopicV3AndBelow: results } = await this.node.ask(
      AddPartitionsToTxn,
      {
        v3AndBelowTransactionalId: this.transactionalId,
        v3AndBelowProducerId: this.producerId,
        v3AndBelowProducerEpoch: this.producerEpoch,
        v3AndBelowTopics: [{ name: topic, partitions }],
      },
      3,
    )
    return errorName(results[0]?.resultsByPartition[0]?.partitionErrorCode ?? -1)
  }

  /** Older clients add the partition before. */
  async produce(topic: string, values: readonly string[], { partition = 0, mayAdd = true } = {}) {
    if (this.transactionVersion === 0 && mayAdd) {
      const added = await this.add(topic, partition)
      if (added !== 'NONE') return added
    }
    const { producerId, producerEpoch, transactionalId } = this
    const key = `${topic}-${partition}`
    const baseSequence = this.#sequences.get(key) ?? 0
    const options = { producerId, producerEpoch, baseSequence, isTransactional: true }
    const { responses } = await this.node.ask(
      Produce,
      {
        transactionalId,
        acks: -1,
        timeoutMs: 30_000,
        topicData: [
          {
            name: topic,
            topicId: zeroUuid,
            partitionData: [{ index: partition, records: [batchOf(values, options)] }],
          },
        ],
      },
      this.transactionVersion === 0 ? 11 : 12,
    )
    const errorCode = responses[0]?.partitionResponses[0]?.errorCode ?? -1
    if (errorCode === 0) this.#sequences.set(key, baseSequence + values.length)
    return errorName(errorCode)
  }

  /** Commits an offset of partition 0. Older clients add the group first. */
  async commitOffset(groupId: string, topic: string, committedOffset: number): Promise<string> {
    const { transactionalId, producerId, producerEpoch, transactionVersion } = this
    const request = { transactionalId, producerId, producerEpoch, groupId }
    if (transactionVersion === 0) {
      const { errorCode } = await this.node.ask(AddOffsetsToTxn, request)
      if (errorCode !== 0) return errorName(errorCode)
    }
    const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: null }]
    const { topics } = await this.node.ask(
      TxnOffsetCommit,
      { ...request, topics: [{ name: topic, partitions }] },
      transactionVersion === 0 ? 4 : 5,
    )
    return errorName(topics[0]?.partitions[0]?.errorCode ?? -1)
  }

  async end(isCommit: boolean): Promise<string> {
    const { transactionalId, producerId, producerEpoch, transactionVersion } = this
    const request = { transactionalId, producerId, producerEpoch, committed: isCommit }
    const answer = await this.node.ask(EndTxn, request, transactionVersion === 0 ? 4 : 5)
    if (answer.errorCode === 0 && transactionVersion > 0) this.#take(answer)
    return errorName(answer.errorCode)
  }

  /** With a new epoch the sequences begin at 0. */
  #take({ producerId, producerEpoch }: { producerId: number; producerEpoch: number }): void {
    if (producerId !== this.producerId || producerEpoch !== this.producerEpoch) this.#sequences.clear()
    this.producerId = producerId
    this.producerEpoch = producerEpoch
  }
}

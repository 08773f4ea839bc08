/**
 * Sends the requests of transactions to the brokers that serve them, and repeats them while leaders change.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { type ErrorName, errorName } from '../../../src/base/error-codes.ts'
import { DescribeProducers } from '../../../src/protocol/apis/describe-producers.ts'
import { DescribeTransactions } from '../../../src/protocol/apis/describe-transactions.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../../src/protocol/notation.ts'
import { until } from '../../support/until.ts'
import type { Asking } from './producer.ts'

const temporary: readonly (ErrorName | undefined)[] = [
  'NOT_COORDINATOR',
  'COORDINATOR_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'CONCURRENT_TRANSACTIONS',
  'NOT_LEADER_OR_FOLLOWER',
  'NOT_ENOUGH_REPLICAS',
  'REQUEST_TIMED_OUT',
]

export class ClusterClient implements Asking {
  readonly transactionalId: string
  readonly #cluster: Cluster

  constructor(bootstrap: readonly string[], transactionalId = 'tx') {
    this.transactionalId = transactionalId
    this.#cluster = new Cluster(settingsOf({ bootstrap, requestTimeoutMs: 2000 }))
  }

  close(): void {
    this.#cluster.close()
  }

  /** Of the transactional id, or of a group. */
  async coordinator(groupId?: string): Promise<number> {
    let nodeId = -1
    await until('a coordinator is known', async () => {
      const keys = {
        keyType: groupId === undefined ? 1 : 0,
        coordinatorKeys: [groupId ?? this.transactionalId],
      }
      const { coordinators } = await this.#cluster.request('any', FindCoordinator, () => keys)
      nodeId = coordinators[0]?.nodeId ?? -1
      return nodeId >= 0
    })
    return nodeId
  }

  async leader(topic: string, partition: number): Promise<number> {
    this.#cluster.metadata.invalidate()
    const { partitions } = await this.#cluster.topic(topic)
    return partitions[partition]?.leader ?? -1
  }

  async ask<A extends AnyApi>(
    api: A,
    request: RequestInput<A>,
    version = api.clientMax,
  ): Promise<ResponseOf<A>> {
    const place = /"(?:name|topic)":"(\w+)".*?"(?:index|partitionIndexes)":\[?(\d+)/.exec(
      JSON.stringify(request),
    )
    const isForLeader = api.name === 'Produce' || api.name === 'DescribeProducers'
    const groupId = api.name === 'TxnOffsetCommit' ? (request as { groupId: string }).groupId : undefined
    for (let attempts = 0; ; attempts++) {
      try {
        const nodeId = isForLeader
          ? await this.leader(place?.[1] ?? '', Number(place?.[2] ?? 0))
          : await this.coordinator(groupId)
        const response = await this.#cluster.request(nodeId, api, () => request, { maxVersion: version })
        const codes = JSON.stringify(response).matchAll(/"\w*[eE]rrorCode":(-?\d+)/g)
        const isTemporary = [...codes].some(([, code]) => temporary.includes(errorName(Number(code))))
        if (!isTemporary || attempts === 100) return response
      } catch (error) {
        if (attempts === 100) throw error
      }
      await sleep(50)
    }
  }

  async phase(): Promise<string> {
    const request = { transactionalIds: [this.transactionalId] }
    const { transactionStates } = await this.ask(DescribeTransactions, request)
    return transactionStates[0]?.transactionState ?? ''
  }

  async hasOpenTransaction(topic: string, partition: number): Promise<boolean> {
    const request = { topics: [{ name: topic, partitionIndexes: [partition] }] }
    const { topics } = await this.ask(DescribeProducers, request)
    const producers = topics[0]?.partitions[0]?.activeProducers ?? []
    return producers.some(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0)
  }
}

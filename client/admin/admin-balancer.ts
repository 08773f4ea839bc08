/** The balancer, and the drains that it carries out. Brokers of lograft support this, others do not. */
import { DescribeBalancer } from '../../src/protocol/apis/describe-balancer.ts'
import { DrainBroker } from '../../src/protocol/apis/drain-broker.ts'
import { expectNoError, UnsupportedVersion } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'

export interface BalancerDescription {
  /** 'off', 'planning', 'moving', 'paused', 'blocked', 'balanced', or 'unknown' without a controller. */
  readonly state: string
  /** Why it is in that state, as a sentence for an operator. */
  readonly explanation: string
  /** All registered brokers, including those that are down. */
  readonly brokers: readonly BalancedBroker[]
  /** Its reassignments in progress. */
  readonly moves: readonly BalancerMove[]
  /** The number of planned moves that have not started. */
  readonly waiting: number
  /** The number of partitions that have two replicas on one host. */
  readonly sharingHost: number
  /** The topics with fewer than three replicas, except those whose replication factor was chosen. */
  readonly shortTopics: readonly ShortTopic[]
}

export interface ShortTopic {
  readonly topic: string
  /**
   * 'growing' to three replicas; 'blocked', for the reason in the balancer's explanation; 'waiting' for three running
   * hosts; or 'kept', because it was created below feature level 10.
   */
  readonly growth: string
}

export interface BalancedBroker {
  readonly nodeId: number
  /** Its `lograft.host`; null when it is a host of its own. */
  readonly hostName: string | null
  /** 'up', 'returning', 'down', 'absent', or 'unknown' without a controller. */
  readonly presence: string
  readonly isDraining: boolean
  readonly replicas: number
  /** How full its disk is; null when the balancer has not measured it. */
  readonly diskPercent: number | null
  /** Whether it stores no new records for lack of disk space. */
  readonly isOutOfSpace?: boolean
  /** Whether this broker should be a voter of the metadata log, even if it is still an observer. */
  readonly shouldVote?: boolean
}

export interface BalancerMove extends TopicPartition {
  readonly from: readonly number[]
  readonly to: readonly number[]
  /** 'absence', 'drain', 'growth', 'disk' or 'balance'. */
  readonly reason: string
}

export function describeBalancer(cluster: Cluster): Promise<BalancerDescription> {
  const what = 'the balancer'
  return cluster.retry(what, async () => {
    const response = await cluster.request('any', DescribeBalancer, {})
    expectNoError(response.errorCode, what, response.errorMessage)
    const { state, explanation, moves, waiting, sharingHost, shortTopics } = response
    const brokers = response.brokers.map((broker) => ({
      ...broker,
      diskPercent: broker.diskPercent < 0 ? null : broker.diskPercent,
    }))
    return { state, explanation, brokers, moves, waiting, sharingHost, shortTopics }
  })
}

/** Resolves with null at Apache Kafka, which knows neither hosts nor drains. */
export async function nullWithoutBalancer(
  described: Promise<BalancerDescription>,
): Promise<BalancerDescription | null> {
  try {
    return await described
  } catch (error) {
    if (error instanceof UnsupportedVersion) return null
    throw error
  }
}

export function setDraining(cluster: Cluster, nodeId: number, isDraining: boolean): Promise<void> {
  const what = `broker ${nodeId}`
  return cluster.retry(what, async () => {
    const response = await cluster.request('controller', DrainBroker, { brokerId: nodeId, isDraining })
    expectNoError(response.errorCode, what, response.errorMessage)
  })
}

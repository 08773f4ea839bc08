/**
 * Gives the leader's id and address to a client that has asked the wrong broker, which saves it a Metadata request.
 * @source KIP-951
 */
import type { Broker } from '../../broker/broker.ts'
import type { PartitionId } from '../../broker/cluster/peer-calls.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { RequestContext } from '../handler.ts'
import { leaderOf } from '../partition-state.ts'

export interface NodeEndpoint {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/** The longest that a response waits for the successors of this broker. */
const successorWaitMs = 500

/**
 * Waits until the partitions that this broker has just transferred have leaders that serve, so that a refusal can name
 * them. A client that gets no name backs off for far longer than the election takes.
 * @returns null if there is nothing to wait for
 */
export function untilSuccessorsServe(
  broker: Broker,
  refused: Iterable<PartitionId>,
): Promise<unknown> | null {
  const { leaders } = broker
  const waits: Promise<void>[] = []
  for (const { topicId, index } of refused) {
    const epoch = broker.partition(topicId, index)?.replica.handOver.transferredEpoch ?? null
    if (epoch !== null && !leaders.isLedAfter(topicId, index, epoch))
      waits.push(leaders.whenLedAfter(topicId, index, epoch, successorWaitMs))
  }
  return waits.length === 0 ? null : Promise.all(waits)
}

/** The hints in one response, whose partitions share a list of addresses. */
export class LeaderHints {
  readonly #broker: Broker
  readonly #listener: string
  readonly #endpoints = new Map<number, NodeEndpoint>()

  constructor({ broker, listener }: Pick<RequestContext, 'broker' | 'listener'>) {
    this.#listener = listener
    this.#broker = broker
  }

  /** Returns a partition's leader, and adds its address to `endpoints`; undefined when either is unknown. */
  of(topic: Pick<Topic, 'id'>, index: number): { leaderId: number; leaderEpoch: number } | undefined {
    const { leaderId, epoch } = leaderOf(this.#broker, topic.id, index)
    const address = leaderId < 0 ? undefined : this.#broker.endpoint(leaderId, this.#listener)
    if (address === undefined) return undefined
    const rack = this.#broker.image.brokers.get(leaderId)?.rack ?? null
    this.#endpoints.set(leaderId, { nodeId: leaderId, host: address.host, port: address.port, rack })
    return { leaderId, leaderEpoch: epoch }
  }

  get endpoints(): NodeEndpoint[] {
    return [...this.#endpoints.values()]
  }
}

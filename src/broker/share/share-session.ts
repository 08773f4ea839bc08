/** The partitions that one member fetches from this broker, and the order of its requests. @source KIP-932 */
import { Refused } from '../../base/errors.ts'
import { nextSessionEpoch } from '../../protocol/apis/fetch.ts'
import type { PartitionId } from '../cluster/peer-calls.ts'
import type { Delivery } from './delivery.ts'

export const partitionKey = ({ topicId, index }: PartitionId): string => `${topicId}-${index}`

export class SessionPartition implements PartitionId {
  readonly topicId: string
  readonly index: number
  /** See `Delivery.attach`. */
  attachedAt = 0
  #delivery: Delivery | null = null

  constructor({ topicId, index }: PartitionId) {
    this.topicId = topicId
    this.index = index
  }

  /** The delivery that is attached and still open. */
  get delivery(): Delivery | null {
    return this.#delivery?.isClosed === false ? this.#delivery : null
  }

  attach(delivery: Delivery): Delivery {
    this.#delivery = delivery
    this.attachedAt = delivery.attach()
    return delivery
  }

  detach(): void {
    this.delivery?.detach()
    this.#delivery = null
  }
}

export interface SessionKey {
  readonly groupId: string
  readonly memberId: string
}

export class ShareSession implements SessionKey {
  readonly groupId: string
  readonly memberId: string
  /** The connection that opened the session, and whose end closes it. */
  readonly connection: string
  /** The session's partitions, by `partitionKey`. */
  readonly partitions = new Map<string, SessionPartition>()
  /** The session epoch that the next request must carry. */
  epoch = 1
  isClosed = false
  /** Whether the member has asked for leases. */
  hasLeases = false
  /** Whether the member has asked for read_committed, which applies unless its group sets a level. */
  prefersCommitted = false

  constructor({ groupId, memberId }: SessionKey, connection: string) {
    this.groupId = groupId
    this.memberId = memberId
    this.connection = connection
  }

  /** @throws Refused INVALID_SHARE_SESSION_EPOCH */
  advance(epoch: number): void {
    if (epoch !== this.epoch)
      throw new Refused(
        'INVALID_SHARE_SESSION_EPOCH',
        `the share session expects epoch ${this.epoch}, not ${epoch}`,
      )
    this.epoch = nextSessionEpoch(epoch)
  }

  add(id: PartitionId): void {
    const key = partitionKey(id)
    if (!this.partitions.has(key)) this.partitions.set(key, new SessionPartition(id))
  }

  /** Removes a partition from the session. The member keeps its locks there, and can still acknowledge the records. */
  forget(id: PartitionId): void {
    this.partitions.get(partitionKey(id))?.detach()
    this.partitions.delete(partitionKey(id))
  }

  close(): void {
    this.isClosed = true
    for (const partition of this.partitions.values()) partition.detach()
    this.partitions.clear()
  }
}

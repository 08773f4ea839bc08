/**
 * Who owns the partitions of a consumer group. A member owns what its rebalance hooks have told the application, for
 * as long as its *lease* lasts: a session from the last heartbeat that the coordinator accepted without expecting
 * anything of the member. Before that ends, the coordinator has no reason to remove it.
 *
 * - group-two-owners: two members with a lease own the same partition
 * - group-expelled: the coordinator does not know a member that has a lease
 * - group-unfenced: a commit succeeds with an epoch in which the member did not own the partition, or after it has left
 */
import { errorName } from '../../../src/base/error-codes.ts'
import { ConsumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { SyncGroup } from '../../../src/protocol/apis/sync-group.ts'
import type { RequestOf, ResponseOf } from '../../../src/protocol/notation.ts'
import { ClusterClient } from '../cluster-client.ts'
import type { Context } from '../context.ts'
import { ownedTopic, sessionMs } from './plans.ts'
import { type Tap, tap } from './wire-tap.ts'

export const consumerGroupId = 'owners'

type Request = RequestOf<typeof ConsumerGroupHeartbeat>
type Response = ResponseOf<typeof ConsumerGroupHeartbeat>

const indexesOf = (topics: readonly { partitions: readonly number[] }[]): number[] =>
  topics.flatMap(({ partitions }) => partitions)

export class Owner {
  readonly name: string
  readonly owned = new Set<number>()
  readonly taps: readonly Tap[]
  process = { hasEnded: false }
  readonly #context: Context
  readonly #group: readonly Owner[]
  #leaseEndMs = -Infinity
  #hasLeft = false
  #joins = 0
  /** What the heartbeats of the consumer protocol have last said. */
  #wire: { epoch: number; reported: number[]; assigned: number[] } = { epoch: 0, reported: [], assigned: [] }

  constructor(context: Context, name: string, group: readonly Owner[]) {
    this.#context = context
    this.name = name
    this.#group = group
    const classic = (_: unknown, sentMs: number) => (response: { errorCode: number }) => {
      if (response.errorCode === 0) this.#renew(sentMs)
    }
    this.taps = [
      tap(Heartbeat, classic),
      tap(SyncGroup, classic),
      tap(LeaveGroup, () => {
        this.#hasLeft = true
        return () => {}
      }),
      tap(ConsumerGroupHeartbeat, (request, sentMs) => {
        this.#hasLeft = request.memberEpoch < 0
        if (request.memberEpoch === 0) this.#joins++
        if (request.topicPartitions !== null) this.#wire.reported = indexesOf(request.topicPartitions)
        return (response) => this.#received(request, response, sentMs)
      }),
    ]
  }

  get hasLease(): boolean {
    return !this.process.hasEnded && !this.#hasLeft && this.#context.clock.monotonic() < this.#leaseEndMs
  }

  assign(partitions: readonly number[]): void {
    this.#context.recorder.trace(`${this.name} gets [${partitions.join()}]`)
    for (const partition of partitions) this.owned.add(partition)
    this.#checkOthers()
  }

  revoke(partitions: readonly number[]): void {
    this.#context.recorder.trace(`${this.name} gives up [${partitions.join()}]`)
    for (const partition of partitions) this.owned.delete(partition)
  }

  #renew(sentMs: number): void {
    this.#leaseEndMs = Math.max(this.#leaseEndMs, sentMs + sessionMs)
    this.#context.recorder.trace(`${this.name} has a lease until ${this.#leaseEndMs.toFixed(0)}`)
    this.#checkOthers()
  }

  #checkOthers(): void {
    if (!this.hasLease) return
    for (const other of this.#group) {
      const partition = [...this.owned].find((one) => other.owned.has(one))
      if (other !== this && other.hasLease && partition !== undefined)
        this.#context.recorder.violate(`group-two-owners: ${other.name} and ${this.name} own ${partition}`)
    }
  }

  #received({ memberId, memberEpoch }: Request, response: Response, sentMs: number): void {
    const { recorder } = this.#context
    const error = errorName(response.errorCode)
    const wire = this.#wire
    const assigned =
      response.assignment === null ? wire.assigned : indexesOf(response.assignment.topicPartitions)
    recorder.trace(
      `${this.name} at ${memberEpoch} with [${wire.reported.join()}]: ${error} ${response.memberEpoch} [${assigned.join()}]`,
    )
    if (['UNKNOWN_MEMBER_ID', 'GROUP_ID_NOT_FOUND'].includes(error) && this.hasLease)
      recorder.violate(`group-expelled: ${this.name} gets ${error} during its session`)
    if (error === 'FENCED_MEMBER_EPOCH') this.#leaseEndMs = -Infinity
    if (error !== 'NONE') return
    if (memberEpoch === -1) void this.#commitAsZombie(memberId, wire.epoch, 0)
    if (memberEpoch < 0) return
    const added = assigned.find((partition) => !wire.assigned.includes(partition))
    if (added !== undefined && memberEpoch > 1) void this.#commitAsZombie(memberId, memberEpoch - 1, added)
    this.#wire = { ...wire, epoch: response.memberEpoch, assigned }
    if (wire.reported.every((partition) => assigned.includes(partition))) this.#renew(sentMs)
  }

  /** Sends a commit as if it had been delayed in the network. */
  async #commitAsZombie(memberId: string, epoch: number, partitionIndex: number): Promise<void> {
    const { recorder } = this.#context
    const joins = this.#joins
    const client = new ClusterClient(this.#context, `zombie of ${this.name}`)
    const partitions = [{ partitionIndex, committedOffset: 0, committedMetadata: null }]
    const response = await (await client.coordinator(consumerGroupId))?.ask(OffsetCommit, {
      groupId: consumerGroupId,
      generationIdOrMemberEpoch: epoch,
      memberId,
      groupInstanceId: null,
      topics: [{ name: ownedTopic, partitions }],
    })
    client.close()
    const errorCode = response?.topics[0]?.partitions[0]?.errorCode
    if (errorCode !== undefined) recorder.count(`zombie commit ${errorName(errorCode)}`)
    // Epochs may repeat in a group that was converted or deleted while the member was out of it.
    if (errorCode === 0 && joins === this.#joins)
      recorder.violate(`group-unfenced: ${this.name} commits partition ${partitionIndex} at epoch ${epoch}`)
  }
}

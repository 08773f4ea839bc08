/** Clients of both protocols for the model test. Each call of `step` sends one request, or revokes partitions. */
import assert from 'node:assert/strict'
import type { JoinReply, SyncReply } from '../../../../src/machines/groups/commands.ts'
import type { PartitionList } from '../../../../src/machines/groups/modern/partitions.ts'
import {
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from '../../../../src/protocol/consumer-protocol.ts'
import type { Call } from '../harness.ts'
import { rebalanceMs, type Stage } from './stage.ts'

export interface Conditions {
  /** The response does not reach the client. */
  readonly isLost: boolean
  /** The target assignment is not computed in time for this request. */
  readonly isLate: boolean
}

export abstract class ModelClient {
  readonly stage: Stage
  topics: readonly string[]
  readonly instanceId: string | null
  memberId = ''
  /** The partitions that it consumes, as 'TOPIC_ID INDEX'. */
  owned = new Set<string>()
  /** Its epoch or generation. */
  epoch = 0

  constructor(stage: Stage, topics: readonly string[], instanceId: string | null) {
    this.stage = stage
    this.topics = topics
    this.instanceId = instanceId
  }

  /** The owned partitions that no other member may have. */
  exclusive(): Set<string> {
    return this.owned
  }

  abstract step(conditions: Conditions): void
  abstract subscribe(topics: readonly string[]): void
  abstract close(): void

  protected get ownedList(): PartitionList {
    return [...this.owned].map((key) => ({ topicId: key.slice(0, 36), partitions: [Number(key.slice(37))] }))
  }

  /** New partitions are consumed at once. The others are revoked in a later step. Returns all that are assigned. */
  protected accept(assignment: PartitionList): Set<string> {
    const assigned = new Set(
      assignment.flatMap(({ topicId, partitions }) => partitions.map((index) => `${topicId} ${index}`)),
    )
    for (const key of assigned) this.owned.add(key)
    return assigned
  }
}

export class ConsumerClient extends ModelClient {
  assignor: string | null = null
  /** After a lost response, librdkafka repeats its request, whereas the Java client sends a full one. */
  repeatsRequests = false
  #assigned = new Set<string>()
  #needsFullRequest = true
  #needsAcknowledgement = false
  #delaysRevocation = false

  step({ isLost, isLate }: Conditions): void {
    this.memberId ||= this.stage.harness.freshId('consumer')
    if (this.owned.size > this.#assigned.size && !this.#delaysRevocation) {
      this.owned = new Set(this.#assigned)
      this.#needsAcknowledgement = true
    }
    this.#delaysRevocation = false
    const call = this.stage.heartbeat(this.memberId, this.epoch, {
      canDefer: !isLate,
      instanceId: this.instanceId,
      ...(this.#needsFullRequest
        ? { topics: this.topics, assignor: this.assignor, rebalanceTimeoutMs: rebalanceMs }
        : {}),
      ...(this.#needsFullRequest || this.#needsAcknowledgement ? { owned: this.ownedList } : {}),
    })
    if (isLost && this.repeatsRequests) return
    this.#needsFullRequest = isLost || call.refused !== undefined
    this.#needsAcknowledgement = false
    if (isLost) return
    if (call.refused !== undefined) {
      assert.notEqual(call.refused, 'FENCED_MEMBER_EPOCH', 'lost responses do not fence a member')
      this.epoch = 0
      this.owned = new Set()
      this.#assigned = new Set()
      return
    }
    const { memberEpoch, assignment } = call.value
    assert.ok(memberEpoch >= Math.max(1, this.epoch), 'a member epoch does not decrease')
    this.epoch = memberEpoch
    if (assignment === null) return
    const ownedBefore = this.owned.size
    this.#assigned = this.accept(assignment)
    this.#needsAcknowledgement = this.owned.size > ownedBefore
    this.#delaysRevocation = isLate
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.#needsFullRequest = true
  }

  close(): void {
    this.stage.heartbeat(this.memberId, this.instanceId === null ? -1 : -2, { instanceId: this.instanceId })
  }
}

export class ClassicClient extends ModelClient {
  isCooperative = false
  #assigned = new Set<string>()
  #mustJoin = true
  #joining: Call<JoinReply> | null = null
  #syncing: Call<SyncReply> | null = null
  #forfeited = new Set<string>()

  /**
   * As in Kafka, a rebalance that times out keeps an absent static member, and may reassign its partitions. The member's
   * commits are then fenced by the generation.
   */
  override exclusive(): Set<string> {
    const group = this.stage.harness.state.live.get('g')
    const reply = this.#joining?.reply
    const joined = reply?.type === 'joined' ? reply.generation : this.epoch
    const isPassedOver =
      this.instanceId !== null && group?.phase !== 'PreparingRebalance' && joined < (group?.generation ?? 0)
    this.#forfeited = this.owned.intersection(isPassedOver ? this.owned : this.#forfeited)
    return this.owned.difference(this.#forfeited)
  }

  step({ isLate }: Conditions): void {
    if (this.#joining !== null) this.#finishJoin(this.#joining)
    else if (this.#syncing !== null) this.#finishSync(this.#syncing)
    else if (this.#mustJoin) this.#join(isLate)
    else this.#handleError(this.stage.harness.ask({ type: 'heartbeat', ...this.#self }))
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.#mustJoin = true
  }

  close(): void {
    if (this.instanceId === null)
      this.stage.harness.ask({ type: 'leave', groupId: 'g', members: [this.#self] })
  }

  get #self() {
    return { groupId: 'g', memberId: this.memberId, instanceId: this.instanceId, generation: this.epoch }
  }

  #join(isLate: boolean): void {
    this.owned = new Set(this.isCooperative ? this.#assigned : [])
    this.#assigned = new Set(this.owned)
    this.#mustJoin = false
    const ownedPartitions = this.ownedList.map(({ topicId, partitions }) => ({
      topic: this.stage.catalog.byId(topicId)?.name ?? 'deleted',
      partitions,
    }))
    const protocols = [
      { name: 'range', metadata: encodeSubscription({ topics: this.topics, ownedPartitions }, 1) },
    ]
    this.#joining = this.stage.join({ ...this.#self, protocols, canBeSentBack: true, canDefer: !isLate })
  }

  #finishJoin(call: Call<JoinReply>): void {
    if (call.isOpen) return
    this.#joining = null
    if (this.#handleError(call)) return
    const reply = call.value
    this.memberId = reply.memberId
    if (reply.type !== 'joined') {
      this.#mustJoin = true
      return
    }
    this.epoch = reply.generation
    const assignments = this.#assign(reply.members)
    this.#syncing = this.stage.harness.ask({
      type: 'sync',
      ...this.#self,
      protocolType: 'consumer',
      protocol: 'range',
      assignments,
    })
  }

  #finishSync(call: Call<SyncReply>): void {
    if (call.isOpen) return
    this.#syncing = null
    if (this.#handleError(call)) return
    const { assignment } = call.value
    const named = assignment.length === 0 ? [] : decodeAssignment(assignment).assignedPartitions
    this.#assigned = this.accept(
      named.flatMap(({ topic, partitions }) =>
        this.stage.topics.has(topic) ? { topicId: this.stage.idOf(topic), partitions } : [],
      ),
    )
    this.#mustJoin ||= this.owned.size > this.#assigned.size
  }

  #handleError({ refused }: Call<unknown>): boolean {
    if (refused === undefined) return false
    this.#mustJoin = true
    if (refused === 'REBALANCE_IN_PROGRESS' || refused === 'NOT_COORDINATOR') return true
    if (refused !== 'ILLEGAL_GENERATION') this.memberId = ''
    this.owned = new Set()
    this.#assigned = new Set()
    return true
  }

  /** Round robin. A partition that a different member still owns is assigned in the next generation (KIP-429). */
  #assign(roster: Extract<JoinReply, { type: 'joined' }>['members']) {
    const members = roster.map(({ memberId, metadata }) => ({
      memberId,
      ...decodeSubscription(metadata),
      assignedPartitions: [] as { topic: string; partitions: number[] }[],
    }))
    for (const { name, placements } of this.stage.topics.values()) {
      const subscribers = members.filter(({ topics }) => topics.includes(name))
      for (const index of placements.keys()) {
        const member = subscribers[index % subscribers.length]
        const isTaken = members.some(
          (other) =>
            other !== member &&
            other.ownedPartitions.some(
              ({ topic, partitions }) => topic === name && partitions.includes(index),
            ),
        )
        if (!isTaken) member?.assignedPartitions.push({ topic: name, partitions: [index] })
      }
    }
    return members.map(({ memberId, assignedPartitions }) => ({
      memberId,
      assignment: encodeAssignment({ assignedPartitions }, 1),
    }))
  }
}

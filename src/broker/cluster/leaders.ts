/**
 * Which broker leads each partition, as the leaders themselves publish it (leadership-broadcast.ts). The
 * table may lag behind, but it never goes back, because the epochs of a partition only rise.
 *
 * Kafka's controller writes each change of a leader to the metadata log. Here every partition has a quorum
 * of its own, which elects without asking the controller, so that publishing the result is enough. Redpanda
 * does the same.
 */

import { WaitList, withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'

export interface PartitionLeader {
  /** -1: the leader of this epoch has stepped down, and no successor is known. */
  readonly leaderId: number
  readonly epoch: number
  /** The in-sync replicas, the leader among them. */
  readonly isr: readonly number[]
}

/** A pending call of `whenLed`, `whenElected` or `whenLedAfter`. */
interface Waiter {
  readonly topicId: string
  readonly isLed: () => boolean
  readonly led: WaitList
}

export class Leaders {
  /** Whether this broker has applied the deletion of the topic. */
  readonly isDeleted: (topicId: string) => boolean
  readonly #clock: Pick<Clock, 'setTimer'>
  /** By topic id, then by partition. */
  readonly #topics = new Map<string, (PartitionLeader | undefined)[]>()
  readonly #waiters = new Set<Waiter>()
  #isClosed = false

  constructor(clock: Pick<Clock, 'setTimer'>, isDeleted: (topicId: string) => boolean = () => false) {
    this.isDeleted = isDeleted
    this.#clock = clock
  }

  of(topicId: string, index: number): PartitionLeader | undefined {
    return this.#topics.get(topicId)?.[index]
  }

  /** Returns the leader's broker id, or undefined while no leader is known. */
  leaderOf(topicId: string, index: number): number | undefined {
    const { leaderId } = this.of(topicId, index) ?? { leaderId: -1 }
    return leaderId < 0 ? undefined : leaderId
  }

  /** Accepts what a leader has published, unless a later epoch is known already. */
  update(topicId: string, index: number, leader: PartitionLeader): void {
    let partitions = this.#topics.get(topicId)
    if (partitions === undefined) {
      // A leader's last announcement may arrive after the deletion, and nothing would remove it then.
      if (this.isDeleted(topicId)) return
      partitions = []
      this.#topics.set(topicId, partitions)
    }
    if (leader.epoch < (partitions[index]?.epoch ?? -1)) return
    partitions[index] = leader
    for (const waiter of this.#waiters) {
      if (waiter.topicId === topicId && waiter.isLed()) waiter.led.resolveAll()
    }
  }

  /** Removes a deleted topic, whose id is never used again. */
  delete(topicId: string): void {
    this.#topics.delete(topicId)
    for (const waiter of this.#waiters) if (waiter.topicId === topicId) waiter.led.resolveAll()
  }

  /** Resolves when the topic's first `partitions` have leaders, when the topic is deleted, or after `timeoutMs`. */
  async whenLed(topicId: string, partitions: number, timeoutMs: number): Promise<void> {
    await this.#when(topicId, () => this.#haveLeaders(topicId, partitions), timeoutMs)
  }

  /** Like `whenLed`, but waits for the next announcement of a leader of one partition. */
  async whenElected(topicId: string, index: number, timeoutMs: number): Promise<void> {
    const before = this.of(topicId, index)
    const isLed = () => this.of(topicId, index) !== before && this.leaderOf(topicId, index) !== undefined
    await this.#when(topicId, isLed, timeoutMs)
  }

  /** Whether a leader of an epoch after `epoch` is known. */
  isLedAfter(topicId: string, index: number, epoch: number): boolean {
    const leader = this.of(topicId, index)
    return leader !== undefined && leader.leaderId >= 0 && leader.epoch > epoch
  }

  /** Like `whenLed`, but waits until `isLedAfter` holds. */
  async whenLedAfter(topicId: string, index: number, epoch: number, timeoutMs: number): Promise<void> {
    await this.#when(topicId, () => this.isLedAfter(topicId, index, epoch), timeoutMs)
  }

  async #when(topicId: string, isLed: () => boolean, timeoutMs: number): Promise<void> {
    if (this.#isClosed || isLed()) return
    const waiter = { topicId, isLed, led: new WaitList() }
    this.#waiters.add(waiter)
    await withTimeout(this.#clock, waiter.led.wait(), timeoutMs, () => {})
    this.#waiters.delete(waiter)
  }

  /** Ends all waits. */
  close(): void {
    this.#isClosed = true
    for (const { led } of this.#waiters) led.resolveAll()
  }

  #haveLeaders(topicId: string, partitions: number): boolean {
    for (let index = 0; index < partitions; index++) {
      if (this.leaderOf(topicId, index) === undefined) return false
    }
    return true
  }
}

/** When the members of consumer groups and share groups are removed. This is volatile state. */
import { KeyedHeap } from '../../../base/heap.ts'
import type { Holdings } from './partitions.ts'

/** The deadlines are in monotonic ms. */
export interface MemberDeadlines {
  readonly groupId: string
  readonly memberId: string
  readonly sessionMs: number
  /** By when the member must have revoked its partitions, joined or synced; Infinity when nothing is expected. */
  readonly rebalanceMs: number
  /**
   * The assignment that the member last acknowledged, by listing it as its owned partitions. It is null if the latest
   * list matched no assignment, or if this coordinator has received none.
   */
  readonly acknowledged: Holdings | null
}

export type TimerChange =
  | { readonly type: 'deadlinesSet'; readonly deadlines: MemberDeadlines }
  | { readonly type: 'deadlinesCleared'; readonly groupId: string; readonly memberId: string }

export class MemberTimers {
  readonly #byGroup = new Map<string, Map<string, MemberDeadlines>>()
  readonly #heap = new KeyedHeap<MemberDeadlines>()

  get nextMs(): number {
    return this.#heap.min?.priority ?? Number.POSITIVE_INFINITY
  }

  of(groupId: string, memberId: string): MemberDeadlines | undefined {
    return this.#byGroup.get(groupId)?.get(memberId)
  }

  expired(nowMs: number, limit: number): MemberDeadlines[] {
    return this.#heap.upTo(nowMs, limit)
  }

  set(deadlines: MemberDeadlines): void {
    const { groupId, memberId, sessionMs, rebalanceMs } = deadlines
    const before = this.of(groupId, memberId)
    if (before !== undefined) this.#heap.delete(before)
    this.#byGroup.getOrInsertComputed(groupId, () => new Map()).set(memberId, deadlines)
    this.#heap.set(deadlines, Math.min(sessionMs, rebalanceMs))
  }

  delete(groupId: string, memberId: string): void {
    const members = this.#byGroup.get(groupId)
    const deadlines = members?.get(memberId)
    if (members === undefined || deadlines === undefined) return
    this.#heap.delete(deadlines)
    members.delete(memberId)
    if (members.size === 0) this.#byGroup.delete(groupId)
  }

  clear(): void {
    this.#byGroup.clear()
    this.#heap.clear()
  }
}

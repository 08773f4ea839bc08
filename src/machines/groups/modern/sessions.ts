/** The sessions of the members of consumer groups and share groups. This is volatile state. */
import { KeyedHeap } from '../../../base/heap.ts'
import type { Holdings } from './partitions.ts'

/** The deadlines are in monotonic ms. */
export interface MemberSession {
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

export type MemberSessionChange =
  | { readonly type: 'memberSessionSet'; readonly session: MemberSession }
  | { readonly type: 'memberSessionEnded'; readonly groupId: string; readonly memberId: string }

export class MemberSessions {
  readonly #byGroup = new Map<string, Map<string, MemberSession>>()
  readonly #heap = new KeyedHeap<MemberSession>()

  get nextMs(): number {
    return this.#heap.min?.priority ?? Number.POSITIVE_INFINITY
  }

  of(groupId: string, memberId: string): MemberSession | undefined {
    return this.#byGroup.get(groupId)?.get(memberId)
  }

  expired(nowMs: number, limit: number): MemberSession[] {
    return this.#heap.upTo(nowMs, limit)
  }

  set(session: MemberSession): void {
    const { groupId, memberId, sessionMs, rebalanceMs } = session
    const before = this.of(groupId, memberId)
    if (before !== undefined) this.#heap.delete(before)
    this.#byGroup.getOrInsertComputed(groupId, () => new Map()).set(memberId, session)
    this.#heap.set(session, Math.min(sessionMs, rebalanceMs))
  }

  delete(groupId: string, memberId: string): void {
    const members = this.#byGroup.get(groupId)
    const session = members?.get(memberId)
    if (members === undefined || session === undefined) return
    this.#heap.delete(session)
    members.delete(memberId)
    if (members.size === 0) this.#byGroup.delete(groupId)
  }

  clear(): void {
    this.#byGroup.clear()
    this.#heap.clear()
  }
}

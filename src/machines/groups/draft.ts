/**
 * One decision about one group, while it is being made: a copy of the group that may be changed, and the
 * replies and changes that follow. The state itself is only read; the copy replaces the group when the
 * decision is applied (`groupChanged`).
 */
import { assert } from '../../base/assert.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import type { Decision, Now, ReplyTo, Token } from '../machine.ts'
import type { GroupVolatile } from './apply.ts'
import type { GroupChange } from './changes.ts'
import type { GroupReplies, JoinReply, SyncReply } from './commands.ts'
import { copyOf, type Group, membershipOf } from './group.ts'
import type { Member } from './member.ts'
import type { GroupSettings } from './settings.ts'

export type GroupDecision = Decision<GroupChange, GroupVolatile, GroupReplies>
export type GroupReply = GroupReplies[keyof GroupReplies]

export class Draft {
  readonly now: Now
  readonly settings: GroupSettings
  readonly group: Group
  readonly #changes: GroupChange[] = []
  readonly #replies: ReplyTo<GroupReply>[] = []

  constructor(group: Readonly<Group>, now: Now, settings: GroupSettings) {
    this.now = now
    this.settings = settings
    this.group = copyOf(group)
  }

  get decision(): GroupDecision {
    const volatile: GroupVolatile[] = [{ type: 'groupChanged', group: this.group }]
    return { changes: this.#changes, volatile, replies: this.#replies }
  }

  reply(to: Token, reply: GroupReply): void {
    this.#replies.push({ to, reply })
  }

  refuse(to: Token, refused: ErrorName, detail: string): void {
    this.#replies.push({ to, refused, detail })
  }

  /** Replicates the present members and assignments. */
  store(): void {
    this.#changes.push({
      type: 'groupStored',
      groupId: this.group.id,
      membership: membershipOf(this.group),
    })
  }

  /** Adds a member, or replaces it without changing the order. */
  put(member: Member): void {
    this.group.members.set(member.id, member)
    this.group.pending.delete(member.id)
  }

  /**
   * Parks a member's request until the other members have sent theirs. If the member already has a parked request, the
   * new one is its retry, and the old one is refused.
   */
  park(member: Member, token: Token): void {
    if (member.waiting !== null) {
      this.refuse(member.waiting, 'REBALANCE_IN_PROGRESS', 'the member has sent this request again')
    }
    this.put({ ...member, waiting: token })
  }

  /** Replies to the member's parked request, if there is one, and renews its session. */
  replyTo(member: Member, reply: JoinReply | SyncReply): Member {
    if (member.waiting === null) return member
    this.reply(member.waiting, reply)
    return this.#replied(member)
  }

  refuseParked(member: Member, refused: ErrorName, detail: string): Member {
    if (member.waiting === null) return member
    this.refuse(member.waiting, refused, detail)
    return this.#replied(member)
  }

  #replied(member: Member): Member {
    const replied = { ...member, waiting: null }
    this.put(replied)
    this.renew(replied)
    return replied
  }

  renew(member: Member, timeoutMs = member.sessionTimeoutMs): void {
    this.group.sessions.set(member.id, this.now.monotonicMs + timeoutMs)
  }

  /** Removes a member or a pending id. A parked request of the member must have been answered before. */
  remove(id: string): void {
    const { group } = this
    const member = group.members.get(id)
    assert(member === undefined || member.waiting === null, 'a removed member has no parked request')
    group.members.delete(id)
    group.pending.delete(id)
    group.unsynced.delete(id)
    group.sessions.delete(id)
    if (group.leader === id) {
      const [next] = group.members.keys()
      group.leader = next ?? null
    }
  }

  become(phase: Group['phase']): void {
    this.group.phase = phase
    this.group.changedMs = this.now.wallMs
  }
}

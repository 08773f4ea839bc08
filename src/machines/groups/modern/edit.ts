/** One decision about one consumer group or share group. It collects changes, and never copies the group. */
import type { ReplyTo } from '../../machine.ts'
import type { GroupVolatile } from '../apply.ts'
import type { GroupChange } from '../changes.ts'
import type { GroupDecision, GroupReply } from '../draft.ts'
import { checkGroupLimit } from '../lookup.ts'
import { checkStorable } from '../storable.ts'
import { previewGroup } from './apply.ts'
import { type ModernChange, memberChanges } from './changes.ts'
import type { Context, GroupTiming } from './context.ts'
import { firstEpoch, type ModernGroup, type ModernGroupType } from './group.ts'
import {
  checkSubscription,
  isSameDemand,
  isSameProfile,
  type MemberProgress,
  type ModernMember,
  noProgress,
  type Profile,
} from './member.ts'
import { type Holdings, holdingsOf, listHoldings, noPartitions } from './partitions.ts'

export class Edit {
  readonly group: Readonly<ModernGroup>
  readonly context: Context
  readonly changes: GroupChange[] = []
  readonly volatile: GroupVolatile[] = []
  readonly replies: ReplyTo<GroupReply>[] = []
  #isBumped = false

  /** @param group the group before this edit, whose changes are not applied to it */
  constructor(group: Readonly<ModernGroup>, context: Context) {
    this.group = group
    this.context = context
  }

  /** Starts the edit of a new group, which replaces a classic group with its id. @throws Refused POLICY_VIOLATION */
  static creating(
    context: Context,
    { groupId, groupType, epoch = firstEpoch, members = [] }: NewGroup,
  ): Edit {
    checkStorable(groupId)
    checkGroupLimit(context, groupId)
    const changes: ModernChange[] = [
      { type: 'modernGroupCreated', groupId, groupType, epoch, changedMs: context.now.wallMs },
      ...members.flatMap((member) => memberChanges(groupId, member)),
    ]
    const edit = new Edit(previewGroup(changes), context)
    for (const change of changes) edit.changes.push(change)
    edit.volatile.push({ type: 'groupRemoved', groupId })
    return edit
  }

  /** The edit has increased the group epoch. */
  get isBumped(): boolean {
    return this.#isBumped
  }

  get timing(): GroupTiming {
    return this.context.cluster.timingOf(this.group.id, this.group.type)
  }

  get decision(): GroupDecision {
    return { changes: this.changes, volatile: this.volatile, replies: this.replies }
  }

  reply(reply: GroupReply): GroupDecision {
    this.replies.push({ to: this.context.token, reply })
    return this.decision
  }

  /** Appends a decision of the classic coordinator. */
  include({ changes, volatile, replies }: GroupDecision): GroupDecision {
    this.changes.push(...changes)
    this.volatile.push(...volatile)
    this.replies.push(...replies)
    return this.decision
  }

  bumpEpoch(): void {
    if (this.#isBumped) return
    this.#isBumped = true
    const { id: groupId, epoch } = this.group
    this.changes.push({
      type: 'groupEpochBumped',
      groupId,
      epoch: epoch + 1,
      changedMs: this.context.now.wallMs,
    })
  }

  /**
   * Adds a member, or updates its profile.
   * @param before the existing member. If its id differs, it is a static member that the new one replaces.
   * @throws Refused INVALID_REQUEST
   */
  store(id: string, profile: Profile, before: ModernMember | undefined): ModernMember {
    if (before?.id === id && isSameProfile(before.profile, profile)) return before
    checkSubscription(profile.subscription)
    if (before === undefined || !isSameDemand(before.profile, profile)) this.bumpEpoch()
    if (before === undefined || before.id === id) {
      this.changes.push({ type: 'memberStored', groupId: this.group.id, memberId: id, profile })
      return { ...(before ?? { id, progress: noProgress, target: noPartitions }), profile }
    }
    const assigned = holdingsOf(listHoldings(before.progress.assigned), noProgress.epoch)
    const successor = { id, profile, progress: { ...noProgress, assigned }, target: before.target }
    this.remove(before.id)
    this.changes.push(...memberChanges(this.group.id, successor))
    return successor
  }

  setProgress(member: ModernMember, progress: MemberProgress): void {
    if (progress === member.progress) return
    this.changes.push({ type: 'memberProgressed', groupId: this.group.id, memberId: member.id, progress })
  }

  remove(memberId: string): void {
    this.changes.push({ type: 'memberRemoved', groupId: this.group.id, memberId })
    this.endSession(memberId)
  }

  endSession(memberId: string): void {
    this.volatile.push({ type: 'memberSessionEnded', groupId: this.group.id, memberId })
  }

  acknowledgedBy({ id }: ModernMember): Holdings | null {
    return this.context.state.memberSessions.of(this.group.id, id)?.acknowledged ?? null
  }

  /** Renews the member's session. `rebalanceTimer` says what becomes of its rebalance timeout. */
  renew(
    member: ModernMember,
    rebalanceTimer: RebalanceTimer,
    acknowledged = this.acknowledgedBy(member),
  ): void {
    const { id: memberId, profile } = member
    const { state, now } = this.context
    const groupId = this.group.id
    const never = Number.POSITIVE_INFINITY
    const runningMs = state.memberSessions.of(groupId, memberId)?.rebalanceMs ?? never
    const freshMs = now.monotonicMs + profile.rebalanceTimeoutMs
    const rebalanceMs = {
      keep: runningMs,
      start: Math.min(runningMs, freshMs),
      restart: freshMs,
      stop: never,
    }[rebalanceTimer]
    const sessionMs = now.monotonicMs + (profile.classic ?? this.timing).sessionTimeoutMs
    this.volatile.push({
      type: 'memberSessionSet',
      session: { groupId, memberId, sessionMs, rebalanceMs, acknowledged },
    })
  }
}

/** What happens to a member's rebalance timer. 'start' differs from 'restart' in not extending a running timer. */
type RebalanceTimer = 'keep' | 'start' | 'restart' | 'stop'

interface NewGroup {
  readonly groupId: string
  readonly groupType: ModernGroupType
  readonly epoch?: number
  readonly members?: readonly ModernMember[]
}

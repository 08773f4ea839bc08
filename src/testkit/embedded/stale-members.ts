/**
 * A group member that was connected before a restore has positions that mean nothing after it. It learns that from its
 * next heartbeat, and would process the wrong records until then, so its fetches fail until it joins again. A fetch
 * names neither group nor member, so members are identified by their client id.
 */

import { errorCode } from '../../base/error-codes.ts'
import type { RequestContext } from '../../handlers/handler.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterView } from './cluster-view.ts'
import { FaultState } from './faults/fault.ts'
import type { RequestFaults } from './faults/request-faults.ts'
import { allMembers } from './group-members.ts'

/**
 * A member that takes longer to rejoin counts as gone. Most clients send a heartbeat every 3 s, and kafkajs may sleep
 * for 5 s both before it sends one and before it joins.
 */
const rejoinMsMax = 12_000

interface StaleMember {
  readonly groupId: string
  readonly clientId: string
  readonly block: FaultState
  /** A response has told it that its id is unknown, so it joins without one. */
  isInformed: boolean
}

/** What JoinGroup, Heartbeat and OffsetCommit requests have in common. */
export interface MemberRequest {
  readonly groupId: string
  readonly memberId: string
}

/** The fields of a JoinGroup response that tell a member its id. */
export interface JoinResult {
  readonly errorCode: number
  readonly memberId: string
}

export class StaleMembers {
  readonly #requestFaults: RequestFaults
  readonly #clock: Clock
  readonly #byId = new Map<string, StaleMember>()
  /** The ids that members got when they joined after the last restore, by connection and group. */
  readonly #newIds = new Map<string, string>()
  #rejoinEndMs = -Infinity

  constructor(requestFaults: RequestFaults, clock: Clock) {
    this.#requestFaults = requestFaults
    this.#clock = clock
  }

  get pending(): string[] {
    return [...this.#byId].map(
      ([id, { groupId }]) => `member '${id}' has not joined group '${groupId}' since the restore`,
    )
  }

  /** Whether the last restore is so recent that members may still be joining again. */
  get areRejoining(): boolean {
    return this.#clock.monotonic() < this.#rejoinEndMs
  }

  /** Marks the present members of all groups. */
  markAll(view: ClusterView): void {
    this.#newIds.clear()
    this.#rejoinEndMs = this.#clock.monotonic() + rejoinMsMax
    const members = view.serving
      .flatMap(({ broker }) => broker.coordinators.all())
      .flatMap((coordinator) => coordinator.query(allMembers))
    for (const { memberId, groupId, clientId } of members) this.#mark(memberId, groupId, clientId)
  }

  has(memberId: string): boolean {
    return this.#byId.has(memberId)
  }

  heardFrom({ memberId }: MemberRequest): void {
    const member = this.#byId.get(memberId)
    if (member !== undefined) member.isInformed = true
  }

  /**
   * Carries out a JoinGroup request. kafkajs joins without an id once for each of its fetchers that learns of the
   * restore. It gets the same id each time, or the group would wait for the abandoned ids until their sessions expire.
   */
  async join(
    request: MemberRequest,
    { broker, connection, clientId }: RequestContext,
    joinAs: (memberId: string) => Promise<JoinResult>,
  ): Promise<JoinResult> {
    // The old id is rejected, after which the member joins without one. So does a consumer that was restarted.
    this.heardFrom(request)
    if (request.memberId !== '') return joinAs(request.memberId)
    const key = `${broker.nodeId} ${connection} ${request.groupId}`
    const newId = this.#newIds.get(key)
    if (newId !== undefined) {
      const result = await joinAs(newId)
      if (result.errorCode !== errorCode('UNKNOWN_MEMBER_ID')) return result
      this.#newIds.delete(key)
    }
    this.#unblock(request.groupId, clientId ?? '')
    const result = await joinAs('')
    if (result.memberId !== '') this.#newIds.set(key, result.memberId)
    return result
  }

  /** A member of the newer protocols joins again with its old id, or with one that it has generated. */
  joinsWithId(request: MemberRequest, clientId: string): void {
    if (this.has(request.memberId)) this.leaves(request.memberId)
    else this.#unblock(request.groupId, clientId)
  }

  leaves(memberId: string): void {
    this.#byId.get(memberId)?.block.undo()
  }

  clear(): void {
    for (const { block } of this.#byId.values()) block.undo()
  }

  /** Unblocks the stale member that a new member most likely replaces. */
  #unblock(groupId: string, clientId: string): void {
    const alike = [...this.#byId.values()].filter(
      (one) => one.groupId === groupId && one.clientId === clientId,
    )
    const member = alike.find(({ isInformed }) => isInformed) ?? alike[0]
    member?.block.undo()
  }

  #mark(memberId: string, groupId: string, clientId: string): void {
    this.#byId.get(memberId)?.block.undo()
    const block = new FaultState('restore')
    // Every client retries after this error, and kafkajs also joins again at once.
    this.#requestFaults.add(
      { api: 'Fetch', clientId },
      { type: 'fail', error: 'NOT_LEADER_OR_FOLLOWER' },
      block,
    )
    const timer = this.#clock.setTimer(rejoinMsMax, () => block.undo())
    this.#byId.set(memberId, { groupId, clientId, block, isInformed: false })
    block.onUndo(() => {
      timer.cancel()
      this.#byId.delete(memberId)
    })
  }
}

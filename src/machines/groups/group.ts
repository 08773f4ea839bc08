/**
 * A group in the memory of its coordinator.
 *
 *     Empty -> PreparingRebalance   the first member joins; the group waits for more members
 *     PreparingRebalance            joins are parked until all members have joined, or until the timeout
 *       -> CompletingRebalance      a new generation: joins get replies, the leader makes the assignment
 *       -> Empty                    no member is left
 *     CompletingRebalance -> Stable the leader has sent the assignment: syncs get replies
 *     CompletingRebalance, Stable
 *       -> PreparingRebalance       a member joins, leaves, times out or changes its protocols
 *
 * (Kafka's fifth state, Dead, is a group that does not exist.)
 */
import { assert } from '../../base/assert.ts'
import { Malformed } from '../../base/bytes.ts'
import { Refused } from '../../base/errors.ts'
import { decodeSubscription } from '../../protocol/consumer-protocol.ts'
import { isExcusedFromHeartbeats, type Member, metadataOf, type Protocol } from './member.ts'
import { type MemberMetadata, metadataBytes } from './metadata.ts'

export type Phase = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

/** The members of the last generation that got an assignment; none for an Empty group. */
export interface GroupMembership<Bytes = MemberMetadata> {
  readonly generation: number
  /** null for a simple group, which consumers without membership create with their commits. */
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly leader: string | null
  /** The coordinator's time of the last transition. The offsets of an Empty group age from here (KIP-211). */
  readonly changedMs: number
  readonly members: readonly StoredMember<Bytes>[]
}

export interface StoredMember<Bytes = MemberMetadata> {
  readonly id: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly metadata: Bytes
  readonly assignment: Buffer
}

export type GroupClient = Pick<Member, 'clientId' | 'clientHost'>

export interface Group {
  readonly id: string
  phase: Phase
  generation: number
  protocolType: string | null
  /** The protocol that the members of this generation share. */
  protocol: string | null
  /** The id of the member that makes the assignment. */
  leader: string | null
  /** The members by id, in the order of joining. */
  readonly members: Map<string, Member>
  /** Ids that clients were given and have not joined with yet (KIP-394). */
  readonly pending: Set<string>
  /** The client that was given the last pending id. */
  applicant: GroupClient | null
  /** Members of this generation that have not sent their sync. */
  readonly unsynced: Set<string>
  /**
   * When the session of each member or pending id expires, in monotonic ms. Not part of `Member`, as
   * each heartbeat renews it.
   */
  readonly sessions: Map<string, number>
  /** The join phase; set while the group is in PreparingRebalance. */
  joining: Joining | null
  /** When members that have not synced are removed, in monotonic ms. */
  syncDeadlineMs: number
  /** The topics that this generation subscribes to; null when the members' metadata does not say. */
  subscribedTopics: ReadonlySet<string> | null
  /** Wall clock of the last transition. */
  changedMs: number
}

interface Joining {
  /** When the join phase ends, in monotonic ms. */
  readonly deadlineMs: number
  /**
   * Set when the group was Empty: the phase lasts for the delay, and is extended while further members join.
   */
  readonly initial: {
    readonly delayMs: number
    readonly remainingMs: number
    readonly hasGrown: boolean
  } | null
}

export const consumerProtocolType = 'consumer'

/** The limit on the metadata of all members of a classic group. One change stores it, and assignments of the same size. */
export const metadataBytesMax = 48 * 1024 * 1024

export function emptyGroup(id: string, membership: GroupMembership): Group {
  assert(membership.members.length === 0, 'a group that is not live has no members')
  return {
    id,
    phase: 'Empty',
    generation: membership.generation,
    protocolType: membership.protocolType,
    protocol: null,
    leader: null,
    members: new Map(),
    pending: new Set(),
    applicant: null,
    unsynced: new Set(),
    sessions: new Map(),
    joining: null,
    syncDeadlineMs: Number.POSITIVE_INFINITY,
    subscribedTopics: membership.protocolType === consumerProtocolType ? new Set() : null,
    changedMs: membership.changedMs,
  }
}

/**
 * Restores the group of a record with members after a restart or an election. Every member gets
 * a whole session to return.
 */
export function stableGroup(id: string, membership: GroupMembership, nowMs: number): Group {
  const { members, protocol, ...rest } = membership
  const group: Group = {
    ...emptyGroup(id, { ...rest, protocol, members: [] }),
    phase: 'Stable',
    protocol,
    leader: membership.leader,
  }
  for (const { metadata, ...member } of members) {
    const protocols = [{ name: protocol ?? '', metadata }]
    group.members.set(member.id, { ...member, protocols, waiting: null, isNew: false })
    group.sessions.set(member.id, nowMs + member.sessionTimeoutMs)
  }
  group.subscribedTopics = subscribedTopics(group)
  return group
}

/**
 * A copy that can be changed without changing the original. Members are values, so it
 * is enough to copy the maps.
 */
export function copyOf(group: Readonly<Group>): Group {
  return {
    ...group,
    members: new Map(group.members),
    pending: new Set(group.pending),
    unsynced: new Set(group.unsynced),
    sessions: new Map(group.sessions),
  }
}

/** The replicated part of the group: its members with their assignments. */
export function membershipOf(group: Readonly<Group>): GroupMembership {
  const { generation, protocolType, protocol, leader, changedMs } = group
  const members = [...group.members.values()].map((member) => ({
    id: member.id,
    instanceId: member.instanceId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    sessionTimeoutMs: member.sessionTimeoutMs,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    metadata: metadataOf(member, protocol),
    assignment: member.assignment,
  }))
  return { generation, protocolType, protocol, leader, changedMs, members }
}

/**
 * The member that has sent a request.
 * @throws Refused UNKNOWN_MEMBER_ID; FENCED_INSTANCE_ID when another member has taken over the instance id
 */
export function requireMember(group: Readonly<Group>, memberId: string, instanceId: string | null): Member {
  const member = group.members.get(memberId)
  if (instanceId !== null && member?.instanceId !== instanceId) {
    const holder = staticMember(group, instanceId)
    if (holder !== undefined) {
      throw new Refused('FENCED_INSTANCE_ID', `instance '${instanceId}' is member '${holder.id}' now`)
    }
    throw new Refused('UNKNOWN_MEMBER_ID', `group '${group.id}' has no instance '${instanceId}'`)
  }
  if (member === undefined) throw new Refused('UNKNOWN_MEMBER_ID', `group '${group.id}' has no such member`)
  return member
}

export function staticMember(group: Readonly<Group>, instanceId: string): Member | undefined {
  for (const member of group.members.values()) if (member.instanceId === instanceId) return member
  return undefined
}

/** Whether all members have joined. Pending ids are waited for too: their clients are about to join (KAFKA-7909). */
export function haveAllJoined(group: Readonly<Group>): boolean {
  if (group.pending.size > 0) return false
  for (const member of group.members.values()) if (member.waiting === null) return false
  return true
}

/** The longest rebalance timeout of the members; 0 when there are none. */
export function rebalanceTimeoutMs(group: Readonly<Group>): number {
  let longest = 0
  for (const member of group.members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs)
  return longest
}

/** Whether a member with these protocols shares one with all members of the group. */
export function canSpeak(
  group: Readonly<Group>,
  type: string,
  protocols: readonly Protocol<Buffer>[],
): boolean {
  if (group.phase === 'Empty') return type !== '' && protocols.length > 0
  return type === group.protocolType && protocols.some(({ name }) => isShared(group, name))
}

/** Elects the protocol. Each member votes for its first one that all share; on a tie the earlier vote wins. */
export function electProtocol(group: Readonly<Group>): string {
  const [first] = group.members.values()
  assert(first !== undefined, 'a group that elects has members')
  const candidates = first.protocols.filter(({ name }) => isShared(group, name)).map(({ name }) => name)
  const votes = new Map<string, number>()
  for (const { protocols } of group.members.values()) {
    const vote = protocols.find(({ name }) => candidates.includes(name))?.name
    assert(vote !== undefined, 'the members of a group share a protocol')
    votes.set(vote, (votes.get(vote) ?? 0) + 1)
  }
  const [winner] = [...votes].reduce((best, next) => (next[1] > best[1] ? next : best))
  return winner
}

function isShared(group: Readonly<Group>, protocol: string): boolean {
  for (const { protocols } of group.members.values()) {
    if (!protocols.some(({ name }) => name === protocol)) return false
  }
  return true
}

/**
 * The topics that the members of this generation subscribe to. null when that is unknown: the group
 * has no protocol yet, or not the consumer protocol, or metadata in a format of the client's own,
 * which the protocol allows.
 */
export function subscribedTopics(group: Readonly<Group>): ReadonlySet<string> | null {
  if (group.protocolType !== consumerProtocolType) return null
  const topics = new Set<string>()
  for (const member of group.members.values()) {
    const subscription = topicsOf(metadataOf(member, group.protocol))
    if (subscription === null) return null
    for (const topic of subscription) topics.add(topic)
  }
  return topics
}

/** The topics in metadata of the consumer protocol; null when the bytes are something else. */
export function topicsOf(metadata: MemberMetadata): readonly string[] | null {
  try {
    return decodeSubscription(metadataBytes(metadata)).topics
  } catch (error) {
    if (error instanceof Malformed) return null
    throw error
  }
}

/** Whether the group subscribes to `topic`. Consumers whose subscriptions are unknown are assumed to. */
export function isSubscribedTo(group: Readonly<Group>, topic: string): boolean {
  return group.subscribedTopics?.has(topic) ?? group.protocolType === consumerProtocolType
}

/** When the next session or phase of the group expires, in monotonic ms; Infinity for never. */
export function deadlineOf(group: Readonly<Group>): number {
  let deadline = Math.min(group.joining?.deadlineMs ?? Number.POSITIVE_INFINITY, group.syncDeadlineMs)
  for (const [id, sessionMs] of group.sessions) {
    const member = group.members.get(id)
    if (sessionMs < deadline && (member === undefined || !isExcusedFromHeartbeats(member)))
      deadline = sessionMs
  }
  return deadline
}

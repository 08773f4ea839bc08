/**
 * Estimates the heap that the members of groups use, and limits it so that no group or client can take all of a
 * coordinator's memory for members (`bytesMax`).
 *
 * A join is charged in advance for everything that the member will hold, including space for its assignment in the classic
 * protocol, so that an admitted group can finish its rebalance. Other assignments are counted once they exist. They never
 * cause a join to their own group to be refused, and they count against other groups only up to the limit for one group.
 */
import { textBytes } from '../../base/heap-bytes.ts'
import { sumOf } from '../../base/sum.ts'
import { crowdedRatio, type Growth } from '../footprint.ts'
import type { GroupChange } from './changes.ts'
import type { GroupCommand, JoinCommand } from './commands.ts'
import {
  type Group,
  type GroupClient,
  type GroupMembership,
  metadataBytesMax,
  staticMember,
} from './group.ts'
import { type Member, offerOf, type Protocol } from './member.ts'
import { metadataLength, topicCount } from './metadata.ts'
import type { Profile } from './modern/member.ts'
import { type GroupsState, simpleMembership } from './state.ts'

/** A group accepts new members until it uses this fraction of `bytesMax`, which leaves memory for other groups. */
const groupRatioMax = 3 / 4
/**
 * A group that uses at most this fraction of `bytesMax` is small. It may grow into a reserve above `bytesMax`
 * (`shareCeilings`), so that large groups cannot keep it from starting.
 */
const smallGroupRatio = 1 / 16

const groupBytes = 1200
/** The size of a member with its session, its timers and its stored copy. Its strings are counted separately. */
const memberBytes = 600
const protocolBytes = 100
const pendingIdBytes = 120
/** A topic in a set of subscribed topics, without its name. */
const topicBytes = 64
const bufferBytes = 200
/** What each assigned topic and partition adds to a modern member's target and progress, and to the table of owners. */
const assignedTopicBytes = 450
const assignedPartitionBytes = 100
/**
 * A byte outside the heap counts as this fraction of a byte, so that the limit on the heap bounds such memory too. It holds
 * classic assignments, and each member's copy of a shared subscription in changes, images and responses. What a group is
 * charged for its members' metadata therefore also reserves space for assignments of the same size.
 */
const offHeapRatio = 1 / 8

const kind = 'group members'
const largerHeap = 'give all brokers a larger heap (NODE_OPTIONS=--max-old-space-size=MB)'

interface GroupSize {
  readonly members: number
  /** The bytes of the assignments that exceed the space which `members` has reserved for them. */
  readonly assignments: number
}

/** Adds up the members of one group. Each join runs it over all of them, so it allocates little. */
class Tally {
  count = 0
  /** The metadata of all members as a classic group stores it, for one protocol. */
  storedMetadataBytes = 0
  #bytes: number
  /** A classic group's set of subscribed topics, which is built only after the members have joined. */
  #subscribedBytes: number
  readonly #parts = new Set<string>()

  constructor(groupId: string, subscribedTopics = 0) {
    this.#bytes = groupBytes + textBytes(groupId)
    this.#subscribedBytes = topicBytes * subscribedTopics
  }

  get bytes(): number {
    return this.#bytes + this.#subscribedBytes + offHeapRatio * this.storedMetadataBytes
  }

  addPending(id: string): void {
    this.#bytes += pendingIdBytes + textBytes(id)
  }

  addClassic(
    id: string,
    { instanceId, clientId, clientHost }: Pick<Member, 'instanceId' | 'clientId' | 'clientHost'>,
    protocols: readonly Protocol[],
  ): void {
    this.count++
    this.#bytes +=
      memberBytes + textBytes(id) + textBytes(instanceId ?? '') + textBytes(clientId) + textBytes(clientHost)
    let longest = 0
    for (const { name, metadata } of protocols) {
      const { topics, rest } = metadata
      longest = Math.max(longest, metadataLength(metadata))
      // `rest` counts twice: it changes with each generation, and the stored member keeps the old one during a rebalance.
      this.#bytes += protocolBytes + textBytes(name) + (this.#isNew(rest) ? 2 * rest.length : 0)
      if (!this.#isNew(topics)) continue
      this.#bytes += topics.length
      this.#subscribedBytes = Math.max(
        this.#subscribedBytes,
        topicBytes * topicCount(metadata) + topics.length,
      )
    }
    this.storedMetadataBytes += longest
  }

  addModern(id: string, profile: Profile): void {
    this.addClassic(id, profile, profile.classic?.protocols ?? [])
    const { key, topics } = profile.subscription
    this.#bytes +=
      textBytes(profile.principal) + 2 * ((profile.rackId?.length ?? 0) + (profile.assignor?.length ?? 0))
    this.#bytes +=
      offHeapRatio * key.length + (this.#isNew(key) ? textBytes(key) + topicBytes * topics.size : 0)
  }

  #isNew(part: string): boolean {
    return this.#parts.size < this.#parts.add(part).size
  }
}

export function measureMembers(state: Readonly<GroupsState>): number {
  return sumOf(sizesOf(state), ({ members, assignments }) => members + assignments)
}

/** Measures the bytes that count against `bytesMax`. Assignments count only up to the limit for one group. */
export function measureChargedMembers(state: Readonly<GroupsState>, bytesMax: number): number {
  return sumOf(sizesOf(state), (size) => chargedBytes(size, bytesMax))
}

function chargedBytes({ members, assignments }: GroupSize, bytesMax: number): number {
  return Math.max(members, Math.min(members + assignments, groupRatioMax * bytesMax))
}

/** Estimates the memory that a decision adds for members. Returns null if the decision does not change any member. */
export function membersGrowth(
  state: Readonly<GroupsState>,
  command: GroupCommand,
  changes: readonly GroupChange[],
  bytesMax: number,
): Growth | null {
  if (command.type === 'installTarget') {
    const targets = changes.flatMap((change) => (change.type === 'memberTargeted' ? [change.target] : []))
    return { kind, bytes: sumOf(targets, (target) => assignedBytes(target)), isRequired: true }
  }
  const stored = changes.find((change) => change.type === 'memberStored')
  if ('groupId' in command && stored !== undefined) {
    const join = modernJoin(state, command.groupId, changes)
    return joinGrowth(state, command.groupId, join, stored.profile, bytesMax)
  }
  if (command.type === 'join')
    return joinGrowth(state, command.groupId, classicJoin(state, command), command, bytesMax)
  const [first] = changes
  if (command.type === 'sync' && first?.type === 'groupStored')
    return syncGrowth(state, command.groupId, first.membership, bytesMax)
  const isLeave = command.type === 'leave' || changes.some(({ type }) => type === 'memberRemoved')
  return isLeave ? { kind, bytes: 0, isStrict: true } : null
}

interface Join {
  /** The members after the join. */
  readonly tally: Tally
  readonly countBefore: number
}

function classicJoin({ live }: Readonly<GroupsState>, command: JoinCommand): Join {
  const { groupId, memberId, instanceId, freshMemberId } = command
  const group = live.get(groupId)
  const replaced =
    group && (instanceId === null ? group.members.get(memberId) : staticMember(group, instanceId))
  const tally = group === undefined ? new Tally(groupId) : liveTally(group, replaced?.id ?? memberId)
  tally.addClassic(memberId || freshMemberId, command, offerOf(command, []).protocols)
  return { tally, countBefore: group?.members.size ?? 0 }
}

function liveTally(group: Readonly<Group>, omittedId: string | null): Tally {
  const tally = new Tally(group.id, group.subscribedTopics?.size)
  for (const member of group.members.values())
    if (member.id !== omittedId) tally.addClassic(member.id, member, member.protocols)
  for (const id of group.pending) if (id !== omittedId) tally.addPending(id)
  return tally
}

function modernJoin(
  { groups }: Readonly<GroupsState>,
  groupId: string,
  changes: readonly GroupChange[],
): Join {
  const members = groups.get(groupId)?.modern?.members
  const changed = new Map<string, Profile | null>()
  for (const change of changes) {
    if (change.type === 'memberRemoved') changed.set(change.memberId, null)
    if (change.type === 'memberStored') changed.set(change.memberId, change.profile)
  }
  const tally = new Tally(groupId)
  for (const { id, profile } of members?.values() ?? []) if (!changed.has(id)) tally.addModern(id, profile)
  for (const [id, profile] of changed) if (profile !== null) tally.addModern(id, profile)
  return { tally, countBefore: members?.size ?? 0 }
}

function joinGrowth(
  state: Readonly<GroupsState>,
  groupId: string,
  { tally, countBefore }: Join,
  client: GroupClient,
  bytesMax: number,
): Growth {
  const size = sizeOf(state, groupId)
  const members = tally.bytes
  // An existing member gets a higher limit, because its metadata grows when it rejoins and lists the partitions it owns.
  const isNew = tally.count > countBefore
  const groupBytesMax = isNew ? groupRatioMax * bytesMax : bytesMax
  const isSmall = members <= smallGroupRatio * bytesMax
  const growth: Growth = {
    kind,
    bytes: members - size.members,
    priority: isNew ? (isSmall ? 'joined' : 'ordinary') : 'established',
    exemptBytes: chargedBytes(size, bytesMax) - size.members,
    isStrict: true,
  }
  const name = `the members of group ${JSON.stringify(groupId)}`
  if (tally.storedMetadataBytes > metadataBytesMax)
    return {
      ...growth,
      refusal: `${name} would have more than ${metadataBytesMax} bytes of metadata: split the group`,
    }
  if (members <= groupBytesMax) return isNew ? forClient(state, growth, client, bytesMax) : growth
  if (!isNew && growth.bytes <= 0) return growth
  const refusal =
    `${name} would take more than ${Math.floor(groupBytesMax)} bytes, the limit for one group: split the group, or ` +
    largerHeap
  return { ...growth, refusal }
}

/**
 * Estimates the memory that the assignments of a SyncGroup request add. They are never refused if they fit into the space
 * that the joins have reserved. A group's leader can send assignments of any size, so the excess is checked like a join.
 */
function syncGrowth(
  state: Readonly<GroupsState>,
  groupId: string,
  membership: GroupMembership,
  bytesMax: number,
): Growth {
  const size = sizeOf(state, groupId)
  const charge = assignmentsCharge(membership)
  const before = assignmentsCharge(state.groups.get(groupId)?.membership ?? simpleMembership)
  const bytes = charge - Math.max(size.members, before)
  if (bytes <= 0)
    return { kind, bytes: bufferBytes * membership.members.length, isRequired: true, isStrict: true }
  const priority = charge <= smallGroupRatio * bytesMax ? 'established' : 'ordinary'
  const growth: Growth = { kind, bytes, priority, isStrict: true }
  if (charge <= groupRatioMax * bytesMax) return forClient(state, growth, ownerOf(state, groupId), bytesMax)
  const refusal =
    `the assignments of group ${JSON.stringify(groupId)} would take ${charge / offHeapRatio} bytes, and the limit for ` +
    `one group is ${Math.floor((groupRatioMax * bytesMax) / offHeapRatio)}: check the user data of its assignor, or ${largerHeap}`
  return { ...growth, refusal }
}

/**
 * Adds a limit for each client to `growth`, so that a client cannot evade the limit for one group by creating many small
 * groups. It applies only when memory is nearly used up. A client, identified by its id and address, is refused above it.
 *
 * A client could vary its id, so the groups of its address are added up too. Other clients may share that address, so an
 * address above the limit is not refused, and only loses access to the reserve. A large group counts only with the size
 * of a small one here, because the limit for one group already bounds it.
 */
function forClient(
  state: Readonly<GroupsState>,
  growth: Growth,
  client: GroupClient | null,
  bytesMax: number,
): Growth {
  if (client === null) return growth
  const { clientId, clientHost } = client
  const counted = (bytes: number) => Math.min(bytes, smallGroupRatio * bytesMax)
  const whenCrowded = (): Growth => {
    let hostBytes = counted(growth.bytes)
    let clientBytes = hostBytes
    for (const groupId of activeGroupIds(state)) {
      const owner = ownerOf(state, groupId)
      if (owner?.clientHost !== clientHost) continue
      const bytes = counted(chargedBytes(sizeOf(state, groupId), bytesMax))
      hostBytes += bytes
      if (owner.clientId === clientId) clientBytes += bytes
    }
    const clientBytesMax = Math.floor(crowdedRatio * bytesMax)
    if (hostBytes <= clientBytesMax) return growth
    if (clientBytes <= clientBytesMax) return { ...growth, priority: 'ordinary' }
    const refusal =
      `the groups of client ${JSON.stringify(clientId)} at ${clientHost} would take more than ${clientBytesMax} bytes, ` +
      `the limit for one client: close its unused consumers, or ${largerHeap}`
    return { ...growth, refusal }
  }
  return { ...growth, whenCrowded }
}

/** Returns the client to which a group's memory is charged, which is that of its oldest member. */
function ownerOf({ groups, live }: Readonly<GroupsState>, groupId: string): GroupClient | null {
  const group = live.get(groupId)
  if (group !== undefined) return group.members.values().next().value ?? group.applicant
  return groups.get(groupId)?.modern?.members.values().next().value?.profile ?? null
}

/** Returns the groups that have members or are being joined. Others are not charged, so that they never block a join. */
function activeGroupIds(state: Readonly<GroupsState>): string[] {
  const groupIds = new Set(state.live.keys())
  for (const [groupId, { membership, modern }] of state.groups)
    if (membership.members.length + (modern?.members.size ?? 0) > 0) groupIds.add(groupId)
  return [...groupIds]
}

function sizesOf(state: Readonly<GroupsState>): GroupSize[] {
  return activeGroupIds(state).map((groupId) => sizeOf(state, groupId))
}

function sizeOf({ groups, live }: Readonly<GroupsState>, groupId: string): GroupSize {
  const { modern = null, membership = simpleMembership } = groups.get(groupId) ?? {}
  const stored = new Tally(groupId)
  let assignments = bufferBytes * membership.members.length
  for (const member of membership.members)
    stored.addClassic(member.id, member, [{ name: '', metadata: member.metadata }])
  for (const { id, profile, target, progress } of modern?.members.values() ?? []) {
    stored.addModern(id, profile)
    assignments += Math.max(
      assignedBytes(target),
      assignedBytes(progress.assigned) + assignedBytes(progress.revoking),
    )
  }
  const group = live.get(groupId)
  const liveBytes = group === undefined ? 0 : liveTally(group, null).bytes
  // The stored members of a classic group stay until the next assignment, even if they have left.
  const members = Math.max(liveBytes, stored.count === 0 ? 0 : stored.bytes)
  return { members, assignments: assignments + Math.max(0, assignmentsCharge(membership) - members) }
}

const assignmentsCharge = ({ members }: GroupMembership): number =>
  offHeapRatio * sumOf(members, ({ assignment }) => assignment.length)

function assignedBytes(topics: ReadonlyMap<string, readonly number[] | ReadonlyMap<number, number>>): number {
  let bytes = assignedTopicBytes * topics.size
  for (const held of topics.values())
    bytes += assignedPartitionBytes * ('size' in held ? held.size : held.length)
  return bytes
}

/**
 * The heap that the members of groups take, and its fair division. A join is charged for all that the member will hold
 * except its assignment. Assignments are counted once they exist, but never against the group's own members, and against
 * other groups only up to one group's limit.
 */
import { textBytes } from '../../base/heap-bytes.ts'
import { sumOf } from '../../base/sum.ts'
import type { Growth } from '../footprint.ts'
import type { GroupChange } from './changes.ts'
import type { GroupCommand, JoinCommand } from './commands.ts'
import { type GroupMembership, metadataBytesMax, staticMember } from './group.ts'
import { type Member, offerOf } from './member.ts'
import { type Metadata, metadataLength, topicCount } from './metadata.ts'
import type { ModernMember, Profile } from './modern/member.ts'
import type { GroupsState } from './state.ts'

/** The fraction of a coordinator's part that one group may take with new members. */
const groupRatioMax = 3 / 4
/** A group up to this fraction of the part may use a reserve beyond it. */
const smallGroupRatio = 1 / 16
/** The bound on the assignments of all classic groups, which are outside the heap, as a multiple of the part. */
const assignmentsRatioMax = 8

const groupBytes = 1200
/** A member without its texts, with its session, its timers and its stored copy. */
const memberBytes = 600
const protocolBytes = 100
const pendingIdBytes = 120
/** A topic in a set of subscribed topics, without its name. */
const topicBytes = 64
const bufferBytes = 200
/** A topic and a partition of a modern member, in its target, its progress and the table of owners. */
const assignedTopicBytes = 450
const assignedPartitionBytes = 100
/**
 * Changes, images and the response to a group's leader repeat a shared subscription for each member. They are short-lived,
 * so each repetition is charged at this fraction, which bounds them.
 */
const repetitionRatio = 1 / 16

const kind = 'group members'

interface GroupSize {
  readonly members: number
  readonly assignments: number
}

/** What a member of either protocol holds, besides its assignment. */
interface Holder {
  readonly texts: readonly (string | null)[]
  readonly metadata: readonly Metadata[]
  readonly subscription?: Profile['subscription']
}

export function measureMembers(state: Readonly<GroupsState>): number {
  return sumOf(sizesOf(state), ({ members, assignments }) => members + assignments)
}

/** Measures what counts against the limits. @param bytesMax the coordinator's part of the share */
export function measureChargedMembers(state: Readonly<GroupsState>, bytesMax: number): number {
  return sumOf(sizesOf(state), (size) => chargedBytes(size, bytesMax))
}

function chargedBytes({ members, assignments }: GroupSize, bytesMax: number): number {
  return Math.max(members, Math.min(members + assignments, groupRatioMax * bytesMax))
}

/** Returns null for a decision that does not change the members. @param bytesMax the coordinator's part of the share */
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
  if ('groupId' in command && changes.some(({ type }) => type === 'memberStored'))
    return joinGrowth(state, command.groupId, modernJoin(state, command.groupId, changes), bytesMax)
  if (command.type === 'join')
    return joinGrowth(state, command.groupId, classicJoin(state, command), bytesMax)
  const [first] = changes
  if (command.type === 'sync' && first?.type === 'groupStored')
    return syncGrowth(state, command.groupId, first.membership, bytesMax)
  const isLeave = command.type === 'leave' || changes.some(({ type }) => type === 'memberRemoved')
  return isLeave ? { kind, bytes: 0, isStrict: true } : null
}

/** The members of a group before and after a join. */
interface Join {
  readonly before: readonly Holder[]
  readonly after: readonly Holder[]
  /** The bytes of the pending ids. */
  readonly pendingBytes: number
}

function classicJoin({ live }: Readonly<GroupsState>, command: JoinCommand): Join {
  const { groupId, memberId, instanceId, freshMemberId } = command
  const group = live.get(groupId)
  const members = [...(group?.members.values() ?? [])]
  const replaced =
    group && (instanceId === null ? group.members.get(memberId) : staticMember(group, instanceId))
  const joining = { ...command, ...offerOf(command, []), id: memberId || freshMemberId }
  return {
    before: members.map(classicHolder),
    after: [...members.filter((member) => member !== replaced), joining].map(classicHolder),
    pendingBytes: pendingBytesOf([...(group?.pending ?? [])].filter((id) => id !== memberId)),
  }
}

function modernJoin(
  { groups }: Readonly<GroupsState>,
  groupId: string,
  changes: readonly GroupChange[],
): Join {
  const holders = new Map<string, Holder>()
  for (const member of groups.get(groupId)?.modern?.members.values() ?? [])
    holders.set(member.id, modernHolder(member))
  const before = [...holders.values()]
  for (const change of changes) {
    if (change.type === 'memberRemoved') holders.delete(change.memberId)
    if (change.type === 'memberStored')
      holders.set(change.memberId, modernHolder({ id: change.memberId, profile: change.profile }))
  }
  return { before, after: [...holders.values()], pendingBytes: 0 }
}

function joinGrowth(
  state: Readonly<GroupsState>,
  groupId: string,
  { before, after, pendingBytes }: Join,
  bytesMax: number,
): Growth {
  const size = sizeOf(state, groupId)
  const members = holdersBytes(groupId, after) + pendingBytes
  // A member that was admitted has a margin, because it reports the partitions that it owns when it joins again.
  const isNew = after.length > before.length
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
  if (sumOf(after, repeatedMetadataBytes) > metadataBytesMax)
    return {
      ...growth,
      refusal: `${name} would have more than ${metadataBytesMax} bytes of metadata: split the group`,
    }
  if (members <= groupBytesMax || (!isNew && growth.bytes <= 0)) return growth
  const refusal =
    `${name} would take more than ${Math.floor(groupBytesMax)} bytes, the limit for one group: split the group, or ` +
    'give all brokers a larger heap (NODE_OPTIONS=--max-old-space-size=MB)'
  return { ...growth, refusal }
}

/**
 * The assignments of admitted members are not subject to the share. But a group's leader may send any bytes, so there is a
 * bound far above real ones, which keeps a faulty client from exhausting the memory.
 */
function syncGrowth(
  state: Readonly<GroupsState>,
  groupId: string,
  membership: GroupMembership,
  bytesMax: number,
): Growth {
  const size = sizeOf(state, groupId)
  const assignments = storedAssignmentBytes(membership)
  const growth: Growth = { kind, bytes: assignments - size.assignments, isRequired: true, isStrict: true }
  if (assignments <= Math.max(size.members, size.assignments)) return growth
  let freeBytes = assignmentsRatioMax * bytesMax + size.assignments
  for (const record of state.groups.values()) freeBytes -= storedAssignmentBytes(record.membership)
  if (assignments <= groupRatioMax * freeBytes) return growth
  const refusal =
    `the assignments of group ${JSON.stringify(groupId)} would take ${assignments} bytes, which is too much for this ` +
    "broker's memory: check the user data of the group's assignor"
  return { ...growth, refusal }
}

/** Groups without members count for nothing here, so that they never keep a member from joining. */
function sizesOf(state: Readonly<GroupsState>): GroupSize[] {
  const groupIds = new Set(state.live.keys())
  for (const [groupId, { membership, modern }] of state.groups)
    if (membership.members.length + (modern?.members.size ?? 0) > 0) groupIds.add(groupId)
  return [...groupIds].map((groupId) => sizeOf(state, groupId))
}

function sizeOf({ groups, live }: Readonly<GroupsState>, groupId: string): GroupSize {
  const record = groups.get(groupId)
  const group = live.get(groupId)
  if (record?.modern != null && record.modern.members.size > 0) {
    const members = [...record.modern.members.values()]
    return {
      members: holdersBytes(groupId, members.map(modernHolder)),
      assignments: sumOf(members, ({ target, progress }) =>
        Math.max(assignedBytes(target), assignedBytes(progress.assigned) + assignedBytes(progress.revoking)),
      ),
    }
  }
  const stored = (record?.membership.members ?? []).map(({ metadata, ...member }) =>
    classicHolder({ ...member, protocols: [{ name: '', metadata }] }),
  )
  const liveBytes =
    group === undefined
      ? 0
      : holdersBytes(groupId, [...group.members.values()].map(classicHolder), group.subscribedTopics?.size) +
        pendingBytesOf(group.pending)
  return {
    // The stored members are all that a follower has. They stay until the next assignment, even if they have left.
    members: Math.max(liveBytes, stored.length === 0 ? 0 : holdersBytes(groupId, stored)),
    assignments: record === undefined ? 0 : storedAssignmentBytes(record.membership),
  }
}

function classicHolder(
  member: Pick<Member, 'id' | 'instanceId' | 'clientId' | 'clientHost' | 'protocols'>,
): Holder {
  const { id, instanceId, clientId, clientHost, protocols } = member
  return {
    texts: [id, instanceId, clientId, clientHost, ...protocols.map(({ name }) => name)],
    metadata: protocols.map(({ metadata }) => metadata),
  }
}

function modernHolder({ id, profile }: Pick<ModernMember, 'id' | 'profile'>): Holder {
  const { texts, metadata } = classicHolder({ ...profile, id, protocols: profile.classic?.protocols ?? [] })
  const { principal, rackId, assignor, subscription } = profile
  return { texts: [...texts, principal, rackId, assignor], metadata, subscription }
}

/** @param topics the size of a classic group's set of subscribed topics, which is built after the members have joined */
function holdersBytes(groupId: string, holders: readonly Holder[], topics = 0): number {
  const counted = new Set<string>()
  const isFirst = (part: string) => counted.size < counted.add(part).size
  let bytes = groupBytes + textBytes(groupId)
  let subscribedBytes = topicBytes * topics
  for (const holder of holders) {
    const { texts, metadata, subscription } = holder
    bytes += memberBytes + sumOf(texts, (text) => (text === null ? 0 : textBytes(text)))
    bytes += repetitionRatio * (repeatedMetadataBytes(holder) + (subscription?.key.length ?? 0))
    if (subscription !== undefined && isFirst(subscription.key))
      bytes += textBytes(subscription.key) + topicBytes * subscription.topics.size
    for (const one of metadata) {
      // The rest changes with each generation, so the stored members have a second one during a rebalance.
      bytes += protocolBytes + (isFirst(one.rest) ? 2 * one.rest.length : 0)
      if (!isFirst(one.topics)) continue
      bytes += one.topics.length
      subscribedBytes = Math.max(subscribedBytes, topicBytes * topicCount(one) + one.topics.length)
    }
  }
  return bytes + subscribedBytes
}

/** A classic group stores the metadata of only one protocol. */
const repeatedMetadataBytes = ({ metadata }: Holder): number =>
  metadata.reduce((longest, one) => Math.max(longest, metadataLength(one)), 0)

const pendingBytesOf = (ids: Iterable<string>): number =>
  sumOf([...ids], (id) => pendingIdBytes + textBytes(id))

const storedAssignmentBytes = ({ members }: GroupMembership): number =>
  sumOf(members, ({ assignment }) => bufferBytes + assignment.length)

function assignedBytes(topics: ReadonlyMap<string, readonly number[] | ReadonlyMap<number, number>>): number {
  let bytes = assignedTopicBytes * topics.size
  for (const held of topics.values())
    bytes += assignedPartitionBytes * ('size' in held ? held.size : held.length)
  return bytes
}

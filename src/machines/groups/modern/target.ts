/**
 * The target assignment of a group. It is computed outside `decide`, in steps and from a snapshot, so that a large
 * group does not stall the event loop. A command then installs it.
 */
import type { Steps } from '../../../base/steps.ts'
import type { Assignor, Cohort } from '../assignors/assignor.ts'
import { rangeAssignor } from '../assignors/range.ts'
import { shareAssignor } from '../assignors/share.ts'
import { uniformAssignor } from '../assignors/uniform.ts'
import type { GroupDecision } from '../draft.ts'
import { WorkCounter } from '../work-counter.ts'
import type { InstallTargetCommand } from './commands.ts'
import type { Context, TopicCatalog } from './context.ts'
import { Edit } from './edit.ts'
import { type AssignedTopic, hasRegex, isTargetStale, type ModernGroup } from './group.ts'
import type { ModernMember, Profile } from './member.ts'
import { type Assignment, isSameAssignment, noPartitions } from './partitions.ts'

export const shareAssignorName = 'simple'

const assignors: ReadonlyMap<string, Assignor> = new Map([
  ['uniform', uniformAssignor],
  ['range', rangeAssignor],
  [shareAssignorName, shareAssignor],
])

export interface GroupSnapshot extends Pick<Readonly<ModernGroup>, 'id' | 'type' | 'epoch' | 'topics'> {
  readonly isStale: boolean
  readonly hasRegex: boolean
  readonly members: readonly ModernMember[]
}

export interface TargetInputs {
  readonly topics: Pick<TopicCatalog, 'byName'>
  /** `group.consumer.assignors`. The first is the default. */
  readonly consumerAssignors: readonly string[]
  /** The names of the topics that the member's regular expression matches, and that it may describe. */
  matches(profile: Profile): Steps<readonly string[]>
}

export function snapshotOf(group: Readonly<ModernGroup>): GroupSnapshot {
  const { id, type, epoch, topics } = group
  return {
    id,
    type,
    epoch,
    topics,
    isStale: isTargetStale(group),
    hasRegex: hasRegex(group),
    members: [...group.members.values()],
  }
}

/** Computes the command that installs a new target assignment; null when the present one is still right. */
export function* computeTarget(
  group: GroupSnapshot,
  inputs: TargetInputs,
): Steps<InstallTargetCommand | null> {
  const { cohorts, topics } = yield* resolveSubscriptions(group.members, inputs)
  const isUnchanged = !group.isStale && isSameTopics(group.topics, topics)
  // Two kinds of group need a new assignment even if nothing in the group has changed:
  // - A group with a regex subscription, because ACLs can change which topics a member matches.
  // - A share group, because a coordinator of an older release may have used different assignment rules.
  if (isUnchanged && !group.hasRegex && group.type !== 'share') return null
  const assignor =
    group.type === 'share' ? shareAssignorName : preferredAssignor(group.members, inputs.consumerAssignors)
  const computed = yield* (assignors.get(assignor) ?? uniformAssignor)(cohorts)
  const targets = new Map<string, Assignment>()
  for (const { id, target } of group.members) {
    const next = computed.get(id) ?? noPartitions
    targets.set(id, isSameAssignment(target, next) ? target : next)
  }
  if (isUnchanged && group.members.every(({ id, target }) => targets.get(id) === target)) return null
  return { type: 'installTarget', groupId: group.id, epoch: group.epoch, topics, targets }
}

/**
 * Installs a target assignment, even one for an older epoch, since a group whose members keep changing would otherwise
 * never get one. That is safe, because reconciliation checks the owner of each partition.
 */
export function installTarget(context: Context, command: InstallTargetCommand): GroupDecision {
  const { groupId, epoch, targets } = command
  const group = context.state.groups.get(groupId)?.modern
  if (group == null || !isApplicable(group, command)) {
    return { changes: [], volatile: [], replies: [{ to: context.token, reply: false }] }
  }
  const edit = new Edit(group, context)
  // A new target for an unchanged group means that the topics have changed, so bump the epoch.
  if (!isTargetStale(group)) edit.bumpEpoch()
  for (const [memberId, target] of targets) {
    const member = group.members.get(memberId)
    if (member !== undefined && member.target !== target)
      edit.changes.push({ type: 'memberTargeted', groupId, memberId, target })
  }
  const topics = isSameTopics(group.topics, command.topics) ? null : command.topics
  edit.changes.push({
    type: 'targetCompleted',
    groupId,
    assignmentEpoch: edit.isBumped ? epoch + 1 : epoch,
    topics,
  })
  return edit.reply(true)
}

function isApplicable(group: Readonly<ModernGroup>, { epoch, targets }: InstallTargetCommand): boolean {
  if (epoch !== group.epoch) return group.assignmentEpoch < epoch && epoch < group.epoch
  // Compare the member ids too, because a static member can be replaced under a new id within the same epoch.
  return targets.size === group.members.size && [...targets.keys()].every((id) => group.members.has(id))
}

function* resolveSubscriptions(
  members: readonly ModernMember[],
  inputs: TargetInputs,
): Steps<{ cohorts: Cohort[]; topics: AssignedTopic[] }> {
  const work = new WorkCounter()
  const known = new Map<string, AssignedTopic>()
  const cohorts: Cohort[] = []
  for (const alike of groupBySubscription(members)) {
    const { profile } = alike[0] as ModernMember
    const matched = profile.subscription.regex === '' ? [] : yield* inputs.matches(profile)
    const topics: AssignedTopic[] = []
    for (const name of new Set([...profile.subscription.topics, ...matched])) {
      if (work.isStepOver(1)) yield
      // Each name is looked up once, because the catalog may change between two steps.
      const topic = known.get(name) ?? lookUp(name, inputs.topics)
      if (topic === undefined) continue
      known.set(name, topic)
      topics.push(topic)
    }
    cohorts.push({
      topics,
      members: alike.map(({ id, profile: { instanceId, assignor }, target }) => ({
        id,
        instanceId,
        assignor,
        target,
      })),
    })
  }
  return { cohorts, topics: [...known.values()] }
}

/** Groups members by subscription. Those with a regular expression are also split by principal and host, for ACLs. */
function groupBySubscription(members: readonly ModernMember[]): ModernMember[][] {
  const originOf = ({ profile }: ModernMember) =>
    profile.subscription.regex === '' ? '' : `${profile.clientHost} ${profile.principal}`
  return [...Map.groupBy(members, ({ profile }) => profile.subscription).values()].flatMap((alike) => [
    ...Map.groupBy(alike, originOf).values(),
  ])
}

function lookUp(name: string, topics: TargetInputs['topics']): AssignedTopic | undefined {
  const topic = topics.byName(name)
  return topic && { name, topicId: topic.id, partitions: topic.placements.length }
}

function isSameTopics(before: ModernGroup['topics'], topics: readonly AssignedTopic[]): boolean {
  return (
    before.size === topics.length &&
    topics.every(({ name, topicId, partitions }) => {
      const known = before.get(name)
      return known?.topicId === topicId && known.partitions === partitions
    })
  )
}

/** The assignor that most members ask for; on a tie, the earlier one of `offered`. */
export function preferredAssignor(members: readonly ModernMember[], offered: readonly string[]): string {
  const votes = Map.groupBy(members, ({ profile }) => profile.assignor)
  const countOf = (name: string) => votes.get(name)?.length ?? 0
  return offered.reduce(
    (best, name) => (countOf(name) > countOf(best) ? name : best),
    offered[0] ?? 'uniform',
  )
}

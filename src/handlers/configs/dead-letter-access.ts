/**
 * The extra permissions for a group's dead-letter configs. Brokers copy failed jobs without checking ACLs, so whoever
 * directs the copies must be allowed to make them, and whoever stops them must be allowed to discard the jobs.
 */
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { askLeaders } from '../../broker/cluster/ask-leaders.ts'
import { groupsTopicName } from '../../broker/partitions/internal-topics.ts'
import { isQueueOf } from '../../broker/partitions/queue-limit.ts'
import { copyRecordConfig, deadLetterConfigOf, deadLetterTopicConfig } from '../../config/group-settings.ts'
import { onTopic } from '../../protocol/acl.ts'
import { startCalls } from '../../protocol/peer/start-calls.ts'
import { defaultDeadLetterTopic } from '../../protocol/queues.ts'
import type { GuardContext, Requirement } from '../access.ts'
import { configOperation, resourceType } from './config-resource.ts'
import type { TopicConfigChange } from './topic-config-access.ts'

interface Change extends Pick<TopicConfigChange, 'configs'> {
  readonly resourceType: number
  readonly resourceName: string
}

type Mode = Pick<TopicConfigChange, 'isIncremental'>

const deadLetterConfigs = [deadLetterTopicConfig, copyRecordConfig]

/** The value of a config after the change; '' if it has none then. */
function valueAfter(
  { configs }: Change,
  name: string,
  kept: ReadonlyMap<string, string> | undefined,
): string {
  const config = configs.find((one) => one.name === name)
  if (config === undefined) return kept?.get(name) ?? ''
  return config.configOperation === configOperation.delete ? '' : (config.value?.trim() ?? '')
}

/** A change that is not incremental removes the configs that it omits. */
export function affectsDeadLetters(change: Change, { isIncremental }: Mode): boolean {
  return (
    change.resourceType === resourceType.group &&
    (!isIncremental || change.configs.some(({ name }) => deadLetterConfigs.includes(name)))
  )
}

/** Returns what each change requires. The groups are looked up one by one, because each query lists all topics. */
export async function toDirectDeadLetters(
  changes: readonly Change[],
  mode: Mode,
  context: GuardContext,
): Promise<ReadonlyMap<Change, Requirement>> {
  const requirements = new Map<Change, Requirement>()
  for (const change of changes.filter((one) => affectsDeadLetters(one, mode))) {
    try {
      // An outdated image could make a change look like none, or lack a topic of the group.
      await context.broker.controller.catchUp()
      requirements.set(change, await requirementOf(change, mode, context))
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      requirements.set(change, error.code)
    }
  }
  return requirements
}

/** @throws Refused */
async function requirementOf(change: Change, mode: Mode, context: GuardContext): Promise<Requirement> {
  const groupId = change.resourceName
  const stored = context.broker.image.groupConfigs.get(groupId)
  const kept = mode.isIncremental ? stored : undefined
  const before = deadLetterConfigOf(stored)
  const target = valueAfter(change, deadLetterTopicConfig, kept)
  const copying = valueAfter(change, copyRecordConfig, kept).toLowerCase()
  const copies = copying !== 'false'
  const isRedirected = target !== '' && target !== before?.topic
  if (isRedirected) return toWrite(groupId, target, context) ?? (await toReadJobs(groupId, context))
  const isSetToCopy = copying === 'true' && stored?.get(copyRecordConfig) !== 'true'
  const isResetToCopy = copies && target !== '' && before?.copiesRecord === false
  if (isSetToCopy || isResetToCopy) return await toReadJobs(groupId, context)
  const isStopped = before !== null && (target === '' || (before.copiesRecord && !copies))
  return isStopped ? await toDiscardJobs(groupId, context) : null
}

/** A queue's own dead-letter topic needs only the permissions with which `createQueue` inspects the two topics. */
function toWrite(groupId: string, target: string, { permissions }: GuardContext): Requirement {
  const isOwn =
    target === defaultDeadLetterTopic(groupId) &&
    permissions.has(onTopic('DescribeConfigs', target)) &&
    permissions.has(onTopic('Read', groupId))
  if (isOwn || permissions.has(onTopic('Write', target))) return null
  return {
    ...onTopic('Write', target),
    reason: `${deadLetterTopicConfig} needs Write on the topic that it names`,
  }
}

/** A group without topics may become a queue, whose topic has the group's name. @throws Refused */
async function toReadJobs(groupId: string, { broker, permissions }: GuardContext): Promise<Requirement> {
  const isDenied = (topic: string) => !permissions.has(onTopic('Read', topic))
  const topics = [...broker.image.topics.all()]
  if (!isDenied(groupId) && !topics.some(({ name }) => isDenied(name))) return null
  const sources = await sourcesOf(broker, groupId)
  if (sources.length === 0 || topics.some((topic) => isQueueOf(topic, groupId))) sources.push(groupId)
  const denied = sources.find(isDenied)
  if (denied === undefined) return null
  return {
    ...onTopic('Read', denied),
    reason:
      "the dead-letter configs of a group need Read on each of the group's topics, or on the topic of its name while it has none",
  }
}

/** Without dead letters, failed jobs are lost. Their readers can discard them anyway, as can whoever may delete their topic. */
async function toDiscardJobs(groupId: string, { broker, permissions }: GuardContext): Promise<Requirement> {
  const needed = (topic: string) => ({ ...onTopic('Read', topic), or: onTopic('Delete', topic) })
  const isDenied = (topic: string) => !permissions.has(needed(topic))
  const topics = [...broker.image.topics.all()]
  if (!topics.some(({ name }) => isDenied(name))) return null
  const queues = topics.filter((topic) => isQueueOf(topic, groupId)).map(({ name }) => name)
  const denied = [...queues, ...(await sourcesOf(broker, groupId))].find(isDenied)
  if (denied === undefined) return null
  return {
    ...needed(denied),
    reason: "to stop a group's dead letters, you need Read or Delete on each of the group's topics",
  }
}

/** The existing topics to which a share group has subscribed. @throws Refused COORDINATOR_NOT_AVAILABLE */
async function sourcesOf({ image, calls, world, coordinators }: Broker, groupId: string): Promise<string[]> {
  const groups = image.topics.byName(groupsTopicName)
  if (groups === undefined) return []
  const partitions = [...image.topics.all()].map(({ name, id }) => ({ topic: name, topicId: id, index: 0 }))
  const query = { topicId: groups.id, index: coordinators.partitionOf(groupId), groupId, partitions }
  const [response] = await askLeaders({ calls, clock: world.clock }, startCalls.groupStarts, [query])
  const starts = response?.[1]?.starts
  if (starts === undefined) throw new Refused('COORDINATOR_NOT_AVAILABLE')
  return starts.flatMap(({ at }) => partitions[at]?.topic ?? [])
}

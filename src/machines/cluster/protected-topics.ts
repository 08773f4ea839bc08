/**
 * Keeps tools that know neither queues nor snapshots from making such topics lose records. These tools remove the
 * configs that they do not know, and replace a cleanup policy that they do not know with `delete`.
 */

import {
  hasSnapshotPolicy,
  isLimit,
  isLimitedSnapshotPolicy,
  retentionLimits,
} from '../../base/cleanup-policy.ts'
import { Refused } from '../../base/errors.ts'
import { deadLetterTopicConfig } from '../../config/group-settings.ts'
import { isSnapshotDefault, protectiveConfigs, protectsJobs } from '../../config/protective-configs.ts'
import { topicConfigOf } from '../../config/topic-settings.ts'
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import { invalidSetting } from '../../config/values.ts'
import { queueConfig } from '../../protocol/queues.ts'
import { applyRemovals, type ConfigAlteration, type RemainingConfigs } from './config-removals.ts'
import type { ClusterState, Topic } from './state.ts'

type Configs = ConfigAlteration['set']

/** @throws Refused INVALID_CONFIG if the alteration would end a protection by accident */
export function afterTopicRemovals(
  state: Readonly<ClusterState>,
  topic: Topic,
  alteration: ConfigAlteration,
): RemainingConfigs {
  const { set, isGuarded } = alteration
  if (isGuarded === true) {
    checkSnapshotsRespected(topic, set)
    checkFactKept(topic, set)
  }
  const protective = protectedThroughout(state, topic, set)
  return applyRemovals(topic.configs, (name) => protective.includes(name), alteration)
}

export function afterGroupRemovals(
  state: Readonly<ClusterState>,
  alteration: ConfigAlteration & { readonly groupId: string },
): RemainingConfigs {
  const { groupId } = alteration
  const isProtective = (name: string) => isQueue(state, groupId) && protectsJobs(name)
  return applyRemovals(state.groupConfigs.get(groupId), isProtective, alteration)
}

export function afterBrokerRemovals(
  state: Readonly<ClusterState>,
  alteration: ConfigAlteration & { readonly broker: string },
): RemainingConfigs {
  return applyRemovals(state.brokerConfigs.get(alteration.broker), isSnapshotDefault, alteration)
}

function isQueue({ topics }: Readonly<ClusterState>, name: string): boolean {
  return topics.byName(name)?.configs.get(queueConfig) === 'true'
}

/** The configs that are protective both before and after `set`, which may end a queue with lograft.queue=false. */
function protectedThroughout(state: Readonly<ClusterState>, topic: Topic, set: Configs): string[] {
  const hasLetters = holdsDeadLetters(state, topic)
  const after = new Map(topic.configs)
  for (const name of [queueConfig, 'cleanup.policy']) {
    const value = set.get(name)
    if (value !== undefined) after.set(name, topicConfigOf(name, value))
  }
  const protective = protectiveConfigs(after, hasLetters)
  return protectiveConfigs(topic.configs, hasLetters).filter((name) => protective.includes(name))
}

function holdsDeadLetters(state: Readonly<ClusterState>, { name }: Topic): boolean {
  for (const [groupId, configs] of state.groupConfigs)
    if (configs.get(deadLetterTopicConfig) === name && isQueue(state, groupId)) return true
  return false
}

/** A request shows that it knows snapshots by setting a cleanup policy that names them. */
function checkSnapshotsRespected({ name: topic, configs }: Topic, set: Configs): void {
  const [policy, wanted] = [configs.get('cleanup.policy'), set.get('cleanup.policy')]
  if (!hasSnapshotPolicy(policy) || hasSnapshotPolicy(wanted)) return
  if (wanted !== undefined)
    throw unintendedLoss(topic, 'cleanup.policy', topicConfigOf('cleanup.policy', wanted))
  if (!isLimitedSnapshotPolicy(policy)) return
  const [lowered] = loweredLimits(configs, set)
  if (lowered !== undefined) throw unintendedLoss(topic, lowered.name, lowered.to)
}

interface LoweredLimit {
  readonly name: string
  readonly to: string
}

/** A limit that the topic does not set counts as none. */
function loweredLimits(configs: Configs, set: Configs): LoweredLimit[] {
  const limitOf = (value: string | undefined): number => (isLimit(value) ? Number(value) : Infinity)
  return retentionLimits.flatMap((name) => {
    const [from, to] = [configs.get(name), set.get(name)?.trim()]
    return to !== undefined && limitOf(topicConfigOf(name, to)) < limitOf(from) ? [{ name, to }] : []
  })
}

function checkFactKept({ name: topic, configs }: Topic, set: Configs): void {
  const name = initialPartitionsConfig
  const [recorded, wanted] = [Number(configs.get(name) ?? 0), set.get(name)]
  if (recorded === 0 || wanted === undefined || Number(wanted) === recorded) return
  throw invalidSetting(name, `is read-only: the cluster has recorded ${recorded} for topic '${topic}'`)
}

/** The refusal of a config that a tool wants to give a topic with snapshots. It names the ways to show the intent. */
export function unintendedLoss(topic: string, name: string, value: string): Refused {
  return new Refused(
    'INVALID_CONFIG',
    `topic '${topic}' keeps snapshots, and ${name}=${value} may delete records that no snapshot covers. ` +
      `If you mean that, run \`lograft topic alter ${topic} --config ${name}=${value}\`. ` +
      "To change other configs, leave this one out, or send the topic's present value",
  )
}

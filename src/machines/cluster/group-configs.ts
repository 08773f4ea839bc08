/** The configs of groups. They are cluster state, because coordinators and partition leaders both need them. */
import { Refused } from '../../base/errors.ts'
import { isJobQueueConfig, storedGroupConfig } from '../../config/group-settings.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import { checkEnabled } from './features.ts'
import type { ClusterState } from './state.ts'
import { configsToSet } from './stored-configs.ts'

/** Checks that the feature level allows the configs. @throws Refused UNSUPPORTED_VERSION */
export function checkGroupConfigsEnabled(
  state: Readonly<ClusterState>,
  configs: ReadonlyMap<string, string>,
  level = state.finalizedLevel,
): void {
  checkEnabled(state, 'groupConfigs', 'a group config', level)
  const name = [...configs.keys()].find(isJobQueueConfig)
  if (name !== undefined) checkEnabled(state, 'jobQueues', `the group config ${name}`, level)
}

export function alterGroupConfigs(
  state: Readonly<ClusterState>,
  command: Extract<ClusterCommand, { type: 'alterGroupConfigs' }>,
): { changes: ClusterChange[]; reply: null } {
  checkGroupConfigsEnabled(state, command.set)
  const { groupId, groupsMax } = command
  const configs = new Map(command.replace ? [] : state.groupConfigs.get(groupId))
  for (const name of command.remove) configs.delete(name)
  for (const [name, value] of configsToSet(configs, command))
    configs.set(name, storedGroupConfig(name, value))
  if (configs.size > 0 && !state.groupConfigs.has(groupId) && state.groupConfigs.size >= groupsMax) {
    throw new Refused(
      'POLICY_VIOLATION',
      `${groupsMax} groups already have configs (lograft.groups.max): delete the configs of unused groups`,
    )
  }
  const change: ClusterChange = { type: 'groupConfigsChanged', groupId, configs }
  return { changes: command.validateOnly ? [] : [change], reply: null }
}

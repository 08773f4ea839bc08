/** The configs of groups. They are cluster state, because coordinators and partition leaders both need them. */
import { Refused } from '../../base/errors.ts'
import { groupConfigRows, storedGroupConfig } from '../../config/group-settings.ts'
import { levelOfValue } from '../../config/row.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import { levelTooLow } from './features.ts'
import { afterGroupRemovals } from './protected-topics.ts'
import type { ClusterState } from './state.ts'
import { configsToSet } from './stored-configs.ts'

/** Checks that the feature level allows the configs. @throws Refused UNSUPPORTED_VERSION */
export function checkGroupConfigsEnabled(
  state: Readonly<ClusterState>,
  configs: ReadonlyMap<string, string>,
): void {
  const level = state.finalizedLevel
  for (const [name, value] of configs) {
    const row = groupConfigRows.get(name)
    if (row === undefined) continue
    // The value is parsed only if the level depends on it, so that a level that is too low is reported first.
    const needed = levelOfValue(row, row.valuesSince === undefined ? value : storedGroupConfig(name, value))
    if (level < needed)
      throw new Refused('UNSUPPORTED_VERSION', levelTooLow(`the group config ${name}`, needed, level))
  }
}

export function alterGroupConfigs(
  state: Readonly<ClusterState>,
  command: Extract<ClusterCommand, { type: 'alterGroupConfigs' }>,
): { changes: ClusterChange[]; reply: null } {
  checkGroupConfigsEnabled(state, command.set)
  const { groupId, groupsMax } = command
  const configs = afterGroupRemovals(state, command).remaining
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

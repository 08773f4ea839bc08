/** The configs of groups. They are cluster state, because coordinators and partition leaders both need them. */
import { Refused } from '../../base/errors.ts'
import { storedGroupConfig } from '../../config/group-settings.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import { checkEnabled } from './features.ts'
import type { ClusterState } from './state.ts'

export function alterGroupConfigs(
  state: Readonly<ClusterState>,
  command: Extract<ClusterCommand, { type: 'alterGroupConfigs' }>,
): { changes: ClusterChange[]; reply: null } {
  checkEnabled(state, 'groupConfigs', 'a group config')
  const { groupId, groupsMax } = command
  const configs = new Map(command.replace ? [] : state.groupConfigs.get(groupId))
  for (const name of command.remove) configs.delete(name)
  for (const [name, value] of command.set) configs.set(name, storedGroupConfig(name, value))
  if (configs.size > 0 && !state.groupConfigs.has(groupId) && state.groupConfigs.size >= groupsMax) {
    throw new Refused(
      'POLICY_VIOLATION',
      `${groupsMax} groups already have configs (lograft.groups.max): delete the configs of unused groups`,
    )
  }
  const change: ClusterChange = { type: 'groupConfigsChanged', groupId, configs }
  return { changes: command.validateOnly ? [] : [change], reply: null }
}

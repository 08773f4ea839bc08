/** `lograft cluster alter` */
import { isSettingName } from '../../../config/settings.ts'
import { type ConfigChangeFlags, configChangesOf } from '../config-changes.ts'
import { UsageError } from '../errors.ts'
import { print, printJson } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

const allBrokers = { type: 'broker', name: '' } as const

export function runClusterAlter(flags: ClientFlags & ConfigChangeFlags): Promise<void> {
  const changes = configChangesOf(flags)
  if (Object.keys(changes).length === 0)
    throw new UsageError('nothing to change: pass --config or --delete-config')
  return withClient(flags, async (client) => {
    const admin = client.admin()
    // A broker accepts the deletion of a misspelled name, and the intended config would keep its value.
    const foreign = (flags.deleteConfig ?? []).filter((name) => !isSettingName(name))
    const stored = foreign.length === 0 ? [] : await admin.describeConfigs(allBrokers, foreign)
    const unknown = foreign.find((name) => !stored.some((entry) => entry.name === name))
    if (unknown !== undefined) throw new UsageError(`--delete-config: the cluster has no config '${unknown}'`)
    await admin.alterConfigs(allBrokers, changes)
    return flags.json === true ? printJson({ configs: changes }) : print('cluster altered')
  })
}

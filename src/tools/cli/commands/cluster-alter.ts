/** `lograft cluster alter` */
import { isSettingName } from '../../../config/settings.ts'
import { type ConfigChangeFlags, configChangesOf } from '../config-changes.ts'
import { UsageError } from '../errors.ts'
import { print, printJson } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface ClusterAlterFlags extends ClientFlags, ConfigChangeFlags {
  readonly broker?: number
}

export function runClusterAlter(flags: ClusterAlterFlags): Promise<void> {
  const resource = { type: 'broker', name: String(flags.broker ?? '') } as const
  const subject = flags.broker === undefined ? 'cluster' : `broker ${flags.broker}`
  const changes = configChangesOf(flags)
  if (Object.keys(changes).length === 0)
    throw new UsageError('nothing to change: pass --config or --delete-config')
  return withClient(flags, async (client) => {
    const admin = client.admin()
    // A broker accepts the deletion of a misspelled name, and the intended config would keep its value.
    const foreign = (flags.deleteConfig ?? []).filter((name) => !isSettingName(name))
    const stored = foreign.length === 0 ? [] : await admin.describeConfigs(resource, foreign)
    const unknown = foreign.find((name) => !stored.some((entry) => entry.name === name))
    if (unknown !== undefined)
      throw new UsageError(
        `--delete-config: ${flags.broker === undefined ? 'the cluster' : subject} has no config '${unknown}'`,
      )
    await admin.alterConfigs(resource, changes)
    return flags.json === true ? printJson({ configs: changes }) : print(`${subject} altered`)
  })
}

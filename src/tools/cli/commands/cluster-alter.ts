/** `lograft cluster alter` */
import { alterConfigs } from '../../../operations/alter-configs.ts'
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
    await alterConfigs(client.admin(), resource, changes, '--delete-config')
    return flags.json === true ? printJson({ configs: changes }) : print(`${subject} altered`)
  })
}

/** `lograft group config` */
import { alterConfigs } from '../../../operations/alter-configs.ts'
import { type ConfigChangeFlags, configChangesOf } from '../config-changes.ts'
import { print, printJson, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export function runGroupConfig(name: string, flags: ClientFlags & ConfigChangeFlags): Promise<void> {
  const resource = { type: 'group', name } as const
  const changes = configChangesOf(flags)
  return withClient(flags, async (client) => {
    const admin = client.admin()
    if (Object.keys(changes).length === 0) {
      const entries = await admin.describeConfigs(resource)
      const configs = entries.map(({ name, value, source }) => ({ name, value, source }))
      if (flags.json === true) return printJson({ group: name, configs })
      return printTable(
        ['CONFIG', 'VALUE', 'SOURCE'],
        configs.map(({ name, value, source }) => [name, value ?? '', source]),
      )
    }
    await alterConfigs(admin, resource, changes, '--delete-config')
    return flags.json === true ? printJson({ group: name, configs: changes }) : print(`group ${name} altered`)
  })
}

/** `lograft group config` */
import { type ConfigChangeFlags, configChangesOf } from '../config-changes.ts'
import { UsageError } from '../errors.ts'
import { print, printJson, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export function runGroupConfig(name: string, flags: ClientFlags & ConfigChangeFlags): Promise<void> {
  const resource = { type: 'group', name } as const
  const { deleteConfig = [] } = flags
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
    // Check the names first: a broker accepts the deletion of a misspelled name, and the intended config would keep its
    // value.
    const known = deleteConfig.length === 0 ? [] : await admin.describeConfigs(resource, deleteConfig)
    const unknown = deleteConfig.find((deleted) => !known.some((entry) => entry.name === deleted))
    if (unknown !== undefined) throw new UsageError(`--delete-config: groups have no config '${unknown}'`)
    await admin.alterConfigs(resource, changes)
    return flags.json === true ? printJson({ group: name, configs: changes }) : print(`group ${name} altered`)
  })
}

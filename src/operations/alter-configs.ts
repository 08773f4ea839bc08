import { type Admin, type ConfigResource, InvalidArgument } from '../../client/client.ts'
import { isSettingName } from '../config/settings.ts'

/**
 * Changes the configs of a topic, a group or brokers; null restores a default. It refuses to delete an unknown config:
 * a broker accepts a misspelled name, and the intended config would keep its value.
 * @param label begins the message of that refusal, such as `--delete-config`
 * @throws KafkaError
 */
export async function alterConfigs(
  admin: Admin,
  resource: ConfigResource,
  changes: Readonly<Record<string, string | null>>,
  label: string,
): Promise<void> {
  const { type, name: nodeId } = resource
  // The cluster describes only the settings that it stores, so the others are looked up in lograft's table.
  const deleted = Object.keys(changes).filter(
    (name) => changes[name] === null && !(type === 'broker' && isSettingName(name)),
  )
  const known = deleted.length === 0 ? [] : await admin.describeConfigs(resource, deleted)
  const unknown = deleted.find((name) => !known.some((entry) => entry.name === name))
  if (unknown === undefined) return await admin.alterConfigs(resource, changes)
  const owner =
    type !== 'broker' ? `${type}s have` : nodeId === '' ? 'the cluster has' : `broker ${nodeId} has`
  throw new InvalidArgument(`${label}: ${owner} no config '${unknown}'`)
}

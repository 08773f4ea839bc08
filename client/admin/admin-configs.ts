/** Configs of topics, brokers and groups. */
import { DescribeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/apis/incremental-alter-configs.ts'
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import type { Cluster, RequestTarget } from '../connection/cluster.ts'
import { itemResult, retryFailedItems } from './item-results.ts'
import { checkChangeOptions } from './lenient-options.ts'

/** The name of a broker is its id. The empty name stands for the defaults of all brokers. */
export interface ConfigResource {
  readonly type: 'topic' | 'broker' | 'group'
  readonly name: string
}

export interface ConfigEntry {
  readonly name: string
  /** null for a sensitive config, such as a password. */
  readonly value: string | null
  readonly isDefault: boolean
  readonly isReadOnly: boolean
  readonly isSensitive: boolean
  readonly source: ConfigSource
}

const sources = [
  'unknown',
  'topic',
  'broker',
  'brokers',
  'static',
  'default',
  'broker-logger',
  'client',
  'group',
] as const
export type ConfigSource = (typeof sources)[number]

const resourceTypes = { topic: 2, broker: 4, group: 32 } as const
const defaultSource = sources.indexOf('default')

export async function describeConfigs(
  cluster: Cluster,
  resource: ConfigResource,
  names: readonly string[] | null,
): Promise<ConfigEntry[]> {
  let entries: ConfigEntry[] = []
  await retryFailedItems(cluster, `settings of ${resource.type} ${resource.name}`, [resource], async () => {
    const response = await cluster.request(targetOf(resource), DescribeConfigs, {
      resources: [
        {
          resourceType: resourceTypes[resource.type],
          resourceName: resource.name,
          configurationKeys: names,
        },
      ],
    })
    const [result] = response.results
    entries = (result?.configs ?? []).map((row) => ({
      name: row.name,
      value: row.value,
      // Version 0 has a flag instead of the source.
      isDefault: row.configSource === defaultSource || (row.configSource < 0 && row.isDefault),
      isReadOnly: row.readOnly,
      isSensitive: row.isSensitive,
      source: sources[row.configSource] ?? 'unknown',
    }))
    return [itemResult(resource, result, `${resource.type} ${resource.name}`)]
  })
  return entries
}

/** @throws InvalidArgument naming the config */
export function checkConfigs(configs: { readonly [name: string]: string | null }): void {
  // Reject Maps and lists: the entries of a Map would be dropped, and those of a list would be named by their index.
  const isList = typeof configs === 'object' && configs !== null && Symbol.iterator in configs
  if (configs === undefined || configs === null || (isList && [...(configs as Iterable<unknown>)].length > 0))
    throw new InvalidArgument(`configs must be an object of names and values, not ${describeValue(configs)}`)
  for (const [name, value] of Object.entries(configs)) {
    if (value !== null && typeof value !== 'string')
      throw new InvalidArgument(`config ${name} must be a string, not ${describeValue(value)}`)
  }
}

/** A value of null restores the default. */
export async function alterConfigs(
  cluster: Cluster,
  resource: ConfigResource,
  changes: { readonly [name: string]: string | null },
  options: { validateOnly?: boolean },
): Promise<void> {
  checkConfigs(changes)
  checkChangeOptions(cluster, 'alterConfigs', options, ['validateOnly'])
  await retryFailedItems(cluster, `settings of ${resource.type} ${resource.name}`, [resource], async () => {
    const response = await cluster.request(targetOf(resource), IncrementalAlterConfigs, {
      resources: [
        {
          resourceType: resourceTypes[resource.type],
          resourceName: resource.name,
          configs: Object.entries(changes).map(([name, value]) => ({
            name,
            configOperation: value === null ? 1 : 0,
            value,
          })),
        },
      ],
      validateOnly: options.validateOnly ?? false,
    })
    return [itemResult(resource, response.responses[0], `${resource.type} ${resource.name}`)]
  })
}

/** Returns a positive number from the configs; null if the brokers lack that config, or do not tell it. */
export async function numericConfig(
  cluster: Cluster,
  resource: ConfigResource,
  name: string,
): Promise<number | null> {
  const entries = await cluster.bestEffort((brief) => describeConfigs(brief, resource, [name]))
  return Number(entries?.[0]?.value) || null
}

/** Only the broker itself knows its own configs. */
function targetOf(resource: ConfigResource): RequestTarget {
  checkOptions('resource', resource, ['type', 'name'])
  if (!Object.hasOwn(resourceTypes, resource.type))
    throw new InvalidArgument(
      `resource: type must be 'topic', 'broker' or 'group', not ${describeValue(resource.type)}`,
    )
  return resource.type === 'broker' && resource.name !== '' ? Number(resource.name) : 'any'
}

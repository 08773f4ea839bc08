/** Configs of topics, brokers and groups. */
import {
  ineffectiveLimits,
  isLimit,
  isRetentionLimit,
  limitConfigs,
  refusalOfLimits,
} from '../../src/base/cleanup-policy.ts'
import { errorName } from '../../src/base/error-codes.ts'
import { unitOf, wholeAmount } from '../../src/base/units.ts'
import { DescribeConfigs } from '../../src/protocol/apis/describe-configs.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/apis/incremental-alter-configs.ts'
import { describeValue } from '../base/describe-value.ts'
import { asKafkaError, expectNoError, InvalidArgument } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import type { Cluster, RequestTarget } from '../connection/cluster.ts'
import { itemResult, retryFailedItems } from './item-results.ts'

/** The name of a broker is its id. The empty name stands for the defaults of all brokers. */
export interface ConfigResource {
  readonly type: 'topic' | 'broker' | 'group'
  readonly name: string
}

/** A duration or size may have a unit, such as '1d' or '10GiB'. A number has the unit of its config. */
export type ConfigValue = string | number | bigint | boolean

/** `Options` with any `ConfigValue` in its field `Key`. The options' own types stay strings, for programs that read them. */
export type WithConfigValues<Options, Key extends keyof Options> = Omit<Options, Key> & {
  readonly [Name in Key]?: { readonly [name: string]: ConfigValue } | undefined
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
  target = targetOf(resource),
): Promise<ConfigEntry[]> {
  let entries: ConfigEntry[] = []
  await retryFailedItems(cluster, `settings of ${labelOf(resource)}`, [resource], async () => {
    const response = await cluster.request(target, DescribeConfigs, {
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
    return [itemResult(resource, result, labelOf(resource))]
  })
  return entries
}

/** The most topics or groups in one DescribeConfigs request. */
const resourcesPerRequest = 1_000

/**
 * Returns the value of one config for many topics or groups, keyed by name. Omits the topics and groups that do not
 * exist or that the user may not describe.
 */
export async function configOfEach(
  cluster: Cluster,
  type: 'topic' | 'group',
  names: readonly string[],
  config: string,
): Promise<Map<string, string | null>> {
  const values = new Map<string, string | null>()
  for (let at = 0; at < names.length; at += resourcesPerRequest) {
    const resources = names.slice(at, at + resourcesPerRequest).map((resourceName) => ({
      resourceType: resourceTypes[type],
      resourceName,
      configurationKeys: [config],
    }))
    const { results } = await cluster.retry(`${config} of ${type}s`, () =>
      cluster.request('any', DescribeConfigs, { resources }),
    )
    for (const { resourceName, errorCode, errorMessage, configs } of results) {
      if (/^UNKNOWN_TOPIC|_AUTHORIZATION_FAILED$/.test(errorName(errorCode))) continue
      expectNoError(errorCode, `${type} ${resourceName}`, errorMessage)
      values.set(resourceName, configs[0]?.value ?? null)
    }
  }
  return values
}

/**
 * Returns the configs in Kafka's plain form, so that units work with any broker.
 * @throws InvalidArgument naming the config
 */
export function plainConfigs<Value extends ConfigValue | null>(configs: {
  readonly [name: string]: Value
}): {
  [name: string]: string | Extract<Value, null>
} {
  // Reject Maps and lists: the entries of a Map would be dropped, and those of a list would be named by their index.
  if (typeof configs !== 'object' || configs === null || Symbol.iterator in configs)
    throw new InvalidArgument(`configs must be an object of names and values, not ${describeValue(configs)}`)
  const entries = Object.entries(configs).map(([name, value]) => [
    name,
    value === null ? null : plainConfig(name, value),
  ])
  return Object.fromEntries(entries)
}

/** Text that is no duration or size is left for the broker to judge. */
function plainConfig(name: string, value: ConfigValue): string {
  const invalid = (fault: string) => new InvalidArgument(`config ${name} ${fault}`)
  const unit = unitOf(name)
  if (typeof value === 'string') {
    const amount = unit === null ? null : wholeAmount(value, unit)
    if (amount === null) return value
    if (typeof amount === 'number') return String(amount)
    throw invalid(amount.fault)
  }
  if (typeof value === 'boolean' || typeof value === 'bigint') return String(value)
  if (typeof value !== 'number' || Number.isNaN(value))
    throw invalid(`must be a string, a number or a boolean, not ${describeValue(value)}`)
  if (Math.abs(value) > Number.MAX_SAFE_INTEGER)
    throw invalid(`is too large: ${value} is more than a number holds exactly; pass a string or a bigint`)
  if (unit !== null && !Number.isInteger(value))
    throw invalid(`must be a whole number of ${unit}, not ${value}`)
  return String(value)
}

/**
 * Changes the configs of a resource. A value of null restores the default.
 * @param ifAbsent the configs to set only if they have no value yet. Apache Kafka always sets them
 */
export async function alterConfigs(
  cluster: Cluster,
  resource: ConfigResource,
  changes: { readonly [name: string]: ConfigValue | null },
  options: { validateOnly?: boolean },
  ifAbsent: readonly string[] = [],
): Promise<void> {
  const plain = plainConfigs(changes)
  await retryFailedItems(cluster, `settings of ${labelOf(resource)}`, [resource], async () => {
    const target = await targetOfChange(cluster, resource, Object.keys(plain))
    const response = await cluster.request(target, IncrementalAlterConfigs, {
      resources: [
        {
          resourceType: resourceTypes[resource.type],
          resourceName: resource.name,
          configs: Object.entries(plain).map(([name, value]) => ({
            name,
            configOperation: value === null ? 1 : 0,
            value,
            ...(ifAbsent.includes(name) && { ifAbsent: true }),
          })),
        },
      ],
      validateOnly: options.validateOnly ?? false,
    })
    return [itemResult(resource, response.responses[0], labelOf(resource))]
  })
}

type OwnConfigs = { readonly [name: string]: string }

/** The configs that are set on the topic itself. */
export function ownConfigsOf(entries: readonly ConfigEntry[]): { [name: string]: string } {
  return Object.fromEntries(
    entries.filter(({ source }) => source === 'topic').map(({ name, value }) => [name, value ?? '']),
  )
}

/** Logs a warning for each limit without effect. @param own the configs that are set on the topic itself */
export function warnOfLimits(
  cluster: Cluster,
  topic: string,
  own: { readonly [name: string]: string },
): void {
  for (const warning of ineffectiveLimits(own)) cluster.delays.warn({ topic }, `topic ${topic}: ${warning}`)
}

/** @throws InvalidArgument for a new limit on a topic with plain cleanup.policy=snapshot */
export function checkLimits(topic: string, before: OwnConfigs, after: OwnConfigs): void {
  const refusal = refusalOfLimits(before, after)
  if (refusal !== null) throw new InvalidArgument(`topic ${topic}: ${refusal}`)
}

/** Like `alterConfigs`, but applies `checkLimits`, and warns if the change leaves any other limit without effect. */
export async function alterConfigsChecked(
  cluster: Cluster,
  resource: ConfigResource,
  changes: { readonly [name: string]: ConfigValue | null },
  options: { validateOnly?: boolean },
): Promise<void> {
  checkOptions('alterConfigs', options, ['validateOnly'])
  const changed = Object.entries(plainConfigs(changes)).filter(([name]) => limitConfigs.includes(name))
  const before =
    changed.length > 0 && resource?.type === 'topic' ? await limitsOf(cluster, resource, changed) : null
  const own = new Map([...Object.entries(before ?? {}), ...changed])
  const after = Object.fromEntries(
    [...own].flatMap(([name, value]) => (value === null ? [] : [[name, value] as const])),
  )
  if (before !== null) checkLimits(resource.name, before, after)
  await alterConfigs(cluster, resource, changes, options)
  if (before !== null && options.validateOnly !== true) warnOfLimits(cluster, resource.name, after)
}

/** Returns null if the user may not read them, or if they are unavailable and only a warning depends on them. */
async function limitsOf(
  cluster: Cluster,
  topic: ConfigResource,
  changed: readonly (readonly [string, string | null])[],
): Promise<OwnConfigs | null> {
  // Any other broker may not have seen the last change of the policy yet.
  const read = async (from: Cluster) =>
    ownConfigsOf(await describeConfigs(from, topic, limitConfigs, 'controller'))
  if (!changed.some(([name, value]) => isRetentionLimit(name) && isLimit(value ?? undefined)))
    return await cluster.bestEffort(read)
  return await read(cluster).catch((error: unknown) => {
    if (asKafkaError(error).code === 'TOPIC_AUTHORIZATION_FAILED') return null
    throw error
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

/** Any broker can change lograft.broker.degraded for one that is down. */
async function targetOfChange(
  cluster: Cluster,
  resource: ConfigResource,
  names: readonly string[],
): Promise<RequestTarget> {
  const target = targetOf(resource)
  if (target === 'any' || names.join() !== 'lograft.broker.degraded') return target
  const { brokers } = await cluster.metadata.fetch([], false)
  return brokers.some(({ nodeId }) => nodeId === target) ? target : 'any'
}

function labelOf({ type, name }: ConfigResource): string {
  return type === 'broker' && name === '' ? 'all brokers' : `${type} ${name}`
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

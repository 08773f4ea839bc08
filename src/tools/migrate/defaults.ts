/** Finds the broker settings that differ between the clusters, and that applications would notice. */
import type { ConfigEntry } from '../../../client/client.ts'
import { isSameValue } from '../../config/plain-values.ts'
import { coarserUnits } from '../../config/settings.ts'
import { type SettingName, table, topicSettingDefaults } from '../../config/table.ts'
import type { ConfigDifference } from './config-plan.ts'
import { type MigrationFinding, noteOn, type Remark } from './findings.ts'
import { controllerSettings, type Side } from './side.ts'

/** A note that is a row in the table of defaults. */
export type DefaultNote = Remark & ConfigDifference

export const isDefaultNote = (finding: MigrationFinding): finding is DefaultNote => finding.kind === 'default'

export function noteOnDefault({ name, source, target }: ConfigDifference): DefaultNote {
  const [inSource, inTarget] = [source || '(none)', target || '(none)']
  const note = noteOn({ kind: 'default', name }, `${inSource} in the source, and ${inTarget} in the target`)
  return { ...note, source: inSource, target: inTarget }
}

type Described = readonly Pick<ConfigEntry, 'name' | 'value'>[]

const clientSettings: readonly string[] = [
  ...([
    'auto.create.topics.enable',
    'default.replication.factor',
    'delete.topic.enable',
    'log.cleaner.enable',
    'num.partitions',
    'offset.metadata.max.bytes',
    'offsets.retention.minutes',
    'producer.id.expiration.ms',
    'ssl.principal.mapping.rules',
    'transaction.max.timeout.ms',
    'transactional.id.expiration.ms',
  ] satisfies SettingName[]),
  ...Object.keys(table).filter((name) => name.startsWith('group.')),
]

/** Kafka lists the settings of its authorizer only if they are set, and then hides their values. */
const authorizerDefaults = { 'allow.everyone.if.no.acl.found': 'false', 'super.users': '' }
const hidden = '(hidden)'

/** @throws SideError if the settings of a cluster cannot be read */
export async function findDifferingDefaults(source: Side, target: Side): Promise<DefaultNote[]> {
  const right = 'DescribeConfigs on the cluster to compare the defaults, such as those of access'
  return differingDefaults(await controllerSettings(source, right), await controllerSettings(target, right))
}

export function differingDefaults(source: Described, target: Described): DefaultNote[] {
  const inTarget = defaultsAmong(target)
  return [...defaultsAmong(source)].flatMap(([name, value]) => {
    const other = inTarget.get(name)
    const isSame = other === undefined || (value !== hidden && isSameValue(name, value, other))
    return isSame ? [] : noteOnDefault({ name, source: value, target: other })
  })
}

/** The default of a topic config has the name of that config. Settings that the broker lacks are left out. */
function defaultsAmong(settings: Described): Map<string, string> {
  const values = new Map(settings.map(({ name, value }) => [name, value]))
  const defaults = new Map<string, string>()
  for (const [config, setting] of topicSettingDefaults) {
    const converted = (coarserUnits[setting] ?? []).flatMap(([alias, factor]) =>
      values.get(alias) ? String(Math.max(-1, Number(values.get(alias)) * factor)) : [],
    )
    const value = values.get(setting) ?? converted[0]
    if (value !== undefined) defaults.set(config, value)
  }
  for (const name of clientSettings) if (values.has(name)) defaults.set(name, values.get(name) ?? hidden)
  // Only the presence of an authorizer counts, because its class has a different name in each product.
  const authorizer = values.get('authorizer.class.name')
  defaults.set('authorizer.class.name', authorizer === undefined ? hidden : authorizer ? '(set)' : '')
  if (authorizer === '' || authorizer === null) return defaults
  for (const [name, unset] of Object.entries(authorizerDefaults))
    defaults.set(name, values.has(name) ? (values.get(name) ?? hidden) : authorizer ? unset : hidden)
  return defaults
}

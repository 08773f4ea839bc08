/**
 * Finds out what a change of an existing topic would delete. The retention preview does the counting. Whatever it cannot
 * count is a risk too, because only a count of zero shows that nothing is lost.
 */
import type { Client, TopicPartition } from '../../../client/client.ts'
import { asKafkaError, type RetentionForecast } from '../../../client/internal.ts'
import { retentionLimits } from '../../base/cleanup-policy.ts'
import { formatDuration } from '../../base/units.ts'
import { listItems } from '../../config/values.ts'
import { snapshotsTopicOf } from '../../protocol/snapshot-format.ts'
import { growthWarning } from '../add-partitions.ts'
import {
  forecastsOf,
  type RetentionPreview,
  shortensRetention,
  snapshotsOf,
  type TopicConfigs,
  undoMsOf,
} from '../retention/preview.ts'
import { kindRisks, previewWarnings, queueLimitWarnings } from '../retention/warnings.ts'
import { canonicalValue, defaultAfter, hasPolicy, isSame, type TopicDifference } from './topic-difference.ts'
import type { TopicState } from './topic-states.ts'

/**
 * A config that is set or removed. A value that the broker does not tell is undefined. The two may be equal and still
 * matter: with `snapshot,delete`, a limit counts only once it is set on the topic.
 */
interface Edit {
  readonly name: string
  readonly from: string | undefined
  readonly to: string | undefined
}

const amountOf = (text: string): number => (Number(text) < 0 ? Infinity : Number(text))
const isLower = (from: string, to: string): boolean => !(amountOf(to) >= amountOf(from))
const addsItem = (from: string, to: string): boolean =>
  listItems(to).some((item) => !listItems(from).includes(item))
const isOff = (_from: string, to: string): boolean => to !== 'true'

/** For each config that has a say in deletions, whether a new value may keep fewer records. */
const tighteningRules: readonly (readonly [
  names: RegExp,
  keepsLess: (from: string, to: string) => boolean,
])[] = [
  // A local retention only removes the copies of what the object store has.
  [/^local\.retention\./, () => false],
  [/^cleanup\.policy$/, (from, to) => addsItem(from, to) || (from.includes('snapshot') && to !== from)],
  [/^(lograft\.queue|remote\.storage\.enable)$/, isOff],
  [/^lograft\.snapshot\.pin\.groups$/, (from, to) => addsItem(to, from)],
  [/^segment\.jitter\.ms$/, (from, to) => isLower(to, from)],
  [/(retention|compaction|snapshot|segment)\.(.*\.)?(ms|bytes|keep)$|^min\.cleanable\./, isLower],
  // These are the remaining configs of lograft, and those of other brokers.
  [/retention|cleanup|compact|snapshot/, () => true],
]

/** The preview forecasts neither compaction nor the retirement of a snapshot version. */
const compactionConfigs =
  /^(delete\.retention\.ms|(min|max)\.compaction\.lag\.ms|segment\.(ms|bytes)|min\.cleanable\.dirty\.ratio)$/
const rollbackConfig = 'lograft.snapshot.rollback.ms'

/** Returns a sentence for each consequence that needs a confirmation. */
export async function risksOf(client: Client, difference: TopicDifference): Promise<string[]> {
  const { state, configs } = difference
  if (state === null) return []
  const edits = configs.map(({ name, to }): Edit => {
    const value = to ?? defaultAfter(difference, name) ?? undefined
    return {
      name,
      from: state.configs[name],
      to: value === undefined ? value : canonicalValue(name, value),
    }
  })
  const inheritedLimits = retentionLimits
    .filter((name) => !state.overrides.has(name))
    .map((name) => ({ name, to: defaultAfter(difference, name) ?? undefined }))
  const proposed = { ...state.configs, ...knownValues([...inheritedLimits, ...edits]) }
  const risks = kindRisks(state.configs, proposed)
  const movedKeys = movedKeysWarning(difference)
  if (movedKeys !== null) risks.push(movedKeys)
  if (!edits.some(mayKeepLess)) return risks
  try {
    return [...risks, ...(await deletionsOf(client, state, edits, proposed))]
  } catch (cause) {
    const { code, message } = asKafkaError(cause)
    return [
      ...risks,
      unknown(code === 'UNSUPPORTED_VERSION' ? 'this cluster has no retention preview' : message),
    ]
  }
}

export function movedKeysWarning(difference: TopicDifference): string | null {
  const { state, configs, partitions } = difference
  if (state === null || partitions === null) return null
  const policy = state.configs['cleanup.policy'] ?? null
  const change = configs.find(({ name }) => name === 'cleanup.policy')
  const newPolicy = change && (change.to ?? defaultAfter(difference, change.name))
  return growthWarning({ topic: state.name, from: state.partitions, to: partitions, policy, newPolicy })
}

const unknown = (why: string): string => `it is unknown which records this would delete: ${why}`

function knownValues(edits: readonly Omit<Edit, 'from'>[]): TopicConfigs {
  return Object.fromEntries(edits.flatMap(({ name, to }) => (to === undefined ? [] : [[name, to]])))
}

function mayKeepLess({ name, from, to }: Edit): boolean {
  if (to !== undefined && isSame(name, to, from)) return false
  const [, keepsLess] = tighteningRules.find(([names]) => names.test(name)) ?? []
  return keepsLess !== undefined && (from === undefined || to === undefined || keepsLess(from, to))
}

async function deletionsOf(
  client: Client,
  { name: topic, partitions: count, configs: present }: TopicState,
  edits: readonly Edit[],
  proposed: TopicConfigs,
): Promise<string[]> {
  const partitions = Array.from({ length: count }, (_, partition) => ({ topic, partition }))
  const hasSnapshots = hasPolicy(present, 'snapshot')
  // A log that snapshots cover completely is empty too, but the topic is not.
  if (!hasSnapshots && (await isEmpty(client, partitions))) return []
  const admin = client.admin()
  const described = await admin.describeRetention(partitions, { settings: knownValues(edits) })
  const snapshots = hasSnapshots ? await snapshotsOf(client, topic, described) : []
  const preview = { topic, present, proposed, partitions: described, snapshots }
  const baseline = { ...preview, proposed: present, partitions: await admin.describeRetention(partitions) }
  const [before, after] = await Promise.all([forecastsOf(client, baseline), forecastsOf(client, preview)])
  // A topic with traffic deletes records all the time. Only the partitions that would lose more are at risk.
  const affected = described.filter(({ partition }) =>
    deletesMore(after.get(partition), before.get(partition)),
  )
  const risks = await previewWarnings(client, { ...preview, partitions: affected })
  if (affected.length === 0) risks.push(...expiredRecords(preview), ...coveredRecords(preview))
  risks.push(...queueLimitWarnings(preview))
  for (const { name, to } of edits.filter(mayKeepLess)) {
    if (to === undefined) risks.push(unknown(`the broker does not tell the default of ${name}`))
    else if (
      compactionConfigs.test(name) ? hasPolicy(proposed, 'compact') : name === rollbackConfig && hasSnapshots
    )
      risks.push(unknown(`the preview does not cover ${name}`))
  }
  if (hasPolicy(present, 'compact') && !hasPolicy(present, 'delete') && hasPolicy(proposed, 'delete'))
    risks.push('with the policy delete, even the latest record of a key expires')
  if (!hasSnapshots && hasPolicy(proposed, 'snapshot') && (await hadSnapshots(client, topic)))
    risks.push(unknown('snapshots from an earlier cleanup.policy would count again'))
  return risks
}

async function isEmpty(client: Client, partitions: readonly TopicPartition[]): Promise<boolean> {
  const list = (at: 'beginning' | 'end') =>
    client.admin().listOffsets(partitions.map((one) => ({ ...one, at })))
  const [starts, ends] = await Promise.all([list('beginning'), list('end')])
  return partitions.every((_, at) => (starts[at]?.offset ?? -1) >= (ends[at]?.offset ?? Infinity))
}

function deletesMore(after: RetentionForecast | undefined, before: RetentionForecast | undefined): boolean {
  return (['now', 'soon', 'held'] as const).some(
    (when) => (after?.[when].logStart ?? Infinity) > (before?.[when].logStart ?? 0),
  )
}

/** A segment expires with its newest record, so the forecast omits expired records that share one with recent records. */
function expiredRecords({ present, proposed, partitions }: RetentionPreview): string[] {
  const ageMs = partitions.reduce((most, { outlook }) => Math.max(most, outlook?.oldestAgeMs ?? 0), 0)
  if (!shortensRetention(present, proposed) || ageMs <= Number(proposed['retention.ms'])) return []
  return [
    `records that are up to ${formatDuration(ageMs)} old exceed the new retention, and go with their segment`,
  ]
}

/** The preview takes a snapshot's age from the time that its saver has stated, so it may be older than it seems. */
function coveredRecords({ present, proposed, partitions, snapshots }: RetentionPreview): string[] {
  if (undoMsOf(proposed) >= undoMsOf(present)) return []
  const starts = new Map(partitions.map(({ partition, logStart }) => [partition, logStart]))
  const hasCovered = snapshots
    .flatMap((series) => series.snapshots)
    .some(({ partition, offset }) => offset > (starts.get(partition) ?? 0))
  return hasCovered ? ['the records that its snapshots cover would be deleted sooner'] : []
}

async function hadSnapshots(client: Client, topic: string): Promise<boolean> {
  try {
    await client.admin().describeTopics([snapshotsTopicOf(topic)])
    return true
  } catch (cause) {
    if (asKafkaError(cause).code === 'UNKNOWN_TOPIC_OR_PARTITION') return false
    throw cause
  }
}

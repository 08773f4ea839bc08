/** Tells when the records that a new snapshot covers will be deleted. */
import { type Client, KafkaError, type Snapshot, type SnapshotSeries } from '../../../client/client.ts'
import { isLimitedSnapshotPolicy } from '../../base/cleanup-policy.ts'
import { formatDuration } from '../../base/units.ts'
import { pinnedGroups, type TopicConfigs, undoMsOf } from '../../operations/retention/preview.ts'
import { seriesLabel } from '../../protocol/snapshot-series.ts'
import { tableStorageConfigs } from '../../protocol/table-configs.ts'
import { count } from './format.ts'

const timeoutMs = 10_000

/** Describes when the covered records will be deleted. A failed request makes the text less precise, because the save has succeeded. */
export async function forecastDeletion(client: Client, saved: Snapshot): Promise<string> {
  const { topic, partition } = saved
  const admin = client.admin({ timeoutMs })
  const resource = { type: 'topic', name: topic } as const
  try {
    const entries = await admin.describeConfigs(resource).catch((error: unknown) => {
      if (!(error instanceof KafkaError && error.code === 'TOPIC_AUTHORIZATION_FAILED')) throw error
      // The right to save a snapshot suffices for these configs, which include the undo period.
      return admin.describeConfigs(resource, tableStorageConfigs)
    })
    const configs = Object.fromEntries(entries.map(({ name, value }) => [name, value ?? '']))
    const series = await client.snapshots.series(topic, { partitions: [partition], timeoutMs })
    return describeDeletion(saved, series, configs)
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    return `it is unknown when the covered records will be deleted: ${error.message}`
  }
}

/** @param all the series of the snapshot's partition */
function describeDeletion(saved: Snapshot, all: readonly SnapshotSeries[], configs: TopicConfigs): string {
  const { offset } = saved
  const records = `the records below offset ${offset}`
  const limits = isLimitedSnapshotPolicy(configs['cleanup.policy'])
    ? "; the topic's limits of age and size apply regardless"
    : ''
  const keeper = all.find(({ keepsHistory }) => keepsHistory)
  if (keeper !== undefined)
    return `${records} stay, because ${seriesLabel(keeper)} keeps the history${limits}`
  const conditions = conditionsOf(offset, all, configs).join(', and ')
  const undoMs = undoMsOf(configs)
  if (undoMs === 0)
    return `${records} ${conditions === '' ? 'are deleted now' : `will be deleted once ${conditions}`}${limits}`
  const due = new Date(Date.now() + undoMs)
  if (Number.isNaN(due.getTime()))
    return `${records} stay, because lograft.snapshot.undo.ms never ends${limits}`
  const when = `in ${formatDuration(undoMs)}, at ${due.toISOString().slice(0, -5)}Z (lograft.snapshot.undo.ms)`
  const earlier = coveredEarlier(saved, all)
  const sooner =
    earlier > 0 ? `; those below offset ${earlier} may go sooner, because earlier snapshots cover them` : ''
  return `${records} will be deleted ${when}${conditions && `, or later, once ${conditions}`}${sooner}${limits}`
}

/** The offset up to which every name had covered the records before `saved`. */
function coveredEarlier(saved: Snapshot, all: readonly SnapshotSeries[]): number {
  const isEarlier = (one: Snapshot) => one.offset !== saved.offset || one.savedAtMs < saved.savedAtMs
  return Math.min(saved.offset, ...all.map(({ snapshots }) => snapshots.findLast(isEarlier)?.offset ?? 0))
}

/** What else has to happen before the records below `offset` are deleted. */
function conditionsOf(offset: number, all: readonly SnapshotSeries[], configs: TopicConfigs): string[] {
  const behind = all.filter(({ snapshots }) => (snapshots.at(-1)?.offset ?? 0) < offset).map(seriesLabel)
  const newer = Number(configs['lograft.snapshot.keep'] ?? 1) - 1
  const pinned = pinnedGroups(configs)
  return [
    behind.length > 0 && `the snapshots ${behind.join(', ')} cover them too`,
    newer > 0 && `you have saved ${count(newer, 'newer snapshot')}`,
    pinned.length > 0 && `the pinned groups (${pinned.join(', ')}) have committed them`,
    configs['remote.storage.enable'] === 'true' && 'the object store has the snapshot',
    configs['lograft.snapshot.keep'] === undefined && 'no config that you may not describe keeps them',
  ].filter((condition) => condition !== false)
}

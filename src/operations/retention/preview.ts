/**
 * Predicts which records a topic will lose under given configs. Records are deleted when their retention ends, or when
 * a snapshot of the application's state replaces them.
 */

import {
  type Admin,
  type Client,
  type ConfigEntry,
  KafkaError,
  type PartitionRetention,
  type Snapshot,
  type SnapshotSeries,
} from '../../../client/client.ts'
import { forecastOf, ownConfigsOf, type RetentionForecast } from '../../../client/internal.ts'
import {
  hasSnapshotPolicy,
  ineffectiveLimits,
  isLimitedSnapshotPolicy,
  refusalOfLimits,
  retentionLimits,
} from '../../base/cleanup-policy.ts'
import { type AgedSnapshot, logStartOfSeries } from '../../broker/snapshots/snapshot-log-start.ts'
import { listItems } from '../../config/values.ts'
import { soonMs } from '../../protocol/apis/describe-retention.ts'
import { queueConfig } from '../../protocol/queues.ts'
import { defaultName } from '../../protocol/snapshot-series.ts'
import type { LogHolder } from './holds.ts'

export type TopicConfigs = Readonly<Record<string, string>>

/** The timeout of reading the snapshots, and the offsets of the groups that pin them. */
const snapshotsTimeoutMs = 10_000

/** What retention does with a topic's partitions under the proposed configs. */
export interface RetentionPreview {
  readonly topic: string
  readonly present: TopicConfigs
  /** It lacks a limit that the topic would inherit anew, because the description does not tell the brokers' default. */
  readonly proposed: TopicConfigs
  readonly partitions: readonly PartitionRetention[]
  readonly snapshots: readonly ListedSeries[]
}

/** The snapshots and their holds are absent if they cannot be listed. */
export type ExplainedPartition = PartitionRetention & Partial<ReturnType<typeof describeSnapshots>>

export interface ExplainedRetention extends RetentionPreview {
  readonly partitions: readonly ExplainedPartition[]
  /** The proposed limits that have no effect. */
  readonly ineffective: readonly string[]
  /** Why the client or the brokers would refuse the change. */
  readonly refusal: string | null
  /** Why `snapshots` is empty. Listing them needs more rights, and leaders of their own. */
  readonly snapshotsError: KafkaError | null
}

/**
 * @param partitions as their leaders describe them with the `assumed` configs
 * @param snapshotReader gives the client that lists the snapshots, or null if they are of no interest
 * @throws KafkaError
 */
export async function explainRetention(
  admin: Admin,
  { topic, partitions }: Pick<RetentionPreview, 'topic' | 'partitions'>,
  assumed: TopicConfigs,
  snapshotReader: (proposed: TopicConfigs) => Client | null,
): Promise<ExplainedRetention> {
  const configs = assumeConfigs(await admin.describeConfigs({ type: 'topic', name: topic }), assumed)
  const explained = {
    ...configs,
    topic,
    partitions,
    refusal: settingsRefusalOf(partitions) ?? configs.refusal,
  }
  const reader = snapshotReader(configs.proposed)
  try {
    const snapshots = reader ? await snapshotsOf(reader, topic, partitions) : []
    const described = partitions.map((one) => describeSnapshots(one, snapshots, configs.proposed))
    return { ...explained, partitions: described, snapshots, snapshotsError: null }
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    return { ...explained, snapshots: [], snapshotsError: error }
  }
}

function assumeConfigs(entries: readonly ConfigEntry[], assumed: TopicConfigs) {
  const present: TopicConfigs = Object.fromEntries(entries.map(({ name, value }) => [name, value ?? '']))
  const own = { ...ownConfigsOf(entries), ...assumed }
  const proposed = new Map(Object.entries({ ...present, ...assumed }))
  for (const name of retentionLimits.filter((limit) => own[limit] === undefined)) {
    if (isLimitedSnapshotPolicy(own['cleanup.policy'])) proposed.set(name, '-1')
    else if (isLimitedSnapshotPolicy(present['cleanup.policy'])) proposed.delete(name)
  }
  const refusal = refusalOfLimits(ownConfigsOf(entries), own)
  const ineffective = ineffectiveLimits(own).filter((warning) => warning !== refusal)
  return { present, proposed: Object.fromEntries(proposed), ineffective, refusal }
}

export const pinnedGroups = (configs: TopicConfigs): string[] =>
  listItems(configs['lograft.snapshot.pin.groups'] ?? '')

/** 0 for a broker that lacks the config. */
export const undoMsOf = (configs: TopicConfigs): number => Number(configs['lograft.snapshot.undo.ms'] ?? 0)

interface ListedSeries extends SnapshotSeries {
  readonly snapshots: readonly (Snapshot & AgedSnapshot)[]
}

/** The ages follow the clocks of the partition leaders, which decide on deletions. */
export async function snapshotsOf(
  client: Client,
  topic: string,
  described: readonly PartitionRetention[],
): Promise<ListedSeries[]> {
  const times = new Map(described.map(({ partition, timeMs }) => [partition, timeMs]))
  const partitions = [...times.keys()]
  try {
    const all = await client.snapshots.series(topic, { partitions, timeoutMs: snapshotsTimeoutMs })
    const aged = (one: Snapshot) => ({
      ...one,
      ageMs: Math.max(0, (times.get(one.partition) ?? 0) - one.savedAtMs),
    })
    return all.map((series) => ({ ...series, snapshots: series.snapshots.map(aged) }))
  } catch (error) {
    // The topic keeps no snapshots.
    if (error instanceof KafkaError && error.code === 'POLICY_VIOLATION') return []
    throw error
  }
}

/**
 * Returns the log start offset that the snapshots of one partition allow; 0 unless the policy has `snapshot`.
 * @param pins the committed offsets of the pinned groups; -1 for none
 */
function logStartBySnapshots(
  snapshots: readonly ListedSeries[],
  configs: TopicConfigs,
  pins: readonly number[],
): number {
  if (!hasSnapshotPolicy(configs['cleanup.policy'])) return 0
  const policy = {
    snapshotsKept: Number(configs['lograft.snapshot.keep']),
    snapshotUndoMs: undoMsOf(configs),
  }
  return logStartOfSeries(snapshots, policy, pins)
}

/** Where the log of a partition with these series would start without an undo period, older snapshots and pins. */
export function coveredByAll(all: readonly SnapshotSeries[]): number {
  const aged = all.map((one) => ({
    ...one,
    snapshots: one.snapshots.map(({ offset }) => ({ offset, ageMs: 0 })),
  }))
  return logStartOfSeries(aged, { snapshotsKept: 1, snapshotUndoMs: 0 }, [])
}

/** @param all the series of one partition */
function holdersOf(all: readonly ListedSeries[], logStart: number, configs: TopicConfigs): LogHolder[] {
  const rollbackMs = Math.min(Number(configs['lograft.snapshot.rollback.ms'] ?? 0), Number.MAX_SAFE_INTEGER)
  return all.map((series) => {
    const { name, version, keepsHistory, disputedFrom, usedAtMs, unusedMs, snapshots } = series
    const bySnapshots = snapshots.length === 0 ? 'no snapshot' : 'snapshot'
    return {
      name,
      version,
      holdsFrom: Math.max(logStart, logStartBySnapshots([series], configs, [])),
      reason: keepsHistory ? 'history' : bySnapshots,
      disputedFrom: disputedFrom < 0 ? null : disputedFrom,
      usedAtMs: usedAtMs === 0 ? null : usedAtMs,
      ...(series.stall && { stall: series.stall }),
      retiredInMs:
        series === all.findLast((one) => one.name === name) ? null : Math.max(0, rollbackMs - unusedMs),
    }
  })
}

/** Whether more than the unnamed snapshots of a partition decide where its log starts. */
export function hasNamedHolders(all: readonly SnapshotSeries[]): boolean {
  return (
    all.length > 1 || all.some((one) => one.name !== defaultName || one.keepsHistory || one.disputedFrom >= 0)
  )
}

/** Adds a partition's snapshots, and what holds it back under cleanup.policy=snapshot. Its leader knows neither. */
function describeSnapshots(
  retention: PartitionRetention,
  all: readonly ListedSeries[],
  configs: TopicConfigs,
) {
  const { outlook, logStart, highWatermark, tiers } = retention
  const own = all.filter(({ partition }) => partition === retention.partition)
  const aged = own.flatMap((series) => series.snapshots).sort((a, b) => a.offset - b.offset)
  const snapshots = aged.map(({ offset, sizeBytes, savedAtMs, name, version = 1 }) => ({
    offset,
    bytes: sizeBytes,
    savedAtMs,
    ...(name !== undefined && { name, version }),
  }))
  const described = {
    ...retention,
    snapshots,
    ...((hasNamedHolders(own) || own.some(({ stall }) => stall)) && {
      holders: holdersOf(own, logStart, configs),
    }),
  }
  if (outlook === undefined || !hasSnapshotPolicy(configs['cleanup.policy']) || logStart === highWatermark)
    return described
  const holdOf = (): string | null => {
    if (aged.length === 0) return 'no snapshot'
    if (logStart >= logStartBySnapshots(own, { ...configs, 'lograft.snapshot.undo.ms': '0' }, []))
      return hasNamedHolders(own) && aged.some(({ offset }) => offset > logStart) ? 'snapshot name' : null
    if (logStart >= logStartBySnapshots(own, configs, [])) return 'undo period'
    if (pinnedGroups(configs).length > 0) return 'pinned group'
    return tiers === undefined ? null : 'upload'
  }
  const heldBy = holdOf()
  const next = heldBy === 'undo period' ? aged.find(({ offset }) => offset > logStart) : undefined
  const inMs = next === undefined ? Infinity : Math.max(0, undoMsOf(configs) - next.ageMs)
  const firstInMs = Math.min(inMs, outlook.nextDeletionInMs ?? Infinity)
  const nextDeletionInMs = Number.isSafeInteger(firstInMs) ? firstInMs : null
  // The leader names a hold only for records beyond a limit, which no snapshot keeps.
  return { ...described, outlook: { ...outlook, heldBy: outlook.heldBy ?? heldBy, nextDeletionInMs } }
}

/** What the proposed configs would delete from each partition, keyed by partition index. */
export type Forecasts = ReadonlyMap<number, RetentionForecast>

export async function forecastsOf(client: Client, preview: RetentionPreview): Promise<Forecasts> {
  const { topic, proposed, partitions, snapshots } = preview
  const admin = client.admin({ timeoutMs: snapshotsTimeoutMs })
  const pinned = snapshots.length === 0 ? [] : pinnedGroups(proposed)
  const commits = await Promise.all(pinned.map((groupId) => admin.committedOffsets(groupId)))
  return new Map(
    partitions.map((retention) => {
      const isOwn = ({ partition }: { partition: number }) => partition === retention.partition
      const pins = commits.map(
        (offsets) => offsets.find((one) => one.topic === topic && isOwn(one))?.offset ?? -1,
      )
      return [retention.partition, previewOf(preview, retention, pins)]
    }),
  )
}

/**
 * Returns which records of a partition the proposed configs would delete, by retention or because a snapshot replaces them.
 * @param pins the committed offsets of the groups whose unread records must be kept; -1 for a group without an offset
 */
function previewOf(
  { proposed: configs, snapshots: all }: RetentionPreview,
  retention: PartitionRetention,
  pins: readonly number[],
): RetentionForecast {
  const snapshots = all.filter(({ partition }) => partition === retention.partition)
  // Turning tiering off deletes the records that are only in the object store.
  const isTiered = configs['remote.storage.enable']?.toLowerCase() === 'true'
  const byTiering = isTiered ? 0 : (retention.tiers?.localStart ?? 0)
  const undoMs = undoMsOf(configs)
  // The passing of time has the same effect as a shorter undo period.
  const startIn = (ms: number): number =>
    logStartBySnapshots(snapshots, { ...configs, 'lograft.snapshot.undo.ms': String(undoMs - ms) }, pins)
  const logStart = startIn(soonMs)
  const undoEnds = snapshots.flatMap((series) => series.snapshots.map(({ ageMs }) => undoMs - ageMs))
  const inMs = undoEnds.sort((a, b) => a - b).find((ms) => ms > 0 && startIn(ms) >= logStart) ?? 0
  return forecastOf(retention, Math.max(byTiering, startIn(0)), { logStart, inMs })
}

/**
 * Returns how many records below `logStart` are missing from a state, because its newest snapshot is older.
 * @param snapshots the series of this partition
 */
export function uncoveredBelow(
  logStart: number,
  retention: PartitionRetention,
  snapshots: readonly ListedSeries[],
): number {
  const newest = snapshots.map((series) => series.snapshots.at(-1)?.offset ?? 0)
  return Math.max(0, logStart - Math.max(retention.logStart, newest.length === 0 ? 0 : Math.min(...newest)))
}

/** Returns why the brokers would reject the proposed topic configs; null if no partition leader objects. */
export function settingsRefusalOf(described: readonly PartitionRetention[]): string | null {
  return described.find(({ settingsRefusal }) => settingsRefusal !== undefined)?.settingsRefusal ?? null
}

/** Whether a delayed job may be deleted before it is due. A queue keeps its unfinished jobs. */
export const endangersDelayedJobs = ({ present, proposed }: RetentionPreview): boolean =>
  proposed[queueConfig] !== 'true' && shortensRetention(present, proposed)

export function shortensRetention(present: TopicConfigs, proposed: TopicConfigs): boolean {
  const retentionMsOf = (configs: TopicConfigs): number => {
    const ms = Number(configs['retention.ms'])
    return ms >= 0 && listItems(configs['cleanup.policy'] ?? '').includes('delete') ? ms : Infinity
  }
  return retentionMsOf(proposed) < retentionMsOf(present)
}

/** The jobs of a share group in a topic that are not due yet; 0 at brokers without delays. */
export async function delayedJobsOf(client: Client, groupId: string, topic: string): Promise<number> {
  try {
    const { topics } = await client.admin().jobCounts(groupId)
    return topics.find((one) => one.topic === topic)?.delayed ?? 0
  } catch (error) {
    const isNone =
      error instanceof KafkaError && ['UNSUPPORTED_VERSION', 'GROUP_ID_NOT_FOUND'].includes(error.code)
    if (isNone) return 0
    throw error
  }
}

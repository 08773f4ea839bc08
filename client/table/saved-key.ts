/** Reads one key's state from the snapshots of tables, for operators who do not have the application's code. */

import { seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { asKafkaError, KafkaError } from '../base/errors.ts'
import { partitionOfKey } from '../producer/partitioner.ts'
import type { SnapshotName } from '../snapshots/series.ts'
import type { SnapshotSeries, Snapshots } from '../snapshots/snapshots.ts'
import { retryIfMoved } from '../snapshots/stored-snapshots.ts'
import { decodeEntries, NotTableSnapshot } from './snapshot-content.ts'
import { fromText } from './state-text.ts'

export interface SavedKey {
  readonly name: string
  readonly version: number
  readonly partition: number
  /** The offset and the time of the snapshot. Later events may have changed the key. */
  readonly offset: number
  readonly savedAtMs: number
  /** As JSON has it, except that a Map or a Set is a list, and a bigint, NaN or Infinity is a string. */
  readonly state: unknown
}

/**
 * Returns the key's state in the newest snapshot of each name and version that has the key.
 * @throws KafkaError POLICY_VIOLATION if only a snapshot that no table has saved may have it
 */
export async function readSavedKey(
  snapshots: Snapshots,
  topic: string,
  key: Buffer,
  only: SnapshotName = {},
): Promise<SavedKey[]> {
  const all = await snapshots.series(topic)
  const likely = partitionOfKey(key, (all.at(-1)?.partition ?? 0) + 1)
  const byLabel = new Map<string, SnapshotSeries[]>()
  for (const series of all.toSorted(
    (a, b) => Number(b.partition === likely) - Number(a.partition === likely),
  )) {
    const { name, version } = series
    if (name === (only.name ?? name) && version === (only.version ?? version))
      byLabel.getOrInsert(seriesLabel(series), []).push(series)
  }
  const found: SavedKey[] = []
  let unreadable: SnapshotSeries | undefined
  for (const partitions of byLabel.values()) {
    for (const series of partitions) {
      const saved = await retryIfMoved(() => search(snapshots, series, key.toString('latin1')))
      if (saved === 'unreadable') unreadable ??= series
      if (saved === null || saved === 'unreadable') continue
      found.push(saved)
      break
    }
  }
  if (found.length > 0 || unreadable === undefined) return found
  const foreign = unreadable
  await retryIfMoved(() => verifyChecksum(snapshots, foreign))
  throw new KafkaError(
    'POLICY_VIOLATION',
    `the newest snapshot ${seriesLabel(unreadable)} of ${topic}-${unreadable.partition} was not saved by a table, so its keys cannot be looked up, and no other has this key`,
    { advice: 'lograft snapshot restore shows its content' },
  )
}

async function search(
  snapshots: Snapshots,
  series: SnapshotSeries,
  key: string,
): Promise<SavedKey | 'unreadable' | null> {
  const { topic, partition, name, version } = series
  const snapshot = await snapshots.restore({ topic, partition, name, version })
  if (snapshot === null) return null
  let text: string | undefined
  try {
    // The content is read to its end, where its checksum is verified.
    for await (const entries of decodeEntries(snapshot.content))
      text ??= entries.find(([one]) => one === key)?.[1]
  } catch (error) {
    if (error instanceof NotTableSnapshot) return 'unreadable'
    throw asKafkaError(error)
  }
  if (text === undefined) return null
  const state: unknown = JSON.parse(JSON.stringify(fromText(text) ?? null, toPlain))
  return { name, version, partition, offset: snapshot.offset, savedAtMs: snapshot.savedAtMs, state }
}

/** Content that does not begin like a table's may be corrupt. Reading it to its end throws in that case. */
async function verifyChecksum(snapshots: Snapshots, series: SnapshotSeries): Promise<void> {
  const { topic, partition, name, version } = series
  const snapshot = await snapshots.restore({ topic, partition, name, version })
  for await (const _ of snapshot?.content ?? []);
}

function toPlain(_: string, value: unknown): unknown {
  if (value instanceof Map || value instanceof Set) return [...value]
  return typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value))
    ? `${value}`
    : value
}

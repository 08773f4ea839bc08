/** Restores an application's state of one partition: at its start, and whenever a trim has overtaken its consumer. */
import { type SeriesId, seriesLabel } from '../../src/protocol/snapshot-series.ts'
import { KafkaError, NoOffset } from '../base/errors.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { RestoredState } from '../consumer/restored-state.ts'
import { describeSeries, type StoredSeries, snapshotsIn } from './series.ts'
import { type RestoredSnapshot, toSnapshot } from './snapshot.ts'
import { findSnapshottedTopic } from './snapshotted-topic.ts'
import { findSnapshots, logStartOf, readContent, type StoredSnapshot } from './stored-snapshots.ts'
import { describeLateRollback, predecessorOf, usableSnapshots } from './versions.ts'

/** The snapshots and records from which a state is built. */
export interface StateSource extends TopicPartition {
  readonly topicId: string
  /** null for the one that clients without a name and a version use. */
  readonly series: SeriesId | null
  readonly allowCompacted: boolean
  readonly allowUnheld: boolean
}

type Restore<R> = (snapshot: RestoredSnapshot) => R | Promise<R>
type Migrate<R> = (snapshot: RestoredSnapshot, version: number) => R | Promise<R>

/** How many snapshots in a row may be replaced while they are read, before the error reaches the caller. */
const replacementsMax = 10

/**
 * Passes the newest snapshot to `restore`, and another one if that is replaced meanwhile. Resolves with null if the
 * state begins at offset 0. A version without a usable snapshot passes that of its predecessor to `migrate`. Unlike a
 * table, it prefers that to a replay, which would repeat the effects of the application's handler.
 * @throws NoOffset
 */
export async function restoreNewest<R>(
  cluster: Cluster,
  source: StateSource,
  restore: Restore<R>,
  migrate?: Migrate<R>,
): Promise<{ readonly offset: number; readonly result: R; readonly isMigrated: boolean } | null> {
  const { partition, series } = source
  for (let attempt = 1; ; attempt++) {
    const topic = await findSnapshottedTopic(cluster, source)
    if (topic.topicId !== source.topicId)
      throw new NoOffset(`topic ${topic.name} was deleted and created again`, 'restore the state again')
    // The log start is read first, because it advances only after the snapshot that covers it exists.
    const logStart = await logStartOf(cluster, source)
    const all = series === null ? [] : (await describeSeries(cluster, topic, partition)).series
    const own = (
      series === null ? await findSnapshots(cluster, topic, [partition]) : snapshotsIn(all, series)
    ).at(-1)
    const earlier = series === null || own?.hasTail ? undefined : earlierSnapshot(all, series)
    const isMigrated = migrate !== undefined && earlier !== undefined
    const snapshot = isMigrated ? earlier : own
    if ((snapshot?.offset ?? 0) < logStart) throw recordsDeleted(source, all, own, logStart)
    if (snapshot === undefined) return null
    const { offset } = snapshot
    const isLast = attempt === replacementsMax
    try {
      const result = await apply(
        cluster,
        snapshot,
        isMigrated ? (one) => migrate(one, earlier.version) : restore,
      )
      if (isLast || !(await isTrimmed(cluster, source, offset))) return { offset, result, isMigrated }
    } catch (error) {
      if (isLast || !(error instanceof KafkaError && error.code === 'SNAPSHOT_NOT_FOUND')) throw error
    }
  }
}

function earlierSnapshot(all: readonly StoredSeries[], { name, version }: SeriesId) {
  return usableSnapshots(predecessorOf(all, { name, version: version - 1 })).at(-1)
}

export async function isTrimmed(
  cluster: Cluster,
  partition: TopicPartition,
  offset: number,
): Promise<boolean> {
  return offset < (await logStartOf(cluster, partition))
}

/** Fails with an error of the content even when the application has caught it, because its state is incomplete. */
async function apply<R>(cluster: Cluster, snapshot: StoredSnapshot, restore: Restore<R>): Promise<R> {
  const failures: unknown[] = []
  async function* content(): AsyncGenerator<Buffer> {
    try {
      yield* readContent(cluster, snapshot)
    } catch (error) {
      failures.push(error)
      throw error
    }
  }
  cluster.scope.throwIfCancelled()
  try {
    const result = await restore({ ...toSnapshot(snapshot), content: content() })
    if (failures.length === 0) return result
  } catch (error) {
    failures.push(error)
  }
  throw failures[0]
}

function recordsDeleted(
  source: StateSource,
  all: readonly StoredSeries[],
  newest: StoredSnapshot | undefined,
  logStart: number,
): NoOffset {
  const { series } = source
  const name = partitionName(source)
  const named = series === null ? '' : ` named ${seriesLabel(series)}`
  const why =
    newest === undefined
      ? `the records of ${name} below offset ${logStart} were deleted, and no snapshot${named} contains them`
      : `the records of ${name} from offset ${newest.offset} on were deleted`
  const earlier = series && earlierSnapshot(all, series)
  const remedy = earlier
    ? `Convert the snapshot of version ${earlier.version} with the option migrate of a consumer with states`
    : series && describeLateRollback(all, series)
  return new NoOffset(
    remedy === null ? why : `${why}. ${remedy}`,
    `${remedy === null ? '' : 'or '}save a snapshot${named} at offset ${logStart} or later, for example from a copy (lograft snapshot save)`,
  )
}

/** A state that the application keeps. The consumer cannot empty it, so it restores only while it is still empty. */
export class ApplicationState implements RestoredState {
  readonly #source: StateSource
  readonly #restore: Restore<unknown>
  /** What the state has begun with. */
  #origin: 'nothing' | 'log' | 'snapshot' = 'nothing'

  constructor(source: StateSource, restore: Restore<unknown>) {
    this.#source = source
    this.#restore = restore
  }

  get topicId(): string {
    return this.#source.topicId
  }

  get needsEveryRecord(): boolean {
    return this.#origin === 'snapshot' && !this.#source.allowCompacted
  }

  async restoreAgain(cluster: Cluster, position: number): Promise<number | null> {
    if (!(await isTrimmed(cluster, this.#source, position))) return null
    if (position > 0 && this.#origin === 'nothing') this.#origin = 'log'
    return await this.restore(cluster)
  }

  /** Resolves with the offset of the first record that the restored state does not contain. @throws NoOffset */
  async restore(cluster: Cluster): Promise<number> {
    const found = await restoreNewest(cluster, this.#source, async (snapshot) => {
      this.#checkIsEmpty()
      await this.#restore({ ...snapshot, content: this.#watched(snapshot.content) })
      this.#origin = 'snapshot'
    })
    if (found === null) this.#checkIsEmpty()
    return found?.offset ?? 0
  }

  /** A snapshot that is replaced before its first chunk has left nothing in the state. */
  async *#watched(content: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of content) {
      this.#origin = 'snapshot'
      yield chunk
    }
  }

  #checkIsEmpty(): void {
    if (this.#origin === 'nothing') return
    throw new NoOffset(
      `the state of ${partitionName(this.#source)} must be restored again, because its snapshots have changed, but it is not empty`,
      'start again with an empty state, or pass the option initial so that the consumer can replace the state',
    )
  }
}

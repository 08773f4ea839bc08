/**
 * Creates a backup of a running cluster. It copies the bulk of the logs first, then takes a cut, and
 * copies the little that is missing up to it. So retention and compaction have little time to remove a part of the cut.
 */
import type { ClientOptions } from '../../../../client/client.ts'
import { Cluster, settingsOf } from '../../../../client/internal.ts'
import type { World } from '../../../io/world.ts'
import { checkSpace } from '../disk-space.ts'
import { BackupDirectory } from '../format/backup-directory.ts'
import {
  type BackupManifest,
  type BackupObject,
  type BackupSummary,
  type PartitionCopy,
  summaryOf,
} from '../format/documents.ts'
import { BackupFailed } from '../format/errors.ts'
import type { BackupProgress } from '../progress.ts'
import { type Cut, takeCut } from './cut.ts'
import { History } from './history.ts'
import { LogCopies } from './log-copies.ts'
import { incompleteTopics, nameOf, Source } from './source.ts'

export interface CreateOptions {
  readonly world: Pick<World, 'disk' | 'clock' | 'random'>
  readonly path: string
  /** Its `signal` interrupts the backup. */
  readonly client: ClientOptions
  readonly progress: BackupProgress
  /** How many backups the directory keeps from now on. */
  readonly keep?: number | undefined
  /** Copies everything again. */
  readonly isFull?: boolean | undefined
  readonly includeCredentials?: boolean | undefined
  /** false refers to the records in the object store, instead of copying them. */
  readonly includeRemote?: boolean | undefined
  /** false starts even if the disk seems too small. */
  readonly spaceCheck?: boolean | undefined
  readonly chunkBytes?: number | undefined
}

export interface CreatedBackup extends BackupSummary {
  /** The bytes of record batches that this run has copied. */
  readonly copiedBytes: number
}

const defaultChunkBytes = 8 * 1024 * 1024
const cutsMax = 20

/**
 * After a failure the earlier backups are intact, and the next run continues. @throws BackupFailed, KafkaError, Faulted
 */
export async function createBackup(options: CreateOptions): Promise<CreatedBackup> {
  const { signal } = options.client
  const cluster = new Cluster(settingsOf(options.client))
  const close = (): void => cluster.close()
  signal?.addEventListener('abort', close)
  if (signal?.aborted === true) close()
  const directory = new BackupDirectory(options.world.disk, options.path)
  let lock: { release(): void } | undefined
  try {
    lock = await directory.lock()
    return await create(options, directory, new Source(cluster, options))
  } finally {
    signal?.removeEventListener('abort', close)
    close()
    lock?.release()
  }
}

async function create(
  options: CreateOptions,
  directory: BackupDirectory,
  source: Source,
): Promise<CreatedBackup> {
  const { world, progress, isFull = false, chunkBytes = defaultChunkBytes } = options
  const { clusterId } = await source.retry('the state of the cluster', async () => source.exported.state)
  const history = new History(directory, progress, clusterId, options.keep)
  await history.prune()
  const earlier = history.newestCopies(isFull)
  const checkFits = (bytes: number): void => {
    if (options.spaceCheck !== false) checkSpace(world.disk, options.path, bytes)
  }
  const logs = new LogCopies(
    { source, directory, clock: world.clock, progress, chunkBytes, isFull, checkFits },
    earlier,
  )
  let manifest: BackupManifest
  try {
    const { cut, copies } = await copyCut(source, logs, world)
    const groups: BackupObject[] = []
    for (const image of cut.groups) groups.push(await directory.writeObject([image]))
    const { image, omittedCredentials } = cut.cluster
    manifest = {
      ...{ number: history.nextNumber, clusterId, createdMs: cut.createdMs, omittedCredentials },
      ...{ cluster: await directory.writeObject([image]), groups, partitions: copies },
    }
  } catch (error) {
    await logs.saveAfterFailure()
    throw error
  }
  await history.add(manifest)
  for (const topic of incompleteTopics(source.exported.state))
    progress.warn(
      `the backup has no records of topic ${topic}, whose restore from the object store is incomplete. ` +
        'Complete it with `lograft topic restore` or delete the topic, and back up again',
    )
  return { ...summaryOf(manifest), copiedBytes: logs.copiedBytes }
}

async function copyCut(
  source: Source,
  logs: LogCopies,
  world: CreateOptions['world'],
): Promise<{ cut: Cut; copies: PartitionCopy[] }> {
  for (let cuts = 1; ; cuts++) {
    await logs.catchUp()
    const cut = await takeCut(source, world)
    const completed = await logs.complete(cut.logs)
    if ('copies' in completed) return { cut, copies: completed.copies }
    if (cuts === cutsMax) {
      throw new BackupFailed(
        `${nameOf(completed.missed)} removes records faster than they can be copied: raise its retention or ` +
          'min.compaction.lag.ms, and run the command again',
      )
    }
  }
}

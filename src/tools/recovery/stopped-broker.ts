/** The data directory of a broker that does not run, locked for an offline command. */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { logSettings } from '../../broker/partitions/component-settings.ts'
import { clusterLogName } from '../../broker/partitions/internal-topics.ts'
import { DoubtfulTailKeeper } from '../../broker/replicas/doubtful-tail-keeper.ts'
import { DataDirectory } from '../../broker/storage/data-directory.ts'
import { checkStartable } from '../../broker/storage/fence.ts'
import { DataFolderRefused, readIdentity } from '../../broker/storage/identity.ts'
import { migrateForgotten } from '../../broker/upgrade/old-directories.ts'
import { Settings } from '../../config/settings.ts'
import { type TopicSettings, topicSettings } from '../../config/topic-settings.ts'
import { readChanges } from '../../executor/replay.ts'
import type { World } from '../../io/world.ts'
import { FilePool } from '../../log/files/file-pool.ts'
import type { Log } from '../../log/log.ts'
import { requireImage } from '../../log/recovery/missing-files.ts'
import { restoreTail } from '../../log/recovery/wal-restore.ts'
import { openLog } from '../../log/segmented-log.ts'
import { WalFiles } from '../../log/wal/wal-files.ts'
import { cluster } from '../../machines/cluster/cluster.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import type { HardState } from '../../raft/ready.ts'
import { isSupersededBy } from '../../replica/force-voters.ts'
import { HardStateFile } from '../../replica/hard-state-file.ts'

export { DataFolderRefused }

export type OfflineWorld = Pick<World, 'disk' | 'clock'>

/** A small pool of files is enough, because logs are opened one at a time. */
const openFilesMax = 64

export class StoppedBroker {
  readonly world: OfflineWorld
  readonly directory: DataDirectory
  readonly files: FilePool
  readonly walFiles: WalFiles
  readonly #settings = new Settings()
  /** Called when opening a log truncates a doubtful tail, of which the next start can then no longer warn. */
  onDoubtfulTail: (event: BrokerEvent) => void = () => {}

  /** @throws DataFolderRefused when the directory is in use, or holds no data of a cluster; Faulted */
  static async open(world: OfflineWorld, path: string): Promise<StoppedBroker> {
    const identity = world.disk.stat(path)?.isFolder === true ? readIdentity(world.disk, path) : null
    if (identity === null)
      throw new DataFolderRefused(`${path} is not a data directory: it has no identity.json`)
    if (identity.clusterId === '') throw new DataFolderRefused(`${path} has never been part of a cluster`)
    const lock = world.disk.lock(`${path}/lock`)
    if (lock === null)
      throw new DataFolderRefused(`${path} is in use by another broker process: stop it first`)
    lock.release()
    const directory = await DataDirectory.open(world, path, identity.nodeId, () => identity.diskId)
    const { disk } = world
    const files = new FilePool({ disk, openMax: openFilesMax })
    try {
      await migrateForgotten(world, directory)
      return new StoppedBroker(world, directory, files, await WalFiles.open({ disk, files, dataDir: path }))
    } catch (error) {
      directory.close()
      throw error
    }
  }

  private constructor(world: OfflineWorld, directory: DataDirectory, files: FilePool, walFiles: WalFiles) {
    this.world = world
    this.directory = directory
    this.files = files
    this.walFiles = walFiles
  }

  get nodeId(): number {
    return this.directory.identity.nodeId
  }

  /** Returns a topic's settings over lograft's defaults, because the broker's settings are not in its directory. */
  settingsOf(configs: ReadonlyMap<string, string> = new Map()): TopicSettings {
    return topicSettings(this.#settings, configs)
  }

  isTiered({ configs }: Topic): boolean {
    return this.settingsOf(configs).remoteStorage !== 'off'
  }

  /**
   * Opens a log as a start does, or creates it, and closes it after `work`.
   * @param configs of its topic, which decide the size of new segments
   * @param allowsHoles see `OpenLogOptions`
   * @throws Faulted; 'bytes' when the replica is damaged or lost
   */
  async withLog<T>(
    name: string,
    work: (log: Log) => T | Promise<T>,
    configs?: ReadonlyMap<string, string>,
    allowsHoles = false,
  ): Promise<T> {
    const { world, files, walFiles } = this
    const { standings } = this.directory
    const directory = this.directory.partitionDirectory(name)
    standings.check(name)
    const log = await openLog({
      walFiles,
      world,
      directory,
      files,
      allowsHoles,
      isReplicated: allowsHoles || standings.requiredFiles(name).has('vote'),
      tailKeeper: new DoubtfulTailKeeper(
        { world, files, dataDirectory: this.directory, onEvent: this.onDoubtfulTail },
        name,
      ),
      wasSynced: standings.requiredFiles(name).has('barrier'),
      // Keep all producer states, because the broker may be configured to keep them for longer than the default.
      settings: {
        ...logSettings(this.settingsOf(configs), this.#settings),
        producerExpirationMs: Infinity,
        producersMax: Infinity,
      },
    })
    try {
      return await work(log)
    } finally {
      await log.close()
    }
  }

  /**
   * Copies a log's records from the write-ahead log into its directory, which is about to be moved aside. Opening it has
   * done that already, unless it is damaged. @throws Faulted
   */
  async restoreTail(name: string): Promise<void> {
    const { world, files, walFiles } = this
    if (!walFiles.isHeldBy(name)) return
    const directory = this.directory.partitionDirectory(name)
    await unlessDamaged(restoreTail({ ...world, files, walFiles, directory, onEvent: () => {} }))
  }

  /** Returns null when the file is damaged, which is no reason to give up the log next to it. @throws Faulted */
  hardStateOf(directory: string): HardState | null {
    let file: HardStateFile | undefined
    try {
      file = new HardStateFile({ disk: this.world.disk, files: this.files, directory })
      return file.read()
    } catch (error) {
      if (error instanceof Faulted && error.source === 'bytes') return null
      throw error
    } finally {
      file?.close()
    }
  }

  /** Replays the whole metadata log, whether its tail is committed or not. @throws Faulted as `withLog` */
  clusterState(): Promise<ClusterState> {
    return this.withLog(clusterLogName, async (log) => {
      requireImage({ disk: this.world.disk, directory: log.directory }, log.start)
      const image = log.images.newest()
      const state = image === null ? cluster.empty() : cluster.image.decode(image.image)
      if (image !== null && isSupersededBy(image, log)) return state
      let offset = image?.offset ?? 0
      while (offset < log.end) {
        const read = await readChanges(log, offset, log.end, (key, value) =>
          cluster.changes.decode(key, value),
        )
        for (const { change } of read.changes) cluster.apply(state, change)
        offset = read.nextOffset
      }
      return state
    })
  }

  /** @throws DataFolderRefused when the directory is fenced, or its recovery was interrupted */
  checkStartable(): void {
    checkStartable(this.world.disk, this.directory.path)
  }

  close(): void {
    this.walFiles.closeFiles()
    this.directory.close()
  }
}

/** Resolves with null when `work` finds damaged or missing files. */
export async function unlessDamaged<T>(work: Promise<T>): Promise<T | null> {
  try {
    return await work
  } catch (error) {
    if (error instanceof Faulted && error.source === 'bytes') return null
    throw error
  }
}

/** The data directory of one broker: its identity, and the moves of its replicas' directories. See layout.ts. */
import { moveDirectory, syncParents } from '../../io/directories.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { makePrivate } from '../../io/private-directory.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { Disk, World } from '../../io/world.ts'
import type { StoredFile } from '../../log/files/stored-file.ts'
import { readCheckedFile } from '../../log/files/whole-file.ts'
import { anyNode } from '../../protocol/peer/handshake.ts'
import { AcceptedLosses } from './accepted-losses.ts'
import { fenceDirectory } from './fence.ts'
import {
  DataFolderRefused,
  type DirectoryIdentity,
  directoryInUse,
  identityPath,
  newIdentity,
  readIdentity,
  type Voter,
  writeIdentity,
} from './identity.ts'
import { type KeptReason, keptCopiesIn, keptPath } from './kept-copies.ts'
import { brokerEntries } from './layout.ts'
import { prefetchPartitions } from './prefetch.ts'
import { StandingStore } from './standing-store.ts'

export interface Orphan {
  /** The name that it had in `partitions/`. */
  readonly name: string
  readonly path: string
}

/** The names in `partitions/` that consist of a topic id and numbers. Other entries are not lograft's. @throws Faulted */
export function replicaDirectoriesIn(disk: Disk, dataDir: string): string[] {
  return disk.list(`${dataDir}/partitions`).filter((name) => /^[0-9a-f-]{36}-[\d.]+$/.test(name))
}

function isBrokerEntry(name: string): boolean {
  return brokerEntries.some(([pattern]) => {
    const [start = '', variable] = pattern.split('/')[0]?.split('<') ?? []
    return variable === undefined ? name === start : name.startsWith(start)
  })
}

export class DataDirectory {
  readonly path: string
  readonly standings: StandingStore
  /** Identifies this run of the broker. It is never stored, so a copy of the directory does not share it. */
  readonly runId: string
  readonly #world: Pick<World, 'disk' | 'clock'>
  readonly #disk: Disk
  readonly #lock: { release(): void }
  readonly acceptedLosses: AcceptedLosses
  #identity: DirectoryIdentity
  #storedFeatureLevel: number
  /** The content of identity.json. That file has no checksum, so the scrubber compares it with this. */
  #storedIdentity: Buffer
  readonly #identityWrites = new Semaphore(1)
  /** Called when `damaged/` has a new copy. */
  onKept: (path: string) => void = () => {}
  #stopPrefetch = (): void => {}

  private constructor(
    world: Pick<World, 'disk' | 'clock'>,
    path: string,
    lock: { release(): void },
    identity: DirectoryIdentity,
    standings: StandingStore,
    runId: string,
  ) {
    this.path = path
    this.standings = standings
    this.runId = runId
    const { disk } = world
    this.#world = world
    this.#disk = disk
    this.#lock = lock
    this.acceptedLosses = new AcceptedLosses(disk, path)
    this.#identity = identity
    this.#storedFeatureLevel = identity.featureLevel
    this.#storedIdentity = readCheckedFile({ disk, files: disk }, identityPath(path))
  }

  /**
   * @param voters the controllers that a new directory remembers
   * @param join the addresses of `--join`, with which a new directory founds no cluster
   * @throws DataFolderRefused when the directory is in use, damaged, or belongs to another node or version;
   *   Faulted
   */
  static async open(
    world: Pick<World, 'disk' | 'clock' | 'threads'>,
    path: string,
    nodeId: number,
    freshUuid: () => string,
    voters: readonly Voter[] = [],
    join: readonly Omit<Voter, 'id'>[] = [],
  ): Promise<DataDirectory> {
    const { disk } = world
    disk.mkdir(`${path}/partitions`)
    const lock = disk.lock(`${path}/lock`)
    if (lock === null) throw directoryInUse(path)
    try {
      const found = readIdentity(disk, path)
      if (found !== null && found.nodeId !== nodeId) {
        throw new DataFolderRefused(
          `the data directory ${path} belongs to node ${found.nodeId}, and this broker was started as node ${nodeId}`,
        )
      }
      const isAlone =
        found !== null && found.clusterId !== '' && found.voters.length + found.seeds.length === 0
      if (isAlone && join.length > 0) {
        throw new DataFolderRefused(
          `the data directory ${path} holds a cluster of its own, and cannot join another: omit --join, or start with an empty directory`,
        )
      }
      if (isAlone && voters.some(({ id }) => id !== nodeId)) {
        throw new DataFolderRefused(
          `the data directory ${path} was created by a standalone broker, but --voters names other brokers: let them join this one ` +
            `(name only this broker in --voters on all of them), or start with an empty directory`,
        )
      }
      const standings = new StandingStore(disk, path)
      const names = replicaDirectoriesIn(disk, path)
      const partitions = names.map((name) => `${path}/partitions/${name}`)
      const hasPartitions = partitions.length > 0
      if (found === null && !hasPartitions && standings.listed().size > 0) {
        throw new DataFolderRefused(
          `the data directory ${path} has lost identity.json and all of partitions/, which its inventory lists: ` +
            'restore the whole directory from a backup, or move it away and start with a new one',
        )
      }
      if (found === null && hasPartitions) {
        throw new DataFolderRefused(
          `the data directory ${path} holds partitions but no identity.json: restore that file from any backup of ` +
            'this directory, or write it again (see "Missing files" in docs/recovery.md)',
        )
      }
      let identity = found ?? newIdentity(nodeId, freshUuid(), voters)
      if (identity.clusterId === '' && join.length > 0)
        identity = {
          ...identity,
          voters: [],
          seeds: join.map(({ host, port }) => ({ id: anyNode, host, port })),
        }
      // Sync the parent directories only while there are no partitions, whose existence proves an earlier sync.
      if (!hasPartitions) await syncParents(disk, `${path}/partitions`)
      if (found === null) await standings.complete()
      if (identity !== found) await writeIdentity(disk, path, identity)
      disk.mkdir(`${path}/deleted`)
      makePrivate(disk, path, isBrokerEntry)
      const directory = new DataDirectory(world, path, lock, identity, standings, freshUuid())
      standings.removePlaceholders(names)
      directory.#stopPrefetch = prefetchPartitions(world.threads, partitions)
      return directory
    } catch (error) {
      lock.release()
      throw error
    }
  }

  get identity(): DirectoryIdentity {
    return this.#identity
  }

  /** The files outside the logs that a start needs. */
  get storedFiles(): StoredFile[] {
    const identity: StoredFile = {
      path: identityPath(this.path),
      isIntact: (read) => this.#identityWrites.run(async () => this.#storedIdentity.equals(await read())),
      storeAgain: () => this.storeIdentity({}).then(() => true),
    }
    return [identity, ...this.standings.storedFiles]
  }

  /** The level that keeps older releases from opening this directory, even after a power loss. */
  get storedFeatureLevel(): number {
    return this.#storedFeatureLevel
  }

  /** Remembers the cluster. @throws DataFolderRefused when the directory belongs to another one; Faulted */
  async joinCluster(clusterId: string): Promise<void> {
    if (this.#identity.clusterId === clusterId) return
    if (this.#identity.clusterId !== '') {
      throw new DataFolderRefused(
        `the data directory ${this.path} belongs to cluster ${this.#identity.clusterId}, not to ${clusterId}`,
      )
    }
    await this.#applyAndStore({ clusterId })
  }

  /** Remembers the disk of a controller when it is met for the first time. @throws Faulted */
  async rememberDisk(id: number, diskId: string): Promise<void> {
    const { voters } = this.#identity
    if (!voters.some((voter) => voter.id === id && voter.diskId === undefined)) return
    await this.#applyAndStore({
      voters: voters.map((voter) => (voter.id === id ? { ...voter, diskId } : voter)),
    })
  }

  /** Remembers whether a controller refuses this disk. @throws Faulted */
  async rememberRefusal(id: number, isRefused: boolean): Promise<void> {
    const changed = ({ hasRefused, ...voter }: Voter): Voter =>
      isRefused ? { ...voter, hasRefused: true } : voter
    await this.#applyAndStore({
      voters: this.#identity.voters.map((voter) => (voter.id === id ? changed(voter) : voter)),
    })
  }

  /** Records the feature level in identity.json, durably. @throws Faulted */
  async setFeatureLevel(featureLevel: number): Promise<void> {
    if (featureLevel === this.#identity.featureLevel && featureLevel === this.#storedFeatureLevel) return
    await this.#applyAndStore({ featureLevel })
  }

  /** Writes identity.json with a change, which `identity` shows only once it is durable. @throws Faulted */
  async storeIdentity(change: Partial<DirectoryIdentity>): Promise<void> {
    await this.#identityWrites.run(async () => {
      const stored = { ...this.#identity, ...change }
      this.#storedIdentity = await writeIdentity(this.#disk, this.path, stored)
      this.#storedFeatureLevel = stored.featureLevel
      this.#identity = { ...this.#identity, ...change }
    })
  }

  /** Applies a change in memory at once, then stores it. If the write fails, the next write includes the change. */
  #applyAndStore(change: Partial<DirectoryIdentity>): Promise<void> {
    this.#identity = { ...this.#identity, ...change }
    return this.storeIdentity({})
  }

  /** Makes every later start fail. Resolves with the error of these starts. @throws Faulted */
  fence(): Promise<DataFolderRefused> {
    return fenceDirectory(this.#disk, this.path)
  }

  partitionDirectory(name: string): string {
    return `${this.path}/partitions/${name}`
  }

  /** The replicas that have a directory here, or should have one. @throws Faulted */
  replicaNames(): string[] {
    const names = this.standings.listed()
    for (const name of replicaDirectoriesIn(this.#disk, this.path))
      if (!names.has(name) && this.#disk.stat(this.partitionDirectory(name))?.isFolder === true)
        names.add(name)
    return [...names].sort()
  }

  hasPartition(name: string): boolean {
    return this.#disk.stat(this.partitionDirectory(name)) !== null
  }

  hasFiles(name: string): boolean {
    return this.hasPartition(name) && this.#disk.list(this.partitionDirectory(name)).length > 0
  }

  /** Gives the files of a replica to a later incarnation, durably. @throws Faulted */
  async handOver(from: string, to: string): Promise<void> {
    await moveDirectory(this.#world, this.partitionDirectory(from), this.partitionDirectory(to))
    await this.#disk.syncFolder(`${this.path}/partitions`)
  }

  /**
   * Moves the directories of released replicas to `deleted/`; durable when it resolves.
   * @throws Faulted; on Windows FileHeld while a file in one of them is open
   */
  async delete(names: readonly string[], loopBudget: LoopBudget): Promise<void> {
    await this.standings.change(names, { type: 'forgotten' })
    let isChanged = false
    for (const name of names) {
      if (loopBudget.needsAdmission) await loopBudget.admit()
      if (this.#delete(name)) isChanged = true
    }
    if (isChanged) await this.#disk.syncFolder(`${this.path}/partitions`)
  }

  /** Returns whether there was such a directory. */
  #delete(name: string): boolean {
    if (!this.hasPartition(name)) return false
    // Find a free name: below feature level 4, a partition that moves away and back reuses its directory name.
    let to = `${this.path}/deleted/${name}`
    while (this.#disk.stat(to) !== null) to += '-'
    this.#disk.rename(this.partitionDirectory(name), to, 'control')
    return true
  }

  /** The directories in `deleted/`, for `removeDeleted`. @throws Faulted */
  get deleted(): string[] {
    return this.#disk.list(`${this.path}/deleted`)
  }

  /** Removes the files of one directory in `deleted/`, which may take long. @throws Faulted */
  async removeDeleted(name: string): Promise<void> {
    await this.#disk.removeFolder(`${this.path}/deleted/${name}`)
  }

  /** Like `setAside`, for a damaged replica, which stays lost until its files are put back. @throws Faulted */
  async quarantine(name: string, nowMs: number, reason: KeptReason = 'damaged'): Promise<string> {
    await this.standings.change(name, { type: 'lost', files: ['barrier'] })
    return await this.setAside(name, nowMs, reason)
  }

  /** Moves the directory of a replica to `damaged/`, durably. Resolves with its new path. @throws Faulted */
  async setAside(name: string, nowMs: number, reason: KeptReason): Promise<string> {
    const to = keptPath(this.path, { name, keptAtMs: nowMs, reason })
    if (this.hasPartition(name)) {
      this.#disk.mkdir(`${this.path}/damaged`, 'control')
      await this.#disk.syncFolder(this.path)
      await moveDirectory(this.#world, this.partitionDirectory(name), to)
      this.onKept(to)
      await this.#disk.syncFolder(`${this.path}/damaged`)
    }
    // Sync even if nothing was moved, because an earlier attempt may have moved the directory and then failed.
    await this.#disk.syncFolder(`${this.path}/partitions`)
    return to
  }

  /** Moves every partition directory that is not known to `orphans/`. Returns the new paths. @throws Faulted */
  async moveOrphansAside(isKnown: (name: string) => boolean, nowMs: number): Promise<string[]> {
    const orphans = replicaDirectoriesIn(this.#disk, this.path).filter((name) => !isKnown(name))
    if (orphans.length === 0) return []
    this.#disk.mkdir(`${this.path}/orphans`, 'control')
    const moved = orphans.map((name) => {
      const to = keptPath(this.path, { name, keptAtMs: nowMs, reason: 'orphan' })
      this.#disk.rename(this.partitionDirectory(name), to, 'control')
      return to
    })
    await this.#disk.syncFolder(this.path)
    await this.#disk.syncFolder(`${this.path}/orphans`)
    return moved
  }

  /** The directories in `orphans/`. @throws Faulted */
  orphans(): Orphan[] {
    return keptCopiesIn(this.#disk, this.path).filter(({ reason }) => reason === 'orphan')
  }

  /** Whether an operator has not removed it yet. */
  hasOrphan({ path }: Orphan): boolean {
    return this.#disk.stat(path)?.isFolder === true
  }

  /** Gives the files of an orphan to a replica, durably. @throws Faulted */
  async adoptOrphan({ path }: Orphan, name: string): Promise<void> {
    await moveDirectory(this.#world, path, this.partitionDirectory(name))
    for (const parent of ['partitions', 'orphans']) await this.#disk.syncFolder(`${this.path}/${parent}`)
  }

  close(): void {
    this.#stopPrefetch()
    this.#lock.release()
  }
}

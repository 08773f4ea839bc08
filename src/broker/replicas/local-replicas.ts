/**
 * Opens and closes the replicas of this broker. A replica is a log in a directory with a member of its quorum on
 * top.
 */

import { assert } from '../../base/assert.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { incarnationOf } from '../../base/member.ts'
import type { Settings } from '../../config/settings.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import { topicSettings } from '../../config/topic-settings.ts'
import type { World, WritePurpose } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
import type { Log } from '../../log/log.ts'
import { conditionOf, needsRepair } from '../../log/recovery/log-condition.ts'
import { requireImage } from '../../log/recovery/missing-files.ts'
import { salvageLog } from '../../log/recovery/salvage.ts'
import { restoreTail } from '../../log/recovery/wal-restore.ts'
import { type LogMemory, openLog } from '../../log/segmented-log.ts'
import type { SharedSpace } from '../../log/shared-space.ts'
import type { WalFiles } from '../../log/wal/wal-files.ts'
import type { WalMetrics } from '../../log/wal/wal-metrics.ts'
import { WriteAheadLog } from '../../log/wal/write-ahead-log.ts'
import { featureLevels } from '../../machines/cluster/features.ts'
import { epochAfterRepair } from '../../raft/epochs.ts'
import type { Diverged } from '../../replica/diverged.ts'
import { type ForcedVoters, forceVoters } from '../../replica/force-voters.ts'
import { HardStateFile } from '../../replica/hard-state-file.ts'
import { membershipsIn } from '../../replica/log-summary.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import { logSettings, replicaSettings } from '../partitions/component-settings.ts'
import { clusterLogName } from '../partitions/internal-topics.ts'
import { directoryOf } from '../partitions/partition-table.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { type OpenAttempt, planOpen } from '../storage/standing.ts'
import { isUnfinishedCopy, UnfinishedCopy } from '../upgrade/earlier-copies.ts'
import { DoubtfulTailKeeper } from './doubtful-tail-keeper.ts'
import { keepTail, type StoredReplica, setAsideDiverged } from './lost-histories.ts'
import { checkAcceptable, describeLoss } from './only-replica-loss.ts'
import { type LogCopy, withoutLog } from './stranded-quorum.ts'

export interface BrokerLogMemory extends LogMemory {
  /** The size of the write-ahead log's ring. */
  readonly ringBytes: number
}

export interface LocalReplicasOptions {
  readonly world: World
  readonly settings: Settings
  readonly dataDirectory: DataDirectory
  readonly host: ReplicaHost
  readonly files: FilePool
  readonly walFiles: WalFiles
  readonly logMemory: BrokerLogMemory
  readonly space: SharedSpace & Pick<DiskSpace, 'plan'>
  /** Returns the timestamp for records appended to a partition, based on the clocks of its voters. */
  readonly appendTime: (voters: readonly number[]) => number
  readonly onEvent: (event: BrokerEvent) => void
}

export interface ReplicaOptions {
  /** The name of the partition and its quorum (`keyOf`). */
  readonly name: string
  /** Its name in messages. */
  readonly title: string
  readonly member: number
  /** See `RestoreGuardOptions` for these three. */
  readonly isRestarted: boolean
  readonly epochFloor?: number | undefined
  readonly placedPeers?: () => readonly number[]
  /** The first voters of the quorum, for a log that does not say who votes. */
  readonly founders: readonly number[]
  /** The voters with which the quorum starts over when an operator discards its log. */
  readonly members: readonly number[]
  /** False for a replica that was added later. See upgrade/earlier-copies.ts. */
  readonly isFounder: boolean
  /** See `FoundFiles`. */
  readonly isOrphaned?: boolean
  /** No other broker has a replica of this log. */
  readonly isOnlyReplica: boolean
  /** See `SalvageOptions`. */
  readonly replacement?: (() => Buffer | undefined) | undefined
  /** See `SalvageOptions`. */
  readonly hasSnapshots?: boolean
  /** See `AcceptedLosses.check`. */
  readonly areVotersUncertain?: boolean
  readonly settings: TopicSettings
  /** Whether the log holds the changes of a replicated state machine. It is then trimmed only below an image. */
  readonly hasMachine: boolean
  /** See `RaftOptions`. */
  readonly announcesEachCommit?: boolean
  /** See `OpenLogOptions`. */
  readonly purpose?: WritePurpose
  /** See `OpenLogOptions`. */
  readonly allowsHoles?: boolean
  /** See `OpenLogOptions.isReplicated`. */
  readonly isReplicated?: boolean
  /** Replaces the voters of the log before the replica opens. */
  readonly forced?: ForcedVoters | undefined
}

export type ReplicaName = Pick<ReplicaOptions, 'name' | 'title' | 'member'>

type LogOptions = Pick<
  ReplicaOptions,
  'name' | 'member' | 'settings' | 'purpose' | 'allowsHoles' | 'isReplicated'
>

export class LocalReplicas {
  readonly #options: LocalReplicasOptions
  readonly #wal: WriteAheadLog

  constructor(options: LocalReplicasOptions) {
    const { world, settings, dataDirectory, onEvent } = options
    const { walFileBytes, walRecordBytesMax } = settings.knobs
    this.#options = options
    this.#wal = new WriteAheadLog({
      clock: world.clock,
      random: world.random,
      files: options.walFiles,
      disk: world.disk,
      buffers: world.buffers,
      ringBytes: options.logMemory.ringBytes,
      space: options.space,
      fileBytes: walFileBytes,
      recordBytesMax: walRecordBytesMax,
      isEnabled: () => dataDirectory.storedFeatureLevel >= featureLevels.writeAheadLog,
      onEvent,
    })
  }

  /**
   * @throws Faulted when the disk fails; 'bytes' when something that was durable is damaged or missing, unless an
   *   operator has accepted that
   */
  async open(options: ReplicaOptions): Promise<Replica> {
    const { dataDirectory } = this.#options
    const { acceptedLosses, standings } = dataDirectory
    const { name, isOnlyReplica, isOrphaned = false } = options
    const acceptedLoss = acceptedLosses.of(name)
    if (acceptedLoss === undefined) return await this.#open(options)
    acceptedLosses.check(name, options)
    const directoryName = directoryFor(options)
    await standings.change(directoryName, { type: 'lossAccepted' })
    const found = { hasFiles: dataDirectory.hasFiles(directoryName), isOrphaned, isOnlyReplica }
    const attempts = planOpen(standings.of(directoryName), acceptedLoss, found)
    const replica = await this.#openAfterLoss(
      // The operator has given up waiting for the peers, so damage counts as the loss that was accepted.
      { ...options, allowsHoles: false },
      attempts,
      acceptedLoss === 'discard' ? 0 : acceptedLoss,
    )
    await acceptedLosses.remove(name).catch(async (error: unknown) => {
      await this.close(name, replica)
      throw error
    })
    return replica
  }

  /** Makes the attempts in their order, until one finds no damage. */
  async #openAfterLoss(
    options: ReplicaOptions,
    [attempt, ...others]: readonly OpenAttempt[],
    endOffsetMin: number,
  ): Promise<Replica> {
    assert(attempt !== undefined, 'the last attempt opens the replica or throws')
    try {
      return await this.#attempt(attempt, options, endOffsetMin)
    } catch (error) {
      if (!(error instanceof Faulted) || error.source !== 'bytes' || others.length === 0) throw error
      return await this.#openAfterLoss(options, others, endOffsetMin)
    }
  }

  async #attempt(attempt: OpenAttempt, options: ReplicaOptions, endOffsetMin: number): Promise<Replica> {
    const { world, files, walFiles, dataDirectory, onEvent } = this.#options
    const { disk, clock } = world
    const { name: partition, member, hasMachine, isOnlyReplica } = options
    const directoryName = directoryFor(options)
    const directory = dataDirectory.partitionDirectory(directoryName)
    const salvage = { disk, clock, files, walFiles, directory, onEvent, member, hasMachine, endOffsetMin }
    const report = (outcome: string): void => {
      const message = `${directory} continues after a loss that an operator has accepted: ${outcome}`
      onEvent({ level: 'warn', event: 'partition.loss.accepted', message, partition })
    }
    switch (attempt) {
      case 'intact': {
        if (isOnlyReplica && needsRepair(await conditionOf(salvage, false)))
          throw new Faulted('bytes', `${directory} has corrupt batches`)
        const replica = await this.#open(options)
        const [found, advice] = isOnlyReplica
          ? ['is intact', '']
          : ['has all its files', '. If it has corrupt batches, see "Corrupt bytes" in docs/recovery.md']
        const message = `${directory} ${found}, so nothing was discarded, and its accept-loss file is removed${advice}`
        onEvent({ level: 'warn', event: 'partition.loss.none', message, partition })
        return replica
      }
      case 'salvaged': {
        const { replacement, hasSnapshots } = options
        const loss = await salvageLog({ ...salvage, replacement, hasSnapshots }, (planned) =>
          checkAcceptable(planned, options, endOffsetMin),
        )
        disk.remove(`${directory}/vote`)
        report(describeLoss(loss))
        await dataDirectory.standings.change(directoryName, { type: 'forgotten' })
        return await this.#open(options)
      }
      case 'resumed': {
        await dataDirectory.standings.change(directoryName, { type: 'resumed' })
        const replica = await this.#open(options)
        report('it votes again, although it may have forgotten votes and records')
        return replica
      }
      case 'standIn':
      case 'startOver': {
        const hasFiles = dataDirectory.hasFiles(directoryName)
        await this.restoreTail(directoryName)
        const path = await dataDirectory.quarantine(directoryName, clock.now(), 'loss')
        await dataDirectory.standings.change(directoryName, { type: 'emptied' })
        const outcome =
          attempt === 'startOver'
            ? 'it starts empty, and if it is elected, the partition starts over at offset 0'
            : 'it starts empty and votes again, but the partition has no leader until a replica with an intact log is ' +
              'elected (if there is none, see "Missing files" in docs/recovery.md)'
        report(hasFiles ? `${outcome}; its files are kept in ${path}` : outcome)
        return await this.#open(options, attempt === 'startOver')
      }
    }
  }

  async #open(options: ReplicaOptions, mayStartOver = false): Promise<Replica> {
    const { name, member, settings, hasMachine, forced } = options
    const { world, host, dataDirectory } = this.#options
    const { standings } = dataDirectory
    const directoryName = directoryFor(options)
    const directory = dataDirectory.partitionDirectory(directoryName)
    standings.check(directoryName)
    let replica: Replica | undefined
    // Retention depends on append times, so use the time that the voters agree on: the leader's clock may be wrong.
    const appendTime = (): number =>
      replica === undefined || hasMachine
        ? world.clock.now()
        : this.#options.appendTime(replica.membership.voters)
    const log = await this.#openLog(options, directory, appendTime)
    try {
      if (hasMachine) requireImage({ disk: world.disk, directory }, log.start)
      await this.#checkEarlierCopy(options, log)
      if (forced !== undefined) await forceVoters(log, forced)
      if (mayStartOver) await this.#skipEpochs(directory)
      await standings.adopt(directoryName)
      const standing = standings.of(directoryName)
      replica = await host.open({
        name,
        incarnation: incarnationOf(member),
        directory,
        log,
        voters: mayStartOver ? options.members : options.founders,
        hasMachine,
        announcesEachCommit: options.announcesEachCommit ?? false,
        requiredFiles: standings.requiredFiles(directoryName),
        isNonElectable: standing.kind === 'standIn',
        isInDoubt: standing.isInDoubt,
        divergedEpoch: standing.kind === 'standIn' ? standing.divergedEpoch : 0,
        mayStartOver,
        isRestarted: options.isRestarted,
        epochFloor: options.epochFloor,
        placedPeers: options.placedPeers,
        keepTail: (offset, endOffset) => keepTail(this.#options, storedAs(options), log, offset, endOffset),
        settings: replicaSettings(settings, this.#options.settings),
      })
      if (replica.isNonElectable) this.#changeWhenCaughtUp(replica, directoryName, 'caughtUp')
      if (standing.isInDoubt) this.#changeWhenCaughtUp(replica, directoryName, 'doubtEnded')
      if (standing.isReturned) void this.#confirmReturn(replica, directoryName)
      return replica
    } catch (error) {
      await log.discard()
      throw error
    }
  }

  /**
   * Whether the replica has a directory on this broker.
   * @throws Faulted if the data directory cannot be read
   */
  exists(replica: Pick<ReplicaOptions, 'name' | 'member'>): boolean {
    return this.#options.dataDirectory.hasPartition(directoryFor(replica))
  }

  /** Takes a replica off the list of returned ones when it has met a leader. */
  async #confirmReturn(replica: Replica, directoryName: string): Promise<void> {
    try {
      await replica.whenVerified()
      await this.#options.dataDirectory.standings.change(directoryName, { type: 'verified' })
    } catch (error) {
      // The replica was closed or the write has failed. Either way, this is repeated when it is next opened.
      if (!(error instanceof Faulted || error instanceof Refused)) throw error
    }
  }

  /** Opens a damaged log without its replica, so that it can be patched. The caller closes it. @throws Faulted */
  async openWithHoles(options: LogOptions): Promise<Log> {
    const { dataDirectory } = this.#options
    dataDirectory.standings.check(directoryFor(options))
    return await this.#openLog(
      { ...options, allowsHoles: true },
      dataDirectory.partitionDirectory(directoryFor(options)),
    )
  }

  /** Reads the end of a released replica's log. Closing it also brings in what the write-ahead log holds. @throws Faulted */
  async inspect(options: LogOptions, path?: string): Promise<LogCopy> {
    const log = await this.#openLog(
      options,
      path ?? this.#options.dataDirectory.partitionDirectory(directoryFor(options)),
    )
    const { lastEpoch, endPosition } = log
    const {
      voters = [],
      outgoing = [],
      revision = 0,
    } = membershipsIn(log.controlEntriesBetween(0, endPosition)).at(-1) ?? {}
    await log.close()
    return { ...withoutLog(options.member), lastEpoch, endPosition, voters, outgoing, revision }
  }

  /**
   * Makes the records that the write-ahead log holds for a closed log durable in its directory, which is about to be
   * moved aside. See `restoreTail` for a log that may be damaged.
   */
  async replayWal(directoryName: string): Promise<void> {
    const { world, files, walFiles, dataDirectory, settings } = this.#options
    if (!walFiles.isHeldBy(directoryName) || !dataDirectory.hasPartition(directoryName)) return
    try {
      const log = await openLog({
        world,
        files,
        walFiles,
        directory: dataDirectory.partitionDirectory(directoryName),
        wasSynced: dataDirectory.standings.requiredFiles(directoryName).has('barrier'),
        tailKeeper: new DoubtfulTailKeeper(this.#options, directoryName),
        settings: logSettings(topicSettings(settings, new Map()), settings),
      })
      await log.close()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      await this.restoreTail(directoryName)
    }
  }

  /** Like `replayWal`, but does not open the log, and changes nothing else in its directory. */
  async restoreTail(directoryName: string): Promise<void> {
    const { world, files, walFiles, dataDirectory, onEvent } = this.#options
    if (!walFiles.isHeldBy(directoryName) || !dataDirectory.hasPartition(directoryName)) return
    const { disk, clock } = world
    const directory = dataDirectory.partitionDirectory(directoryName)
    try {
      await restoreTail({ disk, clock, files, walFiles, directory, onEvent })
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      const message =
        `${directory} is moved aside, and may lack its newest records, which could not be copied from the ` +
        `write-ahead log: ${error.description}`
      onEvent({ level: 'warn', event: 'log.replay.failed', message, folder: directory })
    }
  }

  /** See `setAsideDiverged` in lost-histories.ts. */
  async setAsideDiverged(replica: ReplicaName, fault: Diverged): Promise<void> {
    await this.restoreTail(directoryFor(replica))
    await setAsideDiverged(this.#options, storedAs(replica), fault)
  }

  /** @throws UnfinishedCopy; Faulted */
  async #checkEarlierCopy(options: ReplicaOptions, log: Log): Promise<void> {
    const { world, files, dataDirectory } = this.#options
    const directoryName = directoryFor(options)
    const standing = dataDirectory.standings.of(directoryName)
    const cause = standing.kind === 'earlierCopy' ? standing.cause : undefined
    if (incarnationOf(options.member) > 0 || standing.kind === 'standIn') return
    if ((options.isFounder && cause === undefined) || !isUnfinishedCopy(log, world.disk, files)) return
    // Use a stand-in for the metadata log: a new incarnation could only be announced through that very log.
    if (cause === 'lost' || options.name === clusterLogName)
      await dataDirectory.standings.change(directoryName, { type: 'emptied' })
    else throw new UnfinishedCopy(log.directory)
  }

  /**
   * Starts at a high epoch, because brokers and clients ignore a leader with a lower one than they know.
   * @throws Faulted
   */
  async #skipEpochs(directory: string): Promise<void> {
    const { world, files } = this.#options
    const hardStates = new HardStateFile({ disk: world.disk, files, directory })
    try {
      await hardStates.store({ epoch: epochAfterRepair(0, world.clock.now()), votedFor: -1 })
    } finally {
      hardStates.close()
    }
  }

  #changeWhenCaughtUp(replica: Replica, directoryName: string, type: 'caughtUp' | 'doubtEnded'): void {
    const unsubscribe = replica.onChange(({ isNonElectable, isInDoubt }) => {
      if (isNonElectable || isInDoubt) return
      unsubscribe()
      this.#options.dataDirectory.standings.change(directoryName, { type }).catch((error: unknown) => {
        // Ignore a failed write: after a restart, the replica merely waits for a leader again.
        if (!(error instanceof Faulted)) throw error
      })
    })
  }

  #openLog(options: LogOptions, directory: string, appendTime?: () => number): Promise<Log> {
    const { name, settings } = options
    const { world, files, logMemory, space, onEvent } = this.#options
    const { standings } = this.#options.dataDirectory
    return openLog({
      world,
      directory,
      wasSynced: standings.requiredFiles(directoryFor(options)).has('barrier'),
      allowsPlaceholder: standings.isComplete,
      files,
      memory: logMemory,
      space,
      purpose: options.purpose,
      allowsHoles: options.allowsHoles,
      isReplicated: options.isReplicated,
      tailKeeper: new DoubtfulTailKeeper(this.#options, directoryFor(options), name === clusterLogName),
      listsSegments: () => this.#options.dataDirectory.storedFeatureLevel >= featureLevels.segmentLists,
      appendTime,
      walFiles: this.#options.walFiles,
      // The metadata log does not use the shared write-ahead log. It must open even on a full disk, and replaying the
      // write-ahead log needs disk space.
      ...(name !== clusterLogName && { wal: this.#wal }),
      settings: logSettings(settings, this.#options.settings, name, space.plan.segmentBytesMax),
      onEvent: (event) => onEvent({ partition: name, ...event }),
    })
  }

  get walMetrics(): WalMetrics {
    return this.#wal.metrics
  }

  get ringBytes(): number {
    return this.#wal.ringBytes
  }

  /** Soon removes the records of deleted replicas from the write-ahead log. */
  eraseWal(): void {
    this.#wal.erase(Infinity)
  }

  /** See `WalFiles.freeLeftovers`. */
  freeWalLeftovers(): void {
    this.#options.walFiles.freeLeftovers()
  }

  /** See `WriteAheadLog.checkpointIfIdle`. */
  checkpointIdleWal(): Promise<void> {
    return this.#wal.checkpointIfIdle()
  }

  /** Closes the write-ahead log. To be called when all replicas are closed. */
  async closeWal(): Promise<void> {
    await this.#wal.close()
  }

  /**
   * Closes a replica; `discard` is for one whose files are removed next. A log that cannot be closed in good
   * order is reported, and must not keep the broker from closing the others.
   */
  async close(name: string, replica: Replica, how: 'close' | 'discard' = 'close'): Promise<void> {
    try {
      await replica[how]()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.#options.onEvent({
        level: 'error',
        event: 'partition.close.failed',
        message: `${name} was not closed cleanly, so the next start checks its log: ${error.message}`,
        partition: name,
      })
    }
  }
}

function storedAs(replica: ReplicaName): StoredReplica {
  const { name, title } = replica
  return { name, title, directoryName: directoryFor(replica) }
}

function directoryFor({ name, member }: Pick<ReplicaOptions, 'name' | 'member'>): string {
  return name === clusterLogName ? name : directoryOf(name, incarnationOf(member))
}

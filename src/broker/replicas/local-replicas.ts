/**
 * Opens and closes the replicas of this broker. A replica is a log in a folder with a member of its quorum on
 * top.
 */

import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { incarnationOf } from '../../base/member.ts'
import type { WalMetrics } from '../../base/wal-metrics.ts'
import type { Settings } from '../../config/settings.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { World } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
import type { Log } from '../../log/log.ts'
import type { SharedRoom } from '../../log/log-context.ts'
import { epochAfterRepair } from '../../log/recovery/forced-epochs.ts'
import { requireImage } from '../../log/recovery/missing-files.ts'
import { hasHiddenDamage, type SalvageOptions, salvageLog } from '../../log/recovery/salvage.ts'
import { type LogMemory, openLog } from '../../log/segmented-log.ts'
import type { WalFiles } from '../../log/wal/wal-files.ts'
import { WriteAheadLog } from '../../log/wal/write-ahead-log.ts'
import { WriteOffload } from '../../log/write-offload.ts'
import { featureLevels } from '../../machines/cluster/features.ts'
import { BallotFile } from '../../replica/ballot-file.ts'
import { type ForcedVoters, forceVoters } from '../../replica/force-voters.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import { logSettings, replicaSettings } from '../partitions/component-settings.ts'
import { clusterLogName } from '../partitions/internal-topics.ts'
import { directoryOf } from '../partitions/partition-table.ts'
import type { DataFolder } from '../storage/data-folder.ts'
import { isUnfinishedCopy, UnfinishedCopy } from './earlier-copies.ts'
import { checkAcceptable, describeLoss } from './only-replica-loss.ts'

export interface LocalReplicasOptions {
  readonly world: World
  readonly settings: Settings
  readonly folder: DataFolder
  readonly host: ReplicaHost
  readonly files: FilePool
  readonly walFiles: WalFiles
  readonly logMemory: LogMemory
  readonly space: SharedRoom
  readonly onEvent: (event: BrokerEvent) => void
}

export interface ReplicaOptions {
  /** Of the partition and its quorum (`keyOf`). */
  readonly name: string
  readonly member: number
  /** The first voters of the quorum, for a log that does not say who votes. */
  readonly founders: readonly number[]
  /** The voters with which the quorum starts over when an operator discards its log. */
  readonly members: readonly number[]
  /** False for a replica that was added later. See earlier-copies.ts. */
  readonly isFounder: boolean
  /** No other broker has a replica of this log. */
  readonly isOnlyReplica: boolean
  /** See `AcceptedLosses.check`. */
  readonly areVotersUncertain?: boolean
  /** See `OpenOptions`. */
  readonly diskOf?: (broker: number) => string
  readonly settings: TopicSettings
  /**
   * Whether a replicated machine grows from the log, which is then trimmed only below an image of the
   * machine.
   */
  readonly hasMachine: boolean
  /** Room on the disk that the log keeps for itself, so that it can be written when the disk is full. */
  readonly reservedBytes?: number
  /** Replaces the voters of the log before the replica opens. */
  readonly forced?: ForcedVoters | undefined
}

export class LocalReplicas {
  readonly #options: LocalReplicasOptions
  readonly #writeOffload: WriteOffload
  readonly #wal: WriteAheadLog

  constructor(options: LocalReplicasOptions) {
    const { world, settings, folder } = options
    const { threadPoolWriteBytesMin, walFileBytes, walRecordBytesMax } = settings.knobs
    this.#options = options
    this.#writeOffload = new WriteOffload({ ...world, bytesMin: threadPoolWriteBytesMin })
    this.#wal = new WriteAheadLog({
      ...world,
      files: options.walFiles,
      writeOffload: this.#writeOffload,
      room: options.space,
      fileBytes: walFileBytes,
      recordBytesMax: walRecordBytesMax,
      isEnabled: () => folder.storedFeatureLevel >= featureLevels.writeAheadLog,
      onEvent: options.onEvent,
    })
  }

  /**
   * @throws Faulted when the disk fails; 'bytes' when something that was durable is damaged or missing, unless an
   *   operator has accepted that
   */
  async open(options: ReplicaOptions): Promise<Replica> {
    const { acceptedLosses } = this.#options.folder
    const endOffsetMin = acceptedLosses.endOffsetMin(options.name)
    if (endOffsetMin === undefined) return await this.#open(options)
    acceptedLosses.check(options.name, options)
    const intact = acceptedLosses.isDiscarded(options.name)
      ? null
      : await this.#openIfIntact(options, endOffsetMin)
    const replica = intact ?? (await this.#openAfterLoss(options, endOffsetMin))
    await acceptedLosses.remove(options.name).catch(async (error: unknown) => {
      await this.close(options.name, replica)
      throw error
    })
    return replica
  }

  async #openIfIntact(options: ReplicaOptions, endOffsetMin: number): Promise<Replica | null> {
    const salvage = this.#salvageOptions(options, endOffsetMin)
    if (options.isOnlyReplica && (await hasHiddenDamage(salvage))) return null
    const replica = await this.#openUnlessDamaged(options)
    if (replica === null) return null
    const found = options.isOnlyReplica
      ? 'is intact'
      : 'lacks no file (if it has corrupt batches, see "Corrupt bytes" in docs/recovery.md)'
    this.#options.onEvent({
      level: 'warn',
      event: 'partition.loss.none',
      message: `${salvage.folder} ${found}, so nothing was discarded, and its accept-loss file is removed`,
      partition: options.name,
    })
    return replica
  }

  #salvageOptions(options: ReplicaOptions, endOffsetMin: number): SalvageOptions {
    const { world, files, walFiles, folder: dataFolder, onEvent } = this.#options
    const { disk, clock } = world
    const { member, hasMachine } = options
    return {
      disk,
      clock,
      files,
      walFiles,
      folder: dataFolder.partitionFolder(directoryFor(options)),
      onEvent,
      member,
      hasMachine,
      endOffsetMin,
    }
  }

  async #openUnlessDamaged(options: ReplicaOptions): Promise<Replica | null> {
    try {
      return await this.#open(options)
    } catch (error) {
      if (error instanceof Faulted && error.door === 'bytes') return null
      throw error
    }
  }

  /** The only replica keeps what is intact. Any other keeps its log if that is whole, and else starts empty. */
  async #openAfterLoss(options: ReplicaOptions, endOffsetMin: number): Promise<Replica> {
    const { world, folder: dataFolder, onEvent } = this.#options
    const { name, isOnlyReplica } = options
    const folder = dataFolder.partitionFolder(directoryFor(options))
    const report = (outcome: string): void =>
      onEvent({
        level: 'warn',
        event: 'partition.loss.accepted',
        message: `${folder} continues after a loss that an operator has accepted: ${outcome}`,
        partition: name,
      })
    if (!isOnlyReplica) return await this.#rejoinAfterLoss(options, report)
    const loss = await salvageLog(this.#salvageOptions(options, endOffsetMin), (planned) =>
      checkAcceptable(planned, options, endOffsetMin),
    )
    world.disk.remove(`${folder}/vote`)
    report(describeLoss(loss))
    await dataFolder.inventory.forget([directoryFor(options)])
    return await this.#open(options)
  }

  /**
   * An empty replica is a stand-in: it votes, but is no candidate until a leader has sent it the log. Otherwise empty
   * replicas would elect each other and reuse offsets, which takes the operator's `discard`.
   */
  async #rejoinAfterLoss(options: ReplicaOptions, report: (outcome: string) => void): Promise<Replica> {
    const { world, folder } = this.#options
    const directory = directoryFor(options)
    const isDiscarded = folder.acceptedLosses.isDiscarded(options.name)
    if (!isDiscarded && folder.hasFiles(directory)) {
      await folder.inventory.restart(directory, folder.inventory.isStandIn(directory) ? 'stand-in' : 'voter')
      const replica = await this.#openUnlessDamaged(options)
      if (replica !== null) {
        report('it votes again, although it may have forgotten votes and records')
        return replica
      }
    }
    const hasFiles = folder.hasFiles(directory)
    const path = await folder.quarantine(directory, world.clock.now())
    await folder.inventory.restart(directory, 'stand-in')
    const outcome = isDiscarded
      ? 'it starts empty, and if it is elected, the partition starts over at offset 0'
      : 'it starts empty and votes again, but the partition has no leader until a replica with an intact log is ' +
        'elected (if there is none, see "Missing files" in docs/recovery.md)'
    report(hasFiles ? `${outcome}; its files are kept in ${path}` : outcome)
    return await this.#open(options, isDiscarded)
  }

  async #open(options: ReplicaOptions, mayStartOver = false): Promise<Replica> {
    const { name, member, settings, hasMachine, forced } = options
    const { world, host, folder: dataFolder } = this.#options
    const { inventory } = dataFolder
    const directory = directoryFor(options)
    const folder = dataFolder.partitionFolder(directory)
    inventory.check(directory)
    const log = await this.#openLog(options, folder)
    try {
      if (hasMachine) requireImage({ disk: world.disk, folder }, log.start)
      await this.#checkEarlierCopy(options, log)
      if (forced !== undefined) await forceVoters(log, forced)
      if (mayStartOver) await this.#skipEpochs(folder)
      await inventory.adopt(directory)
      const replica = await host.open({
        name,
        incarnation: incarnationOf(member),
        folder,
        log,
        voters: mayStartOver ? options.members : options.founders,
        diskOf: options.diskOf,
        hasMachine,
        requiredFiles: inventory.requiredFiles(directory),
        isStandIn: inventory.isStandIn(directory),
        mayStartOver,
        settings: replicaSettings(settings, this.#options.settings),
      })
      if (replica.isStandIn) this.#endStandInLater(replica, directory)
      return replica
    } catch (error) {
      await log.discard()
      throw error
    }
  }

  /** @throws UnfinishedCopy; Faulted */
  async #checkEarlierCopy(options: ReplicaOptions, log: Log): Promise<void> {
    const { world, files, folder } = this.#options
    const directory = directoryFor(options)
    const restart = folder.inventory.earlierRestart(directory)
    if (incarnationOf(options.member) > 0 || folder.inventory.isStandIn(directory)) return
    if ((options.isFounder && restart === undefined) || !isUnfinishedCopy(log, world.disk, files)) return
    // Only the metadata log could tell this broker of a new incarnation.
    if (restart === 'lost' || options.name === clusterLogName)
      await folder.inventory.restart(directory, 'stand-in')
    else throw new UnfinishedCopy(log.folder)
  }

  /** Brokers and clients ignore a leader whose epoch is below one that they know. @throws Faulted */
  async #skipEpochs(folder: string): Promise<void> {
    const { world, files } = this.#options
    const ballots = new BallotFile({ disk: world.disk, files, folder })
    try {
      await ballots.store({ epoch: epochAfterRepair(0, world.clock.now()), votedFor: -1 })
    } finally {
      ballots.close()
    }
  }

  #endStandInLater(replica: Replica, directory: string): void {
    const unsubscribe = replica.onChange(({ isStandIn }) => {
      if (isStandIn) return
      unsubscribe()
      this.#options.folder.inventory.endStandIn(directory).catch((error: unknown) => {
        // After a restart the replica only waits for a leader once more.
        if (!(error instanceof Faulted)) throw error
      })
    })
  }

  #openLog(options: ReplicaOptions, folder: string): Promise<Log> {
    const { name, settings, reservedBytes = 0 } = options
    const { world, files, logMemory, space, onEvent } = this.#options
    return openLog({
      world,
      folder,
      wasSynced: this.#options.folder.inventory.requiredFiles(directoryFor(options)).has('barrier'),
      files,
      memory: logMemory,
      writeOffload: this.#writeOffload,
      room: space,
      walFiles: this.#options.walFiles,
      // A log with a reserve depends on no other file: it is what a broker needs to start and to delete topics.
      ...(reservedBytes === 0 && { wal: this.#wal }),
      settings: { ...logSettings(settings, this.#options.settings), preallocatedBytesMin: reservedBytes },
      onEvent: (event) => onEvent({ partition: name, ...event }),
    })
  }

  get walMetrics(): WalMetrics {
    return this.#wal.metrics
  }

  /** To be called when all replicas are closed. */
  async closeWal(): Promise<void> {
    await this.#wal.idle()
    await this.#options.walFiles.close()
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

function directoryFor({ name, member }: ReplicaOptions): string {
  return name === clusterLogName ? name : directoryOf(name, incarnationOf(member))
}

/**
 * Opens and closes the replicas of this broker. A replica is a log in a folder with a member of its quorum on
 * top.
 */
import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { World } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
import type { SharedRoom } from '../../log/log-context.ts'
import { type LogMemory, openLog } from '../../log/segmented-log.ts'
import { WriteOffload } from '../../log/write-offload.ts'
import type { Replica } from '../../replica/replica.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import { logSettings, replicaSettings } from './component-settings.ts'

export interface LocalReplicasOptions {
  readonly world: World
  readonly settings: Settings
  readonly host: ReplicaHost
  readonly files: FilePool
  readonly logMemory: LogMemory
  readonly space: SharedRoom
  readonly onEvent: (event: BrokerEvent) => void
}

export interface ReplicaOptions {
  /** As in the partition's folder, for logs and metrics. */
  readonly name: string
  readonly folder: string
  /** The first voters of the quorum, for a replica whose log does not say who votes. */
  readonly voters: readonly number[]
  /** The disks of these voters, as far as they are known; see replica-host.ts. */
  readonly disks: ReadonlyMap<number, string>
  readonly settings: TopicSettings
  /**
   * Whether a replicated machine grows from the log, which is then trimmed only below an image of the
   * machine.
   */
  readonly hasMachine: boolean
  /** Room on the disk that the log keeps for itself, so that it can be written when the disk is full. */
  readonly reservedBytes?: number
}

export class LocalReplicas {
  readonly #options: LocalReplicasOptions
  readonly #writeOffload: WriteOffload

  constructor(options: LocalReplicasOptions) {
    this.#options = options
    const bytesMin = options.settings.knobs.threadPoolWriteBytesMin
    this.#writeOffload = new WriteOffload({ ...options.world, bytesMin })
  }

  /** @throws Faulted when the disk fails, or when the log is damaged below the position that was durable */
  async open({ name, folder, settings, reservedBytes = 0, ...quorum }: ReplicaOptions): Promise<Replica> {
    const { world, files, host, logMemory, space, onEvent } = this.#options
    const log = await openLog({
      world,
      folder,
      files,
      memory: logMemory,
      writeOffload: this.#writeOffload,
      room: space,
      settings: { ...logSettings(settings, this.#options.settings), preallocatedBytesMin: reservedBytes },
      onEvent: (event) => onEvent({ partition: name, ...event }),
    })
    return await host.open({
      name,
      folder,
      log,
      ...quorum,
      settings: replicaSettings(settings, this.#options.settings),
    })
  }

  configure(replica: Replica, settings: TopicSettings): void {
    replica.configure(replicaSettings(settings, this.#options.settings))
    replica.log.configure(logSettings(settings, this.#options.settings))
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
        message: `${name} was not closed in good order, so the next start checks its log: ${error.message}`,
        partition: name,
      })
    }
  }
}

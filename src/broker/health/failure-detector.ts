/**
 * Notices that this broker can no longer do its job, so that it stops and clients turn to the others. Only a restart
 * repairs a failed write or sync, and a broker without its metadata log would serve frozen metadata. Damaged
 * bytes in a partition and a full disk are no such failures: the broker recovers from these while it runs.
 * @source Kafka halts when its only log directory, or that of the metadata log, fails (LogManager.handleLogDirFailure)
 */
import { DiskHung, Faulted, isError, messageOf, OutOfResources } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'

export interface FailureDetectorOptions {
  readonly disk: Pick<Disk, 'open'>
  readonly dataDir: string
  /** The machine that applies the metadata log. */
  readonly metadata: { readonly failure: unknown }
  readonly partitions: Pick<HostedPartitions, 'all'>
}

/** What a file system returns after it has shut down, turned read-only, or lost its device or server. */
const deviceErrors = new Set<unknown>(['EIO', 'EROFS', 'ENODEV', 'ENXIO', 'ENOTCONN', 'ESHUTDOWN', 'ESTALE'])

export class FailureDetector {
  readonly #options: FailureDetectorOptions

  constructor(options: FailureDetectorOptions) {
    this.#options = options
  }

  /** Returns the reason for which this broker has to stop, or null. */
  find(): string | null {
    return this.#metadataFailure() ?? this.#partitionFailure() ?? this.#deviceFailure()
  }

  /** Whether a hang has interrupted a change of the metadata log. Its files are intact, so opening them again repairs that. */
  get isInterrupted(): boolean {
    return this.#options.metadata.failure instanceof DiskHung
  }

  #metadataFailure(): string | null {
    const { failure } = this.#options.metadata
    return failure === null ? null : `the metadata log has failed: ${messageOf(failure)}`
  }

  /** Finds an open partition with a disk fault. One that could not be opened is ignored: a restart would not help. */
  #partitionFailure(): string | null {
    for (const { name, replica } of this.#options.partitions.all()) {
      const { fault } = replica
      if (fault?.source === 'disk' && !(fault instanceof OutOfResources))
        return `${name} has failed: ${fault.message}`
    }
    return null
  }

  /**
   * Detects a failed device even on an idle broker. Opening a file for writing reaches the file system, but does not
   * wake a sleeping disk.
   */
  #deviceFailure(): string | null {
    const { disk, dataDir } = this.#options
    try {
      disk.open(`${dataDir}/identity.json`, 'write').close()
      return null
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      const { cause } = error
      if (!isError(cause) || !('code' in cause) || !deviceErrors.has(cause.code)) return null
      return `the data directory has failed: ${error.message}`
    }
  }
}

/**
 * Raises older data to `baseLevel` at its first start, after the broker has registered and before any partition opens.
 * A level only permits new formats, so no file is converted.
 *
 * The brokers of an older cluster must all be stopped for this. One that meets such a cluster while it runs ends its
 * start. If it waited instead, a second restarted controller would form a majority with it, and the two would raise the
 * level and lock out the brokers that are serving.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import { exponentialBackoff, TaskScope } from '../../io/task-scope.ts'
import type { World } from '../../io/world.ts'
import { baseLevel } from '../../machines/cluster/features.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { ClusterQuorum } from '../controller/cluster-quorum.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import { DataFolderRefused } from '../storage/identity.ts'
import { migrateForgotten } from '../upgrade/old-directories.ts'
import type { FeatureLevels } from './feature-levels.ts'
import type { Finalization } from './finalization.ts'

export interface RaiseOptions {
  readonly world: Pick<World, 'clock' | 'disk'>
  readonly dataDirectory: DataDirectory
  readonly image: Readonly<ClusterState>
  readonly features: Pick<FeatureLevels, 'isRaised' | 'fence'>
  readonly finalization: Pick<Finalization, 'finalize'>
  readonly quorum: Pick<ClusterQuorum, 'hasShortList'>
  /** Connects to the brokers at the addresses that the image has now. */
  readonly reconnect: () => void
  readonly onEvent: (event: BrokerEvent) => void
}

const retryDelay = exponentialBackoff(20, 1000)
/** Brokers that are started together need a few seconds to register, which is no reason for a warning. */
const quietAttempts = 10
const reportEveryMs = 30_000

export class Raise {
  readonly #options: RaiseOptions
  readonly #scope: TaskScope
  readonly #events: EventLimiter<BrokerEvent>
  #refuseStart: (error: DataFolderRefused) => void = () => {}

  constructor(options: RaiseOptions) {
    const { world, onEvent } = options
    this.#options = options
    this.#scope = new TaskScope(world.clock)
    this.#events = new EventLimiter({ clock: world.clock, onEvent, countMax: 1, intervalMs: reportEveryMs })
  }

  /**
   * Calls `register`, and then brings the cluster and the data directory to `baseLevel`. Waits for as long as no
   * controller can be reached.
   * @throws DataFolderRefused when an older cluster is running, or the disk is full; Faulted; as `register`
   */
  async after(register: () => Promise<void>): Promise<void> {
    const refusal = new Promise<never>((_, reject) => (this.#refuseStart = reject))
    await Promise.race([register().then(() => this.#raise()), refusal])
  }

  /** Called when this broker has dialed `peer`, and one of them has refused the other's release or feature level. */
  versionRefused(peer: string): void {
    const { features, dataDirectory } = this.#options
    if (features.isRaised) return
    this.#scope.cancel()
    this.#refuseStart(
      new DataFolderRefused(
        `${peer} runs a release or a feature level that this broker cannot join, so ${dataDirectory.path} was not ` +
          `upgraded. If the cluster is below feature level ${baseLevel}, start this broker with its earlier release again, ` +
          'and run `lograft cluster upgrade` once all brokers run 0.11. If downtime is acceptable, stop all brokers ' +
          'instead, and start them with this release (see docs/upgrades.md)',
      ),
    )
  }

  close(): void {
    this.#scope.cancel()
  }

  async #raise(): Promise<void> {
    const { world, dataDirectory } = this.#options
    await this.#scope.retryOnError(
      retryDelay,
      () => this.#raiseCluster(),
      (error, failures) => {
        if (!(error instanceof Refused)) return false
        if (failures > quietAttempts) this.#reportWait(error)
        return true
      },
    )
    // A broker that was offline during the raise still has an older directory.
    await this.#fence()
    await migrateForgotten(world, dataDirectory)
  }

  async #raiseCluster(): Promise<void> {
    const { image, finalization, quorum, reconnect } = this.#options
    if (image.finalizedLevel >= baseLevel) return
    reconnect()
    // At the new level, such a list would take the votes of the controllers that it omits.
    if (quorum.hasShortList)
      throw new Refused('NOT_CONTROLLER', 'the controller has yet to complete lograft.controllers')
    // Validate first, so that the earlier release can open the directory until every broker is ready to leave it.
    await finalization.finalize(baseLevel, true)
    await this.#fence()
    await finalization.finalize(baseLevel, false)
  }

  async #fence(): Promise<void> {
    const { features, dataDirectory } = this.#options
    if (this.#scope.isCancelled) throw new Refused('BROKER_NOT_AVAILABLE', 'this broker is stopping')
    if (dataDirectory.storedFeatureLevel >= baseLevel) return
    try {
      await features.fence(baseLevel)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      throw new DataFolderRefused(
        `the first start with this release must write to ${dataDirectory.path}, to record feature level ${baseLevel}. ` +
          `If the disk is full, free some space, and start again: ${error.message}`,
        { isTemporary: true, cause: error },
      )
    }
  }

  #reportWait({ detail }: Refused): void {
    const message = `this broker starts when its cluster has been raised to feature level ${baseLevel}: ${detail}`
    this.#events.reportLimited('', { level: 'warn', event: 'feature.level.raising', message })
  }
}

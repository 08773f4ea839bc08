/** Registers this broker with the controller. The registration of the first broker forms the cluster. */
import { OutOfResources, Refused } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import { uuidOf } from '../base/uuid.ts'
import { type Listener, primaryOf } from '../config/listeners.ts'
import type { Settings } from '../config/settings.ts'
import { TaskScope } from '../io/task-scope.ts'
import type { World } from '../io/world.ts'
import type { Admission } from './admission/admission.ts'
import type { ClusterPeers } from './cluster/cluster-peers.ts'
import type { ClusterLog } from './controller/cluster-log.ts'
import type { Commands } from './controller/commands.ts'
import type { FeatureLevels } from './features/feature-levels.ts'
import { requiresNoAcls } from './security/cluster-authorizer.ts'
import type { DataDirectory } from './storage/data-directory.ts'
import { DataFolderRefused } from './storage/identity.ts'

export interface RegistrationOptions {
  readonly world: Pick<World, 'clock' | 'random'>
  readonly settings: Settings
  readonly dataDirectory: DataDirectory
  readonly features: Pick<FeatureLevels, 'maxLevel'>
  readonly clusterLog: Pick<ClusterLog, 'replica'>
  readonly commands: Pick<Commands, 'execute'>
  readonly admission: Pick<Admission, 'guard' | 'dialed'>
  readonly peers: Pick<ClusterPeers, 'address' | 'describeMissingController' | 'reconnect'>
  readonly onEvent: (event: BrokerEvent) => void
  /** Called when the cluster has removed this broker, which then has to stop. */
  readonly onRetired: () => void
}

/** The time until a broker that finds no controller reports that, and between two such reports. */
const firstReportMs = 5000
const nextReportMs = 30_000
/** The refusals that are final decisions about this broker. Any other, such as for a full disk, may be temporary. */
const verdicts: readonly Refused['code'][] = [
  'DUPLICATE_BROKER_REGISTRATION',
  'STALE_BROKER_EPOCH',
  'UNSUPPORTED_VERSION',
]

export class Registration {
  readonly #options: RegistrationOptions
  readonly #scope: TaskScope
  /** The listeners as they are advertised to clients; null until the broker is registered. */
  #registered: readonly Listener[] | null = null
  #isChecking = false

  constructor(options: RegistrationOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.world.clock)
  }

  /**
   * Registers the broker under the addresses that are advertised to clients. Waits for as long as no controller
   * can be reached.
   * @throws DataFolderRefused when the cluster does not accept this broker with its data directory; Faulted;
   *   Refused when it is closed; Admitted
   */
  async register(endpoints: readonly Listener[]): Promise<void> {
    const { dataDirectory, clusterLog, admission } = this.#options
    const reports = this.#reportWaiting()
    try {
      await admission.guard(this.#register(endpoints))
      if (await this.#advanceDiskEpoch()) await this.#register(endpoints)
      this.#registered = endpoints
    } catch (error) {
      const { fault } = clusterLog.replica
      if (fault !== null) throw fault
      if (!(error instanceof Refused) || error.code === 'INVALID_CONFIG' || this.#scope.isCancelled)
        throw error
      throw new DataFolderRefused(
        `the cluster does not accept the data directory ${dataDirectory.path}: ${error.detail}`,
        { isTemporary: !verdicts.includes(error.code), cause: error },
      )
    } finally {
      reports.cancel()
    }
  }

  async #register(endpoints: readonly Listener[]): Promise<void> {
    const { dataDirectory, commands, settings } = this.#options
    // Only a start has this condition, because a running broker enforces new ACLs and stays in the cluster.
    const condition = { requiresNoAcls: requiresNoAcls(settings) }
    const { clusterId } = await this.#scope.retryOnError(
      0,
      () => commands.execute({ ...this.#command(endpoints), ...condition }, Infinity),
      (error) => this.#reconnectIfStale(error),
    )
    await dataDirectory.joinCluster(clusterId)
  }

  /**
   * Reconnects after STALE_BROKER_EPOCH, and returns whether to register again. A controller with a lagging image may
   * have accepted this disk; it refuses the new handshake. A disk that is newer than a restored metadata log passes
   * that handshake, so the admission starts here.
   */
  #reconnectIfStale(error: unknown): boolean {
    const { dataDirectory, clusterLog, peers, admission } = this.#options
    const isStale = error instanceof Refused && error.code === 'STALE_BROKER_EPOCH'
    // If this broker is the active controller, no other one could admit it.
    const isController = clusterLog.replica.leaderId === dataDirectory.identity.nodeId
    if (!isStale || isController || this.#scope.isCancelled) return false
    peers.reconnect()
    admission.dialed('diskRefused')
    return true
  }

  /**
   * Increments the disk epoch, so that any earlier copy of the data directory is recognized. Returns whether it did.
   */
  async #advanceDiskEpoch(): Promise<boolean> {
    const { dataDirectory, peers } = this.#options
    if (peers.address === null) return false
    try {
      await dataDirectory.storeIdentity({ diskEpoch: dataDirectory.identity.diskEpoch + 1 })
      return true
    } catch (error) {
      // Skip the increment on a full disk: the broker must still start, so that topics can be deleted.
      if (error instanceof OutOfResources) return false
      throw error
    }
  }

  /**
   * Registers again after a connection to a controller was made, to learn whether the cluster has removed
   * this broker: the others do not tell it, because they do not talk to it any more.
   */
  async check(): Promise<void> {
    const { commands, onEvent, onRetired } = this.#options
    if (this.#registered === null || this.#isChecking) return
    this.#isChecking = true
    try {
      await commands.execute(this.#command(this.#registered))
    } catch (error) {
      // With any other refusal the controller was not reached, and the next connection asks again.
      if (!(error instanceof Refused)) throw error
      if (error.code !== 'DUPLICATE_BROKER_REGISTRATION' || this.#scope.isCancelled) return
      this.#registered = null
      onEvent({
        level: 'info',
        event: 'broker.retired',
        message: `this broker stops, because it does not belong to its cluster any more: ${error.detail}`,
      })
      onRetired()
    } finally {
      this.#isChecking = false
    }
  }

  /** Registers again, so that the controller has what this broker supports now. @throws Refused */
  async refresh(): Promise<void> {
    if (this.#registered === null) throw new Refused('BROKER_NOT_AVAILABLE', 'it is still starting')
    await this.#options.commands.execute(this.#command(this.#registered))
  }

  /** Stops registering. Call it before `Commands.close`, whose refusals would look like the cluster's decision. */
  close(): void {
    this.#scope.cancel()
  }

  #command(endpoints: readonly Listener[]) {
    const { host, port } = primaryOf(endpoints)
    const { dataDirectory, features, settings, peers, world } = this.#options
    const { nodeId, diskId, diskEpoch, incarnation, isRevocable = false } = dataDirectory.identity
    return {
      type: 'registerBroker',
      id: nodeId,
      diskId,
      diskEpoch,
      incarnation,
      isRevocable: isRevocable && dataDirectory.acceptedLosses.isEmpty,
      host,
      port,
      endpoints,
      rack: settings.get('broker.rack') || null,
      hostName: settings.get('lograft.host'),
      hasObjectStore: settings.get('remote.log.storage.system.enable'),
      peerHost: peers.address?.host ?? null,
      peerPort: peers.address?.port ?? 0,
      maxLevel: features.maxLevel,
      freshClusterId: uuidOf(world.random.bytes(16)),
    } as const
  }

  /** Reports regularly what a broker that does not start is waiting for. */
  #reportWaiting(): TaskScope {
    const { world, peers, onEvent } = this.#options
    const reports = new TaskScope(world.clock)
    const report = (): void => {
      onEvent({
        level: 'warn',
        event: 'cluster.waiting',
        message: `this broker starts when a controller has registered it: ${peers.describeMissingController()}`,
      })
      reports.setTimer(nextReportMs, report)
    }
    reports.setTimer(firstReportMs, report)
    return reports
  }
}

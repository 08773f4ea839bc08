/**
 * This broker as a member of its cluster: composes everything that involves other brokers, and tells these
 * parts what has changed. A single broker has all of it, too, without peers.
 */

import { Refused } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import type { Listener } from '../config/listeners.ts'
import type { Settings } from '../config/settings.ts'
import type { DeadlineDisk } from '../io/deadline-disk.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import { TaskScope } from '../io/task-scope.ts'
import type { World } from '../io/world.ts'
import type { FilePool } from '../log/files/file-pool.ts'
import { namedControllers } from '../machines/cluster/controllers.ts'
import type { ClusterState } from '../machines/cluster/state.ts'
import type { DialOutcome } from '../peers/dial-outcome.ts'
import type { PeerNetwork } from '../peers/peer-network.ts'
import type { ReplicaHost } from '../replica/replica-host.ts'
import { Admission } from './admission/admission.ts'
import { AdmissionDesk } from './admission/admission-desk.ts'
import { Introductions } from './admission/introductions.ts'
import { Balancer } from './balancer/balancer.ts'
import { type Address, ClusterPeers, type PeerPort } from './cluster/cluster-peers.ts'
import type { Leaders } from './cluster/leaders.ts'
import type { PeerCalls } from './cluster/peer-calls.ts'
import { checkClusterSize } from './cluster-size.ts'
import type { ClusterLog } from './controller/cluster-log.ts'
import { ClusterQuorum, type ClusterQuorumDescription } from './controller/cluster-quorum.ts'
import { Commands } from './controller/commands.ts'
import { serveControllerCalls } from './controller/controller-calls.ts'
import { DegradationMonitor, type Meters } from './degradation/degradation-monitor.ts'
import { VitalsSurvey } from './degradation/vitals-survey.ts'
import type { FeatureLevels } from './features/feature-levels.ts'
import { Finalization } from './features/finalization.ts'
import { Raise } from './features/raise.ts'
import { FencedBrokers } from './health/fenced-brokers.ts'
import { FullDisks } from './health/full-disks.ts'
import { HungDisk } from './health/hung-disk.ts'
import { StorageHealth } from './health/storage-health.ts'
import { BrokerConditions } from './leaders/broker-conditions.ts'
import { LeadershipBroadcast } from './leaders/leadership-broadcast.ts'
import { type ActiveClients, LeadershipTransfers } from './leaders/leadership-transfers.ts'
import { Checkpointer } from './partitions/checkpointer.ts'
import { FileScrubber } from './partitions/file-scrubber.ts'
import type { HostedPartitions } from './partitions/hosted-partitions.ts'
import { ScrubFile } from './partitions/scrub-file.ts'
import { Scrubber } from './partitions/scrubber.ts'
import { HostReadiness } from './readiness/host-readiness.ts'
import { ReadinessMonitor } from './readiness/readiness-monitor.ts'
import { Registration } from './registration.ts'
import { KeptCopySweeper } from './replicas/kept-copy-sweeper.ts'
import type { LocalReplicas } from './replicas/local-replicas.ts'
import { Reconciler, type ReconcilerOptions } from './replicas/reconciler.ts'
import { hasOnlyCopyOfHolds, lostHoldsBatch } from './snapshots/lost-holds.ts'
import type { DataDirectory } from './storage/data-directory.ts'
import type { DiskSpace } from './storage/disk-space.ts'
import type { Voter } from './storage/identity.ts'
import { UpgradeCheck } from './upgrade/upgrade-check.ts'

export interface ClusterMembershipOptions
  extends Pick<ReconcilerOptions, 'schemas' | 'traffic' | 'remoteReader'> {
  readonly nodeId: number
  readonly world: World
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly meters: Meters
  readonly deadlineDisk: DeadlineDisk | undefined
  readonly dataDir: string
  readonly dataDirectory: DataDirectory
  /** null for a single broker. */
  readonly network: PeerNetwork | null
  /** The controllers that the cluster began with, at their present addresses. */
  readonly voters: readonly Voter[]
  /** The addresses of `--join`. */
  readonly join: readonly Address[]
  readonly image: Readonly<ClusterState>
  readonly features: FeatureLevels
  readonly clusterLog: ClusterLog
  readonly partitions: HostedPartitions
  readonly replicas: LocalReplicas
  readonly files: FilePool
  readonly host: ReplicaHost
  readonly space: DiskSpace
  readonly leaders: Leaders
  readonly calls: PeerCalls
  readonly onEvent: (event: BrokerEvent) => void
  /** Called when the cluster has removed this broker, which then has to stop. */
  readonly onRetired: () => void
}

const handOverRetryMs = 20
const handOverAttempts = 250
const isNotController = (error: unknown): boolean =>
  error instanceof Refused && error.code === 'NOT_CONTROLLER'

export class ClusterMembership {
  readonly peers: ClusterPeers
  readonly commands: Commands
  readonly admission: Admission
  readonly introductions: Introductions
  readonly balancer: Balancer
  readonly finalization: Finalization
  readonly fenced: FencedBrokers
  readonly fullDisks: FullDisks
  readonly degradation: DegradationMonitor
  readonly vitals: VitalsSurvey
  readonly conditions: BrokerConditions
  readonly leadership: LeadershipTransfers
  readonly readiness: ReadinessMonitor
  readonly hostReadiness: HostReadiness
  readonly reconciler: Reconciler
  readonly keptCopies: KeptCopySweeper
  readonly scrubber: Scrubber
  readonly storageHealth: StorageHealth
  readonly #options: ClusterMembershipOptions
  readonly #registration: Registration
  readonly #raise: Raise
  readonly #quorum: ClusterQuorum
  readonly #broadcast: LeadershipBroadcast
  readonly #hungDisk: HungDisk
  readonly #checkpointer: Checkpointer
  readonly #upgradeCheck: UpgradeCheck
  readonly #scope: TaskScope

  // biome-ignore format: a line for each argument would hide the outline
  constructor(options: ClusterMembershipOptions) {
    const { nodeId, world, loopBudget, settings, dataDirectory, network, voters, join } = options
    const { image, features, clusterLog, partitions, replicas, leaders, calls } = options
    const { host, space, schemas, traffic, remoteReader, onEvent, onRetired } = options
    const { clock } = world
    const { replica } = clusterLog
    this.#options = options
    this.#scope = new TaskScope(clock)

    // Reaching the other brokers and the controller.
    const peers = new ClusterPeers({ nodeId, network, voters, dataDirectory, image, replica, calls })
    const commands = new Commands({ nodeId, clock, clusterLog, peers, calls, host })

    // Joining the cluster.
    const admission = new Admission({
      nodeId, world, dataDirectory, network, image, replica, peers, calls, join, onEvent, onRetired,
      onVersionRefused: (peer) => this.#raise.versionRefused(peer),
    })
    this.introductions = new Introductions({ clock, dataDirectory, network, peers, join })
    const registration = new Registration({
      world, settings, dataDirectory, features, clusterLog, commands, admission, peers, onEvent, onRetired,
    })
    const finalization = new Finalization({
      settings, image, features, peers, calls, commands, registration,
    })

    // Serving the other brokers while this one is the active controller.
    const quorum = new ClusterQuorum({ nodeId, clock, clusterLog, calls, image, peers, dataDirectory, onEvent })
    serveControllerCalls(calls, { image, clusterLog, quorum, membership: this })
    new AdmissionDesk({
      world, dataDirectory, image, clusterLog, quorum, peers, calls, onEvent,
    })

    // Raising older data.
    this.#raise = new Raise({
      world, dataDirectory, image, features, finalization, quorum, reconnect: () => this.brokersChanged(), onEvent,
    })

    // The replicas on this broker, and their leadership.
    const fenced = new FencedBrokers({ nodeId, clock, image, calls })
    const fullDisks = new FullDisks({ nodeId, clock, image, space, host, partitions, calls })
    this.#broadcast = new LeadershipBroadcast({ nodeId, clock, leaders, partitions, peers, calls, onEvent })
    const degradation = new DegradationMonitor({
      nodeId, world, dataDir: options.dataDir, meters: options.meters, settings, image, host, peers, calls, commands,
      onEvent,
    })
    this.#hungDisk = new HungDisk({
      nodeId, clock, disk: options.deadlineDisk, dataDir: options.dataDir, settings, host, peers, fenced, calls, commands,
      onEvent,
    })
    this.vitals = new VitalsSurvey({ nodeId, image, host, peers, fenced, degradation })
    this.conditions = new BrokerConditions({ nodeId, clock, partitions, leaders, peers, degradation })
    this.leadership = new LeadershipTransfers({
      nodeId, clock, settings, partitions, clusterReplica: replica, leaders, host, degradation, calls, onEvent,
    })
    const reconciler = new Reconciler({
      nodeId, clock, disk: world.disk, loopBudget, settings, image, dataDirectory, replicas, partitions, space, schemas,
      traffic, remoteReader, leaders, calls, clusterLog: replica,
      replacementOf: ({ name }) => (hasOnlyCopyOfHolds(image, name) ? lostHoldsBatch() : undefined),
      controller: commands,
      catchUp: () => commands.catchUp(),
      listener: this.#broadcast,
      isAlive: (id) => peers.isAlive(id),
      onEvent,
    })
    this.readiness = new ReadinessMonitor({
      nodeId, clock, settings, image, clusterLog, partitions, leaders, peers, reconciler, quorum, fullDisks, fenced,
      onEvent,
    })
    this.hostReadiness = new HostReadiness({
      nodeId, clock, settings, image, own: this.readiness, peers, calls, onEvent,
    })
    this.balancer = new Balancer({
      world, loopBudget, settings, dataDirectory, image, clusterLog, quorum, partitions, leaders, peers, calls,
      leadership: this.leadership, fullDisks, onEvent,
    })
    this.#upgradeCheck = new UpgradeCheck({ nodeId, clock, partitions, calls })
    this.#checkpointer = new Checkpointer({
      clock, loopBudget, intervalMs: settings.knobs.checkpointIntervalMs, partitions,
      checkpointIdleWal: () => replicas.checkpointIdleWal(),
    })
    this.keptCopies = new KeptCopySweeper({
      world, files: options.files, space, settings, image, dataDirectory, clusterLog: replica.log, partitions, calls,
      onEvent,
    })
    const fileScrubber = new FileScrubber(world.disk, onEvent)
    this.storageHealth = new StorageHealth({
      nodeId, dataDir: dataDirectory.path, image, partitions, clusterLog: replica, files: fileScrubber, space,
      scrubFaults: () => this.scrubber.faults, keptCopies: this.keptCopies, calls,
    })
    this.scrubber = new Scrubber({
      clock, loopBudget, settings, partitions, clusterLog: replica, dataDirectory,
      files: fileScrubber, progress: new ScrubFile(world.disk, dataDirectory.path),
    })

    this.peers = peers
    this.commands = commands
    this.admission = admission
    this.finalization = finalization
    this.fenced = fenced
    this.fullDisks = fullDisks
    this.degradation = degradation
    this.reconciler = reconciler
    this.#registration = registration
    this.#quorum = quorum
  }

  /**
   * Listens for other brokers, registers this one under the address that is advertised to clients, and raises older
   * data. Waits for as long as no controller can be reached.
   * @throws DataFolderRefused when the directory belongs to another cluster, or when this broker was removed
   *   from it; Faulted
   */
  async join(endpoints: readonly Listener[], peerPort: PeerPort): Promise<void> {
    await this.#raise.after(async () => {
      await this.peers.listen(peerPort)
      this.brokersChanged()
      await this.#registration.register(endpoints)
      await this.#options.clusterLog.replica.whenVerified()
      this.peers.imageCaughtUp()
    })
    await this.admission.completeRollback()
  }

  /** To be called when all partitions that are placed here are open. */
  start(): void {
    this.leadership.start()
    if (!this.peers.isAlone) this.degradation.start()
    if (!this.peers.isAlone) this.#quorum.awaitVote()
    void this.#quorum.recordGrowth()
    this.readiness.start()
    this.balancer.start()
    this.scrubber.start()
    this.keptCopies.start()
    this.#checkpointer.start()
    this.#upgradeCheck.start()
    if (!this.peers.isAlone) this.#hungDisk.start()
  }

  /** Warns of an even number of controllers, or of too few brokers. To be called after `start`. */
  checkSize(): void {
    const { settings, image, clusterLog, dataDirectory, onEvent } = this.#options
    const founders = dataDirectory.identity.voters.map(({ id }) => id)
    const read = () => ({ settings, image, voters: clusterLog.replica.voters, founders })
    checkClusterSize(this.#scope, this.peers.address === null, read, onEvent)
  }

  brokerConfigsChanged(): void {
    const { image, nodeId } = this.#options
    if (namedControllers(image).includes(nodeId)) this.#quorum.awaitVote()
    this.#quorum.wake()
    this.balancer.wake()
  }

  /** Called when an attempt to connect to broker `id` has ended. */
  dialed(id: number, outcome: DialOutcome): void {
    if (outcome === 'versionRefused') this.#raise.versionRefused(`broker ${id}`)
    else this.admission.dialed(outcome)
  }

  /** Called when this broker and broker `id` are connected in both directions. */
  peerConnected(id: number): void {
    this.peers.peerConnected(id)
    this.conditions.peerConnected(id)
    this.#broadcast.peerConnected(id)
    this.reconciler.peerConnected(id)
    this.balancer.peerConnected(id)
    this.#maybeCampaign()
    if (this.peers.controllers().includes(id)) void this.#registration.check()
  }

  /**
   * Lets the first of the connected controllers campaign at once. Its earlier attempts failed while it lacked a
   * majority, and the next would otherwise wait for an election timeout. If there is a leader already, the pre-vote
   * ends the attempt.
   */
  #maybeCampaign(): void {
    const { clusterLog, nodeId } = this.#options
    const { leaderId, voters } = clusterLog.replica
    if (leaderId < 0 && voters.find((id) => this.peers.isAlive(id)) === nodeId) clusterLog.replica.campaign()
  }

  /** Called when brokers were registered or removed, or have changed their address. */
  brokersChanged(): void {
    this.#broadcast.setPeers(this.peers.reconcile())
    this.#quorum.wake()
    this.balancer.wake()
  }

  /** @throws Refused NOT_CONTROLLER while the cluster has no leader */
  async describeQuorum(): Promise<ClusterQuorumDescription> {
    if (this.#options.clusterLog.replica.isReady) return this.#quorum.describe()
    return await this.commands.describeQuorum()
  }

  /** See Controller.unregisterBroker. */
  async unregisterBroker(id: number): Promise<void> {
    const { clusterLog, nodeId } = this.#options
    const forward = (): Promise<void> => this.commands.unregisterBroker(id)
    if (!this.peers.isAlone && !clusterLog.replica.isReady) return await forward()
    try {
      await this.#quorum.decommission(id)
    } catch (error) {
      if (id !== nodeId || !isNotController(error)) throw error
      // This broker has given up its own vote, and its successor does the rest.
      await this.#scope.retryOnError(
        handOverRetryMs,
        forward,
        (cause, failures) => isNotController(cause) && failures < handOverAttempts,
      )
    }
  }

  /** See Controller.drainBroker. */
  async drainBroker(id: number, isDraining: boolean): Promise<void> {
    await this.commands.execute({ type: 'drainBroker', id, isDraining })
  }

  /** Announces the stop, and transfers every leadership that another broker can take. See `LeadershipTransfers`. */
  async transferAllLeadership(timeoutMs: number, activeClients: () => ActiveClients): Promise<void> {
    this.readiness.close()
    this.balancer.close()
    await this.peers.announceStop()
    this.conditions.beginStop()
    await this.leadership.transferAllLeadership(timeoutMs, activeClients)
  }

  /** Starts no more work. The connections stay open until `close`, because work in progress may need them. */
  async stop(): Promise<void> {
    this.readiness.close()
    this.hostReadiness.close()
    this.balancer.close()
    this.#scope.cancel()
    this.#registration.close()
    this.#raise.close()
    this.admission.close()
    this.introductions.close()
    this.#quorum.close()
    this.fullDisks.close()
    this.#hungDisk.close()
    this.leadership.close()
    this.reconciler.stop()
    this.#broadcast.close()
    this.#options.leaders.close()
    this.commands.close()
    this.keptCopies.stop()
    await Promise.all([this.degradation.stop(), this.scrubber.stop()])
    await this.#checkpointer.stop()
  }

  async close(): Promise<void> {
    // Close both concurrently, because a call to an unresponsive broker ends only when the network closes.
    await Promise.all([this.#upgradeCheck.stop(), this.keptCopies.close(), this.peers.close()])
  }
}

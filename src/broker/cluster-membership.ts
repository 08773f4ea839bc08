/**
 * This broker as a member of its cluster: composes everything that involves other brokers, and tells these
 * parts what has changed. A single broker has all of it, too, without peers.
 */

import type { BrokerEvent } from '../base/event.ts'
import type { Listener } from '../config/listeners.ts'
import type { Settings } from '../config/settings.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import type { Timer, World } from '../io/world.ts'
import { retireBroker } from '../machines/cluster/brokers.ts'
import { namedControllers } from '../machines/cluster/controllers.ts'
import type { ClusterState } from '../machines/cluster/state.ts'
import type { PeerNetwork } from '../peers/peer-network.ts'
import { Admission } from './admission/admission.ts'
import { AdmissionDesk } from './admission/admission-desk.ts'
import { Promotion } from './admission/promotion.ts'
import { ClusterPeers, type PeerPort } from './cluster/cluster-peers.ts'
import type { Leaders } from './cluster/leaders.ts'
import type { PeerCalls } from './cluster/peer-calls.ts'
import { checkClusterSize } from './cluster-size.ts'
import type { ClusterLog } from './controller/cluster-log.ts'
import { ClusterQuorum, type ClusterQuorumDescription } from './controller/cluster-quorum.ts'
import { Commands } from './controller/commands.ts'
import { serveControllerCalls } from './controller/controller-calls.ts'
import { GrownQuorum } from './controller/grown-quorum.ts'
import type { FeatureLevels } from './features/feature-levels.ts'
import { Finalization } from './features/finalization.ts'
import { LeadershipBroadcast } from './leaders/leadership-broadcast.ts'
import { LeadershipTransfers } from './leaders/leadership-transfers.ts'
import type { HostedPartitions } from './partitions/hosted-partitions.ts'
import type { Partition } from './partitions/partition.ts'
import { Scrubber } from './partitions/scrubber.ts'
import { UpgradeCheck } from './partitions/upgrade-check.ts'
import { ReadinessMonitor } from './readiness/readiness-monitor.ts'
import { Registration } from './registration.ts'
import type { LocalReplicas } from './replicas/local-replicas.ts'
import type { PartitionListener } from './replicas/partition-runner.ts'
import { Reconciler, type ReconcilerOptions } from './replicas/reconciler.ts'
import type { DataFolder } from './storage/data-folder.ts'
import type { Voter } from './storage/identity.ts'

export interface ClusterMembershipOptions extends Pick<ReconcilerOptions, 'space' | 'schemas' | 'traffic'> {
  readonly nodeId: number
  readonly world: World
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly folder: DataFolder
  /** null for a single broker. */
  readonly network: PeerNetwork | null
  /** The controllers that the cluster began with, at their present addresses. */
  readonly voters: readonly Voter[]
  readonly image: Readonly<ClusterState>
  readonly features: FeatureLevels
  readonly clusterLog: ClusterLog
  readonly partitions: HostedPartitions
  readonly replicas: LocalReplicas
  readonly leaders: Leaders
  readonly calls: PeerCalls
  readonly onEvent: (event: BrokerEvent) => void
  /** Called when the cluster has removed this broker, which then has to stop. */
  readonly onRetired: () => void
}

export class ClusterMembership implements PartitionListener {
  readonly peers: ClusterPeers
  readonly commands: Commands
  readonly admission: Admission
  readonly finalization: Finalization
  readonly leadership: LeadershipTransfers
  readonly readiness: ReadinessMonitor
  readonly reconciler: Reconciler
  readonly #options: ClusterMembershipOptions
  readonly #registration: Registration
  readonly #promotion: Promotion
  readonly #grown: GrownQuorum
  readonly #quorum: ClusterQuorum
  readonly #broadcast: LeadershipBroadcast
  readonly #scrubber: Scrubber
  readonly #upgradeCheck: UpgradeCheck
  #sizeCheck: Timer | null = null

  constructor(options: ClusterMembershipOptions) {
    this.#options = options
    const { world, calls, clusterLog, image } = options
    const { clock } = world
    const { replica } = clusterLog
    // Each part takes from `options` what its own options name.
    const peers = new ClusterPeers({ ...options, replica })
    const commands = new Commands({ ...options, clock, peers })
    this.peers = peers
    this.commands = commands
    this.admission = new Admission({ ...options, peers })
    this.#registration = new Registration({ ...options, commands, peers, admission: this.admission })
    this.#promotion = new Promotion({ ...options, clock })
    this.finalization = new Finalization({
      ...options,
      clock,
      peers,
      commands,
      registration: this.#registration,
    })
    this.#grown = new GrownQuorum({ ...options, peers })
    this.#quorum = new ClusterQuorum({ ...options, clock, replica, peers, grown: this.#grown })
    this.#broadcast = new LeadershipBroadcast({ ...options, clock, peers })
    this.leadership = new LeadershipTransfers({ ...options, clock, peers })
    const { finalization } = this
    const reconciler = new Reconciler({
      ...options,
      clock,
      controller: {
        execute: (command) => commands.execute(command),
        finalizeLevel: (isNeeded) => finalization.finalizeForReplicas(isNeeded),
      },
      listener: this,
      isAlive: (id) => peers.isAlive(id),
    })
    this.reconciler = reconciler
    this.readiness = new ReadinessMonitor({
      ...options,
      clock,
      peers,
      reconciler,
      promotion: this.#promotion,
    })
    this.#upgradeCheck = new UpgradeCheck({ ...options, clock })
    this.#scrubber = new Scrubber({ ...options, clock })
    serveControllerCalls(calls, { image, clusterLog, quorum: this.#quorum, membership: this })
    new AdmissionDesk({ ...options, peers, finalization, quorum: this.#quorum })
    replica.onChange(() => this.#quorum.reconcileObservers())
  }

  /**
   * Listens for other brokers and registers this one under the address that is advertised to clients. Waits
   * for as long as no controller can be reached.
   * @throws DataFolderRefused when the folder belongs to another cluster, or when this broker was removed
   *   from it; Faulted
   */
  async join(endpoints: readonly Listener[], peerPort: PeerPort): Promise<void> {
    await this.peers.listen(peerPort)
    this.brokersChanged()
    await this.#registration.register(endpoints)
    this.peers.imageCaughtUp()
  }

  /** To be called when all partitions that are placed here are open. */
  start(): void {
    this.leadership.start()
    if (!this.peers.isAlone) this.#requestPromotion()
    void this.#grown.maybeRecord()
    this.readiness.start()
    this.#scrubber.start()
    this.#upgradeCheck.start()
  }

  /** To be called after `start`. */
  checkSize(): void {
    const { world, settings, image, clusterLog, folder, onEvent } = this.#options
    const founders = folder.identity.voters.map(({ id }) => id)
    const read = () => ({ settings, image, voters: clusterLog.replica.voters, founders })
    this.#sizeCheck = checkClusterSize(world.clock, this.peers.address === null, read, onEvent)
  }

  #requestPromotion(): void {
    void this.#promotion.run()
  }

  /** An operator may have named this broker as a controller. */
  brokerConfigsChanged(): void {
    const { image, nodeId } = this.#options
    if (namedControllers(image).includes(nodeId)) this.#requestPromotion()
  }

  /** This broker and another one are connected in both directions. */
  peerConnected(id: number): void {
    this.peers.peerConnected(id)
    this.#broadcast.peerConnected(id)
    this.reconciler.peerConnected(id)
    this.#maybeCampaign()
    void this.#registration.check()
  }

  /**
   * The first of the connected controllers stands for election at once. Controllers that started before the
   * others could not win an election, and would wait for a time-out until the next. If there is a leader
   * already, the pre-vote ends the attempt.
   */
  #maybeCampaign(): void {
    const { clusterLog, nodeId } = this.#options
    const { leaderId, voters } = clusterLog.replica
    if (leaderId < 0 && voters.find((id) => this.peers.isAlive(id)) === nodeId) clusterLog.replica.campaign()
  }

  /** Brokers were registered or removed, or have another address. */
  brokersChanged(): void {
    this.#broadcast.setPeers(this.peers.reconcile())
    this.#quorum.reconcileObservers()
  }

  partitionChanged(partition: Partition): void {
    this.#broadcast.partitionChanged(partition)
  }

  partitionOffline(topicId: string, index: number): void {
    this.#broadcast.partitionOffline(topicId, index)
  }

  partitionClosing(partition: Partition): void {
    this.#broadcast.partitionClosing(partition)
  }

  partitionClosed(topicId: string, index: number): void {
    this.#broadcast.forget(topicId, index)
  }

  /** @throws Refused NOT_CONTROLLER while the cluster has no leader */
  async describeQuorum(): Promise<ClusterQuorumDescription> {
    if (this.#options.clusterLog.replica.isReady) return this.#quorum.describe()
    return await this.commands.describeQuorum()
  }

  /** See Controller.unregisterBroker. */
  async unregisterBroker(id: number): Promise<void> {
    const { clusterLog, image } = this.#options
    if (!this.peers.isAlone && !clusterLog.replica.isReady) {
      await this.commands.unregisterBroker(id)
      return
    }
    const command = { type: 'retireBroker', id } as const
    // This only checks: a broker that cannot be removed must not lose its vote either.
    retireBroker(image, command)
    await this.#quorum.removeVoter(id)
    await this.commands.execute(command)
  }

  /** Hands over everything that another broker can lead. Resolves when that is done, or after `timeoutMs`. */
  async transferAllLeadership(timeoutMs: number): Promise<void> {
    this.readiness.close()
    await this.peers.announceStop()
    await this.leadership.transferAllLeadership(this.#options.clusterLog.replica, timeoutMs)
  }

  /** Begins nothing new. The connections stay open until `close`, because what is under way may need them. */
  async stop(): Promise<void> {
    this.readiness.close()
    this.#sizeCheck?.cancel()
    this.#registration.close()
    this.admission.close()
    this.#promotion.close()
    this.leadership.close()
    this.reconciler.stop()
    this.#broadcast.close()
    this.#options.leaders.close()
    this.commands.close()
    await this.#scrubber.stop()
  }

  async close(): Promise<void> {
    // A call to a broker that does not respond ends when the network closes.
    await Promise.all([this.#upgradeCheck.stop(), this.peers.close()])
  }
}

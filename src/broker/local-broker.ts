/**
 * Composes one broker: its data folder, replicas, connections to other brokers, controller and coordinators.
 *
 * `open` locks the folder and opens the cluster's log. `join` opens the port for other brokers, registers
 * this one, and opens every partition that the image places here. When it resolves, the broker belongs to its
 * cluster, and every partition that has its only replica here, and is not damaged, serves clients.
 */
import type { Faulted } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import { uuidOf } from '../base/uuid.ts'
import type { Listener } from '../config/listeners.ts'
import type { Settings } from '../config/settings.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import type { World } from '../io/world.ts'
import { FilePool } from '../log/files/file-pool.ts'
import { type ClusterState, emptyClusterState } from '../machines/cluster/state.ts'
import type { PeerNetwork } from '../peers/peer-network.ts'
import { ReplicaHost } from '../replica/replica-host.ts'
import type { Broker } from './broker.ts'
import type { Absence, Address } from './cluster/cluster-peers.ts'
import { Leaders } from './cluster/leaders.ts'
import { PeerCalls } from './cluster/peer-calls.ts'
import { peerOutbox } from './cluster/peer-inbox.ts'
import { ClusterMembership } from './cluster-membership.ts'
import { ClusterController } from './controller/cluster-controller.ts'
import { type ClusterLog, openClusterLog } from './controller/cluster-log.ts'
import type { ClusterQuorumDescription } from './controller/cluster-quorum.ts'
import { ImageFollower } from './controller/image-follower.ts'
import { ProducerIds } from './controller/producer-ids.ts'
import { endpointOf } from './endpoints.ts'
import { FeatureLevels } from './features/feature-levels.ts'
import type { Finalization } from './features/finalization.ts'
import { FetchSessions } from './fetch/fetch-sessions.ts'
import { reportUnknownSelector } from './fetch/replica-selector.ts'
import { Coordinators } from './groups/coordinators.ts'
import { GroupsTopic } from './groups/groups-topic.ts'
import { HealthChecks, type HealthChecksOptions } from './health/health-checks.ts'
import { ImageEffects } from './image-effects.ts'
import { ReplicationThrottle } from './leaders/replication-throttle.ts'
import type { LocalBrokerOptions } from './local-broker-options.ts'
import { BatchValidator } from './partitions/batch-validator.ts'
import { hostSettings } from './partitions/component-settings.ts'
import { DirectWrites } from './partitions/direct-writes.ts'
import { HostedPartitions } from './partitions/hosted-partitions.ts'
import { groupsTopicName, transactionsTopicName } from './partitions/internal-topics.ts'
import { LogCleaner } from './partitions/log-cleaner.ts'
import type { Partition } from './partitions/partition.ts'
import { Purgatory } from './partitions/purgatory.ts'
import { RemovalOffsets } from './partitions/removal-offsets.ts'
import { Retention } from './partitions/retention.ts'
import { createPeerNetwork } from './peer-network-of.ts'
import { LocalReplicas } from './replicas/local-replicas.ts'
import { ClusterAuthorizer } from './security/cluster-authorizer.ts'
import { ShareGroups } from './share/share-groups.ts'
import { PeerOffsets } from './snapshots/peer-offsets.ts'
import { Snapshots } from './snapshots/snapshots.ts'
import { DataFolder } from './storage/data-folder.ts'
import { DiskSpace } from './storage/disk-space.ts'
import { checkStartable } from './storage/fence.ts'
import { withDisks } from './storage/identity.ts'
import { openWalFiles } from './storage/open-wal-files.ts'
import { Completions } from './transactions/completions.ts'
import { InterruptedTransactions } from './transactions/interrupted-transactions.ts'
import { Markers } from './transactions/markers.ts'
import { PartitionJoins } from './transactions/partition-joins.ts'
import { TransactionCoordinators } from './transactions/transaction-coordinators.ts'
import { TransactionsTopic } from './transactions/transactions-topic.ts'

/** What `open` has opened for the constructor. */
interface Opened {
  readonly folder: DataFolder
  readonly network: PeerNetwork | null
  readonly host: ReplicaHost
  readonly replicas: LocalReplicas
  readonly space: DiskSpace
  readonly image: ClusterState
  readonly features: FeatureLevels
  readonly follower: ImageFollower
  readonly leaders: Leaders
  readonly partitions: HostedPartitions
  readonly clusterLog: ClusterLog
}

export class LocalBroker implements Broker {
  readonly nodeId: number
  readonly world: World
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly dataDir: string
  readonly image: ClusterState
  readonly authorizer: ClusterAuthorizer | null
  readonly purgatory: Purgatory
  readonly fetchSessions: FetchSessions
  readonly validator: BatchValidator
  readonly producerIds: ProducerIds
  readonly coordinators: Coordinators
  readonly shareGroups: ShareGroups
  readonly transactions: TransactionCoordinators
  readonly partitionJoins: PartitionJoins
  readonly markers: Markers
  readonly controller: ClusterController
  readonly leaders: Leaders
  readonly calls: PeerCalls
  readonly membership: ClusterMembership
  readonly snapshots: Snapshots
  readonly directWrites: DirectWrites
  readonly #options: LocalBrokerOptions
  readonly #opened: Opened
  readonly #groups: GroupsTopic
  readonly replicas: Pick<LocalReplicas, 'walMetrics'>
  readonly logCleaner: LogCleaner
  readonly removalOffsets: RemovalOffsets
  readonly #transactionsTopic: TransactionsTopic
  readonly #completions: Completions
  readonly #interrupted: InterruptedTransactions
  readonly retention: Retention
  readonly space: DiskSpace
  readonly features: FeatureLevels
  advertised: readonly Listener[] = []
  readonly listeners: Listener[] = []
  readonly tls: Broker['tls']
  #closing: Promise<void> | null = null

  /** @throws DataFolderRefused, Faulted */
  static async open(options: LocalBrokerOptions): Promise<LocalBroker> {
    const { world, nodeId, dataDir, settings, onEvent, openFilesMax, voters } = options
    const { clock, disk } = world
    checkStartable(disk, dataDir)
    const freshUuid = () => uuidOf(world.random.bytes(16))
    const folder = await DataFolder.open(world, dataDir, nodeId, freshUuid, voters, options.join)
    let network: PeerNetwork | null = null
    let broker: LocalBroker | null = null
    const image = emptyClusterState()
    const features = new FeatureLevels({ image, settings, folder, onEvent })
    const leaders = new Leaders(clock)
    const host = new ReplicaHost({
      world,
      nodeId,
      throttle: new ReplicationThrottle({ nodeId, clock, settings, image, leaders }),
      outbox: peerOutbox(() => network),
      settings: hostSettings(settings),
      onEvent,
    })
    network = createPeerNetwork({ ...options, folder, host, features, image }, () => broker?.membership)
    const files = new FilePool({ disk, openMax: openFilesMax })
    try {
      const freeBytesMin = settings.get('lograft.disk.free.bytes.min')
      const space = new DiskSpace({ clock, disk, path: dataDir, freeBytesMin, onEvent })
      const walFiles = await openWalFiles({ disk, files, dataDir, inventory: folder.inventory })
      const replicas = new LocalReplicas({ ...options, folder, host, files, walFiles, space })
      const partitions = new HostedPartitions(settings)
      const follower = new ImageFollower(image)
      const clusterLog = await openClusterLog({ ...options, clock, folder, replicas, image, follower })
      broker = new LocalBroker(options, {
        folder,
        network,
        host,
        replicas,
        space,
        image,
        features,
        follower,
        leaders,
        partitions,
        clusterLog,
      })
      return broker
    } catch (error) {
      // The caller needs the reason why the broker did not open, and not a failure to close it.
      await Promise.allSettled([host.close(), network?.close()])
      files.releaseFolder(dataDir)
      folder.close()
      throw error
    }
  }

  private constructor(options: LocalBrokerOptions, opened: Opened) {
    const { nodeId, world, loopBudget, settings, dataDir, voters } = options
    const { folder, image, features, partitions } = opened
    const { clock } = world
    this.#options = options
    this.#opened = opened
    this.nodeId = nodeId
    this.world = world
    this.loopBudget = loopBudget
    this.settings = settings
    this.dataDir = dataDir
    this.image = image
    this.space = opened.space
    this.features = features
    this.tls = options.tls
    this.authorizer = ClusterAuthorizer.of({ ...options, image })
    this.leaders = opened.leaders
    this.purgatory = new Purgatory(clock, loopBudget, settings.knobs)
    this.fetchSessions = new FetchSessions(world, settings)
    const threads = options.validationThreads ?? []
    this.validator = new BatchValidator({ ...options, clock, knobs: settings.knobs, threads })
    this.retention = new Retention({ ...options, clock, partitions })
    const { leaders } = this
    const calls = new PeerCalls({ nodeId, network: opened.network, leaders })
    this.calls = calls
    this.removalOffsets = new RemovalOffsets({ ...options, clock, partitions, calls })
    this.replicas = opened.replicas
    this.logCleaner = new LogCleaner({ ...options, clock, partitions, removalOffsets: this.removalOffsets })
    const known = folder.identity.voters
    const membership = new ClusterMembership({
      ...options,
      ...opened,
      // The addresses of the controllers may have changed since the folder was written.
      voters: voters.length > 0 ? withDisks(voters, known) : known,
      leaders,
      calls,
    })
    const { commands, peers, leadership, reconciler } = membership
    const controller = new ClusterController({
      image,
      random: world.random,
      settings,
      topics: reconciler,
      membership,
      commands,
      peers,
      leadership,
      controllers: Math.max(1, known.length),
    })
    const groups = new GroupsTopic({ ...options, clock, image, commands })
    reconciler.runMachines(groupsTopicName, groups)
    this.#groups = groups
    this.membership = membership
    this.controller = controller
    this.coordinators = new Coordinators({ groups, controller, image, commands, partitions })
    this.producerIds = new ProducerIds(controller)
    const offsets = new PeerOffsets({ image, partitions, calls, coordinators: this.coordinators })
    this.snapshots = new Snapshots({ ...options, clock, image, partitions, offsets, space: opened.space })
    this.directWrites = new DirectWrites(options.schemas)
    const { coordinators, producerIds } = this
    const common = { clock, image, partitions, calls }
    this.shareGroups = new ShareGroups({ ...common, settings, coordinators, controller })
    const markers = new Markers({ ...common, nodeId, groups: coordinators })
    const completions = new Completions({ ...options, clock, image, commands, calls })
    const topic = new TransactionsTopic({ ...options, clock }, completions)
    reconciler.runMachines(transactionsTopicName, topic)
    this.transactions = new TransactionCoordinators({
      clock,
      image,
      topic,
      completions,
      controller,
      producerIds,
      calls,
    })
    this.partitionJoins = new PartitionJoins(this.transactions)
    this.markers = markers
    this.#transactionsTopic = topic
    this.#completions = completions
    this.#interrupted = new InterruptedTransactions({ ...options, ...opened, clock, topic, markers, calls })
  }

  get forwarding(): PeerNetwork | null {
    return this.#opened.network
  }

  get finalization(): Finalization {
    return this.membership.finalization
  }

  get clusterId(): string {
    return this.image.clusterId
  }

  get controllerId(): number {
    return this.#opened.clusterLog.replica.leaderId
  }

  /** Where other brokers reach this one; null for a single broker. */
  get peerAddress(): Address | null {
    return this.membership.peers.address
  }

  /**
   * Joins the cluster under the addresses that are advertised to clients. Waits for as long as no controller can
   * be reached.
   * @throws DataFolderRefused when the folder belongs to another cluster, or when this broker was removed
   *   from it; Faulted
   */
  async join(advertised: readonly Listener[]): Promise<void> {
    const { image, features, follower, space, partitions } = this.#opened
    const { membership } = this
    const { reconciler } = membership
    this.advertised = advertised
    await membership.join(advertised, this.#options.peer)
    const effects = new ImageEffects({
      ...this.#options,
      image,
      features,
      partitions,
      reconciler,
      membership,
    })
    reportUnknownSelector(this.settings, this.#options.onEvent)
    // No partition may be written at a level that the data folder does not record.
    await features.levelChanged()
    follower.listen(effects)
    effects.levelChanged()
    effects.brokerConfigsChanged()
    effects.brokersChanged()
    effects.aclsCreated()
    this.authorizer?.start()
    await reconciler.start()
    space.start({
      diskHasRoom: () => reconciler.diskHasRoom(),
      unwrittenBytes: () => partitions.unwrittenBytes,
    })
    this.retention.start()
    this.logCleaner.start()
    this.removalOffsets.start()
    this.snapshots.start()
    this.#interrupted.start()
    membership.start()
  }

  /** To be called when the broker serves. The caller stops the checks. */
  checkHealth({ stateOf, onFailed }: Pick<HealthChecksOptions, 'stateOf' | 'onFailed'>): HealthChecks {
    const { nodeId, world, dataDir, image, settings } = this
    const { clusterLog, partitions } = this.#opened
    return new HealthChecks({
      ...{
        nodeId,
        clock: world.clock,
        disk: world.disk,
        dataDir,
        image,
        settings,
        partitions,
        stateOf,
        onFailed,
      },
      metadata: clusterLog.executor,
      isStaying: (id) => this.membership.peers.isStaying(id),
      onEvent: this.#options.onEvent,
    })
  }

  partition(topicId: string, index: number): Partition | undefined {
    return this.#opened.partitions.get(topicId, index)
  }

  fault(topicId: string, index: number): Faulted | undefined {
    return this.#opened.partitions.fault(topicId, index)
  }

  absence(nodeId: number): Absence {
    return this.membership.peers.absence(nodeId)
  }

  isAlive(nodeId: number): boolean {
    return this.membership.peers.isAlive(nodeId)
  }

  endpoint(nodeId: number, listener?: string): Address | undefined {
    return endpointOf(this, nodeId, listener)
  }

  async describeQuorum(): Promise<ClusterQuorumDescription> {
    return await this.membership.describeQuorum()
  }

  event(event: BrokerEvent): void {
    this.#options.onEvent(event)
  }

  /** Hands over everything that another broker can lead. Clients are still served, and told the new leaders. */
  async transferAllLeadership(timeoutMs: number): Promise<void> {
    await this.membership.transferAllLeadership(timeoutMs)
  }

  /**
   * Answers the requests that wait for other clients, to write records or to join a group, after everything
   * that was decided before is committed. To be called when no more requests are started.
   */
  async releaseWaiting(): Promise<void> {
    this.purgatory.close()
    this.shareGroups.close()
    // A coordinator that cannot commit has refused its requests already.
    await Promise.allSettled([this.#groups.settle()])
    this.#groups.close()
    this.#completions.close()
    this.#transactionsTopic.close()
  }

  /** When it resolves, everything that was acknowledged is on disk, and the next start has nothing to recover. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { folder, clusterLog, replicas, host, space } = this.#opened
    try {
      await this.validator.close()
      await this.membership.stop()
      this.authorizer?.close()
      space.stop()
      await Promise.all([this.retention.stop(), this.snapshots.stop()])
      const interrupted = this.#interrupted.stop()
      await this.releaseWaiting()
      clusterLog.executor.close()
      // A compaction ends when its log is closed.
      await Promise.all([this.membership.reconciler.close(), this.logCleaner.stop()])
      await replicas.close('the metadata log', clusterLog.replica)
      await host.close()
      await replicas.closeWal()
      // A call to a broker that does not respond ends when the network closes.
      await Promise.all([this.removalOffsets.stop(), interrupted, this.membership.close()])
    } finally {
      folder.close()
    }
  }
}

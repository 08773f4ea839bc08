/**
 * Composes one broker: its data directory, replicas, connections to other brokers, controller and coordinators.
 *
 * `open` locks the directory and opens the metadata log. `join` opens the port for other brokers, registers
 * this one, and opens every partition that the image places here. When it resolves, the broker belongs to its
 * cluster, and every partition that has its only replica here, and is not damaged, serves clients.
 */

import { Faulted } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import { uuidOf } from '../base/uuid.ts'
import type { Listener } from '../config/listeners.ts'
import { type MemoryUses, unused } from '../config/memory-budget.ts'
import type { Settings } from '../config/settings.ts'
import type { DeadlineDisk } from '../io/deadline-disk.ts'
import type { EventLimiter } from '../io/event-limiter.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import { TaskScope } from '../io/task-scope.ts'
import type { World } from '../io/world.ts'
import { FilePool } from '../log/files/file-pool.ts'
import { WalFiles, type WalFilesOptions } from '../log/wal/wal-files.ts'
import { type ClusterState, emptyClusterState } from '../machines/cluster/state.ts'
import type { PeerNetwork } from '../peers/peer-network.ts'
import type { RemoteTier } from '../remote/remote-tier.ts'
import { ReplicaHost } from '../replica/replica-host.ts'
import type { TlsContexts } from '../security/tls/tls-contexts.ts'
import type { Broker } from './broker.ts'
import { AgreedClock } from './clocks/agreed-clock.ts'
import type { Absence, Address, PeerPort } from './cluster/cluster-peers.ts'
import { checkExpectedCluster } from './cluster/expected-cluster.ts'
import { Leaders } from './cluster/leaders.ts'
import { PeerCalls } from './cluster/peer-calls.ts'
import { createPeerNetwork, peerOutbox } from './cluster/peer-wiring.ts'
import { ClusterMembership } from './cluster-membership.ts'
import { ClusterController } from './controller/cluster-controller.ts'
import {
  type ClusterLog,
  ClusterLogDamaged,
  closeClusterLog,
  clusterLogSettings,
  openClusterLog,
  whenDiverged,
} from './controller/cluster-log.ts'
import type { ClusterQuorumDescription } from './controller/cluster-quorum.ts'
import { ImageFollower } from './controller/image-follower.ts'
import { MigrationFence } from './controller/migration-fence.ts'
import { ProducerIds } from './controller/producer-ids.ts'
import { DeadLetterWriter } from './dead-letters/dead-letter-writer.ts'
import type { Meters } from './degradation/degradation-monitor.ts'
import { endpointOf } from './endpoints.ts'
import { FeatureLevels } from './features/feature-levels.ts'
import type { Finalization } from './features/finalization.ts'
import { FetchSessions } from './fetch/fetch-sessions.ts'
import { reportUnknownSelector } from './fetch/replica-selector.ts'
import { Coordinators } from './groups/coordinators.ts'
import { GroupEviction } from './groups/group-eviction.ts'
import { GroupsTopic } from './groups/groups-topic.ts'
import { OffsetsAhead } from './groups/offsets-ahead.ts'
import { HealthChecks, type HealthChecksOptions } from './health/health-checks.ts'
import { ImageEffects } from './image-effects.ts'
import { ReplicationThrottle } from './leaders/replication-throttle.ts'
import { BatchValidator } from './partitions/batch-validator.ts'
import { hostSettings } from './partitions/component-settings.ts'
import { DirectWrites } from './partitions/direct-writes.ts'
import { HostedPartitions } from './partitions/hosted-partitions.ts'
import { groupsTopicName, transactionsTopicName } from './partitions/internal-topics.ts'
import { limitEvents } from './partitions/limit-events.ts'
import { LogCleaner, type RecompressionThread } from './partitions/log-cleaner.ts'
import type { Partition } from './partitions/partition.ts'
import { directoryOf } from './partitions/partition-table.ts'
import { Purgatory } from './partitions/purgatory.ts'
import { Reclaimer } from './partitions/reclaimer.ts'
import { RefusedSequences } from './partitions/refused-sequences.ts'
import { RemovalOffsets } from './partitions/removal-offsets.ts'
import type { RegisteredSchemas } from './partitions/schema-validation.ts'
import type { Traffic } from './partitions/traffic.ts'
import type { ValidationThread } from './partitions/validation-threads.ts'
import { type BrokerLogMemory, LocalReplicas } from './replicas/local-replicas.ts'
import { patchMetadataLog } from './replicas/metadata-patches.ts'
import { Retention } from './retention/retention.ts'
import { ClusterAuthorizer } from './security/cluster-authorizer.ts'
import { DeletedJobs } from './share/deleted-jobs.ts'
import { QueueHolds } from './share/queue-holds.ts'
import { ShareGroups } from './share/share-groups.ts'
import { Subscriptions } from './share/subscriptions.ts'
import { LostOffsets } from './snapshots/lost-offsets.ts'
import { PeerOffsets } from './snapshots/peer-offsets.ts'
import { Snapshots } from './snapshots/snapshots.ts'
import { TieredSnapshots } from './snapshots/tiered-snapshots.ts'
import { DataDirectory } from './storage/data-directory.ts'
import { DiskSpace } from './storage/disk-space.ts'
import { checkStartable } from './storage/fence.ts'
import { DataFolderRefused, type Voter, withDisks } from './storage/identity.ts'
import { ReserveDisk } from './storage/reserve-disk.ts'
import { hasNoLog } from './storage/standing.ts'
import { openRemoteTier, serveHistories, startWithoutStore, tieredCluster } from './tiering.ts'
import { Completions } from './transactions/completions.ts'
import { InterruptedTransactions } from './transactions/interrupted-transactions.ts'
import { Markers } from './transactions/markers.ts'
import { TransactionCoordinators } from './transactions/transaction-coordinators.ts'
import { serveTransactionInquiries } from './transactions/transaction-inquiries.ts'
import { TransactionsTopic } from './transactions/transactions-topic.ts'
import { UsedEpochs } from './transactions/used-epochs.ts'

export interface LocalBrokerOptions {
  readonly nodeId: number
  readonly world: World
  readonly loopBudget: LoopBudget
  readonly dataDir: string
  readonly settings: Settings
  readonly openFilesMax: number
  /** The memory that this process may use. */
  readonly memoryBytes: number
  /** How many brokers share the disk; 1 by default. */
  readonly brokersOnHost?: number
  readonly logMemory: BrokerLogMemory
  readonly meters: Meters
  readonly deadlineDisk: DeadlineDisk | undefined
  readonly schemas?: RegisteredSchemas
  /** Counts what producers write. Without it, nothing is counted. */
  readonly traffic?: Traffic
  /** The thread on which compaction compresses batches. Without it, that runs on the event loop. */
  readonly recompressionThread?: RecompressionThread | undefined
  /** The threads that validate large batches. Without them, that runs on the event loop. */
  readonly validationThreads?: readonly ValidationThread[]
  /** The controllers that the cluster begins with; [] for a single broker, or when the data directory knows them. */
  readonly voters: readonly Voter[]
  /** Where a broker with an empty data directory finds any broker of the cluster that it is to join. */
  readonly join: readonly Address[]
  readonly peer: PeerPort
  readonly tls: TlsContexts
  readonly onEvent: (event: BrokerEvent) => void
  /** Called when the cluster has removed this broker, which then has to stop. */
  readonly onRetired: () => void
}

/** The components that `open` creates and passes to the constructor. */
interface Opened {
  readonly dataDirectory: DataDirectory
  readonly network: PeerNetwork | null
  readonly host: ReplicaHost
  readonly files: FilePool
  readonly replicas: LocalReplicas
  readonly space: DiskSpace
  readonly image: ClusterState
  readonly features: FeatureLevels
  readonly follower: ImageFollower
  readonly leaders: Leaders
  readonly partitions: HostedPartitions
  readonly clusterLog: ClusterLog
  readonly remoteTier: RemoteTier | null
}

export class LocalBroker implements Broker {
  readonly nodeId: number
  readonly world: World
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly dataDir: string
  readonly image: ClusterState
  readonly #authorizer: ClusterAuthorizer
  readonly purgatory: Purgatory
  readonly fetchSessions: FetchSessions
  readonly validator: BatchValidator
  readonly producerIds: ProducerIds
  readonly coordinators: Coordinators
  readonly groupEviction: GroupEviction
  readonly shareGroups: ShareGroups
  readonly subscriptions: Subscriptions
  readonly #queueHolds: QueueHolds
  readonly #deletedJobs: DeletedJobs
  readonly deadLetters: DeadLetterWriter
  readonly transactions: TransactionCoordinators
  readonly markers: Markers
  readonly controller: ClusterController
  readonly migrationFence: MigrationFence
  readonly leaders: Leaders
  readonly calls: PeerCalls
  readonly membership: ClusterMembership
  readonly snapshots: Snapshots
  readonly lostOffsets: LostOffsets
  readonly tieredSnapshots: TieredSnapshots
  readonly directWrites: DirectWrites
  readonly hourlyEvents: EventLimiter<BrokerEvent>
  readonly refusedSequences = new RefusedSequences()
  readonly #options: LocalBrokerOptions
  readonly #opened: Opened
  readonly #groups: GroupsTopic
  readonly replicas: Pick<LocalReplicas, 'walMetrics' | 'ringBytes'>
  readonly logCleaner: LogCleaner
  readonly #reclaimer: Reclaimer
  readonly removalOffsets: RemovalOffsets
  readonly #transactionsTopic: TransactionsTopic
  readonly #completions: Completions
  readonly #withoutStore: TaskScope
  readonly #offsetsAhead: OffsetsAhead
  readonly #usedEpochs: UsedEpochs
  readonly #interrupted: InterruptedTransactions
  readonly agreedClock: AgreedClock
  readonly retention: Retention
  readonly space: DiskSpace
  readonly features: FeatureLevels
  advertised: readonly Listener[] = []
  readonly listeners: Listener[] = []
  readonly tls: Broker['tls']
  /** See `whenDiverged`. */
  readonly diverged: Promise<void>
  #closing: Promise<void> | null = null

  /** @throws DataFolderRefused, Faulted */
  static async open(given: LocalBrokerOptions, mayPatch = true): Promise<LocalBroker> {
    const disk = new ReserveDisk(given.world.disk)
    const options = { ...given, world: { ...given.world, disk } }
    const { world, nodeId, dataDir, settings, onEvent, openFilesMax, logMemory, voters, join, peer } = options
    const { clock } = world
    checkStartable(disk, dataDir)
    checkExpectedCluster(disk, options)
    const freshUuid = () => uuidOf(world.random.bytes(16))
    const dataDirectory = await DataDirectory.open(world, dataDir, nodeId, freshUuid, voters, join)
    let network: PeerNetwork | null = null
    let broker: LocalBroker | null = null
    let remoteTier: RemoteTier | null = null
    let isPatched = false
    const image = emptyClusterState()
    const features = new FeatureLevels({ image, settings, dataDirectory, onEvent })
    const leaders = new Leaders(clock, (topicId) => image.deletedTopics.has(topicId))
    const host = new ReplicaHost({
      world,
      nodeId,
      throttle: new ReplicationThrottle({ nodeId, clock, settings, image, leaders }),
      outbox: peerOutbox(() => network),
      isConnected: (id) => broker?.membership.peers.isAlive(id) === true,
      hasDialed: (id) => network?.hasConnectionFrom(id) === true,
      conditionOf: (id) => broker?.membership.conditions.of(id),
      hasNoLog: (replica, incarnation) =>
        hasNoLog(dataDirectory.standings.of(directoryOf(replica, incarnation))),
      runOf: (id) => network?.latestRunOf(id),
      settings: hostSettings(settings),
      onEvent,
    })
    network = createPeerNetwork({
      world,
      settings,
      peer,
      dataDirectory,
      host,
      features,
      image,
      onEvent,
      hasController: () => broker?.membership.peers.isAlive(broker.controllerId) === true,
      onConnected: (id) => {
        broker?.agreedClock.peerConnected(id)
        broker?.membership.peerConnected(id)
      },
      onDialed: (id, outcome) => broker?.membership.dialed(id, outcome),
      onUnknownSender: (id) => broker?.membership.introductions.unknownSender(id),
      onRefusedByCaller: (address) => broker?.membership.admission.refusedByCaller(address),
    })
    const files = new FilePool({ disk, openMax: openFilesMax })
    try {
      const space = new DiskSpace({
        clock,
        disk: given.world.disk,
        dataDir,
        settings: {
          freeBytesMin: settings.get('lograft.disk.free.bytes.min'),
          reserveBytesMax: settings.knobs.reserveBytesMax,
          brokers: options.brokersOnHost ?? 1,
        },
        onEvent,
      })
      disk.source = space
      if (settings.describe('lograft.disk.free.bytes.min').source !== 'default') space.reportCappedMinimum()
      remoteTier = await openRemoteTier({ ...options, files, clusterId: dataDirectory.identity.clusterId })
      const walFiles = await openWalFiles({ disk, files, dataDir, inventory: dataDirectory.standings })
      const replicas = new LocalReplicas({
        world,
        settings,
        dataDirectory,
        host,
        files,
        walFiles,
        logMemory,
        space,
        appendTime: (voters) => broker?.agreedClock.appendTime(voters) ?? clock.now(),
        onEvent,
      })
      const partitions = new HostedPartitions(settings, space)
      const follower = new ImageFollower(image, onEvent)
      const clusterLog = await openClusterLog({
        nodeId,
        clock,
        settings,
        dataDirectory,
        replicas,
        image,
        follower,
        onEvent,
      }).catch(async (error: unknown) => {
        if (!(error instanceof ClusterLogDamaged) || network === null || !mayPatch) throw error
        await Promise.allSettled([host.close()])
        isPatched = await patchMetadataLog({
          world,
          settings,
          dataDirectory,
          network,
          peer,
          voters,
          image,
          replicas,
          logSettings: clusterLogSettings(settings),
          onEvent,
        })
        throw error
      })
      broker = new LocalBroker(options, {
        dataDirectory,
        network,
        host,
        files,
        replicas,
        space,
        image,
        features,
        follower,
        leaders,
        partitions,
        clusterLog,
        remoteTier,
      })
      return broker
    } catch (error) {
      // Ignore failures to close, so that the caller gets the error that prevented the start.
      await Promise.allSettled([host.close(), network?.close(), remoteTier?.close()])
      files.releaseDirectory(dataDir)
      dataDirectory.close()
      // The failed attempt has applied a part of the metadata, so the start begins again.
      if (isPatched) return await LocalBroker.open(given, false)
      throw error
    }
  }

  // biome-ignore format: a line for each argument would hide the outline
  private constructor(options: LocalBrokerOptions, opened: Opened) {
    const { nodeId, world, loopBudget, settings, dataDir, voters, join, memoryBytes } = options
    const { schemas, traffic, recompressionThread, validationThreads = [], onEvent, onRetired } = options
    const { dataDirectory, network, replicas, space, image, features } = opened
    const { leaders, partitions, clusterLog } = opened
    const { clock } = world
    this.#options = options
    this.#opened = opened
    this.nodeId = nodeId
    this.world = world
    this.loopBudget = loopBudget
    this.settings = settings
    this.dataDir = dataDir
    this.image = image
    this.space = space
    this.features = features
    this.leaders = leaders
    this.replicas = replicas
    this.tls = options.tls
    this.diverged = Promise.race([whenDiverged(clusterLog), opened.follower.contradicted])

    // The cluster: other brokers, the life cycle of replicas, and the controller.
    const calls = new PeerCalls({ nodeId, network, leaders })
    const known = dataDirectory.identity.voters
    const membership = new ClusterMembership({
      nodeId, world, loopBudget, settings, dataDir, dataDirectory, network, meters: options.meters,
      deadlineDisk: options.deadlineDisk,
      // Prefer the configured addresses of the controllers, because those in the data directory may be outdated.
      voters: voters.length > 0 ? withDisks(voters, known) : known,
      join, image, features, clusterLog, partitions, replicas, leaders, calls, space, schemas, traffic,
      files: opened.files, host: opened.host, remoteReader: opened.remoteTier?.reader, onEvent, onRetired,
    })
    const { commands, peers, leadership, reconciler } = membership
    const controller = new ClusterController({
      clusterLog, image, clock, random: world.random, leaders, settings, topics: reconciler, membership, commands, peers,
      leadership, fenced: membership.fenced, fullDisks: membership.fullDisks, controllers: known.map(({ id }) => id), onEvent,
    })
    this.calls = calls
    this.membership = membership
    this.controller = controller
    this.migrationFence = new MigrationFence({ image, commands, calls, peers })
    this.#authorizer = new ClusterAuthorizer({ world, settings, image, onEvent })

    // Produce and fetch.
    const producerIds = new ProducerIds(controller)
    this.producerIds = producerIds
    this.validator = new BatchValidator({
      clock, loopBudget, knobs: settings.knobs, threads: validationThreads, onEvent,
    })
    const lostOffsets = new LostOffsets({ clock, image, calls, onEvent })
    this.directWrites = new DirectWrites(schemas)
    this.hourlyEvents = limitEvents({ clock, onEvent })
    this.purgatory = new Purgatory(clock, loopBudget, settings.knobs)
    this.fetchSessions = new FetchSessions(world, settings)

    // Consumer groups and share groups.
    const offsetsAhead = new OffsetsAhead({ clock, image, partitions, calls, onEvent })
    this.#offsetsAhead = offsetsAhead
    const eviction = new GroupEviction({ clock, settings, commands, leading: () => this.coordinators.all() })
    this.groupEviction = eviction
    const groups = new GroupsTopic({ offsetsAhead, eviction, clock, settings, image, commands, space, onEvent })
    const coordinators = new Coordinators({ groups, controller, image, commands, partitions })
    reconciler.runMachines(groupsTopicName, groups)
    this.#groups = groups
    this.coordinators = coordinators
    this.deadLetters = new DeadLetterWriter({
      clock, loopBudget, settings, image, partitions, calls, controller, validator: this.validator, lostOffsets, onEvent,
    })
    this.shareGroups = new ShareGroups({
      clock, settings, image, partitions, calls, coordinators, controller, onEvent,
      random: world.random, loopBudget, deadLetters: this.deadLetters,
    })
    this.subscriptions = new Subscriptions({ clock, image, calls, coordinators, partitions, controller })
    this.#queueHolds = new QueueHolds({ clock, image, calls, partitions, onEvent })
    this.#deletedJobs = new DeletedJobs({ clock, image, calls, partitions, shareGroups: this.shareGroups })

    // Transactions.
    const markers = new Markers({ nodeId, clock, image, partitions, groups: coordinators, calls })
    const completions = new Completions({ nodeId, clock, image, commands, calls, onEvent })
    const topic = new TransactionsTopic({ clock, settings, space, onEvent }, completions)
    reconciler.runMachines(transactionsTopicName, topic)
    const usedEpochs = new UsedEpochs({ clock, image, partitions, markers, calls })
    serveTransactionInquiries({ image, partitions, topic, calls })
    this.#usedEpochs = usedEpochs
    this.markers = markers
    this.#completions = completions
    this.#transactionsTopic = topic
    this.transactions = new TransactionCoordinators({
      clock, image, topic, completions, controller, producerIds, markers, usedEpochs, calls,
    })
    this.#withoutStore = new TaskScope(options.world.clock)
    this.#interrupted = new InterruptedTransactions({
      clock, image, partitions, leaders, markers, commands, calls, onEvent,
    })

    // Removing records: retention, compaction, and snapshots of applications.
    const removalOffsets = new RemovalOffsets({ nodeId, clock, loopBudget, settings, partitions, calls })
    const tieredSnapshots = new TieredSnapshots({
      clock, loopBudget, image, partitions, calls, space, remoteTier: opened.remoteTier, onEvent,
      inTurn: (partition, act) => this.snapshots.retention.inTurn(partition, act),
    })
    const offsets = new PeerOffsets({ image, partitions, calls, coordinators, lostOffsets, tieredSnapshots })
    serveHistories(this, calls, partitions)
    this.lostOffsets = lostOffsets
    this.tieredSnapshots = tieredSnapshots
    this.removalOffsets = removalOffsets
    this.agreedClock = new AgreedClock({
      nodeId, world, dataDir, settings, calls, onEvent,
      neighbors: () => [...opened.host.neighbors()].filter((id) => this.membership.peers.isAlive(id)),
    })
    this.retention = new Retention({
      clock, agreedClock: this.agreedClock, loopBudget, settings, image, partitions, queueHolds: this.#queueHolds, onEvent,
      maintainObjects: (partition) => opened.remoteTier?.maintain(partition),
      isOutOfSpace: (id) => this.isOutOfSpace(id),
    })
    this.logCleaner = new LogCleaner({
      clock, loopBudget, settings, memoryBytes, partitions, removalOffsets, recompressionThread, space, onEvent,
      timeOf: (partition) => this.retention.timeOf(partition),
    })
    this.#reclaimer = new Reclaimer({
      clock, loopBudget, files: opened.files, partitions, logCleaner: this.logCleaner, onEvent,
    })
    this.snapshots = new Snapshots({
      clock, agreedClock: this.agreedClock, loopBudget, settings, image, partitions, calls, offsets, space, onEvent,
    })
  }

  get authorizer(): ClusterAuthorizer | null {
    return this.#authorizer.isEnforcing ? this.#authorizer : null
  }

  get forwarding(): PeerNetwork | null {
    return this.#opened.network
  }

  /** null unless `remote.log.storage.system.enable` is set. */
  get remoteTier(): RemoteTier | null {
    return this.#opened.remoteTier
  }

  get finalization(): Finalization {
    return this.membership.finalization
  }

  get vitals(): Broker['vitals'] {
    return this.membership.vitals
  }

  get balancer(): Broker['balancer'] {
    return this.membership.balancer
  }

  get clusterId(): string {
    return this.image.clusterId
  }

  get controllerId(): number {
    return this.#opened.clusterLog.replica.leaderId
  }

  get controllers(): readonly number[] {
    return this.#opened.clusterLog.replica.voters
  }

  /** Where other brokers reach this one; null for a single broker. */
  get peerAddress(): Address | null {
    return this.membership.peers.address
  }

  /**
   * Joins the cluster under the addresses that are advertised to clients. Waits for as long as no controller can
   * be reached.
   * @throws DataFolderRefused when the directory belongs to another cluster, or when this broker was removed
   *   from it; Faulted
   */
  async join(advertised: readonly Listener[], onCredentialsDeleted: () => void): Promise<void> {
    const { image, features, follower, space, partitions } = this.#opened
    const { nodeId, settings, tls, peer, onEvent } = this.#options
    const { membership } = this
    const { reconciler } = membership
    this.advertised = advertised
    await membership.join(advertised, peer)
    const effects = new ImageEffects({
      nodeId,
      settings,
      image,
      features,
      partitions,
      reconciler,
      membership,
      authorizer: this.#authorizer,
      tls,
      onCredentialsDeleted,
      onEvent,
    })
    reportUnknownSelector(settings, onEvent)
    // Store the feature level first: no partition may be written at a level that the data directory does not record.
    await features.levelChanged()
    follower.listen(effects)
    effects.levelChanged()
    effects.brokerConfigsChanged()
    effects.brokersChanged()
    this.#authorizer.start()
    this.agreedClock.start()
    await reconciler.start()
    space.start({
      diskHasSpace: () => reconciler.diskHasSpace(),
      diskLacksSpace: () => this.#reclaimer.reclaim(),
      segmentLimitChanged: () => partitions.configureAll(),
      logUsage: () => partitions.logUsage,
    })
    this.retention.start()
    const isController = () => this.controllerId === nodeId
    const isAlive = (id: number) => membership.peers.isAlive(id)
    const tiering = {
      image,
      partitions,
      snapshots: this.tieredSnapshots,
      commands: membership.commands,
      isController,
      nodeId,
      isAlive,
    }
    if (this.remoteTier === null) startWithoutStore(this.#withoutStore, tiering, onEvent)
    else this.remoteTier.start(tieredCluster(tiering))
    this.logCleaner.start()
    this.removalOffsets.start()
    this.snapshots.retention.start()
    this.#interrupted.start()
    membership.start()
  }

  /** Starts the periodic health checks, once the broker serves. The caller stops them. */
  checkHealth({
    stateOf,
    onFailed,
    onInterrupted,
  }: Pick<HealthChecksOptions, 'stateOf' | 'onFailed' | 'onInterrupted'>): HealthChecks {
    const { world, dataDir, image, settings } = this
    const { clusterLog, partitions } = this.#opened
    return new HealthChecks({
      clock: world.clock,
      disk: world.disk,
      dataDir,
      image,
      settings,
      partitions,
      stateOf,
      isOutOfSpace: (id) => this.isOutOfSpace(id),
      onFailed,
      onInterrupted,
      metadata: clusterLog.executor,
      onEvent: this.#options.onEvent,
    })
  }

  /** The shares of the memory budget that the parts of this broker keep. */
  memoryUses() {
    const { executor } = this.#opened.clusterLog
    return {
      'compaction keys': this.logCleaner.memoryUse,
      'tiered downloads': this.remoteTier?.reader.memoryUse ?? unused,
      'tiered uploads': this.remoteTier?.uploadsUse ?? unused,
      partitions: this.controller.partitionsUse,
      'transactional ids': this.#transactionsTopic.idsUse,
      transactions: this.#transactionsTopic.memoryUse('transactions'),
      'committed offsets': this.#groups.memoryUse('committed offsets'),
      'group members': this.#groups.memoryUse('group members'),
      ACLs: executor.memoryUse('ACLs'),
      users: executor.memoryUse('users'),
      quotas: executor.memoryUse('quotas'),
      configs: executor.memoryUse('configs'),
      'fetch sessions': this.fetchSessions.memoryUse,
      'share sessions': this.shareGroups.sessionsUse,
      'waiting records': this.shareGroups.waitingUse,
    } satisfies Partial<MemoryUses>
  }

  partition(topicId: string, index: number): Partition | undefined {
    return this.#opened.partitions.get(topicId, index)
  }

  fault(topicId: string, index: number): Faulted | undefined {
    return this.#opened.partitions.fault(topicId, index)
  }

  absence(nodeId: number): Absence {
    return this.membership.fenced.absence(nodeId) ?? this.membership.peers.absence(nodeId)
  }

  isAlive(nodeId: number): boolean {
    const { peers, fenced } = this.membership
    return nodeId === this.nodeId || (peers.isAlive(nodeId) && !fenced.has(nodeId))
  }

  get isFenced(): boolean {
    return this.membership.fenced.has(this.nodeId)
  }

  isOutOfSpace(nodeId: number): boolean {
    return this.membership.fullDisks.has(nodeId)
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

  /**
   * Responds to the requests that wait for other clients, such as fetches and group joins, once everything decided
   * before is committed. To be called when no more requests are started.
   */
  async releaseWaiting(): Promise<void> {
    this.purgatory.close()
    this.#queueHolds.close()
    this.#deletedJobs.close()
    this.subscriptions.close()
    await this.shareGroups.close()
    // Ignore a failure: a coordinator that cannot commit has refused its requests already.
    await Promise.allSettled([this.#groups.settle()])
    this.#groups.close()
    this.#completions.close()
    this.#transactionsTopic.close()
  }

  /** Closes the broker. Afterwards all acknowledged data is on disk, and the next start has nothing to recover. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    const { dataDirectory, clusterLog, replicas, host, space } = this.#opened
    try {
      await this.validator.close()
      await this.membership.stop()
      this.#authorizer.close()
      space.stop()
      await Promise.all([this.retention.stop(), this.snapshots.retention.stop()])
      const clockReadings = this.agreedClock.stop()
      this.#usedEpochs.close()
      this.#offsetsAhead.close()
      this.groupEviction.close()
      const interrupted = this.#interrupted.stop()
      const tiering = (this.remoteTier ?? this.#withoutStore).close()
      await this.releaseWaiting()
      clusterLog.executor.close()
      // Close the logs while waiting for the cleaner, because a compaction ends only when its log is closed.
      await Promise.all([this.membership.reconciler.close(), this.logCleaner.stop(), this.#reclaimer.stop()])
      this.lostOffsets.close()
      await closeClusterLog(clusterLog, replicas, this.membership.peers)
      await host.close()
      await replicas.closeWal()
      // Close the network while waiting for these tasks, because only that ends a call to an unresponsive broker.
      await Promise.all([
        this.removalOffsets.stop(),
        interrupted,
        tiering,
        clockReadings,
        this.membership.close(),
      ])
    } finally {
      dataDirectory.close()
    }
  }
}

/**
 * Opens the write-ahead log. Damage to it refuses the whole data directory, as it may affect any partition.
 * @throws DataFolderRefused when the write-ahead log is corrupt or missing; Faulted
 */
async function openWalFiles(options: WalFilesOptions): Promise<WalFiles> {
  try {
    return await WalFiles.open(options)
  } catch (error) {
    if (error instanceof Faulted && error.source === 'bytes') throw new DataFolderRefused(error.description)
    throw error
  }
}

/** A broker as the request handlers see it. */

import type { Faulted } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import type { Listener } from '../config/listeners.ts'
import type { Settings } from '../config/settings.ts'
import type { EventLimiter } from '../io/event-limiter.ts'
import type { LoopBudget } from '../io/loop-budget.ts'
import type { World } from '../io/world.ts'
import type { ClusterState } from '../machines/cluster/state.ts'
import type { Authorizer } from '../machines/security/authorizer.ts'
import type { Forwarding } from '../peers/forwarding.ts'
import type { RemoteTier } from '../remote/remote-tier.ts'
import type { TlsContexts } from '../security/tls/tls-contexts.ts'
import type { Balancer } from './balancer/balancer.ts'
import type { Absence } from './cluster/cluster-peers.ts'
import type { Leaders } from './cluster/leaders.ts'
import type { PeerCalls } from './cluster/peer-calls.ts'
import type { ClusterQuorumDescription } from './controller/cluster-quorum.ts'
import type { Controller } from './controller/controller.ts'
import type { MigrationFence } from './controller/migration-fence.ts'
import type { ProducerIds } from './controller/producer-ids.ts'
import type { VitalsSurvey } from './degradation/vitals-survey.ts'
import type { FeatureLevels } from './features/feature-levels.ts'
import type { Finalization } from './features/finalization.ts'
import type { FetchSessions } from './fetch/fetch-sessions.ts'
import type { Coordinators } from './groups/coordinators.ts'
import type { BatchValidator } from './partitions/batch-validator.ts'
import type { DirectWrites } from './partitions/direct-writes.ts'
import type { LogCleaner } from './partitions/log-cleaner.ts'
import type { Partition } from './partitions/partition.ts'
import type { Purgatory } from './partitions/purgatory.ts'
import type { RefusedSequences } from './partitions/refused-sequences.ts'
import type { RemovalOffsets } from './partitions/removal-offsets.ts'
import type { Retention } from './retention/retention.ts'
import type { ShareGroups } from './share/share-groups.ts'
import type { Subscriptions } from './share/subscriptions.ts'
import type { LostOffsets } from './snapshots/lost-offsets.ts'
import type { Snapshots } from './snapshots/snapshots.ts'
import type { TieredSnapshots } from './snapshots/tiered-snapshots.ts'
import type { Markers } from './transactions/markers.ts'
import type { TransactionCoordinators } from './transactions/transaction-coordinators.ts'

export interface Broker {
  readonly nodeId: number
  readonly clusterId: string
  readonly dataDir: string
  readonly world: World
  /** The time budget of an event loop turn, shared by all long-running work of this broker. */
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  /** The state of the cluster, as far as this broker has applied the controller's decisions. */
  readonly image: Readonly<ClusterState>
  readonly controller: Controller
  readonly migrationFence: MigrationFence
  /** null while every principal may do everything. That ends with the cluster's first ACL, so do not keep it. */
  readonly authorizer: Authorizer | null
  readonly features: Pick<FeatureLevels, 'level' | 'maxLevel'>
  readonly finalization: Pick<Finalization, 'finalize'>
  readonly balancer: Pick<Balancer, 'describe' | 'controllerTarget'>
  readonly vitals: Pick<VitalsSurvey, 'gather' | 'of'>
  /** Whether a broker, which may be this one, is out of disk space. */
  isOutOfSpace(nodeId: number): boolean
  readonly coordinators: Coordinators
  readonly shareGroups: ShareGroups
  readonly subscriptions: Subscriptions
  readonly transactions: TransactionCoordinators
  /** Writes the markers of transactions in the partitions that this broker leads. */
  readonly markers: Pick<Markers, 'write'>
  readonly purgatory: Purgatory
  readonly fetchSessions: FetchSessions
  readonly validator: BatchValidator
  readonly refusedSequences: RefusedSequences
  readonly producerIds: ProducerIds
  /** undefined for a partition that is unknown, offline, or on other brokers only. */
  partition(topicId: string, index: number): Partition | undefined
  /** The fault that has taken a partition offline on this broker. */
  fault(topicId: string, index: number): Faulted | undefined
  readonly leaders: Leaders
  readonly calls: Pick<PeerCalls, 'call' | 'callLeader' | 'leaderOrSelf' | 'serve'>
  /** null unless remote.log.storage.system.enable is set. */
  readonly remoteTier: Pick<
    RemoteTier,
    'store' | 'topics' | 'readIndex' | 'readsObjectsUnder' | 'unendedTransactions' | 'failingMs'
  > | null
  /** null for a single broker. */
  readonly forwarding: Forwarding | null
  readonly lostOffsets: Pick<LostOffsets, 'mustCompare' | 'compare'>
  readonly tieredSnapshots: Pick<TieredSnapshots, 'restore'>
  readonly snapshots: Pick<
    Snapshots,
    'publish' | 'discard' | 'describe' | 'hold' | 'save' | 'retire' | 'deleteRecords' | 'uploads'
  >
  readonly directWrites: DirectWrites
  readonly retention: Pick<Retention, 'decide' | 'listStart' | 'isSpared' | 'timeOf' | 'untilSweepMs'>
  readonly logCleaner: Pick<LogCleaner, 'totals'>
  readonly removalOffsets: Pick<RemovalOffsets, 'of'>
  /** The broker that leads the cluster; -1 while that is not known. */
  readonly controllerId: number
  /** The voters of the metadata log. */
  readonly controllers: readonly number[]
  /** Describes the quorum of the metadata log. @throws Refused NOT_CONTROLLER while it has no leader */
  describeQuorum(): Promise<ClusterQuorumDescription>
  /** Whether this broker refuses clients, because its disk hangs (health/fenced-brokers.ts). */
  readonly isFenced: boolean
  /** Whether clients can be sent to a broker: it is this one, or is connected to it and not fenced. */
  isAlive(nodeId: number): boolean
  /** How long a broker that is not alive has been disconnected, and whether it announced its stop. */
  absence(nodeId: number): Absence
  /** The address of a broker for the clients of a listener; undefined when it lacks that listener. */
  endpoint(nodeId: number, listener?: string): { host: string; port: number } | undefined
  /** The listeners of this broker, with the addresses that clients are told. */
  readonly advertised: readonly Listener[]
  /** The listeners that are open, with the ports that they are bound to. */
  readonly listeners: Listener[]
  readonly tls: TlsContexts
  /** For the warnings that a client would cause with every request. */
  readonly hourlyEvents: EventLimiter<BrokerEvent>
  /** Reports an event to the log and the metrics. */
  event(event: BrokerEvent): void
}

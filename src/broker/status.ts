/** What the HTTP port may know of the brokers: values only, and nothing through which a partition could be reached. */

import type { WalMetrics } from '../log/wal/wal-metrics.ts'
import type { DenialCount } from '../machines/security/authorizer.ts'
import type { ShareProgress } from '../machines/share-state/state.ts'
import type { TopicJobs } from '../protocol/apis/describe-jobs.ts'
import type { BrokerStorage } from '../protocol/apis/describe-storage.ts'
import type { BrokerVitals } from '../protocol/apis/describe-vitals.ts'
import type { CopySummary } from '../protocol/migrations.ts'
import type { PartitionProblem } from './health/partition-problems.ts'
import type { CompactionTotals } from './partitions/compaction-totals.ts'
import type { Readiness } from './readiness/readiness.ts'
import type { DeliveryFailure, InFlightRange } from './share/share-metrics.ts'

/** The replicas of one topic on this broker. */
export interface TopicStatus {
  readonly name: string
  readonly topicId: string
  /** Replicas that are online. */
  readonly partitions: number
  readonly offline: number
  readonly led: number
  readonly bytes: number
  /** Records that this broker has accepted and committed since its start. */
  readonly records: number
  /** The largest lag of any follower, in records, over the partitions that this broker leads. */
  readonly lag: number
  /** The longest time by which a record of those partitions has outlived `retention.ms` and its grace. */
  readonly overdueMs: number
  /** The longest time for which a name has kept its log from shrinking, where this broker leads the snapshots. */
  readonly stalledMs: number
}

/** The numbers of a `TopicStatus`, while they are added up. */
export type TopicCounts = { -readonly [Field in Exclude<keyof TopicStatus, 'name' | 'topicId'>]: number }

export const zeroCounts: Readonly<TopicCounts> = {
  partitions: 0,
  offline: 0,
  led: 0,
  bytes: 0,
  records: 0,
  lag: 0,
  overdueMs: 0,
  stalledMs: 0,
}

/** A partition, as its leader reports it. */
export interface PartitionReport {
  readonly index: number
  readonly epoch: number
  readonly logStart: number
  readonly highWatermark: number
  readonly bytes: number
  /** The size in the object store. Absent in the reports for lags. */
  readonly remoteBytes?: number
}

/** One broker's part of a topic. */
export interface TopicReport {
  readonly topicId: string
  readonly recordsPerSecond: number
  readonly bytesPerSecond: number
  readonly partitions: readonly PartitionReport[]
}

/** A group's progress in a partition. Except in share groups, `endOffset` is the committed offset. */
export interface GroupPosition extends ShareProgress {
  readonly index: number
}

export interface GroupReport {
  readonly groupId: string
  readonly type: string
  readonly state: string
  /** The group epoch, or the generation of a classic group. */
  readonly epoch: number
  readonly members: number
  /** The group's positions by topic. The list is empty for a topic to which the group only subscribes. */
  readonly topics: readonly { readonly topicId: string; readonly partitions: readonly GroupPosition[] }[]
}

export interface GroupJobs extends TopicJobs {
  readonly groupId: string
}

export interface ListedJob {
  readonly topicId: string
  readonly index: number
  readonly offset: number
  /** In ms since 1970; 0 for a job that has never had to wait, or no longer records it. */
  readonly dueMs: number
  readonly attempts: number
}

export interface JobList {
  readonly ready: readonly ListedJob[]
  readonly delayed: readonly ListedJob[]
  /** False if a leader has not responded, or could not read all records. */
  readonly isComplete: boolean
}

/** The load of one broker. Its counters start at 0 when the broker starts. */
export interface LoadCounters {
  readonly nodeId: number
  readonly startedMs: number
  readonly recordsIn: number
  readonly bytesIn: number
  readonly bytesOut: number
  /** As `DurationHistogram.counts`. */
  readonly produceDurations: readonly number[]
  readonly syncDurations: readonly number[]
}

export interface LoadReport extends LoadCounters {
  readonly connections: number
  readonly logBytes: number
}

/** The load of the cluster since the previous point, and its lag. */
export interface LoadPoint {
  readonly timeMs: number
  readonly recordsInPerSecond: number
  readonly bytesInPerSecond: number
  readonly bytesOutPerSecond: number
  readonly produceP50Ms: number | null
  readonly produceP99Ms: number | null
  readonly syncP99Ms: number | null
  readonly lag: number
  /** Whether the rates and latencies lack a broker that may have served clients. */
  readonly isLoadPartial: boolean
  /** Whether the lag is inexact, because a group coordinator or a partition leader has not reported. */
  readonly isLagPartial: boolean
  /** Whether samples are missing before this one. */
  readonly isAfterGap: boolean
}

export interface GroupLag {
  readonly groupId: string
  /** The topics in which the group has offsets. The lag is NaN if a partition's leader has not reported. */
  readonly topics: readonly { readonly name: string; readonly lag: number }[]
}

export interface LagPoint {
  readonly timeMs: number
  /** null where it is unknown. */
  readonly lag: number | null
}

/** The last hour of the cluster, oldest point first. */
export interface ClusterHistory {
  /** Adds a point first, unless the last one is less than a second old. */
  load(): Promise<LoadPoint[]>
  lagOf(groupId: string, isVisible: (topic: string) => boolean): Promise<LagPoint[]>
  /** As `lagOf`, but counts only the jobs of a share group that are ready or active. */
  dueJobsOf(groupId: string, isVisible: (topic: string) => boolean): Promise<LagPoint[]>
}

/** One broker's deliveries to a share group. */
export interface DeliveryReport {
  readonly partitions: readonly {
    readonly topicId: string
    readonly index: number
    readonly acquired: number
    readonly awaitingRetry: number
    readonly ranges: readonly InFlightRange[]
  }[]
  readonly failures: readonly DeliveryFailure[]
}

export interface Gathered<Item> {
  readonly items: readonly Item[]
  /** The brokers that are down, have not responded in time, or run a release without reports. */
  readonly unreported: readonly number[]
}

/** Gathers reports from all brokers, without authorization. `topicIds` null selects all topics and all groups. */
export interface ClusterReports {
  /** The release that a broker runs; null if it does not report it. */
  version(nodeId: number): Promise<string | null>
  topics(topicIds: readonly string[] | null): Promise<Gathered<TopicReport>>
  groups(topicIds: readonly string[] | null, groupId?: string): Promise<Gathered<GroupReport>>
  /** The groups that this broker coordinates. */
  localGroups(): Promise<readonly GroupReport[]>
  /** The jobs of the share groups among them. */
  localJobs(): Promise<readonly GroupJobs[]>
  /** Asks the coordinator of a share group. @throws Refused */
  nextJobs(groupId: string, topicIds: readonly string[]): Promise<JobList>
  storage(): Promise<Gathered<BrokerStorage>>
  vitals(): Promise<BrokerVitals[]>
  loads(): Promise<Gathered<LoadReport>>
  deliveries(groupId: string, topicIds: readonly string[]): Promise<Gathered<DeliveryReport>>
  readonly history: ClusterHistory
}

/** The metrics of one broker of a host. */
export interface BrokerScrape {
  readonly nodeId: number
  readonly restarts: number
  /** The broker's metrics in Prometheus' text format; null if the broker is down or has not responded. */
  readonly text: string | null
}

/** The brokers that share a supervisor, and therefore one HTTP port. */
export interface HostStatus {
  readiness(): Readiness
  scrape(): Promise<readonly BrokerScrape[]>
}

export interface BrokerStatus {
  readonly nodeId: number
  readiness(): Readiness
  /** See `Broker.isFenced`. */
  isFenced(): boolean
  /** The id of the active controller; -1 while it is not known. */
  controllerId(): number
  /** Whether this broker is connected to another one. */
  isAlive(nodeId: number): boolean
  /** Whether a broker, which may be this one, is out of disk space. */
  isOutOfSpace(nodeId: number): boolean
  /** The registered brokers in ascending order, including those that are down. */
  brokerIds(): readonly number[]
  topics(): Promise<readonly TopicStatus[]>
  /** The items of a topic's `cleanup.policy`; null for an unknown topic. */
  cleanupPolicy(topicId: string): readonly string[] | null
  /** The names of the partitions that have each problem, in the whole cluster. */
  unhealthyPartitions(): Readonly<Record<PartitionProblem, ReadonlySet<string>>>
  /** By how much the clock of each connected broker is ahead of this one. */
  clockSkews(): readonly { readonly nodeId: number; readonly skewMs: number }[]
  compaction(): CompactionTotals
  wal(): WalMetrics
  vitals(): BrokerVitals
  damage(): BrokerStorage['damage']
  withoutMajority(): BrokerStorage['withoutMajority']
  /** See `Scrubber.ageMs`. */
  scrubAgeMs(): number
  /** The topics that are copies of other clusters. */
  copies(): readonly CopySummary[]
  /** The copies of logs in `damaged/` and `orphans/`, by the reason for which they are kept. */
  keptCopies(): readonly { readonly reason: string; readonly count: number; readonly bytes: number }[]
  /** The number of ACLs and the counts of denials; null without an authorizer. */
  authorization(): { readonly acls: number; readonly denials: readonly DenialCount[] } | null
}

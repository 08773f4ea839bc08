/** The cluster that is backed up. Each request makes one attempt; callers wrap their steps in `retry`. */
import { BrokerRefused, TimedOut, UnsupportedVersion } from '../../../../client/client.ts'
import {
  type AbortedTransaction,
  asKafkaError,
  type Cluster,
  fetchPartition,
  type RequestForVersion,
  type RequestTarget,
  refused,
} from '../../../../client/internal.ts'
import { hasMachine } from '../../../broker/partitions/internal-topics.ts'
import { isTiered } from '../../../config/tiered-configs.ts'
import { clusterImage } from '../../../machines/cluster/image.ts'
import type { ClusterState } from '../../../machines/cluster/state.ts'
import { DescribeLogs } from '../../../protocol/apis/describe-logs.ts'
import { ExportCluster } from '../../../protocol/apis/export-cluster.ts'
import { ExportGroups } from '../../../protocol/apis/export-groups.ts'
import { HoldCommits } from '../../../protocol/apis/hold-commits.ts'
import { restoreSourceConfig } from '../../../protocol/apis/restore-partitions.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../../protocol/notation.ts'
import { bytesOf } from '../format/documents.ts'
import { BackupFailed } from '../format/errors.ts'

export interface SourcePartition {
  readonly topic: string
  readonly topicId: string
  readonly index: number
}

type DescribedLog = ResponseOf<typeof DescribeLogs>['partitions'][number]

export interface LogDescription extends DescribedLog {
  /** The records to copy below this offset are in the object store, which knows the outcomes of their transactions. */
  readonly uploadedEnd: number
  /** Whether the records to copy begin with those of a different topic, from which this one was restored. */
  readonly isRestored: boolean
  /** Whether the topic is tiered, and its configs show no sign that it has ever stopped being so. */
  readonly isTiered: boolean
}

export interface Fetched {
  /** Whole batches, aborted ones and markers included: at least one. */
  readonly records: Buffer
  /** null unless `isUploaded` was set. */
  readonly aborted: readonly AbortedTransaction[] | null
}

export interface ExportedCluster {
  readonly image: Buffer
  readonly state: Readonly<ClusterState>
  readonly omittedCredentials: number
  /** The leader of each partition, by topic id. */
  readonly leaders: ReadonlyMap<string, readonly number[]>
}

export interface FetchRange {
  readonly leaderEpoch: number
  readonly offset: number
  /** The first batch is returned even if it is larger. */
  readonly bytesMax: number
  /** Fetches with different numbers use different connections. */
  readonly connection: number
  /** Whether the offset is in the object store. The response then lists the aborted transactions. */
  readonly isUploaded?: boolean
}

const downloadWaitMs = 5000

export const nameOf = ({ topic, index }: SourcePartition): string => `${topic}-${index}`

/**
 * The partitions whose records are copied. The others hold the state of coordinators, or belong to a topic whose
 * restore from the object store is incomplete, and can be completed in a restored cluster.
 */
export function logsOf({ topics }: Readonly<ClusterState>): SourcePartition[] {
  return [...topics.all()].flatMap(({ name, configs }) =>
    hasMachine(name) || configs.get(restoreSourceConfig) ? [] : sourcePartitions({ topics }, name),
  )
}

export function incompleteTopics({ topics }: Readonly<ClusterState>): string[] {
  return [...topics.all()].flatMap(({ name, configs }) => (configs.get(restoreSourceConfig) ? name : []))
}

/** Turning tiering off requires `remote.log.delete.on.disable`, which turning it on again leaves set. */
function staysTiered(configs: ReadonlyMap<string, string>): boolean {
  return isTiered(configs) && configs.get('remote.log.delete.on.disable') !== 'true'
}

export function sourcePartitions({ topics }: Pick<ClusterState, 'topics'>, topic: string): SourcePartition[] {
  const found = topics.byName(topic)
  return found?.placements.map((_, index) => ({ topic, topicId: found.id, index })) ?? []
}

interface SourceOptions {
  readonly includeCredentials?: boolean | undefined
  readonly includeRemote?: boolean | undefined
}

export class Source {
  readonly #cluster: Cluster
  readonly #options: SourceOptions
  #exported: ExportedCluster | null = null

  constructor(cluster: Cluster, options: SourceOptions) {
    this.#cluster = cluster
    this.#options = options
  }

  /** The result of the last `refresh`. */
  get exported(): ExportedCluster {
    if (this.#exported === null) throw new BrokerRefused('LEADER_NOT_AVAILABLE', 'the cluster')
    return this.#exported
  }

  /** Repeats `attempt` with fresh leaders, for long enough to outlast a broker that stops responding. */
  retry<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    const { callTimeoutMs, requestTimeoutMs } = this.#cluster.settings
    let attempts = 0
    const retried = this.#cluster.retry(
      what,
      async () => {
        if (attempts++ > 0 || this.#exported === null) {
          await this.#cluster.metadata.fetch([], false)
          await this.refresh()
        }
        return await attempt()
      },
      { timeoutMs: callTimeoutMs + requestTimeoutMs },
    )
    return retried.catch((error: unknown) => explainOffline(error, this.#options))
  }

  async refresh(): Promise<ExportedCluster> {
    const request = { includeCredentials: this.#options.includeCredentials === true }
    const response = await this.#request('any', ExportCluster, request)
    check(response, 'the state of the cluster')
    const { image, omittedCredentials, topics } = response
    const state = clusterImage.decode(image)
    const { clusterId } = this.#exported?.state ?? state
    if (state.clusterId !== clusterId)
      throw new BackupFailed(`the brokers belong to different clusters, ${clusterId} and ${state.clusterId}`)
    const leaders = new Map(topics.map(({ topicId, leaders }) => [topicId, leaders]))
    this.#exported = { image, state, omittedCredentials, leaders }
    return this.#exported
  }

  isDeleted({ topicId }: SourcePartition): boolean {
    return this.exported.state.topics.byId(topicId) === undefined
  }

  byLeader<P extends SourcePartition>(partitions: readonly P[]): [number, P[]][] {
    return [...Map.groupBy(partitions, (partition) => this.#leaderOf(partition))]
  }

  /** @param fromOffset where `remainingBytes` begin */
  async describe(
    partitions: readonly SourcePartition[],
    fromOffset: (partition: SourcePartition) => number = () => 0,
  ): Promise<Map<SourcePartition, LogDescription>> {
    const described = new Map<SourcePartition, LogDescription>()
    const requests = this.byLeader(partitions).map(async ([leader, led]) => {
      const response = await this.#request(leader, DescribeLogs, {
        partitions: led.map((one) => ({
          topicId: one.topicId,
          index: one.index,
          fromOffset: fromOffset(one),
        })),
        refersToRemote: true,
      })
      check(response, `the logs of broker ${leader}`)
      for (const [at, partition] of led.entries()) {
        const row = response.partitions[at] as DescribedLog
        check(row, `partition ${nameOf(partition)}`)
        const configs = this.exported.state.topics.byId(partition.topicId)?.configs ?? new Map()
        const log = {
          ...row,
          uploadedEnd: row.startOffset,
          isRestored: false,
          isTiered: staysTiered(configs),
        }
        described.set(
          partition,
          this.#options.includeRemote === false
            ? log
            : withRemoteRecords(partition, log, fromOffset(partition)),
        )
      }
    })
    await Promise.all(requests)
    return described
  }

  async describeOne(partition: SourcePartition): Promise<LogDescription> {
    return (await this.describe([partition])).get(partition) as LogDescription
  }

  /** @param partition of `__consumer_offsets` */
  async groups(partition: SourcePartition): Promise<Buffer> {
    const response = await this.#request(this.#leaderOf(partition), ExportGroups, { index: partition.index })
    check(response, `the groups in ${nameOf(partition)}`)
    return response.image
  }

  async holdCommits(nodeId: number, request: RequestOf<typeof HoldCommits>): Promise<void> {
    check(await this.#request(nodeId, HoldCommits, request), `the transactions of broker ${nodeId}`)
  }

  async fetch(partition: SourcePartition, range: FetchRange): Promise<Fetched> {
    const { leaderEpoch, offset, bytesMax, isUploaded = false } = range
    const what = `partition ${nameOf(partition)}`
    const fetched = await fetchPartition(this.#cluster, {
      topic: partition.topic,
      topicId: partition.topicId,
      partition: partition.index,
      offset,
      bytesMax,
      isolation: isUploaded ? 'read_committed' : 'read_uncommitted',
      waitMs: downloadWaitMs,
      purpose: `fetch-${range.connection}`,
      route: { leader: this.#leaderOf(partition), leaderEpoch },
    }).catch((error: unknown) => {
      if (asKafkaError(error).code !== 'CORRUPT_MESSAGE') throw error
      // This error is retriable, because the broker repairs a damaged log from the other replicas.
      if (!isUploaded) throw new BrokerRefused('CORRUPT_MESSAGE', what)
      throw new BackupFailed(
        `offset ${offset} of ${nameOf(partition)} is missing or damaged in the object store. The broker's event ` +
          'remote.object.damaged names the object, and says what to do. Earlier backups are intact',
      )
    })
    if (fetched.outcome === 'throttled') return await this.fetch(partition, range)
    // Retention has overtaken the copy. The next attempt starts with a new description of the log.
    if (fetched.outcome === 'outOfRange') throw changed(what, 'its log start offset has moved')
    if (fetched.outcome !== 'batches')
      throw new NothingFetched('OFFSET_NOT_AVAILABLE', what, `offset ${offset} is not readable`)
    return { records: fetched.bytes, aborted: isUploaded ? fetched.aborted : null }
  }

  #leaderOf(partition: SourcePartition): number {
    const leader = this.exported.leaders.get(partition.topicId)?.[partition.index] ?? -1
    if (leader < 0) throw new BrokerRefused('LEADER_NOT_AVAILABLE', `partition ${nameOf(partition)}`)
    return leader
  }

  async #request<A extends AnyApi>(
    target: RequestTarget,
    api: A,
    request: RequestForVersion<A>,
  ): Promise<ResponseOf<A>> {
    try {
      return await this.#cluster.request(target, api, request)
    } catch (error) {
      if (!(error instanceof UnsupportedVersion)) throw error
      throw new BackupFailed(`every broker must run a release of lograft with backups: ${error.message}`)
    }
  }
}

/** Describes the uploaded records as a part of the log, instead of referring to them. */
function withRemoteRecords(
  { topicId }: SourcePartition,
  log: LogDescription,
  fromOffset: number,
): LogDescription {
  if (log.remote === null) return log
  const { start, entries } = log.remote
  // An entry may stand for thousands of objects, of which the copy has a part.
  const remaining = entries.map(({ baseOffset, endOffset, bytes }) => {
    const offsets = Math.max(0, endOffset - Math.max(baseOffset, start, fromOffset))
    return { bytes: Math.ceil((bytes * offsets) / (endOffset - baseOffset)) }
  })
  return {
    ...log,
    startOffset: start,
    sizeBytes: log.sizeBytes + bytesOf(entries),
    remainingBytes: log.remainingBytes + bytesOf(remaining),
    remote: null,
    isRestored: entries.some(({ key }) => !key.includes(topicId)),
  }
}

/** An error after which `retry` makes another attempt. */
export function changed(what: string, detail: string): BrokerRefused {
  return new BrokerRefused('OFFSET_NOT_AVAILABLE', what, detail)
}

/** A fetch has returned no records, as it does while the broker waits for the object store. */
class NothingFetched extends BrokerRefused {}

const offlineCodes: readonly string[] = [
  'LEADER_NOT_AVAILABLE',
  'NOT_LEADER_OR_FOLLOWER',
  'KAFKA_STORAGE_ERROR',
]

/**
 * Explains a timeout that an offline partition or object store has caused, for which the usual advice to check the load
 * does not help.
 */
function explainOffline(error: unknown, { includeRemote }: SourceOptions): never {
  const cause = error instanceof TimedOut ? error.cause : undefined
  if (!(cause instanceof BrokerRefused)) throw error
  if (includeRemote !== false && (cause.code === 'KAFKA_STORAGE_ERROR' || cause instanceof NothingFetched)) {
    throw new BackupFailed(
      `${cause.what} cannot be read (${cause.code}): the object store is unavailable, or a disk has failed. The broker's ` +
        'log says which. With --no-include-remote, a backup does not read the store. Earlier backups are intact',
      { cause: error },
    )
  }
  if (!offlineCodes.includes(cause.code)) throw error
  throw new BackupFailed(
    `${cause.what} is offline (${cause.code}), and a backup needs every partition. \`lograft cluster status\` lists ` +
      'the offline ones: start their brokers, or recover them (docs/recovery.md), and run the command again. ' +
      'Earlier backups are intact',
    { cause: error },
  )
}

function check(row: { errorCode: number; errorMessage?: string | null }, what: string): void {
  if (row.errorCode !== 0) throw refused(row.errorCode, what, row.errorMessage)
}

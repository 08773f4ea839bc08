/**
 * Reads the logs of one cluster. Concurrent reads of different partitions are batched into one request per leader.
 * The caller must retry a read that fails.
 */

import { BrokerRefused, type PartitionOffset, type TopicPartition } from '../../../../client/client.ts'
import {
  type Cluster,
  epochEndAtLeader,
  type Isolation,
  LeaderQueue,
  listOffsetsAtLeader,
  type OffsetQuery,
  type PartitionRoute,
  refused,
  routeOf,
  specialTimestamps,
} from '../../../../client/internal.ts'
import { hasSnapshotPolicy } from '../../../base/cleanup-policy.ts'
import { DescribeConfigs } from '../../../protocol/apis/describe-configs.ts'
import { OffsetForLeaderEpoch } from '../../../protocol/apis/offset-for-leader-epoch.ts'
import { baseOffset } from '../../../records/batch.ts'
import { Fetcher, type FetchOutcome } from './fetcher.ts'
import { needing } from './reports.ts'

/** A partition of one cluster, with the offsets that it had when it was opened. */
export interface OpenedLog extends PartitionRoute {
  readonly client: LogClient
  readonly start: number
  /** The high watermark. */
  readonly end: number
}

/** The retention and compaction settings of a topic. A limit that is not set is Infinity. */
export interface Cleanup {
  readonly isCompacted: boolean
  readonly keepsSnapshots: boolean
  readonly tombstoneMs: number
  readonly retentionMs: number
  readonly retentionBytes: number
}

const topicResource = 2
const cleanupMaxAgeMs = 5000

export class LogClient {
  readonly cluster: Cluster
  readonly #side: 'source' | 'target'
  readonly #fetcher: Fetcher
  readonly #offsets: LeaderQueue<OffsetQuery, PartitionOffset>
  readonly #cleanups = new Map<string, Promise<Cleanup>>()

  constructor(cluster: Cluster, isolation: Isolation, side: 'source' | 'target') {
    this.#side = side
    this.cluster = cluster
    this.#fetcher = new Fetcher(cluster, isolation)
    this.#offsets = new LeaderQueue(cluster.scope, (leader, queries) =>
      listOffsetsAtLeader(cluster, leader, queries, { checksEpoch: true }),
    )
  }

  async open(partition: TopicPartition): Promise<OpenedLog> {
    const { scope } = this.cluster
    scope.throwIfCancelled()
    const route = await needing(this.#side, 'Read', scope.race(routeOf(this.cluster, partition)))
    const start = await this.offsetAt(route, specialTimestamps.beginning)
    return { ...route, client: this, start, end: await this.endOf(route) }
  }

  /** Returns the high watermark. */
  endOf(route: PartitionRoute): Promise<number> {
    return this.offsetAt(route, specialTimestamps.end)
  }

  /** The offset of the first record with this timestamp or a later one; -1 if there is none. */
  async offsetAt(route: PartitionRoute, timestamp: number): Promise<number> {
    return (await needing(this.#side, 'Read', this.#offsets.request({ route, timestamp }))).offset
  }

  /**
   * Fetches batches from `offset`. This client does not limit the memory that fetches hold, so the caller must limit
   * it. The caller need not call `release` on the result.
   */
  fetch(route: PartitionRoute, offset: number, bytesMax: number): Promise<FetchOutcome> {
    return needing(this.#side, 'Read', this.#fetcher.fetch(route, offset, bytesMax))
  }

  /**
   * Yields the committed batches that begin in [from, end). If `end` is Infinity, stops at the end offset that the
   * first fetch reports for this client's isolation level.
   */
  async *batches(
    route: PartitionRoute,
    from: number,
    end: number,
    bytesMax: number,
  ): AsyncGenerator<Buffer, void> {
    for (let offset = from, until = end; offset < until;) {
      const { batches, nextOffset, readableEnd } = await this.fetch(route, offset, bytesMax)
      if (until === Infinity) until = readableEnd
      else if (nextOffset === offset)
        throw new BrokerRefused('OFFSET_NOT_AVAILABLE', `fetch at ${offset}`, 'the offset is not stable')
      for (const bytes of batches) if (baseOffset(bytes, 0) < until) yield bytes
      offset = nextOffset
    }
  }

  /** The offset at which a leader epoch has ended (KIP-320); Infinity if the broker does not know. */
  async epochEnd(route: PartitionRoute, epoch: number): Promise<number> {
    if (epoch < 0 || !(await this.cluster.supports(route.leader, OffsetForLeaderEpoch))) return Infinity
    const { endOffset } = await epochEndAtLeader(this.cluster, route, epoch)
    return endOffset < 0 ? Infinity : endOffset
  }

  cleanup(topic: string): Promise<Cleanup> {
    const known = this.#cleanups.get(topic)
    if (known !== undefined) return known
    const described = needing(this.#side, 'DescribeConfigs', this.#describeCleanup(topic))
    this.#cleanups.set(topic, described)
    const forget = (): void => void this.#cleanups.delete(topic)
    described.then(() => this.cluster.scope.setTimer(cleanupMaxAgeMs, forget).setAwaited?.(false), forget)
    return described
  }

  async #describeCleanup(topic: string): Promise<Cleanup> {
    const configurationKeys = ['cleanup.policy', 'delete.retention.ms', 'retention.ms', 'retention.bytes']
    const { results } = await this.cluster.request('any', DescribeConfigs, {
      resources: [{ resourceType: topicResource, resourceName: topic, configurationKeys }],
    })
    const [result] = results
    if (result?.errorCode !== 0)
      throw refused(result?.errorCode ?? -1, `the configs of topic ${topic}`, result?.errorMessage)
    const configs = new Map(result.configs.map(({ name, value }) => [name, value]))
    const policy = configs.get('cleanup.policy') ?? 'delete'
    const limit = (name: string): number => {
      const value = Number(configs.get(name) ?? -1)
      return policy.includes('delete') && value >= 0 ? value : Infinity
    }
    return {
      isCompacted: policy.includes('compact'),
      keepsSnapshots: hasSnapshotPolicy(policy),
      tombstoneMs: Number(configs.get('delete.retention.ms') ?? 0),
      retentionMs: limit('retention.ms'),
      retentionBytes: limit('retention.bytes'),
    }
  }
}

/** A log and a group on a scripted broker, and a consumer of them. */
import type { Test } from 'tap'
import type { ConsumerRecord } from '../../../client/base/record.ts'
import { Client } from '../../../client/client.ts'
import type { ConsumerOptions } from '../../../client/consumer/consumer-settings.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { JoinGroup } from '../../../src/protocol/apis/join-group.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { OffsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { OffsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { SyncGroup } from '../../../src/protocol/apis/sync-group.ts'
import type { RequestOf } from '../../../src/protocol/notation.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { loopTransport } from '../loop-transport.ts'
import { ScriptedBroker } from '../scripted-broker.ts'

/** Serves a partition with `end` records. */
export class Log {
  end = 10
  /** The end when consumers asked for it, before the rest was written; null for the present one. */
  listedEnd: number | null = null
  /** The offset from which records were lost in an unclean election; -1 when none were. */
  divergedAt = -1
  fetchVersionMax = 17
  epoch = 3
  readonly fetches: { offset: number; epoch: number; bytesMax: number }[] = []
  valueBytes = 1
  batchRecordsMax = Infinity
  /** The checksum of the batch that begins here is wrong; -1 when all are right. */
  corruptAt = -1
  /** The offsets that compaction has removed. */
  gap = { from: -1, to: -1 }

  serve(broker: ScriptedBroker): void {
    broker.on(Metadata, (request) => {
      const response = broker.metadata(request)
      const topics = response.topics.map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((p) => ({ ...p, leaderEpoch: this.epoch })),
      }))
      return { ...response, topics }
    })
    broker.on(ListOffsets, (request) => ({
      topics: request.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex, timestamp }) => ({
          partitionIndex,
          errorCode: 0,
          offset:
            timestamp === -2
              ? 0
              : timestamp === -1
                ? (this.listedEnd ?? this.end)
                : Math.min(timestamp, this.end),
          timestamp: -1,
          leaderEpoch: this.epoch,
        })),
      })),
    }))
    broker.on(OffsetForLeaderEpoch, (request) => ({
      topics: request.topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition, leaderEpoch }) => ({
          errorCode: 0,
          partition,
          leaderEpoch,
          endOffset: this.divergedAt < 0 ? this.end : this.divergedAt,
        })),
      })),
    }))
    broker.on(Fetch, async (request) => {
      const response = this.#fetch(request)
      if (response.every(({ partitions }) => partitions.every(({ records }) => records?.length === 0))) {
        await new Promise((resolve) => setTimeout(resolve, Math.min(request.maxWaitMs, 20)))
      }
      return { errorCode: 0, sessionId: 0, responses: response }
    })
  }

  #fetch(request: RequestOf<typeof Fetch>) {
    return request.topics.map(({ topic, topicId, partitions }) => ({
      topic,
      topicId,
      partitions: partitions.map((asked) => {
        const { partition, fetchOffset, lastFetchedEpoch, partitionMaxBytes, currentLeaderEpoch } = asked
        this.fetches.push({ offset: fetchOffset, epoch: lastFetchedEpoch, bytesMax: partitionMaxBytes })
        const answer = {
          partitionIndex: partition,
          errorCode: 0,
          highWatermark: this.end,
          abortedTransactions: null,
          records: [] as Buffer[],
        }
        if (currentLeaderEpoch < this.epoch) return { ...answer, errorCode: errorCode('FENCED_LEADER_EPOCH') }
        if (this.divergedAt >= 0 && lastFetchedEpoch >= 0 && fetchOffset > this.divergedAt) {
          return { ...answer, divergingEpoch: { epoch: this.epoch, endOffset: this.divergedAt } }
        }
        if (fetchOffset > this.end) return { ...answer, errorCode: errorCode('OFFSET_OUT_OF_RANGE') }
        if (fetchOffset === this.end) return answer
        const from = fetchOffset === this.gap.from ? this.gap.to : fetchOffset
        return { ...answer, records: [this.#batches(from, partitionMaxBytes)] }
      }),
    }))
  }

  #batches(from: number, bytesMax: number): Buffer {
    const count = Math.max(1, Math.min(this.end - from, Math.floor(bytesMax / (this.valueBytes + 20))))
    const batches: Buffer[] = []
    for (let at = from; at < from + count; at += this.batchRecordsMax) {
      batches.push(this.#batch(at, Math.min(this.batchRecordsMax, from + count - at)))
    }
    return Buffer.concat(batches)
  }

  #batch(from: number, count: number): Buffer {
    const builder = new BatchBuilder({ codec: 'none' })
    for (let i = 0; i < count; i++) {
      builder.append({ key: null, value: Buffer.alloc(this.valueBytes, `${from + i}`), timestamp: 0 })
    }
    const bytes = builder.build()
    bytes.writeBigInt64BE(BigInt(from), 0)
    bytes.writeInt32BE(this.epoch, 12)
    if (from === this.corruptAt) bytes.writeInt32BE(0, 17)
    return bytes
  }
}

export async function fixture(
  t: Test,
  log: Log,
  options: Partial<ConsumerOptions> = {},
  { metadataMaxAgeMs = 50 } = {},
) {
  const broker = await ScriptedBroker.listen(t, { orders: 1, returns: 1 })
  log.serve(broker)
  const served = broker.apiVersions()
  broker.apiVersions = () => ({
    ...served,
    apiKeys: served.apiKeys.map((row) =>
      row.apiKey === Fetch.key ? { ...row, maxVersion: Math.min(row.maxVersion, log.fetchVersionMax) } : row,
    ),
  })
  const transport = loopTransport(t)
  const client = new Client({ transport, bootstrap: broker.bootstrap, retryBackoffMs: 5, metadataMaxAgeMs })
  t.teardown(() => client.close({ timeoutMs: 100 }))
  const consumer = client.consumer({ topics: ['orders'], from: 'beginning', ...options })
  return { broker, client, clock: transport.clock, consumer }
}

/** Serves a group with one member, which is also its leader. */
export function serveGroup(broker: ScriptedBroker): void {
  const group = { protocolName: 'range', generationId: 1, memberId: 'member', leader: 'member' }
  broker.on(FindCoordinator, ({ coordinatorKeys }) => ({
    coordinators: coordinatorKeys.map((key) => ({
      key,
      nodeId: 1,
      host: '127.0.0.1',
      port: broker.port,
      errorCode: 0,
      errorMessage: null,
    })),
  }))
  broker.on(JoinGroup, ({ protocols }) => ({
    ...group,
    errorCode: 0,
    skipAssignment: false,
    members: protocols.slice(0, 1).map(({ metadata }) => ({ memberId: group.memberId, metadata })),
  }))
  broker.on(SyncGroup, ({ assignments }) => ({
    errorCode: 0,
    protocolName: group.protocolName,
    assignment: assignments[0]?.assignment ?? Buffer.alloc(0),
  }))
  broker.on(Heartbeat, () => ({ errorCode: 0 }))
  broker.on(OffsetFetch, ({ groups }) => ({
    groups: groups.map(({ groupId }) => ({ groupId, topics: [], errorCode: 0 })),
  }))
}

export async function take(records: AsyncIterable<ConsumerRecord>, count: number): Promise<number[]> {
  const offsets: number[] = []
  for await (const { offset } of records) if (offsets.push(offset) === count) break
  return offsets
}

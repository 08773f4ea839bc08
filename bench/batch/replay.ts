/** Produce requests with the shape that the Java producer gives them at full speed: idempotent, acks=all, full batches. */
import { settingsOf } from '../../client/base/settings.ts'
import { Cluster } from '../../client/connection/cluster.ts'
import { InitProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { BatchBuilder } from '../../src/records/records.ts'
import { quietLogger } from '../clusters.ts'

/** What fits into the default max.request.size and batch.size. */
const batchesPerRequestMax = 63
const recordsPerBatch = 16
const value = Buffer.alloc(1000, 'x')
const timeoutMs = 300_000

interface Partition {
  readonly index: number
  readonly leader: number
  batches: number
}

export interface Replay extends Disposable {
  /** Sends one request at a time, so that timing does not decide which requests share a sync. */
  send(batches: number): Promise<void>
}

/** @param leaders by partition */
export async function openReplay(
  bootstrap: string,
  topic: string,
  leaders: readonly number[],
): Promise<Replay> {
  const cluster = new Cluster(
    settingsOf({ bootstrap, requestTimeoutMs: timeoutMs, connectTimeoutMs: timeoutMs, logger: quietLogger }),
  )
  const { errorCode, producerId, producerEpoch } = await cluster.request('any', InitProducerId, {
    transactionalId: null,
    transactionTimeoutMs: timeoutMs,
  })
  if (errorCode !== 0) throw new Error(`InitProducerId was rejected with error code ${errorCode}`)
  const partitions = leaders.map((leader, index): Partition => ({ index, leader, batches: 0 }))

  function nextBatchOf(partition: Partition): Buffer {
    const baseSequence = recordsPerBatch * partition.batches++
    const batch = new BatchBuilder({ codec: 'none', producerId, producerEpoch, baseSequence }, 16_384)
    const record = { timestamp: Date.now(), key: null, value, headers: [] }
    for (let count = 0; count < recordsPerBatch; count++) batch.append(record)
    return batch.build()
  }

  /** Writes to the partitions that have the fewest batches and share a leader. Returns their number. */
  async function sendRequest(batchesMax: number): Promise<number> {
    const leader = partitions.sort((a, b) => a.batches - b.batches)[0]?.leader ?? -1
    const partitionData = partitions
      .filter((partition) => partition.leader === leader)
      .slice(0, batchesMax)
      .map((partition) => ({ index: partition.index, records: [nextBatchOf(partition)] }))
    const topicData = [{ name: topic, partitionData }]
    const { responses } = await cluster.request(leader, Produce, { acks: -1, timeoutMs, topicData })
    const rejected = responses.flatMap((one) => one.partitionResponses).find((one) => one.errorCode !== 0)
    if (rejected !== undefined) throw new Error(`a batch was rejected with error code ${rejected.errorCode}`)
    return partitionData.length
  }

  return {
    async send(batches) {
      for (let left = batches; left > 0; ) left -= await sendRequest(Math.min(left, batchesPerRequestMax))
    },
    [Symbol.dispose]: () => cluster.close(),
  }
}

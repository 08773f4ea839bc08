/** `lograft consume --group-protocol share` */
import {
  type Admin,
  type Client,
  type ConsumerRecord,
  type Position,
  PostponeRecord,
} from '../../../../client/client.ts'
import { asKafkaError, partitionsOf } from '../../../../client/internal.ts'
import { isOutputClosed, printBytes } from '../terminal.ts'

export interface ShareGroupRead {
  readonly groupId: string
  readonly topic: string
  readonly from: Position
  readonly count: number | undefined
  readonly signal: AbortSignal
}

/** Accepts each record after printing it. */
export async function printShared(
  client: Client,
  { groupId, topic, from, count = Infinity, signal }: ShareGroupRead,
  render: (records: readonly ConsumerRecord[]) => Promise<Buffer>,
): Promise<void> {
  await setMissingOffsets(client.admin(), groupId, topic, from)
  // Do not prefetch with a count, because records acquired beyond it would use up one of their deliveries.
  const limit = count === Infinity ? {} : { prefetchMax: 0 }
  const worker = client.shareConsumer({
    groupId,
    topics: [topic],
    handlerTimeoutMs: Infinity,
    // Printing fails no record: an error closes the worker, and the record goes back without using an attempt.
    discardFailed: true,
    signal,
    ...limit,
  })
  let printed = 0
  const failures: unknown[] = []
  await worker.run(async (record) => {
    try {
      if (printed >= count) throw new Error('the count is reached')
      await render([record]).then(printBytes, (error: unknown) => {
        failures.push(error)
        throw error
      })
      if (isOutputClosed()) throw new Error('the output is closed')
      if (++printed === count) void worker.close()
    } catch {
      void worker.close()
      throw new PostponeRecord({ delayMs: 0 })
    }
  })
  if (failures.length > 0) throw failures[0]
}

/** Gives each partition without an offset its start. If the group has members, share.auto.offset.reset applies instead. */
async function setMissingOffsets(
  admin: Admin,
  groupId: string,
  topic: string,
  from: Position,
): Promise<void> {
  const ignoring = (code: string) => (error: unknown) => {
    if (asKafkaError(error).code !== code) throw error
  }
  const group = await admin.describeGroup(groupId).catch(ignoring('GROUP_ID_NOT_FOUND'))
  const offsets = group?.type === 'share' ? await admin.groupOffsets(group) : []
  const started = new Set(
    offsets.filter((row) => row.topic === topic && row.committed >= 0).map((row) => row.partition),
  )
  const partitions = partitionsOf(await admin.describeTopics([topic])).filter(
    ({ partition }) => !started.has(partition),
  )
  // After the first start, a partition without an offset has been added, so all its records are new.
  const to = started.size === 0 ? from : 'beginning'
  await admin.resetOffsets(groupId, { type: 'share', partitions, to }).catch(ignoring('NON_EMPTY_GROUP'))
}

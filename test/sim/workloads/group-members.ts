/** Members of a consumer group. They use the client library, and start again after an error. */

import { partitionName } from '../../../client/base/partition.ts'
import { type Context, sleep } from '../context.ts'
import { consumerRack } from '../racks.ts'
import { clientOf } from './producers.ts'
import { textOf } from './readers.ts'

export async function joinGroup(context: Context, name: string, group: string): Promise<void> {
  for (let start = 1; !context.isStopping; start++) {
    await consume(context, `${name}.${start}`, group)
    await sleep(context, 100)
  }
}

async function consume(context: Context, process: string, group: string): Promise<void> {
  const { recorder, clock } = context
  const client = clientOf(context, process)
  const consumer = client.consumer({
    topics: [...new Set(context.partitions.map(({ topic }) => topic))],
    groupId: group,
    from: 'beginning',
    sessionTimeoutMs: 6000,
    heartbeatIntervalMs: 500,
    rebalanceTimeoutMs: 2000,
    autoCommitIntervalMs: 300,
    fetchWaitMs: 100,
    rack: consumerRack(context, process),
    onTruncated: ({ topic, partition, divergedAt }) => {
      const key = partitionName({ topic, partition })
      if (!recorder.unsynced.has(key)) recorder.violate(`${process}: ${key} was truncated at ${divergedAt}`)
      recorder.begin(process).end('ok', { kind: 'seek', key })
    },
    rebalance: {
      // The next poll begins at the committed offset.
      assigned: (partitions) => {
        for (const tp of partitions)
          recorder.begin(process).end('ok', { kind: 'seek', key: partitionName(tp) })
      },
    },
  })
  const stopTimer = clock.setTimer(500, function check() {
    if (context.isStopping) void client.close({ timeoutMs: 500 }).catch(() => {})
    else clock.setTimer(500, check)
  })
  try {
    const batches = consumer.batches()
    for (;;) {
      const { value: batch, done } = await batches.next()
      if (done === true || batch === undefined) break
      // The operation begins only now, because a poll under an earlier assignment may have begun at any
      // offset.
      const begun = recorder.begin(process)
      recorder.count('a member read a batch')
      const records = batch.records.map(({ offset, value }) => [offset, textOf(value)] as const)
      begun.end('ok', {
        kind: 'poll',
        key: partitionName(batch),
        records,
        highWatermark: batch.highWatermark,
        logStart: -1,
        endedMs: clock.monotonic(),
        isFinal: false,
      })
    }
  } catch (error) {
    recorder.count(`member ${(error as { code?: string }).code ?? String(error)}`)
  }
  stopTimer.cancel()
  await client.close({ timeoutMs: 500 }).catch(() => {})
}

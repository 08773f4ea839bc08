/** `lograft transaction ...` */

import type { OpenTransaction } from '../../../../client/client.ts'
import { type ConfirmFlags, confirmOnCluster } from '../confirm.ts'
import { UsageError } from '../errors.ts'
import { count, nullIfUnknown } from '../format.ts'
import { print, printJson, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export function runTransactionList(flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const transactions = await client.admin().listTransactions()
    if (flags.json === true) {
      for (const transaction of transactions) await printJson(transaction)
      return
    }
    if (transactions.length === 0) return print('no transactions')
    return printTable(
      ['TRANSACTIONAL ID', 'COORDINATOR', 'PRODUCER ID', 'STATE'],
      transactions.map((row) => [row.transactionalId, row.coordinator, row.producerId, row.state]),
    )
  })
}

export function runTransactionDescribe(transactionalId: string, flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const found = await client.admin().describeTransaction(transactionalId)
    const { state, coordinator, producerId, producerEpoch, timeoutMs, startedMs, partitions } = found
    if (flags.json === true) return printJson({ ...found, startedMs: nullIfUnknown(startedMs) })
    const since = startedMs < 0 ? '' : ` since ${new Date(startedMs).toISOString()}`
    await print([
      `transactional id ${transactionalId}  ${state}${since}, coordinator ${coordinator}`,
      `  producer ${producerId}, epoch ${producerEpoch}, timeout ${timeoutMs} ms`,
      `  ${count(partitions.length, 'partition')} in the open transaction`,
    ])
    if (partitions.length === 0) return
    await printTable(
      ['  TOPIC', 'PARTITION'],
      partitions.map(({ topic, partition }) => [`  ${topic}`, partition]),
    )
  })
}

interface FindHangingFlags extends ClientFlags {
  readonly topic?: readonly string[]
  readonly olderThan: number
}

export function runTransactionFindHanging(flags: FindHangingFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const { topic: topics, olderThan } = flags
    const hanging = await client.admin().findHangingTransactions({
      olderThanMs: Math.round(olderThan * 60_000),
      ...(topics !== undefined && { topics }),
    })
    if (flags.json === true) {
      for (const transaction of hanging) await printJson(transaction)
      return
    }
    if (hanging.length === 0) return print('no hanging transactions')
    return printTable(
      ['TOPIC', 'PARTITION', 'START OFFSET', 'PRODUCER ID', 'EPOCH', 'LAST RECORD'],
      hanging.map((row) => [
        row.topic,
        row.partition,
        row.startOffset,
        row.producerId,
        row.producerEpoch,
        new Date(row.lastTimestamp).toISOString(),
      ]),
    )
  })
}

type AbortFlags = ClientFlags &
  ConfirmFlags &
  Partial<Pick<OpenTransaction, 'topic' | 'partition' | 'startOffset'>>

export async function runTransactionAbort(
  transactionalId: string | undefined,
  flags: AbortFlags,
): Promise<void> {
  const { topic, partition, startOffset, json } = flags
  const isHanging = topic !== undefined && partition !== undefined && startOffset !== undefined
  const isNamed = transactionalId !== undefined
  if (isHanging === isNamed || (isNamed && (topic ?? partition ?? startOffset) !== undefined))
    throw new UsageError(
      'transaction abort needs a transactional id, or --topic, --partition and --start-offset',
    )
  await withClient(flags, async (client) => {
    if (isNamed) {
      await confirmOnCluster(`abort the transaction of ${transactionalId}, and fence its producer?`, flags)
      await client.admin().fenceProducer(transactionalId)
      if (json === true) return printJson({ transactionalId, fenced: true })
      return print(`the producer of ${transactionalId} is fenced, and has no open transaction`)
    }
    if (!isHanging) return
    await confirmOnCluster(`abort the transaction at offset ${startOffset} of ${topic}-${partition}?`, flags)
    await client.admin().abortHangingTransaction({ topic, partition, startOffset })
    if (json === true) return printJson({ topic, partition, startOffset, aborted: true })
    return print(`the transaction at offset ${startOffset} of ${topic}-${partition} is aborted`)
  })
}

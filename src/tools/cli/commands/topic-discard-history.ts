/** `lograft topic discard-history NAME`: gives up histories in the object store that the cluster does not continue. */
import type { DiscardedHistory, HistoryChoice } from '../../../../client/client.ts'
import { type ConfirmFlags, confirmOnCluster, willAsk } from '../confirm.ts'
import { UsageError } from '../errors.ts'
import { print, printJson, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'
import { historyColumns, historyRow } from './topic-restore.ts'

interface DiscardFlags extends ClientFlags, ConfirmFlags {
  readonly topicId?: string
  readonly history?: HistoryChoice
  readonly dryRun?: boolean
}

export function runTopicDiscardHistory(name: string, flags: DiscardFlags): Promise<void> {
  const { topicId, history, dryRun = false } = flags
  if (typeof history === 'string') throw new UsageError('--history needs PARTITION=ID')
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const isAsking = willAsk(flags) && !dryRun
    if (isAsking) {
      await printHistories(await admin.discardHistories(name, { topicId, history, dryRun: true }))
      await confirmOnCluster('discard these histories, with the records that only they have?', flags)
    }
    const discarded = await admin.discardHistories(name, { topicId, history, dryRun })
    if (flags.json === true) {
      for (const one of discarded) await printJson(one)
      return
    }
    if (!isAsking) await printHistories(discarded)
    const histories = discarded.length === 1 ? '1 history' : `${discarded.length} histories`
    await print(`${histories} of topic ${name} ${dryRun ? 'would be discarded' : 'discarded'}`)
  })
}

function printHistories(histories: readonly DiscardedHistory[]): Promise<void> {
  return printTable(
    historyColumns,
    histories.map((one) => historyRow(one.partition, one)),
  )
}

/** `lograft topic trim` and `empty`: delete records, and keep the topic with its configs and offsets. */
import type { TopicMetadata } from '../../../../client/client.ts'
import { fullBrokersOf, futileTrimWarnings, stillFullWarnings } from '../../../operations/trim/full-disks.ts'
import { executeTrim, planTrim, type Trim, type TrimPosition } from '../../../operations/trim/trim-topic.ts'
import { type ConfirmFlags, confirmOnCluster, willAsk } from '../confirm.ts'
import { print, printJson, printTable, printWarning } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface TrimFlags extends ClientFlags, ConfirmFlags {
  readonly partition?: readonly number[]
  readonly dryRun?: boolean
}

/** The warnings about full disks are optional, so a missing controller must not hold up the deletion. */
const adviceTimeoutMs = 1500

export function runTopicTrim(topic: string, before: TrimPosition, flags: TrimFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const [admin, adviser] = [client.admin(), client.admin({ timeoutMs: adviceTimeoutMs })]
    const [described] = await admin.describeTopics([topic])
    const plan = await planTrim(admin, described as TopicMetadata, { before, partitions: flags.partition })
    for (const warning of plan.warnings) printWarning(warning)
    const moved = plan.trims.filter(({ from, to }) => to > from)
    const full = await fullBrokersOf(adviser, moved)
    for (const nodeId of full)
      for await (const warning of futileTrimWarnings(adviser, nodeId, moved)) printWarning(warning)
    if (flags.dryRun === true) return printTrims(plan.trims, flags)
    if (moved.length > 0 && willAsk(flags)) {
      await printTrims(moved, {})
      await confirmOnCluster(`delete the records of topic ${topic} before the new start?`, flags)
    }
    await executeTrim(admin, plan)
    await printTrims(plan.trims, flags)
    if (full.length > 0) for await (const warning of stillFullWarnings(adviser, moved)) printWarning(warning)
  })
}

async function printTrims(trims: readonly Trim[], { json, dryRun = false }: TrimFlags): Promise<void> {
  if (json === true) {
    for (const { topic, partition, from, to, end } of trims)
      await printJson({ topic, partition, from, to, end, dryRun })
    return
  }
  if (dryRun) await print('dry run: nothing was changed')
  await printTable(
    ['PARTITION', 'OLD START', 'NEW START', 'END'],
    trims.map(({ partition, from, to, end }) => [partition, from, to, end]),
  )
}

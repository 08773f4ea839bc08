/** `lograft cluster promote` */
import { Cluster, settingsOf } from '../../../../client/internal.ts'
import { isFollowing } from '../../../protocol/migrations.ts'
import { NameSelection } from '../../migrate/selection.ts'
import { confirmOnCluster } from '../confirm.ts'
import { copyLines, describeCopies, requestPromotion } from '../copies.ts'
import { CommandError } from '../errors.ts'
import { brokerNames, count } from '../format.ts'
import { print, printJson, printWarning } from '../terminal.ts'
import { type ClientFlags, withClientOptions } from '../with-client.ts'

interface PromoteFlags extends ClientFlags {
  readonly topic?: readonly string[]
  readonly undo?: boolean
  readonly yes?: boolean
}

export function runClusterPromote(flags: PromoteFlags): Promise<void> {
  return withClientOptions(flags, async (options) => {
    const cluster = new Cluster(settingsOf(options))
    await promote(cluster, flags).finally(() => cluster.close())
  })
}

async function promote(cluster: Cluster, flags: PromoteFlags): Promise<void> {
  const selection = new NameSelection(flags.topic)
  const { isEverything } = selection
  const isUndo = flags.undo === true
  const copies = (await describeCopies(cluster))
    .map((copy) => ({ ...copy, topics: copy.topics.filter((name) => selection.has(name)) }))
    .filter(({ topics, state }) => (isEverything || topics.length > 0) && !(isUndo && isFollowing(state)))
  const topics = copies.flatMap((copy) => copy.topics)
  const [unmatched] = selection.unmatched(topics)
  if (unmatched !== undefined)
    throw new CommandError(
      `nothing was changed: no ${isUndo ? 'promoted' : 'copied'} topic matches '${unmatched}'`,
    )
  const what = count(topics.length, 'topic')
  if (flags.json !== true) for (const line of copyLines(copies)) await print(line)
  await confirmOnCluster(
    isUndo
      ? `Let migrations change ${what} again, including any that still run? They may delete records.`
      : `Promote ${what}? Nothing more is copied from the source.`,
    flags,
  )
  const unreachableBrokers = await requestPromotion(cluster, { topics, isEverything, isUndo })
  if (unreachableBrokers.length > 0)
    printWarning(`${brokerNames(unreachableBrokers)} cannot be reached, and will apply this on reconnecting`)
  if (flags.json === true) await printJson({ topics, copies, unreachableBrokers })
  else if (isUndo) await print(`migrations may change ${what} again`)
  else await print(`promoted ${what}: clients may write, and migrations are refused`)
}

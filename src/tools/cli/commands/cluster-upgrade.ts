/** `lograft cluster upgrade` */

import { findFeatureLevel } from '../../../../client/internal.ts'
import { newestLevel } from '../../../machines/cluster/features.ts'
import { type ConfirmFlags, confirmOnCluster } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import { print, printJson, printWarning } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

export interface UpgradeFlags extends ClientFlags, ConfirmFlags {
  readonly dryRun?: boolean
}

export function runClusterUpgrade(flags: UpgradeFlags): Promise<void> {
  const dryRun = flags.dryRun === true
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const feature = findFeatureLevel(await admin.describeFeatures())
    if (feature === undefined) {
      throw new CommandError(
        'the controller has no lograft feature level: upgrade all brokers first (for Apache Kafka, use kafka-features)',
      )
    }
    const { name, level: from, maxLevel: to } = feature
    if (from < to && !dryRun)
      await confirmOnCluster(`finalize feature level ${to}, which rules out a rollback?`, flags)
    if (from < to) await admin.updateFeatures({ [name]: to }, { validateOnly: dryRun })
    if (flags.json === true) await printJson({ from, to, finalized: from === to || !dryRun })
    else await print(outcomeText(from, to, dryRun))
    if (to >= newestLevel) return
    const advice = `the controller runs an earlier release: for feature level ${newestLevel}, upgrade the remaining brokers, then run this command again`
    // An upgrade begins by raising the old release to its newest level, so a run that raised the level must not fail.
    if (from < to) return printWarning(advice)
    throw new CommandError(advice)
  })
}

function outcomeText(from: number, to: number, dryRun: boolean): string {
  if (from === to) return `the cluster is at feature level ${to}, the newest that its controller supports`
  if (dryRun) return `all brokers support feature level ${to}; the cluster stays at level ${from}`
  return `finalized feature level ${to} (was ${from}); older releases can no longer run in this cluster`
}

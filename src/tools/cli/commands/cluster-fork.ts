/** `lograft cluster fork`: makes stopped copies of data directories a cluster of their own. */
import { randomUUID } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { ClusterRecovery } from '../../recovery/cluster-recovery.ts'
import type { Fork } from '../../recovery/fork.ts'
import type { RecoveryPlan } from '../../recovery/recovery-plan.ts'
import type { StoppedBroker } from '../../recovery/stopped-broker.ts'
import { firstIdOf } from '../../supervisor/layout.ts'
import { confirm } from '../confirm.ts'
import { CommandError, UsageError } from '../errors.ts'
import { brokerNames } from '../format.ts'
import type { VoterAddress } from '../option-values.ts'
import { printJson, printMessage } from '../terminal.ts'
import { withStoppedBrokers } from '../with-stopped-brokers.ts'
import { exportTo, planSummary, printRecoveryPlan, type RecoverFlags, readExport } from './cluster-recover.ts'

export interface ForkFlags extends Pick<RecoverFlags, 'export' | 'with' | 'dryRun' | 'yes' | 'json'> {
  readonly voters?: readonly VoterAddress[]
  readonly clusterId?: string
}

export async function runClusterFork(paths: readonly string[], flags: ForkFlags): Promise<void> {
  if (flags.with !== undefined && flags.clusterId === undefined)
    throw new UsageError(`--with needs the same --cluster-id on every machine, for example ${randomUUID()}`)
  const voters = (flags.voters ?? []).map(({ nodeId, host, port }) => ({ id: nodeId, host, port }))
  const wanted = { clusterId: flags.clusterId ?? randomUUID(), voters }
  await withStoppedBrokers(paths, async (brokers) => {
    if (flags.export !== undefined) return await exportTo(flags.export, brokers)
    if (ClusterRecovery.isForked(brokers, wanted))
      return printMessage('This fork is complete here: start the brokers.')
    const survivors = (flags.with ?? []).flatMap(readExport)
    const recovery = await ClusterRecovery.prepare(brokers, { survivors, skipOffsets: 0, fork: wanted })
    const { plan } = recovery
    const { fork = wanted, controller } = plan
    const isOneHost = plan.survivors.every(({ nodeId }) => [nodeId, firstIdOf(nodeId)].includes(controller))
    if (voters.length === 0 && !isOneHost)
      throw new UsageError(
        'a fork of several hosts needs --voters, with the new addresses of its controllers',
      )
    if (!isDeepStrictEqual(fork, { clusterId: flags.clusterId ?? fork.clusterId, voters }))
      throw new CommandError(
        'a fork with different --voters or --cluster-id was interrupted here: repeat that one first',
      )
    if (flags.json === true) await printJson({ ...planSummary(plan), newClusterId: fork.clusterId })
    else await printRecoveryPlan(plan)
    if (flags.dryRun === true) return
    await confirm(
      `These directories can never rejoin cluster ${plan.clusterId}, so they must be copies.`,
      flags,
    )
    await recovery.apply()
    printMessage(nextSteps(plan, fork, brokers))
  })
}

function nextSteps(
  { survivors, lostBrokers }: RecoveryPlan,
  fork: Fork,
  local: readonly StoppedBroker[],
): string[] {
  const others = survivors
    .map(({ nodeId }) => nodeId)
    .filter((id) => local.every(({ nodeId }) => nodeId !== id))
  return [
    `The copy is now cluster ${fork.clusterId}. Where lograft.cluster.id is set, change it to this id.`,
    ...(others.length > 0
      ? [`Run this command with the same files and options for ${brokerNames(others)}.`]
      : []),
    `Start the brokers with their own listeners, and ${fork.voters.length > 0 ? 'these --voters' : 'without --voters or --join'}.`,
    ...(lostBrokers.length > 0
      ? [
          `Without ${brokerNames(lostBrokers)}, topics with min.insync.replicas above 1 may reject writes with acks=all.`,
        ]
      : []),
  ]
}

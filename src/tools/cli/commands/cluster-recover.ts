/** `lograft cluster recover`: rebuilds a cluster from the data directories of its stopped survivors. */
import { readFileSync, writeFileSync } from 'node:fs'
import { messageOf } from '../../../base/errors.ts'
import { isInternalTopic } from '../../../broker/partitions/internal-topics.ts'
import { decodeText } from '../../../io/text-encoding.ts'
import { ClusterRecovery } from '../../recovery/cluster-recovery.ts'
import { checkInspection, type Inspection, inspect } from '../../recovery/inspection.ts'
import type { ForcedPartition, RecoveryPlan } from '../../recovery/recovery-plan.ts'
import type { StoppedBroker } from '../../recovery/stopped-broker.ts'
import { adviceAfterRecovery } from '../../recovery/store-advice.ts'
import { confirm } from '../confirm.ts'
import { CommandError, UsageError } from '../errors.ts'
import { brokerNames, count } from '../format.ts'
import { print, printJson, printMessage, printTable } from '../terminal.ts'
import { withStoppedBrokers } from '../with-stopped-brokers.ts'

export interface RecoverFlags {
  readonly export?: string
  readonly with?: readonly string[]
  readonly skipOffsets?: number
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly json?: boolean
}

export async function runClusterRecover(paths: readonly string[], flags: RecoverFlags): Promise<void> {
  await withStoppedBrokers(paths, async (brokers) => {
    if (flags.export !== undefined) return await exportTo(flags.export, brokers)
    const survivors = (flags.with ?? []).flatMap(readExport)
    const recovery = await ClusterRecovery.prepare(brokers, {
      survivors,
      skipOffsets: flags.skipOffsets ?? 0,
    })
    const { plan, pending, isResumed } = recovery
    if (pending.length === 0) return printMessage('This recovery is complete here: start the brokers.')
    if (isResumed) printMessage('An interrupted recovery continues with its original plan.')
    await (flags.json === true ? printJson(planSummary(plan)) : printRecoveryPlan(plan))
    printMessage(adviceAfterRecovery(plan))
    if (flags.dryRun === true) return
    if (flags.skipOffsets === undefined && !isResumed && reusesOffsets(plan))
      throw new UsageError(
        'nothing was changed, because records may be lost: pass --skip-offsets with more than any partition may have lost, or with 0 to use their offsets and schema ids again',
      )
    await confirm('This cannot be undone.', flags)
    await recovery.apply()
    printMessage(nextSteps(plan, brokers))
  })
}

export async function exportTo(path: string, brokers: readonly StoppedBroker[]): Promise<void> {
  const inspections: Inspection[] = []
  for (const broker of brokers) inspections.push(await inspect(broker))
  try {
    writeFileSync(path, `${JSON.stringify(inspections)}\n`)
  } catch (error) {
    throw new CommandError(`--export: ${path} cannot be written: ${messageOf(error)}`)
  }
  printMessage(
    `Wrote ${path}. Pass the files of all survivors with --with on every machine, and start no broker until then.`,
  )
}

export function readExport(path: string): Inspection[] {
  let content: unknown
  try {
    content = JSON.parse(decodeText(readFileSync(path)))
  } catch (error) {
    throw new UsageError(`--with: ${path} cannot be read: ${messageOf(error)}`)
  }
  return (Array.isArray(content) ? content : [content]).map((one) => checkInspection(one, path))
}

export function planSummary({
  clusterId,
  survivors,
  lostBrokers,
  controller,
  partitions,
  unaffected,
  orphans,
}: RecoveryPlan) {
  return {
    ...{
      clusterId,
      survivors: survivors.map(({ nodeId }) => nodeId),
      lostBrokers,
      controller,
      unaffected,
      orphans,
    },
    partitions: partitions.map(({ topic, index, source, loss, endOffset, nextOffset, hasHoles, holes }) => {
      return {
        topic,
        partition: index,
        source,
        loss,
        endOffset,
        nextOffset,
        ...(hasHoles && { hasDamage: true, damagedOffsets: holes }),
      }
    }),
  }
}

export async function printRecoveryPlan(plan: RecoveryPlan): Promise<void> {
  const { clusterId, survivors, lostBrokers, controller, partitions, unaffected, orphans } = plan
  await print([
    `Cluster ${clusterId}`,
    `${plan.fork ? 'Copies' : 'Survivors'}: ${survivors.map(({ nodeId }) => nodeId).join(', ')}`,
    `${plan.fork ? 'Not copied' : 'Lost, to be fenced'}: ${lostBrokers.join(', ') || 'none'}`,
    `Metadata: as broker ${controller} has it. Later changes of topics, settings, users and ACLs are lost.`,
    `${count(unaffected, 'partition')} can continue unchanged.`,
  ])
  if (partitions.length > 0) {
    await print('')
    const rows = partitions.map((one) => [
      one.topic,
      one.index,
      one.source,
      describeLoss(one),
      one.nextOffset,
    ])
    await printTable(
      ['topic', 'partition', 'source', 'may lose', 'next offset'],
      rows.map((row) => row.map(String)),
    )
  }
  for (const { nodeId, name } of orphans)
    await print(
      `partitions/${name} of broker ${nodeId} has records, but is not in that metadata, and is moved to orphans/.`,
    )
  if (plan.fork === undefined && reusesOffsets(plan))
    await print([
      '',
      'The offsets of lost records are used again, so a consumer that has read them may skip new records. --skip-offsets prevents that.',
    ])
}

function reusesOffsets({ partitions }: RecoveryPlan): boolean {
  return partitions.some(
    ({ topic, loss, endOffset, nextOffset }) =>
      loss !== 'none' && nextOffset === endOffset && !isInternalTopic(topic),
  )
}

/** The table has one line for each partition, and `--json` lists all holes. */
const namedHolesMax = 5

function describeLoss({ loss, endOffset, hasHoles, holes = [] }: ForcedPartition): string {
  const ranges = holes.slice(0, namedHolesMax).map((hole) => `${hole.offset}-${hole.endOffset - 1}`)
  if (holes.length > namedHolesMax) ranges.push(`${holes.length - namedHolesMax} more`)
  const named = ranges.length > 0 ? ` (${ranges.join(', ')})` : ''
  if (hasHoles === true) return `damaged batches${named}, and offsets from ${endOffset} on`
  return { none: 'nothing', tail: `offsets from ${endOffset} on`, all: 'ALL RECORDS' }[loss]
}

function nextSteps({ survivors, lostBrokers }: RecoveryPlan, local: readonly StoppedBroker[]): string[] {
  const others = survivors
    .map(({ nodeId }) => nodeId)
    .filter((id) => local.every(({ nodeId }) => nodeId !== id))
  return [
    `Recovered ${count(local.length, 'data directory', 'data directories')}.`,
    ...(others.length > 0
      ? [`Run this command with the same files and options for ${brokerNames(others)}.`]
      : []),
    'Start the survivors as usual.',
    ...(lostBrokers.length > 0
      ? [
          `Then start ${brokerNames(lostBrokers)} with empty data directories, or add other brokers and decommission the lost ones.`,
          'Start them only while the survivors run. If --voters names no survivor, use --join instead, or they create a new cluster.',
          'Until then, topics with min.insync.replicas above 1 may reject writes with acks=all.',
        ]
      : []),
    'Replaced copies of logs, also of the metadata, are moved to damaged/. They may have records that the partitions lack:',
    'run lograft log recover on each copy of a topic that lograft log kept lists, before you delete it.',
    'Restart transactional producers: they are fenced, and their open transactions are aborted.',
  ]
}

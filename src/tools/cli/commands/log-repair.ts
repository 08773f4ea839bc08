/** `lograft log repair`: keeps the intact part of damaged logs that have no other replica. */
import { Faulted } from '../../../base/errors.ts'
import { needsRepair } from '../../../log/recovery/log-condition.ts'
import type { Loss } from '../../../log/recovery/salvage.ts'
import { describeLoss, LogRepair } from '../../recovery/log-repair.ts'
import type { StoppedBroker } from '../../recovery/stopped-broker.ts'
import { adviceOnLostRecords } from '../../recovery/store-advice.ts'
import { confirm } from '../confirm.ts'
import { CommandError, UsageError } from '../errors.ts'
import { brokerNames, count } from '../format.ts'
import { print, printJson, printMessage, startProgressBar } from '../terminal.ts'
import { withStoppedBrokers } from '../with-stopped-brokers.ts'

export interface LogRepairFlags {
  readonly topic?: string
  readonly partition?: number
  readonly nextOffset?: number
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly json?: boolean
}

export async function runLogRepair(path: string, flags: LogRepairFlags): Promise<void> {
  if (flags.partition !== undefined && flags.topic === undefined)
    throw new UsageError('--partition needs --topic')
  if (flags.nextOffset !== undefined && flags.partition === undefined)
    throw new UsageError('--next-offset needs --topic and --partition')
  await withStoppedBrokers([path], (brokers) => repair(brokers, flags))
}

async function repair(brokers: readonly StoppedBroker[], flags: LogRepairFlags): Promise<void> {
  const logs: LogRepair[] = []
  for (const broker of brokers) {
    broker.checkStartable()
    logs.push(...(await selectLogs(broker, flags)))
  }
  const { topic, partition } = flags
  if (logs.length === 0 && topic !== undefined) {
    const subject = partition === undefined ? `topic '${topic}'` : `${topic}-${partition}`
    const names = brokerNames(brokers.map(({ nodeId }) => nodeId))
    throw new CommandError(`${names} ${brokers.length === 1 ? 'has' : 'have'} no replica of ${subject}`)
  }
  const damaged = await findDamaged(logs)
  if (damaged.length === 0) {
    const unused = flags.nextOffset === undefined ? '' : ' Nothing was changed for --next-offset.'
    return printMessage(`Checked ${count(logs.length, 'log')}: none is damaged.${unused}`)
  }
  const repairable: LogRepair[] = []
  const tieredWithLoss: string[] = []
  for (const log of damaged) {
    const outcome = await planOf(log)
    await printOutcome(log, outcome, flags)
    if (typeof outcome === 'string') continue
    repairable.push(log)
    if (outcome.markers.some((marker) => marker.outcome === 'unknown'))
      printMessage(
        `${log.topic.name}-${log.index}: a transaction of unknown outcome is aborted only up to the lost offsets. Any ` +
          'records that it has after them, or in other partitions, may be committed: check the application.',
      )
    if (log.isTiered && (outcome.lost.length > 0 || !outcome.isEndKnown)) tieredWithLoss.push(log.topic.name)
  }
  if (tieredWithLoss.length > 0) printMessage(adviceOnLostRecords(tieredWithLoss))
  const left = damaged.length - repairable.length
  if (flags.dryRun === true) {
    if (left > 0)
      printMessage(`${count(left, 'damaged log')} would not be repaired, so the repair would exit with 1.`)
    return
  }
  if (repairable.length > 0) {
    await confirm(`${count(repairable.length, 'log')} will continue without the lost records.`, flags)
    for (const log of repairable) await log.apply()
    const kept = repairable.some((log) => log.hasCutFiles)
      ? ' Damaged bytes are kept in *.cut files next to the segments.'
      : ''
    printMessage(`Repaired ${count(repairable.length, 'log')}.${kept}`)
  }
  if (left > 0) throw new CommandError(`${count(left, 'damaged log')} not repaired (see above)`)
}

async function selectLogs(
  broker: StoppedBroker,
  { topic, partition, nextOffset = 0 }: LogRepairFlags,
): Promise<LogRepair[]> {
  const { topics } = await broker.clusterState().catch((error: unknown) => {
    if (!(error instanceof Faulted) || error.source !== 'bytes') throw error
    throw new CommandError(
      `the metadata log cannot be repaired this way (see docs/recovery.md): ${error.description}`,
    )
  })
  return [...topics.all()]
    .filter(({ name }) => name === (topic ?? name))
    .flatMap((one) =>
      [...one.placements.keys()]
        .filter((index) => index === (partition ?? index) && one.placements[index]?.includes(broker.nodeId))
        .map((index) => new LogRepair(broker, one, index, nextOffset)),
    )
}

async function findDamaged(logs: readonly LogRepair[]): Promise<LogRepair[]> {
  const bar = await startProgressBar('check', logs.length)
  const damaged: LogRepair[] = []
  const rebuilt: LogRepair[] = []
  try {
    for (const [at, log] of logs.entries()) {
      const condition = await log.check()
      if (needsRepair(condition)) damaged.push(log)
      if (condition === 'rebuilt') rebuilt.push(log)
      bar.update(at + 1)
    }
  } finally {
    bar.stop()
  }
  for (const { topic, index } of rebuilt)
    printMessage(
      `${topic.name}-${index}: its barrier file was damaged, or a segment had stray bytes. That file has been written again, as at a start.`,
    )
  return damaged
}

/** The loss, or why the log is not repaired. */
async function planOf(log: LogRepair): Promise<Loss | string> {
  if (log.replicas > 1 && log.isOnlySource)
    return 'it was being reassigned, and the target may lack its records (see "An only replica is lost during a move" in docs/recovery.md)'
  if (log.replicas > 1)
    return 'the running broker restores it from its other replicas when it finds the damage'
  try {
    return await log.plan()
  } catch (error) {
    if (error instanceof Faulted && error.source === 'bytes') return error.description
    throw error
  }
}

async function printOutcome(
  { topic, index, directory }: LogRepair,
  outcome: Loss | string,
  flags: LogRepairFlags,
): Promise<void> {
  if (flags.json !== true) {
    const text =
      typeof outcome === 'string' ? `damaged, and left as it is: ${outcome}` : describeLoss(outcome)
    return await print(`${topic.name}-${index}: ${text}`)
  }
  const log = { topic: topic.name, partition: index, folder: directory }
  if (typeof outcome === 'string') return await printJson({ ...log, problem: outcome })
  await printJson({
    ...log,
    lost: outcome.lost.map(({ from, to }) => ({ firstOffset: from, lastOffset: to - 1 })),
    nextOffset: outcome.endOffset,
    isEndKnown: outcome.isEndKnown,
    transactions: outcome.markers.map(({ producerId, firstOffset, outcome }) => ({
      producerId,
      firstOffset,
      outcome,
    })),
  })
}

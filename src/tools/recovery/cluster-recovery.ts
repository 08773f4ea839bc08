/**
 * The recovery of a cluster in the data directories of one machine. Its input is stored in each directory before
 * anything changes, and no broker starts while that file exists, so an interrupted recovery can only be completed.
 */
import { Value } from 'typebox/value'
import { fencedName, recoveryPlanName } from '../../broker/storage/fence.ts'
import { DataFolderRefused } from '../../broker/storage/identity.ts'
import { readWholeFile, replaceWholeFile } from '../../log/files/whole-file.ts'
import { applyRecovery } from './apply.ts'
import type { Fork } from './fork.ts'
import { checkInspection, type Inspection, inspect } from './inspection.ts'
import { planRecovery, type RecoveryInput, type RecoveryPlan } from './recovery-plan.ts'
import type { StoppedBroker } from './stopped-broker.ts'

export class ClusterRecovery {
  /**
   * @param given the inspections of survivors on other machines; those of `local` may be among them
   * @throws DataFolderRefused; Faulted
   */
  static async prepare(local: readonly StoppedBroker[], given: RecoveryInput): Promise<ClusterRecovery> {
    const interrupted = local.map(readInput).find((input) => input !== null)
    if (interrupted !== undefined && (interrupted.fork === undefined) !== (given.fork === undefined)) {
      const command = interrupted.fork === undefined ? 'recover' : 'fork'
      throw new DataFolderRefused(
        `\`lograft cluster ${command}\` was interrupted here: run that command again first`,
      )
    }
    const input = interrupted ?? { ...given, survivors: await allSurvivors(local, given.survivors) }
    const plan = planRecovery(input)
    const pending = local.filter((broker) => isPending(broker, plan))
    const hasExport = ({ nodeId }: StoppedBroker): boolean =>
      interrupted !== undefined || given.survivors.some((one) => one.nodeId === nodeId)
    for (const broker of pending.filter(hasExport))
      if (readInput(broker) === null) await checkUnchanged(broker, plan)
    return new ClusterRecovery(plan, input, pending, interrupted !== undefined)
  }

  /** Whether `fork` is complete in all these directories. Its cluster id is also the id of its recovery. @throws Faulted */
  static isForked(local: readonly StoppedBroker[], fork: Fork): boolean {
    return local.every(
      (broker) => broker.directory.identity.recoveryId === fork.clusterId && readInput(broker) === null,
    )
  }
  readonly plan: RecoveryPlan
  private readonly input: RecoveryInput
  /** The directories that this plan has not been applied to yet. */
  readonly pending: readonly StoppedBroker[]
  readonly isResumed: boolean

  private constructor(
    plan: RecoveryPlan,
    input: RecoveryInput,
    pending: readonly StoppedBroker[],
    isResumed: boolean,
  ) {
    this.plan = plan
    this.input = input
    this.pending = pending
    this.isResumed = isResumed
  }

  /** @throws Faulted */
  async apply(): Promise<void> {
    const bytes = Buffer.from(JSON.stringify(this.input))
    for (const { world, files, directory } of this.pending) {
      await replaceWholeFile({ disk: world.disk, files }, `${directory.path}/${recoveryPlanName}`, [bytes])
      await world.disk.syncFolder(directory.path)
    }
    for (const broker of this.pending) await applyRecovery(broker, this.plan)
    for (const { world, directory } of this.pending) {
      for (const name of [fencedName, recoveryPlanName]) {
        world.disk.remove(`${directory.path}/${name}`)
        await world.disk.syncFolder(directory.path)
      }
    }
  }
}

async function allSurvivors(
  local: readonly StoppedBroker[],
  given: readonly Inspection[],
): Promise<Inspection[]> {
  const survivors = [...given]
  for (const broker of local) {
    if (given.some(({ nodeId }) => nodeId === broker.nodeId)) continue
    if (broker.world.disk.stat(`${broker.directory.path}/${fencedName}`) !== null)
      throw new DataFolderRefused(
        `${broker.directory.path} is fenced: its cluster has been recovered without it`,
      )
    survivors.push(await inspect(broker))
  }
  return survivors
}

function isPending(broker: StoppedBroker, plan: RecoveryPlan): boolean {
  const { recoveries, recoveryId } = broker.directory.identity
  return recoveries !== plan.recoveries || recoveryId !== plan.recoveryId || readInput(broker) !== null
}

/** Refuses a directory that differs from its exported inspection, because the other machines plan with the export. */
async function checkUnchanged(broker: StoppedBroker, { survivors }: RecoveryPlan): Promise<void> {
  const planned = survivors.find(({ nodeId }) => nodeId === broker.nodeId)
  if (Value.Equal(planned, await inspect(broker))) return
  throw new DataFolderRefused(
    planned === undefined
      ? `${broker.directory.path} is not part of the interrupted recovery: complete that one without it`
      : `${broker.directory.path} has changed since its export: export it again, and give the new file to all survivors`,
  )
}

function readInput({ world, files, directory }: StoppedBroker): RecoveryInput | null {
  const path = `${directory.path}/${recoveryPlanName}`
  const bytes = readWholeFile({ disk: world.disk, files }, path)
  if (bytes.length === 0) return null
  const input = JSON.parse(bytes.toString()) as RecoveryInput
  return { ...input, survivors: input.survivors.map((survivor) => checkInspection(survivor, path)) }
}

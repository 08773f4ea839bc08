/** `lograft apply FILE` */
import { messageOf } from '../../../base/errors.ts'
import { NodeDisk } from '../../../io/node-disk.ts'
import { type ClusterDeclaration, readDeclaration } from '../../../operations/declaration/declaration.ts'
import { DeclarationError } from '../../../operations/declaration/declaration-error.ts'
import { changeCount, executePlan } from '../../../operations/declaration/execute-plan.ts'
import { type ApplyPlan, type ApplyTarget, planDeclaration } from '../../../operations/declaration/plan.ts'
import { type ConfirmFlags, confirm } from '../confirm.ts'
import { chooseCluster, describeChoice } from '../contexts/cluster-choice.ts'
import { CommandError, NoRegistry, UsageError } from '../errors.ts'
import { count } from '../format.ts'
import { planJson, planLines } from '../plan-output.ts'
import { print, printJson } from '../terminal.ts'
import { type ClientFlags, type RegistryFinder, withClient } from '../with-client.ts'
import { announceRegistry } from '../with-registry.ts'

interface ApplyFlags extends ClientFlags, ConfirmFlags {
  readonly dryRun?: boolean
  readonly check?: boolean
  readonly prune?: boolean
  readonly skipSchemas?: boolean
  readonly skipRecords?: boolean
}

/** It differs from the code of a failure, so that a script can tell drift from a cluster that does not respond. */
const driftExitCode = 3
const mistakesShownMax = 20

export function runApply(file: string, flags: ApplyFlags): Promise<void> {
  const declaration = selectedParts(read(file), flags)
  const options = { prunes: flags.prune === true, needsRights: flags.check !== true }
  return withClient(flags, async (client, findRegistry) => {
    const target: ApplyTarget = { client, registry: await registryFor(declaration, findRegistry, flags) }
    const plan = await planDeclaration(target, declaration, options)
    const say = (line: string) => (flags.json === true ? undefined : print(line))
    if (plan.rejections.length > 0 || (plan.conflicts.length > 0 && flags.check !== true))
      throw new CommandError([
        ...mistakeLines([...plan.rejections, ...plan.conflicts]),
        'nothing was changed',
      ])
    if (flags.json === true) for (const value of planJson(plan)) await printJson(value)
    else await print(planLines(plan))
    const changes = count(changeCount(plan), 'change')
    if (changeCount(plan) + plan.conflicts.length === 0) return say(`the cluster matches ${file}`)
    if (flags.check === true)
      throw new CommandError(
        [`the cluster differs from ${file}`, ...mistakeLines(plan.conflicts)],
        driftExitCode,
      )
    if (flags.dryRun === true) return say(`${changes} to make; nothing was changed`)
    await confirmRisks(target, plan, flags)
    await executePlan(target, plan)
    return say(`${changes} made`)
  })
}

function read(file: string): ClusterDeclaration {
  try {
    return readDeclaration(new NodeDisk(), file, [])
  } catch (error) {
    throw error instanceof DeclarationError ? new UsageError(error.message) : error
  }
}

function selectedParts({ schemas, topics }: ClusterDeclaration, flags: ApplyFlags): ClusterDeclaration {
  if (flags.skipRecords === true) topics = topics.map((topic) => ({ ...topic, records: [] }))
  if (flags.skipSchemas !== true) return { schemas, topics }
  const seed = topics
    .flatMap(({ records }) => records)
    .find((one) => (one.schemas.key ?? one.schemas.value) !== null)
  if (seed === undefined) return { schemas: [], topics }
  const reason = 'this record needs a schema, so --skip-schemas also needs --skip-records'
  throw new UsageError(new DeclarationError(seed.at, reason).message)
}

async function registryFor(
  { schemas: [first] }: ClusterDeclaration,
  findRegistry: RegistryFinder,
  flags: ApplyFlags,
) {
  if (first === undefined) return null
  const { registry, address } = await findRegistry().catch((error: unknown) => {
    if (!(error instanceof NoRegistry)) throw error
    throw new UsageError(
      new DeclarationError(first.at, `${messageOf(error)}. --skip-schemas ignores them`).message,
    )
  })
  if (flags.changes !== undefined && flags.registry === undefined)
    announceRegistry(chooseCluster(flags, process.env), address)
  return registry
}

function mistakeLines(mistakes: readonly DeclarationError[]): string[] {
  const lines = mistakes.slice(0, mistakesShownMax).map(({ message }) => message)
  return mistakes.length > lines.length ? [...lines, `and ${mistakes.length - lines.length} more`] : lines
}

async function confirmRisks(target: ApplyTarget, plan: ApplyPlan, flags: ApplyFlags): Promise<void> {
  const risky = plan.topics.filter(({ risks }) => risks.length > 0)
  if (risky.length === 0 || flags.yes === true) return
  const cluster = describeChoice(chooseCluster(flags, process.env))
  const question = `On ${cluster}: accept the consequences for ${count(risky.length, 'topic')}? They cannot be undone.`
  await confirm(question, flags, { awaitsPipe: false })
  // A person may take long to answer, and has confirmed only what was shown.
  const current = await planDeclaration(target, plan.declaration, plan.options)
  if (outlineOf(current) !== outlineOf(plan))
    throw new CommandError(
      'the cluster has changed in the meantime, so nothing was changed: run the command again',
    )
}

/** Omits the wording of the risks, whose counts change with every record. */
function outlineOf({ topics, schemas, rejections, conflicts }: ApplyPlan): string {
  const outlines = topics.map(({ state, group, risks }) => [state, group, risks.length > 0])
  return JSON.stringify([outlines, schemas.changes.length, rejections.length, conflicts.length])
}

import { createInterface } from 'node:readline'
import { type ClusterFlags, chooseCluster, describeChoice } from './contexts/cluster-choice.ts'
import { CommandError, UsageError } from './errors.ts'
import { invokerOf, isCi } from './invoker.ts'
import { processAncestry } from './process-ancestry.ts'
import { printMessage, printPrompt } from './terminal.ts'

export interface ConfirmFlags {
  readonly yes?: boolean
}

/** Whether `confirmIfTyped` asks: there is no --yes, no stream is redirected, and no script runs the command. */
export function willAsk(flags: ConfirmFlags): boolean {
  return (
    flags.yes !== true &&
    [process.stdin, process.stdout, process.stderr].every(({ isTTY }) => isTTY) &&
    invokerOf(process.env, processAncestry()) === 'person'
  )
}

/** As `confirm`, but continues without a question unless a person has typed the command: scripts need no --yes. */
export async function confirmIfTyped(question: string, flags: ConfirmFlags): Promise<void> {
  if (willAsk(flags)) await confirm(question, flags)
}

/** As `confirmIfTyped`, and names the cluster, which a context or a variable may have chosen unnoticed. */
export async function confirmOnCluster(question: string, flags: ConfirmFlags & ClusterFlags): Promise<void> {
  if (willAsk(flags))
    await confirm(`On ${describeChoice(chooseCluster(flags, process.env))}: ${question}`, flags)
}

/** No person sits at a terminal under CI, but a program such as expect may respond. */
const ciResponseMs = 5_000

/**
 * Asks before something that cannot be undone.
 * @param awaitsPipe false for a command that scripts run without expecting a question, and so with a pipe left open
 * @throws CommandError unless the response is yes
 */
export async function confirm(
  question: string,
  flags: ConfirmFlags,
  { awaitsPipe = true } = {},
): Promise<void> {
  if (flags.yes === true) return
  const isUnattended = process.stdin.isTTY ? isCi(process.env) : !awaitsPipe
  const signal = isUnattended ? AbortSignal.timeout(ciResponseMs) : undefined
  printPrompt(`${question} Type yes to continue: `)
  for await (const line of createInterface({ input: process.stdin, signal })) {
    process.stdin.destroy()
    if (line.trim().toLowerCase() === 'yes') return
    throw new CommandError('not confirmed, so nothing was changed')
  }
  printMessage('')
  throw new UsageError('nothing was changed: confirm on a terminal, or pass --yes')
}

/**
 * Assembles the command line from its declarations, and runs it. Every action imports its own file, so that a
 * command loads no code of the others.
 */

import { Command, CommanderError } from 'commander'
import { Faulted } from '../../base/errors.ts'
import { readVersion } from '../../io/package-files.ts'
import { addAcl } from './declarations/acl.ts'
import { addApply } from './declarations/apply.ts'
import { addBackup } from './declarations/backup.ts'
import { addBench } from './declarations/bench.ts'
import { addCluster } from './declarations/cluster.ts'
import { addCompletion } from './declarations/completion.ts'
import { addConsume } from './declarations/consume.ts'
import { addContext } from './declarations/context.ts'
import { addDeadLetter } from './declarations/dead-letter.ts'
import { addDev } from './declarations/dev.ts'
import { addGroup } from './declarations/group.ts'
import { addLog } from './declarations/log.ts'
import { addMigrate } from './declarations/migrate.ts'
import { addProduce } from './declarations/produce.ts'
import { addQueue } from './declarations/queue.ts'
import { addQuota } from './declarations/quota.ts'
import { addRun } from './declarations/run.ts'
import { addSchema } from './declarations/schema.ts'
import { addSnapshot } from './declarations/snapshot.ts'
import { addStart, type Hooks } from './declarations/start.ts'
import { addTopic } from './declarations/topic.ts'
import { addTransaction } from './declarations/transaction.ts'
import { addUser } from './declarations/user.ts'
import { equivalentOf } from './equivalents.ts'
import { CommandError, exitCodes } from './errors.ts'
import { moveLeadingFlags, subcommandOf } from './leading-flags.ts'
import { acceptChoiceSpellings } from './option-values.ts'
import { OutputLost, outputFailure, printBug, printMessage, watchStdout } from './terminal.ts'

/** Makes the program of a supervisor's children a part of the script of `lograft start`. */
export const loadSupervisedProcess = () => import('./start/supervised-process.ts')

/** Runs a command line and returns the exit code. */
export async function run(words: readonly string[], hooks: Hooks = {}): Promise<number> {
  watchStdout()
  // The timers of `World` are unreferenced, so the process would otherwise exit while a command waits for one.
  const keepAlive = setInterval(() => {}, 60_000)
  const code = await runCommand(words, hooks).finally(() => clearInterval(keepAlive))
  const failure = await outputFailure()
  if (failure === null) return code
  printMessage(`lograft: ${failure}`)
  return exitCodes.failed
}

async function runCommand(words: readonly string[], hooks: Hooks): Promise<number> {
  try {
    const root = program(words, hooks)
    await root.parseAsync(moveLeadingFlags(root, words), { from: 'user' })
    return exitCodes.done
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.usage
    if (error instanceof OutputLost) return error.exitCode
    if (error instanceof CommandError) {
      printMessage([error.lines].flat().map((line, at) => `${at === 0 ? 'lograft:' : ' '} ${line}`))
      return error.exitCode
    }
    if (error instanceof Faulted) {
      printMessage(`lograft: ${error.description}`)
      return exitCodes.failed
    }
    printBug('internal error', error)
    return exitCodes.failed
  }
}

/**
 * Builds the command-line parser. To start faster, it declares only the command that the first word names, or all
 * commands if that word names none. docs/reference/cli.md is generated from the result.
 */
export function program(words: readonly string[], hooks: Hooks = {}): Command {
  const root = new Command('lograft')
    .description('A Kafka-compatible commit-log broker, and tools for any Kafka cluster.')
    .version(version, '--version', 'Print the version.')
    .helpOption('-h, --help', 'Print this help.')
    .exitOverride()
    .configureHelp({ helpWidth: 100 })
    .showSuggestionAfterError()
    .addHelpText(
      'after',
      '\n--context, --bootstrap and --command-config may also come before the command.' +
        '\nExit codes: 0 done, 1 failed, 2 wrong usage. Results go to stdout, logs and messages to stderr.',
    )
  const groups: Readonly<Record<string, (root: Command) => void>> = {
    start: () => addStart(root, version, hooks),
    dev: () => addDev(root, version),
    run: () => addRun(root, words),
    topic: addTopic,
    apply: addApply,
    produce: addProduce,
    consume: addConsume,
    group: addGroup,
    queue: addQueue,
    schema: addSchema,
    'dead-letter': addDeadLetter,
    snapshot: addSnapshot,
    transaction: addTransaction,
    acl: addAcl,
    user: addUser,
    quota: addQuota,
    cluster: addCluster,
    backup: addBackup,
    migrate: addMigrate,
    log: addLog,
    bench: addBench,
    context: addContext,
    completion: () => addCompletion(root, () => program([])),
  }
  const [first = ''] = words
  for (const [name, add] of Object.entries(groups))
    if (name === first || !Object.hasOwn(groups, first)) add(root)
  for (const command of [root, ...root.commands]) if (command.commands.length > 0) addHelp(command)
  for (const group of root.commands) subcommandOf(group, 'list')?.alias('ls')
  acceptChoiceSpellings(root)
  configureUsageErrors(root)
  return root
}

const version = readVersion()

function configureUsageErrors(command: Command): void {
  command.configureOutput({ outputError: (text) => printUsageError(text, command) })
  for (const each of command.commands) configureUsageErrors(each)
}

/** Commander's errors quote what was typed, and have a suggestion on a line of its own. A known equivalent replaces that. */
function printUsageError(text: string, command: Command): void {
  const [error = '', ...suggestion] = text
    .trimEnd()
    .replace(/^error: /, 'lograft: ')
    .split(/\n(?=\(Did you mean [^\n]*$)/)
  const [, word = ''] = /^lograft: unknown (?:command|option) '(-\w|[\w-]+)/.exec(error) ?? []
  const equivalent = equivalentOf(command, word)
  printMessage([error, ...(equivalent === undefined ? suggestion : [`(Use ${equivalent}.)`])])
}

/** Replaces the help command of commander, which ignores all names but the first. */
function addHelp(group: Command): void {
  group
    .command('help [COMMAND...]')
    .description('Print the help of a command.')
    .allowUnknownOption()
    .action(async (names: string[]) => {
      let command = group
      for (const name of names) {
        // What follows a command without subcommands are its arguments.
        if (command.commands.length === 0) break
        const subcommand = subcommandOf(command, name)
        if (subcommand === undefined) {
          // Parsing the name ends with commander's error for it, which suggests a similar command.
          await command.parseAsync([name], { from: 'user' })
          return
        }
        command = subcommand
      }
      command.help()
    })
}

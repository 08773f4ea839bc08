/** Declares `lograft context`. */
import type { Command } from 'commander'
import * as values from '../option-values.ts'
import { addBootstrapFlags, yesOption } from './client-flags.ts'

export function addContext(root: Command): void {
  const commands = () => import('../commands/context.ts')
  const context = root
    .command('context')
    .description('Save the address, security and registry of clusters under names.')
  addSettingFlags(context.command('create <NAME>'))
    .description('Create a context.')
    .option('--use', 'also make it the current context')
    .addHelpText(
      'after',
      `
Examples:
  lograft context create staging -b staging:9092 --registry http://staging:8081 --use
  lograft context create prod --command-config client.properties`,
    )
    .action(async (name, options) => (await commands()).runContextCreate(name, options))
  addSettingFlags(context.command('alter <CONTEXT>'))
    .description('Change settings of a context.')
    .option('--unset <NAME>', 'remove a setting; may be repeated', values.collect)
    .action(async (name, options) => (await commands()).runContextAlter(name, options))
  context
    .command('use [CONTEXT]')
    .description('Make a context the current one.')
    .option('--none', 'have no current context')
    .addHelpText(
      'after',
      `
A command connects to the first of: its flags, KAFKA_BROKERS, the context that LOGRAFT_CONTEXT names,
the current context, 127.0.0.1:9092.`,
    )
    .action(async (name, options) => (await commands()).runContextUse(name, options))
  context
    .command('list')
    .description('List contexts, and mark the one in use.')
    .option('--json', 'print JSON, one value per line')
    .action(async (options) => (await commands()).runContextList(options))
  context
    .command('describe [CONTEXT]')
    .description('Show the settings of a context without its secrets, by default of the one in use.')
    .option('--json', 'print JSON')
    .action(async (name, options) => (await commands()).runContextDescribe(name, options))
  context
    .command('delete <CONTEXT>')
    .description('Delete a context. The cluster is not changed.')
    .addOption(yesOption())
    .action(async (name, options) => (await commands()).runContextDelete(name, options))
}

function addSettingFlags(command: Command): Command {
  return addBootstrapFlags(command, 'one or several brokers, separated by commas')
    .option('--registry <URL>', 'the schema registry', values.notEmpty)
    .option(
      '--command-config <FILE>',
      'copy the settings of a client.properties file',
      values.once(values.notEmpty),
    )
    .option(
      '--set <NAME=VALUE>',
      'a setting such as security.protocol=SSL; may be repeated',
      values.collectNameValue,
    )
    .option(
      '--secret <NAME>',
      'read a setting such as sasl.password at a prompt, or from stdin',
      values.once(String),
    )
}

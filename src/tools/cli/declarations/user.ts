/** Declares `lograft user`. */
import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'

export function addUser(root: Command): void {
  const user = root.command('user').description('Manage the users that authenticate with SCRAM.')
  const command = () => import('../commands/user.ts')
  addPasswordFlags(user.command('create <NAME>'), 'only this mechanism; by default both')
    .description('Create a user with a password.')
    .action(async (name, options) => (await command()).runUserCreate(name, options))
  addPasswordFlags(
    user.command('set-password <NAME>'),
    'only this mechanism; by default all that the user has',
  )
    .description('Change the password of a user. Open connections stay open.')
    .action(async (name, options) => (await command()).runUserSetPassword(name, options))
  addClientFlags(user.command('list'), 'reads')
    .description('List all users with their mechanisms.')
    .action(async (options) => (await command()).runUserDescribe(null, options))
  addClientFlags(user.command('describe <NAME...>'), 'reads')
    .description('Show the mechanisms of users.')
    .action(async (names, options) => (await command()).runUserDescribe(names, options))
  addClientFlags(user.command('delete <NAME>'), 'changes')
    .description('Delete a user. Its ACLs and open connections stay.')
    .addOption(mechanismOption('only the credential of this mechanism'))
    .addOption(yesOption())
    .action(async (name, options) => (await command()).runUserDelete(name, options))
}

function addPasswordFlags(command: Command, mechanismHelp: string): Command {
  return addClientFlags(command, 'changes')
    .addOption(mechanismOption(mechanismHelp))
    .option(
      '--iterations <N>',
      'iterations of the password hash, from 4096 to 16384',
      values.integer('The number of iterations', 4096),
    )
    .option('--password-file <FILE>', 'read the password from this file', values.once(values.notEmpty))
    .addHelpText(
      'after',
      `
Without --password-file, the password is asked for in a terminal, and otherwise read from stdin.
No flag accepts it, because other users of a machine can see the arguments of a process.`,
    )
}

function mechanismOption(help: string): Option {
  return new Option('--mechanism <NAME>', help).choices(['SCRAM-SHA-256', 'SCRAM-SHA-512'])
}

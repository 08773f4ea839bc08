/** Declares `lograft backup ...`. */
import { type Command, Option } from 'commander'
import { addClientFlags } from './client-flags.ts'
import * as values from './option-values.ts'

export function addBackup(root: Command): void {
  const commands = () => import('./commands/backup.ts')
  const backup = root.command('backup').description('Create, verify and restore backups of a cluster.')
  const number = () =>
    new Option('--backup <N>', 'the number of the backup (default: the newest)').argParser(
      values.integer('A backup number', 1),
    )
  addClientFlags(backup.command('create <DIR>'))
    .description('Add a backup of a running cluster to a directory, copying only what is new.')
    .option(
      '--keep <N>',
      'keep this many backups in the directory from now on (default: 7 in a new directory)',
      values.integer('A number of backups', 1),
    )
    .option('--full', 'copy everything again')
    .option('--include-credentials', 'include the SCRAM credentials of users')
    .addHelpText('after', '\nAn interrupted backup continues when the command is run again.')
    .action(async (path, options) => (await commands()).runBackupCreate(path, options))
  backup
    .command('verify <DIR>')
    .description('Read a backup and compare all of its checksums.')
    .addOption(number().conflicts('all'))
    .option('--all', 'verify all backups in the directory')
    .option('--json', 'print JSON, one value per line')
    .action(async (path, options) => (await commands()).runBackupVerify(path, options))
  backup
    .command('restore <DIR>')
    .description('Restore a backup into the data directory of the first broker of a new cluster.')
    .requiredOption('--data-dir <DIR>', 'an empty directory', values.parseFolder)
    .addOption(number())
    .option('--node-id <ID>', 'the id of the broker (default: 1)', values.integer('A node id', 0, 0x7fffffff))
    .option(
      '--voters <ID@HOST:PORT,...>',
      'the controllers of the new cluster (default: this broker alone)',
      values.parseVoters,
    )
    .option('--json', 'print JSON, one value per line')
    .addHelpText('after', '\nAn interrupted restore continues when the command is run again.')
    .action(async (path, options) => (await commands()).runBackupRestore(path, options))
}

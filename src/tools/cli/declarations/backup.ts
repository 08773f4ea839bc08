/** Declares `lograft backup`. */
import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'

export function addBackup(root: Command): void {
  const commands = () => import('../commands/backup.ts')
  const backup = root.command('backup').description('Create, verify and restore backups of a cluster.')
  const number = () =>
    new Option('--backup <N>', 'the number of the backup (default: the newest)').argParser(
      values.integer('A backup number', 1),
    )
  const remoteUrl = () =>
    new Option('--remote-url <URL>', 'the object store (default: the one that the backup names)')
  const remoteEndpoint = () =>
    new Option('--remote-endpoint <URL>', 'its S3 server (default: from AWS variables and files)')
  const noSpaceCheck = () => new Option('--no-space-check', 'start even if the disk seems too small')
  addClientFlags(backup.command('create <DIR>'), 'reads')
    .description('Add a backup of a running cluster to a directory, copying only what is new.')
    .option(
      '--keep <N>',
      'keep this many backups in the directory from now on (default: 7 in a new directory)',
      values.integer('A number of backups', 1),
    )
    .option('--full', 'copy everything again')
    .option('--include-credentials', 'include the SCRAM credentials of users')
    .option('--include-remote', 'copy the records in the object store too (default)')
    .option('--no-include-remote', 'only refer to them, so that the backup needs the store and expires')
    .addOption(noSpaceCheck())
    .addHelpText(
      'after',
      `
An interrupted backup continues when the command is run again.

The command follows the leaders when a broker fails, and fails when a partition has no leader for a
minute: there are no partial backups. It refuses a directory that is within a broker's data
directory, that another backup is writing to, or that belongs to a different cluster, which includes
a restored one.

A partition is copied again in full when compaction has passed the end of its copy, when the copy
has grown to twice the size of the log, and, with a warning, when it has lost its latest records.`,
    )
    .action(async (path, options) => (await commands()).runBackupCreate(path, options))
  backup
    .command('verify <DIR>')
    .description('Compare all checksums of a backup, and check the objects that it refers to.')
    .addOption(number().conflicts('all'))
    .option('--all', 'verify all backups in the directory')
    .addOption(remoteUrl())
    .addOption(remoteEndpoint())
    .option('--json', 'print JSON, one value per line')
    .action(async (path, options) => (await commands()).runBackupVerify(path, options))
  backup
    .command('restore <DIR>')
    .description('Restore a backup into the data directory of the first broker of a new cluster.')
    .requiredOption('--data-dir <DIR>', 'an empty directory', values.parseDirectoryPath)
    .addOption(number())
    .option('--node-id <ID>', 'the id of the broker (default: 1)', values.integer('A node id', 0, 0x7fffffff))
    .option(
      '--voters <ID@HOST:PORT,...>',
      'the controllers of the new cluster (default: this broker alone)',
      values.parseVoters,
    )
    .addOption(remoteUrl())
    .addOption(remoteEndpoint())
    .option('--allow-missing', 'restore even if the object store lacks records of the backup')
    .addOption(noSpaceCheck())
    .option('--json', 'print JSON, one value per line')
    .addHelpText(
      'after',
      `
An interrupted restore continues when the command is run again.

The backup is verified first, and nothing is written if it is damaged. The broker refuses to start
until the restore is complete. Neither DIR nor --data-dir may be within the other, also through
symbolic links.`,
    )
    .action(async (path, options) => (await commands()).runBackupRestore(path, options))
}

/** The commands that change the data folders of stopped brokers. */
import { type Command, Option } from 'commander'
import * as values from './option-values.ts'

export function addClusterRecover(cluster: Command): void {
  const exported = new Option(
    '--export <FILE>',
    'only describe these directories, for survivors on other machines',
  )
  cluster
    .command('recover <DATA_DIR...>')
    .description('Rebuild a cluster from its survivors, after a majority of replicas is lost.')
    .addOption(exported.conflicts(['with', 'skipOffsets', 'dryRun', 'yes', 'json']))
    .option('--with <FILE>', 'the export of a survivor; may be repeated', values.collect)
    .option(
      '--skip-offsets <N>',
      'leave a gap where records may be lost (default: 0)',
      values.integer('A number of offsets', 0, 1_000_000_000),
    )
    .option('--dry-run', 'only show what may be lost')
    .option('--yes', 'do not ask for confirmation')
    .option('--json', 'print the plan as JSON')
    .addHelpText(
      'after',
      `
Stop all survivors first. Every broker that is not named counts as lost: its data directory is fenced,
and it can rejoin only with an empty one. If the survivors are on several machines, run the command
with --export on each, and then on each with the files of all.`,
    )
    .action(async (paths, options) =>
      (await import('./commands/cluster-recover.ts')).runClusterRecover(paths, options),
    )
}

export function addLogRepair(log: Command): void {
  log
    .command('repair <DATA_DIR>')
    .description('Keep the intact records of damaged logs that have no other replica.')
    .option('--topic <TOPIC>', 'only this topic (default: all)')
    .option(
      '--partition <N>',
      'only this partition of the topic',
      values.integer('A partition', 0, 2 ** 31 - 1),
    )
    .option(
      '--next-offset <N>',
      'continue at this offset or above',
      values.integer('An offset', 0, 9_999_999_999_999),
    )
    .option('--dry-run', 'only list the lost offsets')
    .option('--yes', 'do not ask for confirmation')
    .option('--json', 'print JSON, one value per line')
    .addHelpText(
      'after',
      '\nStop the broker first. Intact records keep their offsets, and damaged bytes go to *.cut files.',
    )
    .action(async (path, options) => (await import('./commands/log-repair.ts')).runLogRepair(path, options))
}

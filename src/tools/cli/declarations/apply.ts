/** Declares `lograft apply`. */

import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'
import { registryHelp } from './record-flags.ts'

export function addApply(root: Command): void {
  addClientFlags(root.command('apply'), ({ check }) => check !== true)
    .description('Create and change the topics and schemas that a file declares.')
    .argument(
      '<FILE>',
      'a declaration file in YAML or JSON, such as lograft topic export prints',
      values.notEmpty,
    )
    .option('--dry-run', 'only show the differences, and what they would delete')
    .addOption(
      new Option('--check', 'as --dry-run, but exit with 3 if the cluster differs').conflicts('dryRun'),
    )
    .option('--prune', "restore the default of a declared topic's configs that the file omits")
    .option('--skip-schemas', "ignore the file's schemas")
    .option('--skip-records', "do not write the file's records to new topics")
    .option('--registry <URL>', registryHelp, values.notEmpty)
    .option('-y, --yes', 'confirm the changes that may delete records')
    .addHelpText(
      'after',
      `
It validates the whole file before the first change, and never deletes a topic. A change that may
delete records needs a confirmation, also in a script. After a failure, run the command again.`,
    )
    .action(async (file, options) => (await import('../commands/apply.ts')).runApply(file, options))
}

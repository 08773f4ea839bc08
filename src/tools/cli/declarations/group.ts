/** Declares `lograft group`. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'
import { changesWith } from './effect.ts'
import { positionHelp } from './record-flags.ts'

const typeOption = (help: string): Option =>
  new Option('--type <TYPE>', help).choices(['classic', 'consumer', 'share'])

export function addGroup(root: Command): void {
  const group = root
    .command('group')
    .description('List, describe, reset and delete consumer and share groups.')
  const command = () => import('../commands/group.ts')
  addClientFlags(group.command('list'), 'reads')
    .description('List groups.')
    .addOption(typeOption('only groups of this type'))
    .option('--lag', 'show the total lag of each group (default: in a table on a terminal)')
    .option('--no-lag', 'do not show it')
    .action(async (options) => (await command()).runGroupList(options))
  addClientFlags(group.command('describe <GROUP>'), 'reads')
    .description('Show members, offsets and lag, and the jobs of a share group.')
    .option('--members', 'show the members and their partitions instead of the offsets')
    .option('--jobs', 'count the ready, delayed, active and failed jobs (default: in a table on a terminal)')
    .option('--no-jobs', 'do not count them')
    .action(async (name, options) => (await command()).runGroupDescribe(name, options))
  addClientFlags(group.command('config <GROUP>'), changesWith('config', 'deleteConfig'))
    .description('Show or change the configs of a group, which need not exist yet.')
    .option('--config <NAME=VALUE>', 'set a config; may be repeated', values.collectConfig)
    .option('--delete-config <NAME>', 'restore the default of a config; may be repeated', values.collect)
    .action(async (name, options) =>
      (await import('../commands/group-config.ts')).runGroupConfig(name, options),
    )
  addClientFlags(group.command('reset-offsets <GROUP>'), 'changes')
    .description('Change the offsets of a group without members.')
    .addOption(
      new Option('--to <POSITION>', positionHelp).argParser(values.parsePosition).conflicts('shiftBy'),
    )
    .option(
      '--shift-by <N>',
      'instead of --to, add this number to each offset; a negative one goes back',
      parseShift,
    )
    .option(
      '--topic <NAME>',
      'this topic, or with NAME:0,1 these partitions; may be repeated (default: all committed offsets)',
      values.collectTopicSelection,
    )
    .addOption(typeOption("with 'share', a group that does not exist is created as a share group"))
    .option('--dry-run', 'only show what would change')
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
A share group then delivers all records from the new offset again, also those that were acknowledged.
A group that continues from snapshots is refused: see "Repair a state" in docs/state.md.`,
    )
    .action(async (name, options) => (await command()).runGroupResetOffsets(name, options))
  addClientFlags(group.command('delete-offsets <GROUP> <TOPIC...>'), 'changes')
    .description('Delete the offsets that a group has in topics that it no longer reads.')
    .addOption(yesOption())
    .action(async (name, topics, options) => (await command()).runGroupDeleteOffsets(name, topics, options))
  addClientFlags(group.command('delete <GROUP...>'), 'changes')
    .description('Delete groups without members, and their offsets.')
    .addOption(yesOption())
    .action(async (names, options) => (await command()).runGroupDelete(names, options))
}

function parseShift(text: string): number {
  if (/^[-+]?\d{1,15}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('It must be a whole number, such as 1 or -100.')
}

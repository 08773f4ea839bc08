/** Declares `lograft consume`. */

import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'
import { changesWith } from './effect.ts'
import { isolationOption, positionHelp, registryHelp } from './record-flags.ts'

export function addConsume(root: Command): void {
  addOutputFlags(addClientFlags(root.command('consume <TOPIC>'), changesWith('group')))
    .description('Print records.')
    .addOption(
      new Option('--from <POSITION>', `${positionHelp}; -N for the last N records of each partition`)
        .argParser(values.parseReadStart)
        .default('beginning'),
    )
    .option(
      '--group <GROUP>',
      'join this consumer group and commit offsets; --from applies to its first start in the topic',
    )
    .addOption(
      new Option(
        '--group-protocol <PROTOCOL>',
        'with share, the group is a queue, and each printed record is acknowledged (default: classic)',
      ).choices(['classic', 'consumer', 'share']),
    )
    .option('-p, --partition <N>', 'read only this partition', values.once(values.integer('A partition', 0)))
    .addOption(
      selection('--search <TEXT>', 'only records with this text in the key, value or headers, in any case'),
    )
    .addOption(selection('--filter <TERMS>', "only records whose fields match, such as 'value.cents > 500'"))
    .option('-n, --count <N>', 'stop after this number of records', values.integer('The count', 1))
    .option('--format <FORMAT>', 'the format of a record, see below (default: %v\\n)')
    .option(
      '--exit-at-end',
      'stop where the partitions ended when the command started; fail if an open transaction prevents that for a minute',
    )
    .addOption(isolationOption())
    .addHelpText(
      'after',
      `
FORMAT, as in kcat:
  %v %s  value          %k  key           %h  headers, a=1,b=2
  %S     value length   %K  key length    (-1 for null)
  %t     topic          %p  partition     %o  offset          %T  timestamp, ms since 1970
  %%     percent sign; also \\n \\r \\t \\0 \\\\ \\xHH

On a terminal, binary data and control characters appear as \\xHH. A pipe gets the exact bytes.`,
    )
    .action(async (topic, options, command: Command) => {
      const hasIsolation = command.getOptionValueSource('isolation') !== 'default'
      await (await import('../commands/consume.ts')).runConsume(topic, { ...options, hasIsolation })
    })
}

/** A group would commit the records that are left out. */
const selection = (flags: string, help: string): Option =>
  new Option(flags, help).argParser(values.once(values.notEmpty)).conflicts('group')

function addOutputFlags(command: Command): Command {
  return command
    .option('--null <TEXT>', 'print this text for a null key, value or header value (default: nothing)')
    .option('--decode', 'print keys and values that have a registered schema as JSON')
    .option('--registry <URL>', `${registryHelp}; implies --decode`, values.notEmpty)
}

/** Declares `lograft dead-letter`. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'
import type { CommandEffect } from './effect.ts'

export function addDeadLetter(root: Command): void {
  const group = root.command('dead-letter').description('List, replay and dismiss dead letters.')
  const load = () => import('../commands/dead-letter.ts')
  addSelectionFlags(group.command('list <TOPIC>'), 'reads')
    .description('Show where and why the records of a dead-letter topic failed.')
    .addOption(pendingOption('only records that have not been replayed or dismissed'))
    .option('--stack', 'also show the class, code, causes and stack of each error')
    .option('--originals', 'read the key and value of a dead letter that has only headers from its origin')
    .action(async (topic, options) => (await load()).runDeadLetterList(topic, options))
  addSelectionFlags(group.command('replay <TOPIC>'), 'changes')
    .description('Send dead letters back to their topics.')
    .addOption(pendingOption('trust the marks even if some may have expired, as on Apache Kafka'))
    .addOption(
      new Option('--again', 'also send records that were replayed or dismissed').conflicts('pending'),
    )
    .option('--overwrite', 'allow a compacted topic, in which a record replaces newer values of its key')
    .option('--dry-run', 'only show how many records would go to which topic')
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
Records return to their partition with their key, value and original headers, and every group of
that topic reads them again. Only records that were committed before the start are replayed.

A dead letter that has only headers needs its original, and is skipped if that is gone.

Dead letters stay in their topic, and are marked as replayed in the group lograft.replays.TOPIC.
A replay leaves out the marked ones, and so continues an interrupted replay.

The destination comes from headers that any writer of TOPIC can forge. So a script, or --yes, needs
--origin or --record, unless all records return from dlq.NAME to NAME.
The exit code is 1 unless every selected record was replayed.`,
    )
    .action(async (topic, options) => (await load()).runDeadLetterReplay(topic, options))
  addFilterFlags(addClientFlags(group.command('dismiss <TOPIC>'), 'changes'))
    .description('Give up pending dead letters, so that replays skip them and they expire.')
    .addOption(yesOption())
    .action(async (topic, options) => (await load()).runDeadLetterDismiss(topic, options))
}

const pendingOption = (description: string) => new Option('--pending', description).conflicts('resumeAs')

function addSelectionFlags(command: Command, effect: CommandEffect): Command {
  return addFilterFlags(addClientFlags(command, effect)).addOption(
    new Option(
      '--resume-as <GROUP>',
      'continue after earlier replays; this consumer group stores their position',
    )
      .argParser(values.notEmpty)
      .conflicts('from'),
  )
}

function addFilterFlags(command: Command): Command {
  return command
    .addOption(
      new Option('--record <PARTITION:OFFSET>', 'only this record; may be repeated')
        .argParser(collectRecord)
        .conflicts(['from', 'resumeAs']),
    )
    .option('--origin <TOPIC>', 'only records that failed in this topic; may be repeated', values.collect)
    .option('--failed-by <GROUP>', 'only records that failed in this group; may be repeated', values.collect)
    .option(
      '--reason <TEXT>',
      'only records whose reason contains this text, in any case',
      values.once(values.notEmpty),
    )
    .option('--from <POSITION>', 'start at this offset or time (default: beginning)', values.parsePosition)
}

function collectRecord(text: string, previous: readonly string[] = []): string[] {
  if (!/^\d{1,9}:\d{1,15}$/.test(text))
    throw new InvalidArgumentError('It must be PARTITION:OFFSET, such as 0:42.')
  return [...previous, text.split(':').map(Number).join(':')]
}

/** Declares `lograft snapshot`. */
import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'

export function addSnapshot(root: Command): void {
  const snapshot = root
    .command('snapshot')
    .description("Save, read, discard and retire snapshots of an application's state.")
  const partition = new Option('-p, --partition <N>', 'the partition that the state was built from')
    .argParser(values.integer('A partition', 0))
    .makeOptionMandatory()
  const offset = values.integer('An offset', 0)
  const name = (description: string) =>
    new Option('--name <NAME[/VERSION]>', description).argParser(values.snapshotName)
  addClientFlags(snapshot.command('save <TOPIC>'), 'changes')
    .description(
      'Save the state after all records below an offset, so that the broker can delete those records.',
    )
    .addOption(partition)
    .addOption(name('the name of the snapshot, and its version if it has several'))
    .requiredOption('--offset <N>', 'the offset of the first record that the state does not contain', offset)
    .requiredOption('--file <FILE>', 'read the state from this file, - for stdin', values.notEmpty)
    .option('--allow-empty', 'save the state even if it has no bytes')
    .option('--replace', 'replace the newest snapshot, which must be at that offset; this cannot be undone')
    .option('--keep-history', 'make this name and version keep all records')
    .addHelpText(
      'after',
      `
The topic needs the config cleanup.policy=snapshot. The records are deleted after
lograft.snapshot.undo.ms, by default one day; the command says when. lograft.snapshot.keep is the
minimum number of snapshots that are kept, and lograft.snapshot.pin.groups names consumer groups
whose unread records are kept as well.`,
    )
    .action(async (topic, options) =>
      (await import('../commands/snapshot.ts')).runSnapshotSave(topic, options),
    )
  addClientFlags(snapshot.command('list <TOPIC>'), 'reads')
    .description('List the snapshots of all partitions.')
    .addOption(name('only those of this name'))
    .action(async (topic, options) =>
      (await import('../commands/snapshot.ts')).runSnapshotList(topic, options),
    )
  addClientFlags(snapshot.command('restore <TOPIC>'), 'reads')
    .description('Write a snapshot to a file.')
    .addOption(partition)
    .addOption(name('the name of the snapshot, and its version if it has several'))
    .option('--offset <N>', 'the offset of the snapshot (default: the newest)', offset)
    .requiredOption('--file <FILE>', 'write the state to this file, - for stdout', values.notEmpty)
    .addHelpText(
      'after',
      `
The file is replaced when all of the snapshot has arrived undamaged. With --file - the summary goes
to stderr; if the exit code is not 0, discard the output.`,
    )
    .action(async (topic, options) =>
      (await import('../commands/snapshot.ts')).runSnapshotRestore(topic, options),
    )
  addClientFlags(snapshot.command('discard <TOPIC>'), 'changes')
    .description('Undo the newest snapshot of a partition, while the records that it covers exist.')
    .addOption(partition)
    .addOption(name('the name of the snapshot, and its version if it has several'))
    .option(
      '--offset <N>',
      'only if the newest snapshot has this offset, so that a script can repeat it',
      offset,
    )
    .option('--allow-gaps', 'even if compaction, a repair or a recovery has removed some of those records')
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
The config lograft.snapshot.undo.ms keeps those records. First stop the applications that have
the wrong state, or they save it again.`,
    )
    .action(async (topic, options) =>
      (await import('../commands/snapshot.ts')).runSnapshotDiscard(topic, options),
    )
  addClientFlags(snapshot.command('get <TOPIC> <KEY>'), 'reads')
    .description("Show a key's state in the newest snapshots of the topic's tables.")
    .addOption(name('only in those of this name'))
    .action(async (topic, key, options) =>
      (await import('../commands/snapshot.ts')).runSnapshotGet(topic, key, options),
    )
  addClientFlags(snapshot.command('retire <TOPIC>'), 'changes')
    .description('Remove a name or a version with its snapshots, and the records that only it holds.')
    .addOption(
      name(
        'all versions of this name, or one; unnamed snapshots have the name default',
      ).makeOptionMandatory(),
    )
    .option<number[]>(
      '-p, --partition <N>',
      'only in this partition; may be repeated',
      (text, previous = []) => [...previous, values.integer('A partition', 0)(text)],
    )
    .option('--allow-loss', 'even if its state cannot be rebuilt, or if only it keeps the history')
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
lograft topic retention shows who holds the log. First stop the application, or it holds the log
again.`,
    )
    .action(async (topic, options) =>
      (await import('../commands/snapshot.ts')).runSnapshotRetire(topic, options),
    )
}

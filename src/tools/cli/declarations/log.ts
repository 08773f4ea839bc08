/** Declares `lograft log`. */
import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'

export function addLog(root: Command): void {
  const log = root.command('log').description('Read, verify and repair the logs in a data directory.')
  log
    .command('dump <PATH>')
    .description('Print the batches of a segment, or of all segments in a directory.')
    .option('--records', 'also print the records')
    .option('--json', 'print JSON, one value per line')
    .action(async (path, options) => (await import('../commands/log.ts')).runLogDump(path, options))
  log
    .command('verify <PATH>')
    .description('Check a segment, or every batch and required file of the logs in a directory.')
    .option('--json', 'print JSON, one value per line')
    .action(async (path, options) => (await import('../commands/log.ts')).runLogVerify(path, options))
  addLogRepair(log)
  addKeptCopies(log)
}

function addKeptCopies(log: Command): void {
  const commands = () => import('../commands/log-kept.ts')
  log
    .command('kept <DATA_DIR>')
    .description('List the copies of logs that a broker keeps in damaged/ and orphans/.')
    .option('--json', 'print JSON, one value per line')
    .action(async (path, options) => (await commands()).runLogKept(path, options))
  const recover = log
    .command('recover <PATH>')
    .description('Append the records of a kept copy that its partition lacks.')
    .option('--topic <TOPIC>', 'append them to the same partition of this topic instead')
    .option(
      '--from-offset <N>',
      'append all from the batch with this offset on, without comparing',
      values.integer('An offset', 0, Number.MAX_SAFE_INTEGER),
    )
    .option('--fill-gaps', 'also append records that a repair gave up or compaction removed')
    .addOption(
      new Option(
        '--absent-keys <ACTION>',
        'what to do with keys that a compacted topic lacks, if their tombstones may have expired',
      ).choices(['append', 'skip']),
    )
    .option('--skip-corrupt', 'leave out corrupt batches, instead of failing')
    .option('--dry-run', 'only count the records')
    .option('-y, --yes', 'do not ask for confirmation')
  addClientFlags(recover, 'changes')
    .addHelpText(
      'after',
      `
The cluster must be running. Records keep their keys, headers and timestamps, and get new offsets.
Those of aborted or open transactions are left out, and in a compacted topic so are those whose key
has a newer value.

The command notes its progress in the copy, so a second run appends only what the first has not.
It does not know about other copies of the partition: use only the longest.`,
    )
    .action(async (path, options) =>
      (await import('../commands/log-recover.ts')).runLogRecover(path, options),
    )
  log
    .command('discard <PATH...>')
    .description('Delete kept copies. The broker may be running.')
    .option('-y, --yes', 'do not ask for confirmation')
    .action(async (paths, options) => (await commands()).runLogDiscard(paths, options))
}

function addLogRepair(log: Command): void {
  log
    .command('repair <DATA_DIR>')
    .description('Keep the intact records of damaged logs that have no other replica.')
    .option('--topic <TOPIC>', 'only this topic (default: all)')
    .option(
      '-p, --partition <N>',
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
      `
Stop the broker first. Intact records keep their offsets, and damaged bytes go to *.cut files.

A batch that is corrupt or lies on a bad sector is discarded, and the batches around it are kept. A
lost transaction marker is written again; if no *.producers file tells the outcome, the records
before the gap are aborted. __consumer_offsets and __transaction_state return to their last state
before the gap.

--next-offset also works on a log that is intact or already repaired. A topic with
cleanup.policy=snapshot requires it if its end offset is unknown.`,
    )
    .action(async (path, options) => (await import('../commands/log-repair.ts')).runLogRepair(path, options))
}

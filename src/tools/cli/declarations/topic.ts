/** Declares `lograft topic`. */

import type { Command } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'
import { positionHelp } from './record-flags.ts'

export function addTopic(root: Command): void {
  const topic = root.command('topic').description('Create, list, describe, alter, empty and delete topics.')
  const partitions = values.integer('The number of partitions', 1, values.int32Max)
  addClientFlags(topic.command('create <NAME>'), 'changes')
    .description('Create a topic.')
    .option(
      '-p, --partitions <N>',
      "the number of partitions (default: the cluster's num.partitions)",
      partitions,
    )
    .option(
      '-r, --replication-factor <N>',
      "replicas of each partition (default: the cluster's default.replication.factor)",
      values.integer('The replication factor', 1, 32767),
    )
    .option(
      '--config <NAME=VALUE>',
      'set a config, such as retention.ms=7d; may be repeated',
      values.collectConfig,
    )
    .option('--if-not-exists', 'succeed if the topic already exists')
    .action(async (name, options) => (await import('../commands/topic.ts')).runTopicCreate(name, options))
  addClientFlags(topic.command('list'), 'reads')
    .description('List topics.')
    .option('--internal', 'include internal topics')
    .action(async (options) => (await import('../commands/topic.ts')).runTopicList(options))
  addClientFlags(topic.command('describe [NAME...]'), 'reads')
    .description('Show the partitions, leaders, offsets and configs of topics, by default of all.')
    .action(async (names, options) => (await import('../commands/topic.ts')).runTopicDescribe(names, options))
  addClientFlags(topic.command('export [NAME...]'), 'reads')
    .description('Print topics, by default all, as a declaration file for lograft apply.')
    .action(async (names, options) =>
      (await import('../commands/topic-export.ts')).runTopicExport(names, options),
    )
  addClientFlags(topic.command('alter <NAME>'), 'changes')
    .description('Add partitions or change configs.')
    .option('-p, --partitions <N>', 'the new total number of partitions', partitions)
    .option(
      '--config <NAME=VALUE>',
      'set a config, such as retention.bytes=10GiB; may be repeated',
      values.collectConfig,
    )
    .option('--delete-config <NAME>', 'restore the default of a config; may be repeated', values.collect)
    .addOption(yesOption())
    .action(async (name, options) => (await import('../commands/topic.ts')).runTopicAlter(name, options))
  addClientFlags(topic.command('retention <NAME>'), 'reads')
    .description('Show for each segment what removes it, when, and what holds it back.')
    .option(
      '--set <NAME=VALUE>',
      'show what would be removed if the topic had this config; may be repeated',
      values.collectConfig,
    )
    .action(async (name, options) =>
      (await import('../commands/topic-retention.ts')).runTopicRetention(name, options),
    )
  addClientFlags(topic.command('restore [NAME]'), ({ list }, [name]) => name !== undefined && list !== true)
    .description('Restore a lost topic or history from the object store. Without a name, list them.')
    .option('--list', 'only show the partitions, histories and configs of the topics with this name')
    .option('--cluster-id <ID>', 'only the topics of this cluster', values.once(String))
    .option('--topic-id <ID>', 'only the topic with this id', values.once(String))
    .option(
      '--history <CHOICE>',
      'longest, latest, or PARTITION=ID, which may be repeated (default: longest)',
      values.collectHistory,
    )
    .option('--as <NAME>', 'the name of the new topic (default: the old name)', values.once(String))
    .option(
      '-r, --replication-factor <N>',
      "replicas of each partition (default: the cluster's default.replication.factor)",
      values.integer('The replication factor', 1, 32767),
    )
    .option(
      '--config <NAME=VALUE>',
      'replace a config of the old topic; may be repeated',
      values.collectConfig,
    )
    .option('--skip-damaged', 'leave partitions with a damaged manifest empty')
    .addHelpText(
      'after',
      `
The new topic serves no client until it is complete. An interrupted restore continues when the command
is run again, unless the topic has several histories: then delete it first.`,
    )
    .action(async (name, options) =>
      (await import('../commands/topic-restore.ts')).runTopicRestore(name, options),
    )
  addClientFlags(topic.command('discard-history <NAME>'), ({ dryRun }) => dryRun !== true)
    .description('Discard the histories in the object store that the cluster no longer continues.')
    .option('--topic-id <ID>', 'the topic with this id, if several have the name', values.once(String))
    .option(
      '--history <PARTITION=ID>',
      'only this history; may be repeated for other partitions',
      values.collectHistory,
    )
    .option('--dry-run', 'only show what would be discarded')
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
It is refused while a topic of this cluster reads their objects. Check yourself that no backup
and no other cluster needs them.`,
    )
    .action(async (name, options) =>
      (await import('../commands/topic-discard-history.ts')).runTopicDiscardHistory(name, options),
    )
  addTrimming(topic)
  addClientFlags(topic.command('delete <NAME...>'), 'changes')
    .description('Delete topics and all their records.')
    .addOption(yesOption())
    .action(async (names, options) => (await import('../commands/topic.ts')).runTopicDelete(names, options))
}

function addTrimming(topic: Command): void {
  const load = () => import('../commands/topic-trim.ts')
  const partition = values.integer('A partition', 0)
  const add = (name: string) =>
    addClientFlags(topic.command(`${name} <NAME>`), 'changes')
      .option(
        '-p, --partition <N>',
        'only this partition; may be repeated',
        (text, previous: number[] = []) => [...previous, partition(text)],
      )
      .option('--dry-run', 'only show what would change')
      .addOption(yesOption())
      .addHelpText(
        'after',
        `
Partitions, configs and offsets stay, and so do the records from the first open transaction on.
Internal topics are refused, as are those with the cleanup policy snapshot, or compact alone.`,
      )
  add('trim')
    .description('Delete the records before an offset or a time.')
    .requiredOption(
      '--before <POSITION>',
      `${positionHelp}; or a share of each partition, such as 25%`,
      values.parseTrimPosition,
    )
    .action(async (name, options) => (await load()).runTopicTrim(name, options.before, options))
  add('empty')
    .description('Delete all records, and keep the topic.')
    .action(async (name, options) => (await load()).runTopicTrim(name, 'end', options))
}

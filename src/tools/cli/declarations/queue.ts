/** Declares `lograft queue`. */

import type { Command } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'

export function addQueue(root: Command): void {
  const queue = root.command('queue').description('Create, list, describe and delete job queues.')
  const command = () => import('../commands/queue.ts')
  addClientFlags(queue.command('create <NAME>'), 'changes')
    .description('Create a queue: a topic and a share group of this name, with backoff and dead letters.')
    .option(
      '-p, --partitions <N>',
      "the number of partitions (default: the cluster's num.partitions)",
      values.integer('The number of partitions', 1, values.int32Max),
    )
    .option(
      '-r, --replication-factor <N>',
      "replicas of each partition (default: the cluster's default.replication.factor)",
      values.integer('The replication factor', 1, 32767),
    )
    .option(
      '--attempts <N>',
      'how often a job is tried before it becomes a dead letter; 1 to 10, unless the broker allows more (default: 5)',
      values.integer('The number of attempts', 1),
    )
    .option(
      '--backoff <DURATION>',
      'the wait after the first failure, which doubles after each further one (default: 5s)',
      values.parseDelay,
    )
    .option(
      '--max-size <SIZE>',
      'the size at which a partition refuses producers (default: 10GiB)',
      values.byteCount('The size', 1),
    )
    .option(
      '--dead-letter-topic <TOPIC>',
      'where failed jobs go (default: dlq.NAME)',
      values.once(values.notEmpty),
    )
    .addHelpText(
      'after',
      `
For a queue that exists, the command applies the given flags and keeps everything else.
Jobs that were sent before it are kept.`,
    )
    .action(async (name, options) => (await command()).runQueueCreate(name, options))
  addClientFlags(queue.command('list'), 'reads')
    .description('List queues, with their workers and jobs.')
    .action(async (options) => (await command()).runQueueList(options))
  addClientFlags(queue.command('describe <NAME>'), 'reads')
    .description("Show a queue's options, and count its jobs.")
    .action(async (name, options) => (await command()).runQueueDescribe(name, options))
  addClientFlags(queue.command('delete <NAME...>'), 'changes')
    .description('Delete queues without workers: their jobs, groups and dead letters.')
    .option('--keep-dead-letters', 'keep the dead-letter topic')
    .addOption(yesOption())
    .addHelpText(
      'after',
      '\nA dead-letter topic also remains if it is not named dlq.NAME, or if a different group uses it.',
    )
    .action(async (names, options) => (await command()).runQueueDelete(names, options))
}

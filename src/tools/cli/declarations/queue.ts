/** Declares `lograft queue`. */

import type { Command } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'

export function addQueue(root: Command): void {
  const queue = root.command('queue').description('Create job queues.')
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
      'how often a job is tried before it becomes a dead letter; 2 to 10, unless the broker allows more (default: 5)',
      values.integer('The number of attempts', 2),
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
\`lograft group describe NAME\` counts its jobs.`,
    )
    .action(async (name, options) => (await import('../commands/queue.ts')).runQueueCreate(name, options))
}

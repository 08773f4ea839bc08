/** The commands that put added brokers to use. */
import type { Command } from 'commander'
import { addClientFlags } from './client-flags.ts'
import * as values from './option-values.ts'

export function addClusterRebalance(cluster: Command): void {
  addClientFlags(cluster.command('rebalance'))
    .description('Spread replicas and leaders evenly over the brokers.')
    .option('--dry-run', 'only show the plan')
    .option(
      '--throttle <BYTES>',
      'what each broker may send and receive per second for the moves, such as 50MB (default: no limit)',
      values.byteCount('The throttle', 1000),
    )
    .option(
      '--replication-factor <N>',
      'raise topics with fewer replicas to this number',
      values.integer('The replication factor', 1, 32767),
    )
    .option(
      '--topic <NAME>',
      'move only this topic; may be repeated (default: all, also internal ones)',
      values.collect,
    )
    .option('--exclude <ID,...>', 'move all replicas off these brokers', (text, previous: number[] = []) => [
      ...previous,
      ...values.parseBrokerIds(text),
    ])
    .option(
      '--concurrent-moves <N>',
      'the number of partitions that are copied at the same time',
      values.integer('The number of moves', 1, 500),
      10,
    )
    .option(
      '--stall-timeout <SECONDS>',
      'give up after this time without progress',
      values.integer('The timeout', 1),
      600,
    )
    .addHelpText(
      'after',
      `
Clients can use a partition while it moves. Ctrl-C cancels the moves in progress and removes the
throttle; completed moves stay, and the same command continues. It also removes the throttle of a
rebalance that was killed.`,
    )
    .action(async (options) => (await import('./commands/cluster-rebalance.ts')).runClusterRebalance(options))
  addClientFlags(cluster.command('add-controllers'))
    .description('Make running brokers controllers too, such as two more for a single broker.')
    // commander takes a name that ends in '...' for a variadic argument.
    .argument('<IDS>', '', values.parseBrokerIds)
    .addHelpText(
      'after',
      '\nIDS is a list such as 2,3. The number of controllers must be odd afterwards. No broker needs a\nrestart.',
    )
    .action(async (ids, options) =>
      (await import('./commands/cluster-add-controllers.ts')).runClusterAddControllers(ids, options),
    )
}

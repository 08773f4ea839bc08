/** Declares `lograft transaction`. */
import type { Command } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'

export function addTransaction(root: Command): void {
  const transaction = root
    .command('transaction')
    .description('List, describe and abort transactions, and find those that hang.')
  const command = () => import('../commands/transaction.ts')
  addClientFlags(transaction.command('list'), 'reads')
    .description('List the transactional ids that brokers coordinate.')
    .action(async (options) => (await command()).runTransactionList(options))
  addClientFlags(transaction.command('describe <TRANSACTIONAL-ID>'), 'reads')
    .description('Show the producer of a transactional id, and its open transaction.')
    .action(async (id, options) => (await command()).runTransactionDescribe(id, options))
  addClientFlags(transaction.command('find-hanging'), 'reads')
    .description('Find transactions that are open in a partition, and that their coordinator does not know.')
    .option('--topic <TOPIC>', 'search only this topic; may be repeated', values.collect)
    .option(
      '--older-than <MINUTES>',
      'skip transactions that have written a record more recently',
      values.amount('The age', 'minutes', 0),
      15,
    )
    .action(async (options) => (await command()).runTransactionFindHanging(options))
  addClientFlags(transaction.command('abort [TRANSACTIONAL-ID]'), 'changes')
    .description('Abort an open transaction.')
    .option('--topic <TOPIC>', 'abort a hanging transaction in this topic')
    .option('-p, --partition <N>', 'its partition', values.integer('A partition', 0))
    .option(
      '--start-offset <N>',
      'its first offset, as find-hanging shows it',
      values.integer('An offset', 0),
    )
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
With a transactional id, its producer is fenced: it gets PRODUCER_FENCED, and must be started again.
A hanging transaction has no coordinator that could end it, so it is aborted in its partition.`,
    )
    .action(async (id, options) => (await command()).runTransactionAbort(id, options))
}

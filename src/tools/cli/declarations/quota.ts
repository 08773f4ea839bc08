/** Declares `lograft quota`. */

import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'
import type { CommandEffect } from './effect.ts'

export function addQuota(root: Command): void {
  const quota = root.command('quota').description('Limit what users, client ids and IP addresses may use.')
  const command = () => import('../commands/quota.ts')
  addEntityFlags(quota.command('set <QUOTA=VALUE...>'), 'changes')
    .description('Set quotas. Other quotas of the same entity stay.')
    .addHelpText(
      'after',
      `
Quotas of a user, a client id or both, on each broker:
  producer_byte_rate        bytes produced per second
  consumer_byte_rate        bytes fetched per second
  request_percentage        time spent on its requests, in percent of one thread
  controller_mutation_rate  partitions created or deleted per second
Quota of an IP address, on each broker:
  connection_creation_rate  new connections per second

Example:
  lograft quota set --user alice producer_byte_rate=10MiB`,
    )
    .action(async (quotas, options) => (await command()).runQuotaSet(quotas, options))
  addEntityFlags(quota.command('list'), 'reads')
    .description('List all quotas, or those of the entities that match the flags.')
    .action(async (options) => (await command()).runQuotaList(options))
  addEntityFlags(quota.command('remove [QUOTA...]'), 'changes')
    .description('Remove the named quotas of an entity, or all of them.')
    .action(async (keys, options) => (await command()).runQuotaRemove(keys, options))
}

function addEntityFlags(command: Command, effect: CommandEffect): Command {
  return addClientFlags(command, effect)
    .option('--user <NAME>', 'a user, without User:', values.once(values.notEmpty))
    .addOption(new Option('--default-user', 'each user without a quota of its own').conflicts('user'))
    .option('--client-id <ID>', 'a client id', values.once(values.notEmpty))
    .addOption(
      new Option('--default-client-id', 'each client id without a quota of its own').conflicts('clientId'),
    )
    .option('--ip <ADDRESS>', 'an IP address', values.once(values.notEmpty))
    .addOption(new Option('--default-ip', 'each address without a quota of its own').conflicts('ip'))
}

/** Declares `lograft acl`. */

import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'
import type { CommandEffect } from './effect.ts'

export function addAcl(root: Command): void {
  const acl = root.command('acl').description('Add, list and remove ACLs, and explain what they allow.')
  const command = () => import('../commands/acl.ts')
  withRules(withResources(acl.command('add'), 'changes', ['literal', 'prefixed']))
    .description('Allow or deny operations on resources.')
    .addHelpText(
      'after',
      `
Examples:
  lograft acl add --allow-principal User:shop --producer --topic orders
  lograft acl add --allow-principal User:billing --consumer --topic orders --group billing
  lograft acl add --allow-principal User:team --operation All --topic team. --resource-pattern-type prefixed`,
    )
    .action(async (options) => (await command()).runAclAdd(options))
  withResources(acl.command('list'), 'reads', ['any', 'literal', 'prefixed', 'match'])
    .description('List all ACLs, or those of some resources and principals.')
    .option('--principal <PRINCIPAL>', 'only the ACLs of this principal; may be repeated', values.collect)
    .addHelpText(
      'after',
      "\nThe pattern type 'match' lists all ACLs that apply to a name: literal, wildcard and prefixed.",
    )
    .action(async (options) => (await command()).runAclList(options))
  withRules(withResources(acl.command('remove'), 'changes', ['literal', 'prefixed', 'any', 'match']))
    .description('Remove the ACLs that the same flags add.')
    .option('--force', 'without principals: remove all ACLs of the resources')
    .addOption(yesOption())
    .action(async (options) => (await command()).runAclRemove(options))
  withOperations(withResources(acl.command('check'), 'reads', []))
    .description('Explain which rule allows or denies operations. Exits with 1 if one is denied.')
    .requiredOption('--principal <PRINCIPAL>', 'such as User:alice')
    .option('--host <ADDRESS>', "the client's IP address; by default one that no ACL names")
    .action(async (options) => (await import('../commands/acl-check.ts')).runAclCheck(options))
}

function withResources(command: Command, effect: CommandEffect, patternTypes: readonly string[]): Command {
  addClientFlags(command, effect)
    .option('--topic <TOPIC>', "a topic, or '*' for all; may be repeated", values.collect)
    .option('--group <GROUP>', "a consumer group, or '*' for all; may be repeated", values.collect)
    .option('--transactional-id <ID>', "a transactional id, or '*' for all; may be repeated", values.collect)
    .option('--cluster', 'the cluster')
  if (patternTypes.length === 0) return command
  return command.addOption(
    new Option('--resource-pattern-type <TYPE>', 'how names are matched')
      .choices(patternTypes)
      .default(patternTypes[0]),
  )
}

function withOperations(command: Command): Command {
  return command
    .option(
      '--operation <OPERATION>',
      'Read, Write, Create, Delete, Alter, Describe, All, ...; may be repeated',
      values.collect,
    )
    .option('--producer', 'Write, Describe and Create on --topic; Write and Describe on --transactional-id')
    .option('--consumer', 'Read and Describe on --topic; Read on --group')
    .option(
      '--idempotent',
      'with --producer: IdempotentWrite on the cluster, which Kafka before 2.8 requires',
    )
}

function withRules(command: Command): Command {
  return withOperations(command)
    .option(
      '--allow-principal <PRINCIPAL>',
      "such as User:alice, or 'User:*'; may be repeated",
      values.collect,
    )
    .option(
      '--deny-principal <PRINCIPAL>',
      'a principal to deny; a denial overrides every permission',
      values.collect,
    )
    .option(
      '--allow-host <ADDRESS>',
      'an IP address of the allowed principals; any by default',
      values.collect,
    )
    .option('--deny-host <ADDRESS>', 'an IP address of the denied principals; any by default', values.collect)
}

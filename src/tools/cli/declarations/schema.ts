/** Declares `lograft schema`. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { parseChoice } from '../../../base/choices.ts'
import { compatibilityLevels } from '../../../protocol/schemas-topic.ts'
import type { ReferenceFlag, VersionChoice } from '../commands/schema.ts'
import * as values from '../option-values.ts'
import { contextOption, yesOption } from './client-flags.ts'
import { type CommandEffect, changesWith, declareEffect } from './effect.ts'

const load = () => import('../commands/schema.ts')

export function addSchema(root: Command): void {
  const schema = root
    .command('schema')
    .description("Manage the schemas of any registry that has Confluent's API.")
  const add = (name: string, effect: CommandEffect) => declareEffect(schema.command(name), 'registry', effect)
  add('list', 'reads')
    .description('List the subjects with their latest version, or all versions of one subject.')
    .argument('[SUBJECT]', 'the subject whose versions to list', parseSubject)
    .option('--deleted', 'include what is soft-deleted')
    .action(async (subject, options) => (await load()).printSchemas(subject, options))
  add('get', 'reads')
    .description('Print a schema. --json adds its id, type and references.')
    .argument('[SUBJECT]', 'the subject, such as orders-value', parseSubject)
    .argument('[VERSION]', 'a number, or latest (default: latest)', parseVersion)
    .option('--id <ID>', 'the schema with this id, instead of a subject', values.integer('An id', 0))
    .option('--deleted', 'also find a soft-deleted version')
    .action(async (subject, version, options) => (await load()).printSchema(subject, version, options))
  addSchemaInput(add('register', 'changes'))
    .description('Register a schema as the next version of a subject, unless the subject has it.')
    .action(async (subject, file, options) => (await load()).registerSchemaFile(subject, file, options))
  addSchemaInput(add('check', 'reads'))
    .description('Check whether a schema is compatible with a subject. The exit code is 1 if it is not.')
    .option(
      '--against <VERSION>',
      "compare with this version only (default: as the subject's compatibility level demands)",
      parseVersion,
    )
    .action(async (subject, file, options) => (await load()).checkSchemaFile(subject, file, options))
  add('compatibility', changesWith('set'))
    .description("Show or set the compatibility level of a subject, or the registry's default.")
    .argument('[SUBJECT]', 'the subject, which need not exist yet', parseSubject)
    .option('--default', 'instead of a subject, all that have no level of their own')
    .addOption(new Option('--set <LEVEL>', 'the new level').choices(compatibilityLevels))
    .action(async (subject, options) => (await load()).runSchemaCompatibility(subject, options))
  add('delete', 'changes')
    .description('Soft-delete a subject or one version. Records that use it can still be decoded.')
    .argument('<SUBJECT>', 'the subject, such as orders-value', parseSubject)
    .argument('[VERSION]', 'a number, or latest (default: all versions)', parseVersion)
    .option('--permanent', 'also remove the schemas, so that their records can no longer be decoded')
    .addOption(yesOption())
    .action(async (subject, version, options) => (await load()).deleteSchemas(subject, version, options))
  for (const command of schema.commands) {
    command
      .option(
        '--registry <URL>',
        'the schema registry (default: SCHEMA_REGISTRY_URL, the current context, or http://127.0.0.1:8081)',
        values.notEmpty,
      )
      .addOption(contextOption())
      .option(
        '--command-config <FILE>',
        "the registry's address and credentials in Kafka's client.properties format",
        values.notEmpty,
      )
      .option('--json', 'print JSON, one value per line')
  }
}

function addSchemaInput(command: Command): Command {
  return command
    .argument('<SUBJECT>', 'the subject, such as orders-value', parseSubject)
    .argument('<FILE>', 'the file with the schema, or - for stdin', values.notEmpty)
    .addOption(
      new Option('--type <TYPE>', "by default detected from the file's name and content").choices([
        'avro',
        'protobuf',
        'json',
      ]),
    )
    .option(
      '--reference <NAME=SUBJECT[@VERSION]>',
      'a schema that this one refers to as NAME, by default in its latest version; may be repeated',
      collectReference,
    )
}

function parseSubject(text: string): string {
  // Refuse an empty name, "." and "..": as a segment of the URL, they would select a different route.
  if (/^\.{0,2}$/.test(text)) throw new InvalidArgumentError('It must be the name of a subject.')
  return text
}

function parseVersion(text: string): VersionChoice {
  return parseChoice(text, ['latest']) ?? values.integer('A version other than latest', 1)(text)
}

function collectReference(text: string, previous: readonly ReferenceFlag[] = []): ReferenceFlag[] {
  const [, name, subject = '', version = 'latest'] = /^([^=]+)=(.+?)(?:@(\d+|latest))?$/is.exec(text) ?? []
  if (name === undefined) throw new InvalidArgumentError('It must be NAME=SUBJECT or NAME=SUBJECT@VERSION.')
  return [...previous, { name, subject: parseSubject(subject), version: parseVersion(version) }]
}

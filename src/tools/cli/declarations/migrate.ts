/** Declares `lograft migrate`. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'

export function addMigrate(root: Command): void {
  const text = values.once(values.notEmpty)
  const command = root
    .command('migrate')
    .description('Copy a running Kafka or lograft cluster into a lograft cluster, with the same offsets.')
    .option(
      '--source <HOST:PORT>',
      'brokers of the cluster to copy, which is only read',
      values.once(values.checkBootstrap),
    )
    .option(
      '--source-config <FILE>',
      "the source's TLS, SASL and brokers in Kafka's client.properties format",
      text,
    )
    .addOption(
      new Option('--source-context <CONTEXT>', 'the source as lograft context has saved it')
        .argParser(text)
        .conflicts('sourceConfig'),
    )
    .option(
      '--source-registry <URL>',
      "the source's schema registry, whose schemas are copied with their ids",
      text,
    )
  addClientFlags(command, (flags) => flags.check !== true)
    .option('--registry <URL>', "the target's schema registry", text)
    .option('--topic <TOPIC>', 'copy only these topics; * is any text; may be repeated', collectTopics)
    .option('--exclude-topic <TOPIC>', 'leave out these topics; may be repeated', collectTopics)
    .option('--group <GROUP>', 'copy only the offsets of these groups; may be repeated', collectGroups)
    .option('--exclude-group <GROUP>', 'leave out these groups; may be repeated', collectGroups)
    .option('--no-acls', 'leave out the ACLs')
    .addOption(
      new Option(
        '--keep-acls <PRINCIPAL>',
        'accept the ACLs that only the target has for this principal; * is any text; may be repeated',
      )
        .argParser(collectPrincipals)
        .conflicts('acls'),
    )
    .addOption(new Option('--no-schemas', 'leave out the schemas').conflicts(['sourceRegistry', 'registry']))
    .addOption(
      new Option('--replication-factor <N>', "of the topics that are created (default: the target's)")
        .argParser(values.integer('A replication factor', 1, 0x7fff))
        .conflicts('check'),
    )
    .addOption(new Option('--follow', 'keep copying until SIGINT or SIGTERM').conflicts(['dryRun', 'check']))
    .option(
      '--interval <DURATION>',
      'with --follow, the pause between two copies of all but records and offsets (default: 5s)',
      parseInterval,
    )
    .option('--read-only', 'make the copied topics reject other writers until lograft cluster promote')
    .addOption(new Option('--dry-run', 'print the plan, and change nothing').conflicts('check'))
    .option('--check', 'only compare, including the contents of all records')
    .addHelpText(
      'after',
      `
--bootstrap, --context, --command-config and the environment apply only to the target.

A run copies up to the present end, and compares both sides. The exit code is 0 only if they agree,
so it is 1 while producers still write to the source. An interrupted run continues when the command
is run again.`,
    )
    .action(async (options) => (await import('../commands/migrate.ts')).runMigrate(options))
}

export function collectTopics(text: string, previous: readonly string[] = []): string[] {
  const patterns = text.split(',').map((part) => part.trim())
  if (patterns.every((pattern) => /^[\w.*-]+$/.test(pattern))) return [...previous, ...patterns]
  throw new InvalidArgumentError(
    'It must be names of topics, in which * stands for any text. It is no regular expression.',
  )
}

const collectGroups = (text: string, previous?: readonly string[]): string[] =>
  values.collect(values.notEmpty(text), previous)

function collectPrincipals(text: string, previous?: readonly string[]): string[] {
  if (text === '*' || /^\w+:./.test(text)) return values.collect(text, previous)
  throw new InvalidArgumentError('It must be a principal, such as User:monitor, or *.')
}

function parseInterval(text: string): number {
  const ms = values.parseDelay(text)
  if (ms >= 100 && ms <= 86_400_000) return ms
  throw new InvalidArgumentError('It must be from 100ms to 1d.')
}

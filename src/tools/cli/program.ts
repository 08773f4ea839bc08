/**
 * Declares the command line: commands, flags, defaults and help. Every action imports its own file, so that a
 * command loads no code of the others.
 */

import { Command, CommanderError, InvalidArgumentError, Option } from 'commander'
import { Faulted } from '../../base/errors.ts'
import { readVersion } from '../../io/package-files.ts'
import { addClientFlags } from './declarations/client-flags.ts'
import { addDeadLetter } from './declarations/dead-letter.ts'
import { addRun } from './declarations/run.ts'
import { addSchema } from './declarations/schema.ts'
import { CommandError, exitCodes } from './errors.ts'
import * as values from './option-values.ts'
import { OutputLost, outputFailure, printMessage, watchStdout } from './terminal.ts'

export interface Hooks {
  /** Called when the broker of `lograft start` serves, just before it reports that. */
  readonly onStarted?: (() => void) | undefined
}

/** Runs a command line and returns the exit code. */
export async function run(words: readonly string[], hooks: Hooks = {}): Promise<number> {
  watchStdout()
  const code = await runCommand(words, hooks)
  const failure = await outputFailure()
  if (failure === null) return code
  printMessage(`lograft: ${failure}`)
  return exitCodes.failed
}

async function runCommand(words: readonly string[], hooks: Hooks): Promise<number> {
  try {
    await program(words, hooks).parseAsync(words, { from: 'user' })
    return exitCodes.done
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.usage
    if (error instanceof OutputLost) return error.exitCode
    if (error instanceof CommandError) {
      printMessage(`lograft: ${error.message}`)
      return error.exitCode
    }
    if (error instanceof Faulted) {
      printMessage(`lograft: ${error.description}`)
      return exitCodes.failed
    }
    printMessage(
      `lograft: internal error, which is a bug: ${error instanceof Error ? error.stack : String(error)}`,
    )
    return exitCodes.failed
  }
}

/** The whole command line. docs/cli.md is generated from it. */
export function program(words: readonly string[], hooks: Hooks = {}): Command {
  const root = new Command('lograft')
    .description('A Kafka-compatible commit-log broker, and tools for any Kafka cluster.')
    .version(version, '--version', 'Print the version.')
    .helpOption('-h, --help', 'Print this help.')
    .exitOverride()
    .configureHelp({ helpWidth: 100 })
    .showSuggestionAfterError()
    .configureOutput({ outputError: (text, write) => write(text.replace(/^error: /, 'lograft: ')) })
    .addHelpText(
      'after',
      '\nExit codes: 0 done, 1 failed, 2 wrong usage. Results go to stdout, logs and messages to stderr.',
    )
  addStart(root, hooks)
  addRun(root, words)
  addTopic(root)
  addProduce(root)
  addConsume(root)
  addGroup(root)
  addSchema(root)
  addDeadLetter(root)
  addSnapshot(root)
  addTransaction(root)
  addAcl(root)
  addUser(root)
  addQuota(root)
  addCluster(root)
  addBackup(root)
  addLog(root)
  addBench(root)
  for (const command of [root, ...root.commands]) if (command.commands.length > 0) addHelp(command)
  return root
}

const version = readVersion()

const nodeIdMax = 0x7fffffff
const positionHelp = 'beginning, end, an OFFSET, or a TIMESTAMP (ISO date, or @ms since 1970)'

function isolationOption(): Option {
  return new Option('--isolation <LEVEL>', 'with read_committed, leave out records of aborted transactions')
    .choices(['read_uncommitted', 'read_committed'])
    .default('read_uncommitted')
}

function addStart(root: Command, { onStarted }: Hooks): void {
  root
    .command('start')
    .description('Start a broker. By default it listens on 127.0.0.1:9092 and stores data in ./data.')
    .option('--config <FILE>', "settings in Kafka's server.properties format")
    .option('--kafka-env', "read the KAFKA_* variables of Kafka's container images")
    .option(
      '--brokers <N|auto>',
      'run N brokers as one service, to use N cores; auto: one for each core (default: 1)',
      values.parseBrokerCount,
    )
    .option(
      '--node-id <ID>',
      'the id of this broker in its cluster (default: 1)',
      values.integer('A node id', 0, nodeIdMax),
    )
    .option('--data-dir <DIR>', 'the directory for all data (default: ./data)', values.parseDirectoryPath)
    .option('--host <HOST>', 'the address to listen on (default: 127.0.0.1)', values.parseHost)
    .option(
      '--port <PORT>',
      'the port for Kafka clients, 0 for any free port (default: 9092)',
      values.parsePort,
    )
    .option(
      '--advertised <HOST:PORT>',
      'the address that clients connect to (default: --host and --port)',
      values.parseHostPort,
    )
    .option(
      '--peer-port <PORT>',
      'the port for other brokers, 0 for any free port (default in a cluster: 9093)',
      values.parsePort,
    )
    .option(
      '--voters <ID@HOST:PORT,...>',
      'the controllers of the cluster, the same for every broker (default: this broker alone)',
      values.parseVoters,
    )
    .option(
      '--join <HOST:PORT,...>',
      'join the cluster of the broker with this peer port, instead of --voters',
      values.parseHostPorts,
    )
    .option('--http-port <PORT>', 'the port for HTTP (default: 8081)', values.parsePort)
    .option('--no-http', 'do not serve HTTP')
    .option('--set <NAME=VALUE>', 'change a setting; may be repeated', values.collectNameValue)
    .option('--json', 'print one line of JSON when the broker is ready')
    .option(
      '--permanent-exit-code <N>',
      'the exit code after a failure that no restart resolves, such as a refused data directory (default: 1)',
      values.integer('An exit code', 1, 125),
    )
    .addHelpText(
      'after',
      `
Settings come from --config, then from the environment (LOGRAFT_LOG_SEGMENT_BYTES sets
log.segment.bytes), then from KAFKA_* variables with --kafka-env or LOGRAFT_KAFKA_ENV=true, then
from --set. Later ones take precedence. LOGRAFT_LOG_LEVEL is debug, info, warn or error. SIGTERM,
SIGINT and SIGHUP stop the broker within 10 seconds. A second signal ends it immediately.

--host, --port and --advertised override the primary listener: the first PLAINTEXT one, or else the
first. --host also applies to listeners with an empty host, and to the ports for brokers and HTTP.
With several listeners of which none is PLAINTEXT, --port and --advertised are refused.

The port for brokers listens on --host, or else the host of the controller listener, or else that of
the primary listener. A PLAINTEXT controller listener without a host takes the primary listener's,
unless that is on loopback and the other brokers are not. Its port is --peer-port, or else the
broker's own in --voters, or else that of the controller listener, or else 9093.

With --brokers or the setting lograft.brokers, the other flags describe the first broker. The
further ones take its id plus 1000, 2000 and so on, the ports after its own, and directories below
DIR/brokers. They share one HTTP port, and a broker that crashes is restarted.`,
    )
    .action(async (options) => (await import('./commands/start.ts')).runStart(options, version, onStarted))
}

function addTopic(root: Command): void {
  const topic = root.command('topic').description('Create, list, describe, alter and delete topics.')
  const partitions = values.integer('The number of partitions', 1, nodeIdMax)
  addClientFlags(topic.command('create <NAME>'))
    .description('Create a topic.')
    .option(
      '--partitions <N>',
      "the number of partitions (default: the cluster's num.partitions)",
      partitions,
    )
    .option(
      '--replication-factor <N>',
      "replicas of each partition (default: the cluster's default.replication.factor)",
      values.integer('The replication factor', 1, 32767),
    )
    .option('--config <NAME=VALUE>', 'set a config of the topic; may be repeated', values.collectNameValue)
    .option('--if-not-exists', 'succeed if the topic already exists')
    .action(async (name, options) => (await import('./commands/topic.ts')).runTopicCreate(name, options))
  addClientFlags(topic.command('list'))
    .description('List topics.')
    .option('--internal', 'include internal topics')
    .action(async (options) => (await import('./commands/topic.ts')).runTopicList(options))
  addClientFlags(topic.command('describe [NAME...]'))
    .description('Show the partitions, leaders, offsets and configs of topics, by default of all.')
    .action(async (names, options) => (await import('./commands/topic.ts')).runTopicDescribe(names, options))
  addClientFlags(topic.command('alter <NAME>'))
    .description('Add partitions or change configs.')
    .option('--partitions <N>', 'the new total number of partitions', partitions)
    .option('--config <NAME=VALUE>', 'set a config; may be repeated', values.collectNameValue)
    .option('--delete-config <NAME>', 'restore the default of a config; may be repeated', values.collect)
    .action(async (name, options) => (await import('./commands/topic.ts')).runTopicAlter(name, options))
  addClientFlags(topic.command('retention <NAME>'))
    .description('Show for each segment what removes it, when, and what holds it back.')
    .option(
      '--set <NAME=VALUE>',
      'show what would be removed if the topic had this config; may be repeated',
      values.collectNameValue,
    )
    .action(async (name, options) =>
      (await import('./commands/topic-retention.ts')).runTopicRetention(name, options),
    )
  addClientFlags(topic.command('restore [NAME]'))
    .description(
      "Restore a different cluster's topic from the object store. Without a name, list such topics.",
    )
    .option('--list', 'only show the partitions and configs of the topics with this name')
    .option('--cluster-id <ID>', 'only the topics of this cluster', values.once(String))
    .option('--topic-id <ID>', 'only the topic with this id', values.once(String))
    .option('--as <NAME>', 'the name of the new topic (default: the old name)', values.once(String))
    .option(
      '--replication-factor <N>',
      "replicas of each partition (default: the cluster's default.replication.factor)",
      values.integer('The replication factor', 1, 32767),
    )
    .option(
      '--config <NAME=VALUE>',
      'replace a config of the old topic; may be repeated',
      values.collectNameValue,
    )
    .option('--skip-damaged', 'leave partitions with a damaged manifest empty')
    .addHelpText(
      'after',
      `
The new topic serves no client until it is complete. An interrupted restore continues when the command
is run again.`,
    )
    .action(async (name, options) =>
      (await import('./commands/topic-restore.ts')).runTopicRestore(name, options),
    )
  addClientFlags(topic.command('delete <NAME...>'))
    .description('Delete topics and all their records.')
    .action(async (names, options) => (await import('./commands/topic.ts')).runTopicDelete(names, options))
}

function addProduce(root: Command): void {
  addInputFlags(addClientFlags(root.command('produce <TOPIC>')))
    .description('Send each line of stdin or of a file as a record.')
    .option(
      '--key-separator <TEXT>',
      'split each line into key and value at this text, such as : or \\t (default: no keys)',
    )
    .option('--file <FILE>', 'read lines from this file (default: - for stdin)', values.once(String))
    .option('--keep-cr', 'keep the carriage return of lines that end with CRLF')
    .addOption(
      new Option('--compression <CODEC>', 'the compression type of batches')
        .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
        .default('none'),
    )
    .addOption(
      new Option('--acks <ACKS>', 'acknowledge a record never, by the leader, or by all in-sync replicas')
        .choices(['0', '1', 'all'])
        .default('all'),
    )
    .option(
      '--partition <N>',
      'send all records to this partition (default: chosen by key)',
      values.integer('A partition', 0),
    )
    .option('--header <NAME=VALUE>', 'add a header to every record; may be repeated', values.collectPairs)
    .addHelpText(
      'after',
      `
--key-separator takes \\r \\t \\0 \\\\ \\xHH, as kcat does. Lines without it become records without a key.
Text may be UTF-8, or UTF-16 with a byte-order mark.`,
    )
    .action(async (topic, options) => (await import('./commands/produce.ts')).runProduce(topic, options))
}

function addConsume(root: Command): void {
  addOutputFlags(addClientFlags(root.command('consume <TOPIC>')))
    .description('Print records.')
    .addOption(
      new Option('--from <POSITION>', positionHelp).argParser(values.parsePosition).default('beginning'),
    )
    .option(
      '--group <GROUP>',
      'join this consumer group and commit offsets; --from applies to partitions without a committed offset',
    )
    .addOption(
      new Option(
        '--group-protocol <PROTOCOL>',
        'with share, the group is a queue, and each printed record is acknowledged (default: classic)',
      ).choices(['classic', 'consumer', 'share']),
    )
    .option('--partition <N>', 'read only this partition', values.once(values.integer('A partition', 0)))
    .option('--count <N>', 'stop after this number of records', values.integer('The count', 1))
    .option('--format <FORMAT>', 'the format of a record, see below (default: %v\\n)')
    .option('--exit-at-end', 'stop at the end offsets that the partitions had when the command started')
    .addOption(isolationOption())
    .addHelpText(
      'after',
      `
FORMAT, as in kcat:
  %v %s  value          %k  key           %h  headers, a=1,b=2
  %S     value length   %K  key length    (-1 for null)
  %t     topic          %p  partition     %o  offset          %T  timestamp, ms since 1970
  %%     percent sign; also \\n \\r \\t \\0 \\\\ \\xHH`,
    )
    .action(async (topic, options) => (await import('./commands/consume.ts')).runConsume(topic, options))
}

const typeOption = (help: string): Option =>
  new Option('--type <TYPE>', help).choices(['classic', 'consumer', 'share'])

function addGroup(root: Command): void {
  const group = root
    .command('group')
    .description('List, describe, reset and delete consumer and share groups.')
  const command = () => import('./commands/group.ts')
  addClientFlags(group.command('list'))
    .description('List groups.')
    .addOption(typeOption('only groups of this type'))
    .action(async (options) => (await command()).runGroupList(options))
  addClientFlags(group.command('describe <GROUP>'))
    .description('Show members, offsets and lag.')
    .option('--members', 'show the members and their partitions instead of the offsets')
    .action(async (name, options) => (await command()).runGroupDescribe(name, options))
  addClientFlags(group.command('config <GROUP>'))
    .description('Show or change the configs of a group, which need not exist yet.')
    .option('--config <NAME=VALUE>', 'set a config; may be repeated', values.collectNameValue)
    .option('--delete-config <NAME>', 'restore the default of a config; may be repeated', values.collect)
    .action(async (name, options) =>
      (await import('./commands/group-config.ts')).runGroupConfig(name, options),
    )
  addClientFlags(group.command('reset-offsets <GROUP>'))
    .description('Change the offsets of a group without members.')
    .addOption(
      new Option('--to <POSITION>', positionHelp).argParser(values.parsePosition).makeOptionMandatory(),
    )
    .option(
      '--topic <NAME>',
      'all partitions of this topic; may be repeated (default: all committed offsets)',
      values.collect,
    )
    .addOption(typeOption("with 'share', a group that does not exist is created as a share group"))
    .option('--dry-run', 'only show what would change')
    .addHelpText(
      'after',
      `
A share group then delivers all records from the new offset again, also those that were acknowledged.`,
    )
    .action(async (name, options) => (await command()).runGroupResetOffsets(name, options))
  addClientFlags(group.command('delete-offsets <GROUP> <TOPIC...>'))
    .description('Delete the offsets that a group has in topics that it no longer reads.')
    .action(async (name, topics, options) => (await command()).runGroupDeleteOffsets(name, topics, options))
  addClientFlags(group.command('delete <GROUP...>'))
    .description('Delete groups without members, and their offsets.')
    .action(async (names, options) => (await command()).runGroupDelete(names, options))
}

function addSnapshot(root: Command): void {
  const snapshot = root
    .command('snapshot')
    .description("Save, list and restore snapshots of an application's state.")
  const partition = new Option('--partition <N>', 'the partition that the state was built from')
    .argParser(values.integer('A partition', 0))
    .makeOptionMandatory()
  const offset = values.integer('An offset', 0)
  addClientFlags(snapshot.command('save <TOPIC>'))
    .description('Save the state after all records below an offset, and remove the records that it replaces.')
    .addOption(partition)
    .requiredOption('--offset <N>', 'the offset of the first record that the state does not contain', offset)
    .requiredOption('--file <FILE>', 'read the state from this file, - for stdin')
    .addHelpText(
      'after',
      `
The topic needs the config cleanup.policy=snapshot. lograft.snapshot.keep is the number of
snapshots that are kept, and lograft.snapshot.pin.groups names consumer groups whose unread
records are kept as well.`,
    )
    .action(async (topic, options) =>
      (await import('./commands/snapshot.ts')).runSnapshotSave(topic, options),
    )
  addClientFlags(snapshot.command('list <TOPIC>'))
    .description('List the snapshots of all partitions.')
    .action(async (topic, options) =>
      (await import('./commands/snapshot.ts')).runSnapshotList(topic, options),
    )
  addClientFlags(snapshot.command('restore <TOPIC>'))
    .description('Write a snapshot to a file.')
    .addOption(partition)
    .option('--offset <N>', 'the offset of the snapshot (default: the newest)', offset)
    .requiredOption('--file <FILE>', 'write the state to this file, - for stdout')
    .addHelpText(
      'after',
      `
The file is replaced when all of the snapshot has arrived undamaged. With --file - the summary goes
to stderr; if the exit code is not 0, discard the output.`,
    )
    .action(async (topic, options) =>
      (await import('./commands/snapshot.ts')).runSnapshotRestore(topic, options),
    )
}

function addTransaction(root: Command): void {
  const transaction = root
    .command('transaction')
    .description('List, describe and abort transactions, and find those that hang.')
  const command = () => import('./commands/transaction.ts')
  addClientFlags(transaction.command('list'))
    .description('List the transactional ids that brokers coordinate.')
    .action(async (options) => (await command()).runTransactionList(options))
  addClientFlags(transaction.command('describe <TRANSACTIONAL-ID>'))
    .description('Show the producer of a transactional id, and its open transaction.')
    .action(async (id, options) => (await command()).runTransactionDescribe(id, options))
  addClientFlags(transaction.command('find-hanging'))
    .description('Find transactions that are open in a partition, and that their coordinator does not know.')
    .option('--topic <TOPIC>', 'search only this topic; may be repeated', values.collect)
    .option(
      '--older-than <MINUTES>',
      'skip transactions that have written a record more recently',
      values.integer('The number of minutes', 0),
      15,
    )
    .action(async (options) => (await command()).runTransactionFindHanging(options))
  addClientFlags(transaction.command('abort [TRANSACTIONAL-ID]'))
    .description('Abort an open transaction.')
    .option('--topic <TOPIC>', 'abort a hanging transaction in this topic')
    .option('--partition <N>', 'its partition', values.integer('A partition', 0))
    .option(
      '--start-offset <N>',
      'its first offset, as find-hanging shows it',
      values.integer('An offset', 0),
    )
    .addHelpText(
      'after',
      `
With a transactional id, its producer is fenced: it gets PRODUCER_FENCED, and must be started again.
A hanging transaction has no coordinator that could end it, so it is aborted in its partition.`,
    )
    .action(async (id, options) => (await command()).runTransactionAbort(id, options))
}

function withResources(command: Command, patternTypes: readonly string[]): Command {
  addClientFlags(command)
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

function addAcl(root: Command): void {
  const acl = root.command('acl').description('Add, list and remove ACLs, and explain what they allow.')
  const command = () => import('./commands/acl.ts')
  withRules(withResources(acl.command('add'), ['literal', 'prefixed']))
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
  withResources(acl.command('list'), ['any', 'literal', 'prefixed', 'match'])
    .description('List all ACLs, or those of some resources and principals.')
    .option('--principal <PRINCIPAL>', 'only the ACLs of this principal; may be repeated', values.collect)
    .addHelpText(
      'after',
      "\nThe pattern type 'match' lists all ACLs that apply to a name: literal, wildcard and prefixed.",
    )
    .action(async (options) => (await command()).runAclList(options))
  withRules(withResources(acl.command('remove'), ['literal', 'prefixed', 'any', 'match']))
    .description('Remove the ACLs that the same flags add.')
    .option('--force', 'without principals: remove all ACLs of the resources')
    .action(async (options) => (await command()).runAclRemove(options))
  withOperations(withResources(acl.command('check'), []))
    .description('Explain which rule allows or denies operations. Exits with 1 if one is denied.')
    .requiredOption('--principal <PRINCIPAL>', 'such as User:alice')
    .option('--host <ADDRESS>', "the client's IP address; by default one that no ACL names")
    .action(async (options) => (await import('./commands/acl-check.ts')).runAclCheck(options))
}

function addUser(root: Command): void {
  const user = root.command('user').description('Manage the users that authenticate with SCRAM.')
  const command = () => import('./commands/user.ts')
  addPasswordFlags(user.command('create <NAME>'), 'only this mechanism; by default both')
    .description('Create a user with a password.')
    .action(async (name, options) => (await command()).runUserCreate(name, options))
  addPasswordFlags(
    user.command('set-password <NAME>'),
    'only this mechanism; by default all that the user has',
  )
    .description('Change the password of a user. Open connections stay open.')
    .action(async (name, options) => (await command()).runUserSetPassword(name, options))
  addClientFlags(user.command('list'))
    .description('List all users with their mechanisms.')
    .action(async (options) => (await command()).runUserDescribe(null, options))
  addClientFlags(user.command('describe <NAME...>'))
    .description('Show the mechanisms of users.')
    .action(async (names, options) => (await command()).runUserDescribe(names, options))
  addClientFlags(user.command('delete <NAME>'))
    .description('Delete a user. Its ACLs and open connections stay.')
    .addOption(mechanismOption('only the credential of this mechanism'))
    .action(async (name, options) => (await command()).runUserDelete(name, options))
}

function addPasswordFlags(command: Command, mechanismHelp: string): Command {
  return addClientFlags(command)
    .addOption(mechanismOption(mechanismHelp))
    .option(
      '--iterations <N>',
      'iterations of the password hash, from 4096 to 16384',
      values.integer('The number of iterations', 4096),
    )
    .option('--password-file <FILE>', 'read the password from this file', values.once(values.notEmpty))
    .addHelpText(
      'after',
      `
Without --password-file, the password is asked for in a terminal, and otherwise read from stdin.
No flag accepts it, because other users of a machine can see the arguments of a process.`,
    )
}

function mechanismOption(help: string): Option {
  return new Option('--mechanism <NAME>', help).choices(['SCRAM-SHA-256', 'SCRAM-SHA-512'])
}

function addQuota(root: Command): void {
  const quota = root.command('quota').description('Limit what users, client ids and IP addresses may use.')
  const command = () => import('./commands/quota.ts')
  addEntityFlags(quota.command('set <QUOTA=VALUE...>'))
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
  lograft quota set --user alice producer_byte_rate=1048576`,
    )
    .action(async (quotas, options) => (await command()).runQuotaSet(quotas, options))
  addEntityFlags(quota.command('list'))
    .description('List all quotas, or those of the entities that match the flags.')
    .action(async (options) => (await command()).runQuotaList(options))
  addEntityFlags(quota.command('remove [QUOTA...]'))
    .description('Remove the named quotas of an entity, or all of them.')
    .action(async (keys, options) => (await command()).runQuotaRemove(keys, options))
}

function addEntityFlags(command: Command): Command {
  return addClientFlags(command)
    .option('--user <NAME>', 'a user, without User:', values.once(values.notEmpty))
    .addOption(new Option('--default-user', 'each user without a quota of its own').conflicts('user'))
    .option('--client-id <ID>', 'a client id', values.once(values.notEmpty))
    .addOption(
      new Option('--default-client-id', 'each client id without a quota of its own').conflicts('clientId'),
    )
    .option('--ip <ADDRESS>', 'an IP address', values.once(values.notEmpty))
    .addOption(new Option('--default-ip', 'each address without a quota of its own').conflicts('ip'))
}

function addCluster(root: Command): void {
  const cluster = root.command('cluster').description('Show the cluster, move partitions and leaders.')
  const brokerId = values.integer('A broker id', 0, nodeIdMax)
  const partition = values.integer('A partition', 0, nodeIdMax)
  addClientFlags(cluster.command('status'))
    .description('Show brokers, controllers, and partitions that need attention.')
    .option('--check', 'exit with 1 unless the cluster is healthy')
    .addHelpText(
      'after',
      `
A cluster is healthy when it has a controller, no broker is down, and every partition has a leader
and all replicas in sync, at least min.insync.replicas. No partition may have two replicas on one
host, and no host two controllers. A replica that a reassignment is still copying does not count,
nor does min.insync.replicas of a topic whose configs you may not describe.`,
    )
    .action(async (options) => (await import('./commands/cluster-status.ts')).runClusterStatus(options))
  addClientFlags(cluster.command('reassign'))
    .description('Move partitions to other brokers.')
    .option('--topic <NAME>', 'move partitions of this topic', values.once(String))
    .option('--partition <N>', 'move only this partition', values.once(partition))
    .option('--replicas <ID,...>', 'the new replicas, the preferred leader first', values.parseBrokerIds)
    .option(
      '--file <FILE>',
      "read reassignments in the JSON format of Kafka's kafka-reassign-partitions",
      values.once(String),
    )
    .option('--list', 'show reassignments in progress')
    .option('--cancel', 'cancel reassignments: those of --topic or --file, or all')
    .option('--wait', 'wait until the reassignments are complete')
    .addHelpText(
      'after',
      `
With --topic and without --partition, all partitions of the topic get the same replicas, and each
of these becomes the preferred leader in turn. Clients can use a partition while it moves: it is
copied to the new brokers before it is removed from the old ones. Interrupting --wait does not
stop a reassignment.`,
    )
    .action(async (options) => (await import('./commands/cluster-reassign.ts')).runClusterReassign(options))
  addClientFlags(cluster.command('transfer-leadership'))
    .description('Make another replica the leader of a partition, or of all partitions of a broker.')
    .argument('[TOPIC]')
    .argument('[PARTITION]', '', partition)
    .option('--to <ID>', 'the new leader', brokerId)
    .option(
      '--from <ID>',
      'transfer all partitions that this broker leads, to --to or to the brokers that lead fewest',
      brokerId,
    )
    .addHelpText(
      'after',
      `
The new leader must be an in-sync replica. It also becomes the preferred leader, because the
cluster would otherwise soon transfer the leadership back.`,
    )
    .action(async (topic, index, options) =>
      (await import('./commands/cluster-transfer-leadership.ts')).runClusterTransferLeadership(
        topic,
        index,
        options,
      ),
    )
  addClusterRebalance(cluster)
  addClusterBalancer(cluster)
  const concurrentMoves = values.integer('The number of moves', 1, 10_000)
  addClientFlags(cluster.command('decommission'))
    .description('Move all replicas off a broker and remove it from the cluster.')
    .argument('<ID>', '', brokerId)
    .option(
      '--concurrent-moves <N>',
      'the number of partitions that move at the same time (default: 20)',
      concurrentMoves,
    )
    // The former name of --concurrent-moves.
    .addOption(new Option('--wave <N>').argParser(concurrentMoves).hideHelp())
    .addHelpText(
      'after',
      `
Each replica moves to a broker with few replicas, on a host and if possible in a rack without
another replica of the partition. If too few hosts are left, the command fails before anything
moves. The broker may be up or down. After an interruption, the same command continues the work. A
lograft cluster never accepts the broker's id again.

A partition without a leader stays, and the command fails when the others have moved: restore it, or
delete its topic. Until the command completes, new topics and other commands may still place
replicas on the broker, unless it is draining. Two decommissions at once may copy a partition to the
other broker first, and one fails if a partition keeps returning.`,
    )
    .action(async (nodeId, options) =>
      (await import('./commands/cluster-decommission.ts')).runClusterDecommission(nodeId, options),
    )
  addClientFlags(cluster.command('upgrade'))
    .description('Finalize the newest feature level after all brokers have been upgraded.')
    .option('--dry-run', 'only check that all brokers support it')
    .addHelpText(
      'after',
      `
All brokers must be running. Until the level is finalized, the cluster can be rolled back to its
previous release. Afterwards, older releases refuse the data directories; this cannot be undone.`,
    )
    .action(async (options) => (await import('./commands/cluster-upgrade.ts')).runClusterUpgrade(options))
  addClusterRecover(cluster)
}

/** The commands that leave the moves to the controller. */
function addClusterBalancer(cluster: Command): void {
  addClientFlags(cluster.command('balancer'))
    .description('Show what the balancer is doing and why, or turn it on or off.')
    .option('--enable', 'set lograft.balancer.enable to true for all brokers')
    .option('--disable', 'set it to false; moves in progress and drains continue')
    .action(async (options) => (await import('./commands/cluster-balancer.ts')).runClusterBalancer(options))
  addClientFlags(cluster.command('drain'))
    .description('Move all replicas off a broker, and keep new ones away.')
    .argument('<ID>', '', values.integer('A broker id', 0, nodeIdMax))
    .option('--no-wait', 'return as soon as the drain has begun')
    .option('--cancel', 'end the drain, so that the broker may have replicas again')
    .addHelpText(
      'after',
      `
The controller moves the replicas, whether the balancer is on or off, so the drain continues after
Ctrl-C and after restarts. The broker may be up or down. It stays in the cluster, and stays a
controller if it is one; cluster decommission removes it. If too few hosts would be left, the
command fails before anything moves.

After --cancel, moves in progress finish. Replicas return with the balancer or cluster rebalance.`,
    )
    .action(async (nodeId, options) =>
      (await import('./commands/cluster-drain.ts')).runClusterDrain(nodeId, options),
    )
}

/** The commands that put added brokers to use. */
function addClusterRebalance(cluster: Command): void {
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
rebalance that was killed.

In order of priority, the plan puts the replicas of each partition on different hosts and in as many
racks as possible (if every broker has broker.rack), spreads each topic evenly, and spreads all
replicas evenly. Without hosts and racks, brokers then differ by at most one replica, per topic and
in total. Leaders are spread as evenly as the replicas allow. Draining brokers are excluded. The
plan is refused if a broker would grow by more than its free disk space, or if a broker with
replicas is down and not excluded.

If a broker fails during the run, the moves that need it wait and the others continue. SIGTERM, an
error, or a reassignment or decommission that starts meanwhile stops the command as Ctrl-C does.

--throttle uses Kafka's *.replication.throttled.* settings, and is refused while an operator has set
these. It does not apply to in-sync replicas, to the voters of a partition without a majority in
sync, or to the image with which a partition of __consumer_offsets or __transaction_state begins.

With --json, each line has a type: one plan, a progress for each change, and one result.`,
    )
    .action(async (options) => (await import('./commands/cluster-rebalance.ts')).runClusterRebalance(options))
  addClientFlags(cluster.command('add-controllers'))
    .description('Make running brokers controllers too, such as two more for a single broker.')
    // The argument is not named <ID,...>, because commander treats a name that ends in '...' as variadic.
    .argument('<IDS>', '', values.parseBrokerIds)
    .addHelpText(
      'after',
      `
IDS is a list such as 2,3. The number of controllers must be odd afterwards. No broker needs a
restart.

Each one votes once it has caught up, and cluster status shows the roles. The list is stored in
lograft.controllers, so a controller with a replaced disk gets its place back.`,
    )
    .action(async (ids, options) =>
      (await import('./commands/cluster-add-controllers.ts')).runClusterAddControllers(ids, options),
    )
}

/** The commands that change the data directories of stopped brokers. */
function addClusterRecover(cluster: Command): void {
  const exported = new Option(
    '--export <FILE>',
    'only describe these directories, for survivors on other machines',
  )
  cluster
    .command('recover <DATA_DIR...>')
    .description('Rebuild a cluster from its survivors, after a majority of replicas is lost.')
    .addOption(exported.conflicts(['with', 'skipOffsets', 'dryRun', 'yes', 'json']))
    .option('--with <FILE>', 'the export of a survivor; may be repeated', values.collect)
    .option(
      '--skip-offsets <N>',
      'leave a gap where records may be lost (default: 0)',
      values.integer('A number of offsets', 0, 1_000_000_000),
    )
    .option('--dry-run', 'only show what may be lost')
    .option('--yes', 'do not ask for confirmation')
    .option('--json', 'print the plan as JSON')
    .addHelpText(
      'after',
      `
Stop all survivors first. Every broker that is not named counts as lost: its data directory is fenced,
and it can rejoin only with an empty one. If the survivors are on several machines, run the command
with --export on each, and then on each with the files of all.`,
    )
    .action(async (paths, options) =>
      (await import('./commands/cluster-recover.ts')).runClusterRecover(paths, options),
    )
}

function addLogRepair(log: Command): void {
  log
    .command('repair <DATA_DIR>')
    .description('Keep the intact records of damaged logs that have no other replica.')
    .option('--topic <TOPIC>', 'only this topic (default: all)')
    .option(
      '--partition <N>',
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

A corrupt batch is discarded, or the rest of its segment if its length or record count is corrupt. A
lost transaction marker is written again; if no *.producers file tells the outcome, the records
before the gap are aborted. __consumer_offsets and __transaction_state return to their last state
before the gap.

--next-offset also works on a log that is intact or already repaired. A topic with
cleanup.policy=snapshot requires it.`,
    )
    .action(async (path, options) => (await import('./commands/log-repair.ts')).runLogRepair(path, options))
}

function addBackup(root: Command): void {
  const commands = () => import('./commands/backup.ts')
  const backup = root.command('backup').description('Create, verify and restore backups of a cluster.')
  const number = () =>
    new Option('--backup <N>', 'the number of the backup (default: the newest)').argParser(
      values.integer('A backup number', 1),
    )
  addClientFlags(backup.command('create <DIR>'))
    .description('Add a backup of a running cluster to a directory, copying only what is new.')
    .option(
      '--keep <N>',
      'keep this many backups in the directory from now on (default: 7 in a new directory)',
      values.integer('A number of backups', 1),
    )
    .option('--full', 'copy everything again')
    .option('--include-credentials', 'include the SCRAM credentials of users')
    .option('--include-remote', 'copy the records in the object store, instead of referring to them')
    .addHelpText(
      'after',
      `
An interrupted backup continues when the command is run again.

The command follows the leaders when a broker fails, and fails when a partition has no leader for a
minute: there are no partial backups. It refuses a directory that is within a broker's data
directory, that another backup is writing to, or that belongs to a different cluster, which includes
a restored one.

A partition is copied again in full when compaction has passed the end of its copy, when the copy
has grown to twice the size of the log, and, with a warning, when it has lost its latest records.`,
    )
    .action(async (path, options) => (await commands()).runBackupCreate(path, options))
  backup
    .command('verify <DIR>')
    .description('Read a backup and compare all of its checksums.')
    .addOption(number().conflicts('all'))
    .option('--all', 'verify all backups in the directory')
    .option('--json', 'print JSON, one value per line')
    .action(async (path, options) => (await commands()).runBackupVerify(path, options))
  backup
    .command('restore <DIR>')
    .description('Restore a backup into the data directory of the first broker of a new cluster.')
    .requiredOption('--data-dir <DIR>', 'an empty directory', values.parseDirectoryPath)
    .addOption(number())
    .option('--node-id <ID>', 'the id of the broker (default: 1)', values.integer('A node id', 0, 0x7fffffff))
    .option(
      '--voters <ID@HOST:PORT,...>',
      'the controllers of the new cluster (default: this broker alone)',
      values.parseVoters,
    )
    .option('--json', 'print JSON, one value per line')
    .addHelpText(
      'after',
      `
An interrupted restore continues when the command is run again.

The backup is verified first, and nothing is written if it is damaged. The broker refuses to start
until the restore is complete. Neither DIR nor --data-dir may be within the other, also through
symbolic links.`,
    )
    .action(async (path, options) => (await commands()).runBackupRestore(path, options))
}

function addLog(root: Command): void {
  const log = root.command('log').description('Read, verify and repair logs without a broker.')
  log
    .command('dump <PATH>')
    .description('Print the batches of a segment, or of all segments in a directory.')
    .option('--records', 'also print the records')
    .option('--json', 'print JSON, one value per line')
    .action(async (path, options) => (await import('./commands/log.ts')).runLogDump(path, options))
  log
    .command('verify <PATH>')
    .description('Check every batch of a segment, or of all segments in a directory.')
    .option('--json', 'print JSON, one value per line')
    .action(async (path, options) => (await import('./commands/log.ts')).runLogVerify(path, options))
  addLogRepair(log)
}

const recordBytesMax = 16 * 1024 * 1024
/** The least record size for `bench end-to-end`, which writes the run's id and the record's number into each value. */
const stampBytes = 16
/** The limit on durations, because Node's timers overflow after 24 days. */
const secondsMax = 2_000_000

function addBench(root: Command): void {
  const bench = root.command('bench').description('Measure the throughput and latency of any Kafka cluster.')
  const rate = values.integer('The rate', 1, 100_000_000)
  addLoadFlags(bench.command('produce <TOPIC>'), 0)
    .description('Send records, and measure the time until they are acknowledged.')
    .option('--rate <N>', 'records per second (default: as many as possible)', rate)
    .action(async (topic, options) =>
      (await import('./commands/bench.ts')).runBenchLoad('produce', topic, options),
    )
  addRunFlags(bench.command('consume <TOPIC>'), 'the whole topic; 10 with --from end')
    .description('Read a topic to its end, without a consumer group.')
    .addOption(
      new Option('--from <POSITION>', positionHelp).argParser(values.parsePosition).default('beginning'),
    )
    .addOption(isolationOption())
    .action(async (topic, options) => (await import('./commands/bench.ts')).runBenchConsume(topic, options))
  addLoadFlags(bench.command('end-to-end <TOPIC>'), stampBytes)
    .description('Send records at a fixed rate, and measure the time until a consumer has them.')
    .option('--rate <N>', 'records per second', rate, 1000)
    .action(async (topic, options) =>
      (await import('./commands/bench.ts')).runBenchLoad('end-to-end', topic, options),
    )
}

function addRunFlags(command: Command, defaultDuration: string): Command {
  return addClientFlags(command)
    .option('--duration <SECONDS>', `stop after this time (default: ${defaultDuration})`, seconds(0.001))
    .option('--records <N>', 'stop after this number of records', values.integer('The number of records', 1))
    .option('--timeout <SECONDS>', 'a record that takes longer is an error', seconds(0.001), 30)
}

function addLoadFlags(command: Command, recordBytesMin: number): Command {
  return addRunFlags(command, '10, unless --records is given')
    .option('--warmup <SECONDS>', 'send for this time before the measurement', seconds(0), 0)
    .option(
      '--record-size <BYTES>',
      'the size of each value',
      values.byteCount('The record size', recordBytesMin, recordBytesMax),
      1000,
    )
    .option(
      '--keys <N>',
      'use this number of keys in turn (default: no keys)',
      values.integer('The number of keys', 1),
    )
    .addOption(new Option('--acks <ACKS>', "the producer's acks").choices(['0', '1', 'all']).default('all'))
    .addOption(
      new Option('--compression <CODEC>', 'the compression type of batches')
        .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
        .default('none'),
    )
    .option(
      '--linger-ms <MS>',
      "the producer's linger.ms (default: 0)",
      values.integer('The linger time', 0, 60_000),
    )
    .option(
      '--batch-size <BYTES>',
      "the producer's batch.size (default: 1MB)",
      values.byteCount('The batch size', 1, recordBytesMax),
    )
    .option(
      '--partitions <N>',
      "of a new topic (default: the cluster's)",
      values.integer('The number of partitions', 1, 2 ** 31 - 1),
    )
    .option(
      '--replication-factor <N>',
      "of a new topic (default: the cluster's)",
      values.integer('The replication factor', 1, 32767),
    )
    .addHelpText(
      'after',
      `
TOPIC is created if it is missing. The records stay in it, and nothing is deleted. With a rate,
latency counts from the time at which a record was due, even if it could only be sent later.`,
    )
}

function seconds(min: number): (text: string) => number {
  return (text) => {
    if (/^\d+(\.\d+)?$/.test(text) && Number(text) >= min && Number(text) <= secondsMax) return Number(text)
    throw new InvalidArgumentError(`It must be a number of seconds from ${min} to ${secondsMax}.`)
  }
}

/** Replaces the help command of commander, which ignores all names but the first. */
function addHelp(group: Command): void {
  group
    .command('help [COMMAND...]')
    .description('Print the help of a command.')
    .allowUnknownOption()
    .action(async (names: string[]) => {
      let command = group
      for (const name of names) {
        // What follows a command without subcommands are its arguments.
        if (command.commands.length === 0) break
        const subcommand = command.commands.find((each) => each.name() === name)
        if (subcommand === undefined) {
          // Parsing the name ends with commander's error for it, which suggests a similar command.
          await command.parseAsync([name], { from: 'user' })
          return
        }
        command = subcommand
      }
      command.help()
    })
}

const registryHelp = 'the schema registry (default: schema.registry.url of --command-config)'

/** The flags of `lograft produce` and `consume` for JSON, schemas and tombstones. */
function addInputFlags(command: Command): Command {
  return command
    .addOption(
      new Option('--input <FORMAT>', 'with json, each line is a record as consume --json prints it')
        .choices(['text', 'json'])
        .default('text'),
    )
    .option('--repartition', 'with --input json, ignore the partition of each line')
    .option('--null <TEXT>', 'a key or value that equals this text is null; a null value is a tombstone')
    .option('--registry <URL>', registryHelp, values.notEmpty)
    .option('--value-schema <SCHEMA>', 'encode each value, which is JSON, with this schema', values.notEmpty)
    .option('--key-schema <SCHEMA>', 'encode each key, which is JSON, with this schema', values.notEmpty)
    .option(
      '--value-message <NAME>',
      'the Protobuf message of the values (default: the first)',
      values.notEmpty,
    )
    .option('--key-message <NAME>', 'the Protobuf message of the keys (default: the first)', values.notEmpty)
    .addHelpText(
      'after',
      `
SCHEMA is SUBJECT for its latest version, SUBJECT@VERSION, or a schema id.
With --input json a line is like {"key":"a","value":"b","headers":[{"name":"c","value":"d"}]}.
The lines of consume --json are restored byte for byte, with or without --registry:
  key, value        text or null. With a schema, the decoded value; without, other JSON as its text
  keyBase64, valueBase64
                    binary data. Next to a decoded value, its original bytes where the JSON would not
                    restore them; they are ignored once the JSON has been edited
  keySchemaId, valueSchemaId
                    the schema. --key-schema and --value-schema override it, as a copy to a different
                    registry needs, and replace a __key_schema_id or __value_schema_id header
  keyMessage, valueMessage
                    the Protobuf message, unless it is the first
  headers           a list, with valueBase64 for binary values, or an object such as {"c":"d"}
  partition, timestamp
                    are kept, unless --partition or --repartition is given
  topic, offset     where the record came from. Only topic is used, to find the context of the ids
The command stops at the first invalid line, and reports it and how many records were stored.`,
    )
}

function addOutputFlags(command: Command): Command {
  return command
    .option('--null <TEXT>', 'print this text for a null key, value or header value (default: nothing)')
    .option('--decode', 'print keys and values that have a registered schema as JSON')
    .option('--registry <URL>', `${registryHelp}; implies --decode`, values.notEmpty)
}

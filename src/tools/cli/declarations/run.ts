/** Declares `lograft run`. */
import { type Command, InvalidArgumentError } from 'commander'
import type { NewTopic } from '../../../../client/client.ts'
import { parseChoice } from '../../../base/choices.ts'
import { parseAmount } from '../../../base/units.ts'
import * as values from '../option-values.ts'

export function addRun(root: Command, words: readonly string[]): void {
  // With `run`, pass the flags after the child command's name on to it, even without `--`. This needs commander's
  // positional options, which would break --version after any subcommand, so they are enabled only for `run`.
  const isRun = words[0] === 'run'
  root
    .enablePositionalOptions(isRun)
    .command('run <COMMAND...>')
    .passThroughOptions(isRun)
    .usage('[options] -- COMMAND [ARGUMENT...]')
    .description('Start a cluster in memory, run a command such as a test suite, and stop the cluster.')
    .option(
      '-n, --nodes <N>',
      'the number of brokers (default: 1)',
      values.integer('The number of brokers', 1, 100),
    )
    .option('--port <PORT>', 'the port of the first broker (default: any free port)', values.parsePort)
    .option(
      '--http-port <PORT>',
      'the port of the first broker for HTTP and the schema registry (default: any free port)',
      values.parsePort,
    )
    .option(
      '-f, --file <FILE>',
      'create the topics, schemas and records that a YAML or JSON file declares',
      values.once(values.notEmpty),
    )
    .option('--data-dir <DIR>', 'keep the data between runs (default: in memory)', values.parseDirectoryPath)
    .option(
      '--empty-fetch-wait <TIME>',
      'the longest wait of a fetch that finds no records, or kafka to wait as long as the client asks (default: 100ms)',
      parseFetchWait,
    )
    .option('--topic <NAME[:PARTITIONS][:CONFIG=VALUE]...>', 'create a topic; may be repeated', collectTopic)
    .option('--set <NAME=VALUE>', 'change a setting; may be repeated', values.collectNameValue)
    .addHelpText(
      'after',
      `
The command runs without a shell, with KAFKA_BROKERS and SCHEMA_REGISTRY_URL in its environment.
LOGRAFT_RUN_ADDRESSES tells lograft's own commands that these two are meant for them.
Signals are forwarded to it. The exit code is that of the command: 128 plus the number of a signal
that ended it, 127 if it was not found, 126 if it cannot be executed.

KAFKA_BROKERS lists all brokers, separated by commas. To use a variable in an argument, start a
shell: lograft run -- sh -c 'kcat -L -b "$KAFKA_BROKERS"'. The cluster serves until the command has
exited. In the foreground of a terminal, SIGINT and SIGQUIT reach the command directly and are not
forwarded; a script can send SIGTERM.`,
    )
    .action(async (command, options) => (await import('../commands/run.ts')).runWithCluster(command, options))
}

function parseFetchWait(text: string): number {
  const ms = parseChoice(text, ['kafka']) === null ? parseAmount(text, 'milliseconds') : Infinity
  if (ms === null || ms < 1)
    throw new InvalidArgumentError('It must be kafka, or a time of at least 1ms, such as 500ms.')
  return Math.round(ms)
}

function collectTopic(text: string, previous: readonly NewTopic[] = []): NewTopic[] {
  // Split only at a colon before NAME=, because a value may contain colons (leader.replication.throttled.replicas).
  const [head = '', ...pairs] = text.split(/:(?=[a-z][\w.]*=)/)
  const [, name, partitions] = /^([^:]+)(?::(.*))?$/.exec(head) ?? []
  if (name === undefined) throw new InvalidArgumentError('It must begin with the name of a topic.')
  const configs = pairs.reduce((all, pair) => values.collectNameValue(pair, all), {})
  const count = partitions !== undefined && {
    partitions: values.integer('The number of partitions', 1)(partitions),
  }
  return [...previous, { name, configs, ...count }]
}

/** Declares `lograft run`. */
import { type Command, InvalidArgumentError } from 'commander'
import type { NewTopic } from '../../client/client.ts'
import { collectNameValue, integer, parsePort } from './option-values.ts'

export function addRun(root: Command, words: readonly string[]): void {
  // Flags after the command's name belong to the command, even without `--`. commander supports that only if
  // --version is no longer accepted after any subcommand, so it is limited to this one.
  const isRun = words[0] === 'run'
  root
    .enablePositionalOptions(isRun)
    .command('run <COMMAND...>')
    .passThroughOptions(isRun)
    .usage('[options] -- COMMAND [ARGUMENT...]')
    .description('Start a cluster in memory, run a command such as a test suite, and stop the cluster.')
    .option('--nodes <N>', 'the number of brokers (default: 1)', integer('The number of brokers', 1, 100))
    .option('--port <PORT>', 'the port of the first broker (default: any free port)', parsePort)
    .option('--topic <NAME[:PARTITIONS][:CONFIG=VALUE]...>', 'create a topic; may be repeated', collectTopic)
    .option('--set <NAME=VALUE>', 'change a setting; may be repeated', collectNameValue)
    .addHelpText(
      'after',
      `
The command runs without a shell, with KAFKA_BROKERS and SCHEMA_REGISTRY_URL in its environment.
Signals are forwarded to it. The exit code is that of the command: 128 plus the number of a signal
that ended it, 127 if it was not found, 126 if it cannot be executed.`,
    )
    .action(async (command, options) => (await import('./commands/run.ts')).runWithCluster(command, options))
}

function collectTopic(text: string, previous: readonly NewTopic[] = []): NewTopic[] {
  // A value may contain colons, as that of leader.replication.throttled.replicas does.
  const [head = '', ...pairs] = text.split(/:(?=[a-z][\w.]*=)/)
  const [, name, partitions] = /^([^:]+)(?::(.*))?$/.exec(head) ?? []
  if (name === undefined) throw new InvalidArgumentError('It must begin with the name of a topic.')
  const configs = pairs.reduce((all, pair) => collectNameValue(pair, all), {})
  const count = partitions !== undefined && { partitions: integer('The number of partitions', 1)(partitions) }
  return [...previous, { name, configs, ...count }]
}

/** Declares `lograft dev`. */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { parseAmount } from '../../../base/units.ts'
import { brokersPerHostMax } from '../../supervisor/layout.ts'
import * as values from '../option-values.ts'

export function addDev(root: Command, version: string): void {
  root
    .command('dev')
    .description('Start a local cluster of broker processes, for development and to watch a failover.')
    .option(
      '-n, --nodes <N>',
      'the number of brokers (default: that of --data-dir, or 1)',
      values.integer('The number of brokers', 1, brokersPerHostMax),
    )
    .option(
      '--port <PORT>',
      'the port of the first broker for Kafka clients, 0 for any free ports (default: 9092)',
      values.parsePort,
    )
    .option(
      '--http-port <PORT>',
      'the port of the first broker for HTTP, the console and the schema registry (default: 8081)',
      values.parsePort,
    )
    .option('--no-http', 'do not serve HTTP')
    .option(
      '--peer-port <PORT>',
      'the port of the first broker for the other brokers (default: any free ports)',
      values.parsePort,
    )
    .option(
      '--data-dir <DIR>',
      'keep the data between runs (default: a temporary directory)',
      values.parseDirectoryPath,
    )
    .option(
      '-f, --file <FILE>',
      'create the topics, schemas and records that a YAML or JSON file declares',
      values.once(values.notEmpty),
    )
    .option('--set <NAME=VALUE>', 'change a setting of all brokers; may be repeated', values.collectNameValue)
    .addOption(
      new Option('--restart-delay <TIME>', 'how long a broker that has ended stays down')
        .argParser(parseRestartDelay)
        .default(10_000, '10s'),
    )
    .option('--json', 'print a line of JSON when the cluster is ready, and when a broker ends or is back')
    .addHelpText(
      'after',
      `
Each further broker takes the ports after those of the one before. All listen on 127.0.0.1, and the
first three are the controllers. Settings also come from LOGRAFT_* variables, as for lograft start.
LOGRAFT_LOG_LEVEL is warn by default. SIGTERM, SIGINT and SIGHUP stop all brokers.`,
    )
    .action(async (options) => (await import('../commands/dev.ts')).runDev(options, version))
}

function parseRestartDelay(text: string): number {
  const ms = parseAmount(text, 'milliseconds')
  if (ms === null || ms < 100 || ms > 86_400_000)
    throw new InvalidArgumentError('It must be a time from 100ms to 1d, such as 30s.')
  return Math.round(ms)
}

/** The flags of all commands that connect to brokers. */
import type { Command } from 'commander'
import { checkBootstrap, notEmpty } from './option-values.ts'

export function addClientFlags(command: Command): Command {
  return command
    .option(
      '--bootstrap <HOST:PORT>',
      'one or several brokers of the cluster, separated by commas (default: 127.0.0.1:9092)',
      checkBootstrap,
    )
    .option('--command-config <FILE>', "TLS, SASL and brokers in Kafka's client.properties format", notEmpty)
    .option('--json', 'print JSON, one value per line')
}

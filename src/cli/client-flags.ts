/** The flags shared by commands that connect to brokers. */
import { type Command, Option } from 'commander'
import { checkBootstrap, notEmpty } from './option-values.ts'

/** Its value is stored as that of --bootstrap. */
class BootstrapServerOption extends Option {
  override attributeName(): string {
    return 'bootstrap'
  }
}

export function addClientFlags(command: Command): Command {
  return command
    .option(
      '--bootstrap <HOST:PORT>',
      'one or several brokers of the cluster, separated by commas (default: 127.0.0.1:9092)',
      checkBootstrap,
    )
    .addOption(
      new BootstrapServerOption('--bootstrap-server <HOST:PORT>', "the same, as Kafka's tools name it")
        .argParser(checkBootstrap)
        .hideHelp(),
    )
    .option('--command-config <FILE>', "TLS, SASL and brokers in Kafka's client.properties format", notEmpty)
    .option('--json', 'print JSON, one value per line')
}

export function isolationOption(): Option {
  return new Option('--isolation <LEVEL>', 'with read_committed, leave out records of aborted transactions')
    .choices(['read_uncommitted', 'read_committed'])
    .default('read_uncommitted')
}

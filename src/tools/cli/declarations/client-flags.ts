/** The flags that select a cluster. */
import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'

/** --bootstrap-server, whose value is stored under the same name as that of --bootstrap. */
class BootstrapServerOption extends Option {
  override attributeName(): string {
    return 'bootstrap'
  }
}

/** The flags shared by commands that connect to brokers. */
export function addClientFlags(command: Command): Command {
  return command
    .option(
      '--bootstrap <HOST:PORT>',
      'one or several brokers of the cluster, separated by commas (default: 127.0.0.1:9092)',
      values.checkBootstrap,
    )
    .addOption(
      new BootstrapServerOption('--bootstrap-server <HOST:PORT>', "the same, as Kafka's tools name it")
        .argParser(values.checkBootstrap)
        .hideHelp(),
    )
    .option(
      '--command-config <FILE>',
      "TLS, SASL and brokers in Kafka's client.properties format",
      values.notEmpty,
    )
    .option('--json', 'print JSON, one value per line')
}

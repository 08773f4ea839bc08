/** The flags that select a cluster. */

import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { type CommandEffect, declareEffect } from './effect.ts'

/** --bootstrap-server, whose value is stored under the same name as that of --bootstrap. */
class BootstrapServerOption extends Option {
  override attributeName(): string {
    return 'bootstrap'
  }
}

export function addBootstrapFlags(command: Command, help: string): Command {
  return command
    .option('-b, --bootstrap <HOST:PORT>', help, values.checkBootstrap)
    .addOption(
      new BootstrapServerOption(
        '--bootstrap-server <HOST:PORT>',
        "the same, as Kafka's tools name it",
      ).argParser(values.checkBootstrap),
    )
}

export function contextOption(): Option {
  return new Option(
    '--context <CONTEXT>',
    'the address, security and registry that lograft context has saved',
  )
    .argParser(values.once(values.notEmpty))
    .conflicts('commandConfig')
}

/** The flag of commands that call `confirmIfTyped`. */
export function yesOption(): Option {
  return new Option('-y, --yes', 'do not ask for confirmation on a terminal')
}

/** The flags shared by commands that connect to brokers. */
export function addClientFlags(command: Command, effect: CommandEffect): Command {
  return addBootstrapFlags(
    declareEffect(command, 'cluster', effect),
    'one or several brokers, separated by commas (default: KAFKA_BROKERS, the current context, or 127.0.0.1:9092)',
  )
    .addOption(contextOption())
    .option(
      '--command-config <FILE>',
      "TLS, SASL and brokers in Kafka's client.properties format",
      values.notEmpty,
    )
    .option('--json', 'print JSON, one value per line')
}

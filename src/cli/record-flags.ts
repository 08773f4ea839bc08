/** The flags of `lograft produce` and `consume` for JSON, schemas and tombstones. */
import { type Command, Option } from 'commander'
import { notEmpty } from './option-values.ts'

const registryHelp = 'the schema registry (default: schema.registry.url of --command-config)'

export function addInputFlags(command: Command): Command {
  return command
    .addOption(
      new Option('--input <FORMAT>', 'with json, each line is a record as consume --json prints it')
        .choices(['text', 'json'])
        .default('text'),
    )
    .option('--repartition', 'with --input json, ignore the partition of each line')
    .option('--null <TEXT>', 'a key or value that equals this text is null; a null value is a tombstone')
    .option('--registry <URL>', registryHelp, notEmpty)
    .option('--value-schema <SCHEMA>', 'encode each value, which is JSON, with this schema', notEmpty)
    .option('--key-schema <SCHEMA>', 'encode each key, which is JSON, with this schema', notEmpty)
    .option('--value-message <NAME>', 'the Protobuf message of the values (default: the first)', notEmpty)
    .option('--key-message <NAME>', 'the Protobuf message of the keys (default: the first)', notEmpty)
    .addHelpText(
      'after',
      `
SCHEMA is SUBJECT for its latest version, SUBJECT@VERSION, or a schema id.
With --input json a line is like {"key":"a","value":"b","headers":[{"name":"c","value":"d"}]}.
It may have a timestamp and a partition, and keyBase64 or valueBase64 for binary data.`,
    )
}

export function addOutputFlags(command: Command): Command {
  return command
    .option('--null <TEXT>', 'print this text for a null key, value or header value (default: nothing)')
    .option('--decode', 'print keys and values that have a registered schema as JSON')
    .option('--registry <URL>', `${registryHelp}; implies --decode`, notEmpty)
}

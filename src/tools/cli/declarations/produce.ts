/** Declares `lograft produce`. */
import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'
import { registryHelp } from './record-flags.ts'

export function addProduce(root: Command): void {
  addInputFlags(addClientFlags(root.command('produce <TOPIC>'), 'changes'))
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
      new Option(
        '--acks <ACKS>',
        "wait for nothing, for the leader's write, or until the record is committed",
      )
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
    .action(async (topic, options) => (await import('../commands/produce.ts')).runProduce(topic, options))
}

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

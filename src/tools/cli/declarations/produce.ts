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
      '-p, --partition <N>',
      'send all records to this partition (default: chosen by key)',
      values.integer('A partition', 0),
    )
    .option('--header <NAME=VALUE>', 'add a header to every record; may be repeated', values.collectPairs)
    .option(
      '--delay <DURATION>',
      'share groups get each record this much later, such as 10m',
      values.once(values.parseDelay),
    )
    .option(
      '--deliver-at <DATE>',
      'share groups get the records no earlier, such as 2027-01-31T12:00Z',
      values.once(values.parseDeliveryTime),
    )
    .addHelpText(
      'after',
      `
--key-separator takes \\r \\t \\0 \\\\ \\xHH, as kcat does. A line without it stops the command,
unless it is blank. Without that flag, an empty line of text is an empty record.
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
The output of consume --json, of the HTTP API and of the console's export is restored byte for byte,
with its partitions and timestamps. docs/reference/records.md describes the notation. --key-schema and
--value-schema override the schemas of the lines, as a copy to a different registry needs.
The command stops at the first invalid line, and reports it and how many records were stored.`,
    )
}

/** Declares `lograft bench`. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { parseChoice } from '../../../base/choices.ts'
import * as values from '../option-values.ts'
import { addClientFlags } from './client-flags.ts'
import type { CommandEffect } from './effect.ts'
import { isolationOption, positionHelp } from './record-flags.ts'

const recordBytesMax = 16 * 1024 * 1024
/** The least record size for `bench end-to-end`, which writes the run's id and the record's number into each value. */
const stampBytes = 16
/** The limit on durations, because Node's timers overflow after 24 days. */
const secondsMax = 2_000_000

export function addBench(root: Command): void {
  const bench = root.command('bench').description('Measure the throughput and latency of any Kafka cluster.')
  const rate = values.integer('The rate', 1, 100_000_000)
  addLoadFlags(bench.command('produce <TOPIC>'), 0)
    .description('Send records, and measure the time until they are acknowledged.')
    .option('--rate <N>', 'records per second (default: as many as possible)', rate)
    .action(async (topic, options) =>
      (await import('../commands/bench.ts')).runBenchLoad('produce', topic, options),
    )
  addRunFlags(bench.command('consume <TOPIC>'), 'reads', 'the whole topic; 10 with --from end')
    .description('Read a topic to its end, without a consumer group.')
    .addOption(
      new Option('--from <POSITION>', positionHelp).argParser(values.parsePosition).default('beginning'),
    )
    .addOption(isolationOption())
    .action(async (topic, options) => (await import('../commands/bench.ts')).runBenchConsume(topic, options))
  addLoadFlags(bench.command('end-to-end <TOPIC>'), stampBytes)
    .description('Send records at a fixed rate, and measure the time until a consumer has them.')
    .option('--rate <N>', 'records per second', rate, 1000)
    .action(async (topic, options) =>
      (await import('../commands/bench.ts')).runBenchLoad('end-to-end', topic, options),
    )
}

function addRunFlags(command: Command, effect: CommandEffect, defaultDuration: string): Command {
  return addClientFlags(command, effect)
    .option('--duration <SECONDS>', `stop after this time (default: ${defaultDuration})`, seconds(0.001))
    .option(
      '-n, --records <N>',
      'stop after this number of records',
      values.integer('The number of records', 1),
    )
    .option('--timeout <SECONDS>', 'a record that takes longer is an error', seconds(0.001), 30)
}

function addLoadFlags(command: Command, recordBytesMin: number): Command {
  return addRunFlags(command, 'changes', '10, unless --records is given')
    .option('--warmup <SECONDS>', 'send for this time before the measurement', seconds(0), 0)
    .option(
      '--record-size <BYTES>',
      'the size of each value',
      values.byteCount('The record size', recordBytesMin, recordBytesMax),
      1000,
    )
    .option(
      '--keys <N>',
      'use this number of keys in turn (default: no keys)',
      values.integer('The number of keys', 1),
    )
    .addOption(
      new Option(
        '--values <KIND>',
        'JSON events or random letters (default: json with compression, else letters)',
      ).choices(['json', 'letters']),
    )
    .addOption(choiceList('--acks <ACKS>', "the producer's acks", ['0', '1', 'all'], 'all'))
    .addOption(
      choiceList(
        '--compression <CODEC>',
        'the compression type of batches',
        ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
        'none',
      ),
    )
    .option(
      '--linger-ms <MS>',
      "the producer's linger.ms (default: 0)",
      values.amount('The linger time', 'milliseconds', 0, 60_000),
    )
    .option(
      '--batch-size <BYTES>',
      "the producer's batch.size (default: 1MB)",
      values.byteCount('The batch size', 1, recordBytesMax),
    )
    .option(
      '-p, --partitions <N>',
      "of a new topic (default: the cluster's)",
      values.integer('The number of partitions', 1, 2 ** 31 - 1),
    )
    .option(
      '-r, --replication-factor <N>',
      "of a new topic (default: the cluster's)",
      values.integer('The replication factor', 1, 32767),
    )
    .addHelpText(
      'after',
      `
TOPIC is created if it is missing. The records stay in it, and nothing is deleted. With a rate,
latency counts from the time at which a record was due, even if it could only be sent later.
A list such as --acks 0,1,all or --compression none,lz4 runs each combination, and prints one table.`,
    )
}

/** A flag that takes one of `choices`, or several with commas between them. */
function choiceList(flags: string, description: string, choices: string[], fallback: string): Option {
  const parse = (text: string): string => {
    const choice = parseChoice(text.trim(), choices)
    if (choice === null) throw new InvalidArgumentError(`Allowed choices are ${choices.join(', ')}.`)
    return choice
  }
  return new Option(flags, `${description}, or a list`)
    .choices(choices)
    .argParser((text) => [...new Set(text.split(',').map(parse))])
    .default([fallback], JSON.stringify(fallback))
}

const seconds = (min: number) => values.amount('It', 'seconds', min, secondsMax)

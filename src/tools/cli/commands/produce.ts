/** `lograft produce` */
import { isUtf8 } from 'node:buffer'
import { createReadStream, statSync } from 'node:fs'
import {
  type Admin,
  BrokerRefused,
  type KafkaError,
  type Producer,
  type ProducerOptions,
  type RecordMetadata,
} from '../../../../client/client.ts'
import { hasDelay, looksLikeDuration } from '../../../../client/internal.ts'
import { messageOf } from '../../../base/errors.ts'
import { InvalidText, toUtf8 } from '../../../io/text-encoding.ts'
import { CommandError, InvalidLine, UsageError } from '../errors.ts'
import { decodeEscapes } from '../escapes.ts'
import { count } from '../format.ts'
import { lineBytesMax, readLines } from '../line-reader.ts'
import type { InputRecord, RecordEncoder, SchemaFlags } from '../record-encoder.ts'
import { interruptSignal, isInteractive, printJson, printMessage, startProgressBar } from '../terminal.ts'
import { type ClientFlags, toCommandError, withClient } from '../with-client.ts'

export interface ProduceFlags extends ClientFlags, SchemaFlags {
  readonly input?: 'text' | 'json'
  readonly repartition?: boolean
  readonly null?: string
  readonly keySeparator?: string
  readonly file?: string
  readonly keepCr?: boolean
  readonly compression: NonNullable<ProducerOptions['compression']>
  readonly acks: '0' | '1' | 'all'
  readonly partition?: number
  /** In ms. */
  readonly delay?: number
  readonly deliverAt?: number
  readonly header?: readonly (readonly [name: string, value: string])[]
}

interface PartitionSummary {
  readonly partition: number
  records: number
  firstOffset: number
  lastOffset: number
}

/** Counts lines and records for the summary at the end. */
class DeliveryReport {
  readonly topic: string
  readonly isTyped: boolean
  lines = 0
  sent = 0
  failed = 0
  bytes = 0
  firstError: KafkaError | null = null
  /** Why the last line that was read did not become a record. */
  invalidLine: string | null = null
  readonly partitions = new Map<number, PartitionSummary>()
  /** Whether the topic did not exist at the start. Only known on a terminal. */
  isTopicNew = false

  /** @param isTyped whether a person types the lines, who sees the result of each at once */
  constructor(topic: string, isTyped: boolean) {
    this.topic = topic
    this.isTyped = isTyped
  }

  /** The delivery callback that all records share, because a closure for each would cost more than the record. */
  readonly add = (error: KafkaError | null, metadata: RecordMetadata | null): void => {
    if (metadata === null) {
      this.failed++
      this.firstError ??= error
      if (this.isTyped) printMessage(`not stored: ${messageOf(toCommandError(error))}`)
      return
    }
    this.sent++
    const { partition, offset } = metadata
    if (this.sent === 1 && this.isTopicNew)
      printMessage(`created topic ${this.topic} with the cluster's defaults`)
    if (this.isTyped)
      printMessage(
        offset < 0
          ? `sent to partition ${partition}`
          : `stored in partition ${partition} at offset ${offset}`,
      )
    const summary = this.partitions.get(partition)
    if (summary === undefined) {
      this.partitions.set(partition, { partition, records: 1, firstOffset: offset, lastOffset: offset })
      return
    }
    summary.records++
    summary.firstOffset = Math.min(summary.firstOffset, offset)
    summary.lastOffset = Math.max(summary.lastOffset, offset)
  }
}

const endOfInput = process.platform === 'win32' ? 'Ctrl-Z' : 'Ctrl-D'
const reminderMs = 1_000
const stillSending =
  'lograft: interrupted, and waiting until the brokers have stored what was read; a second signal exits immediately'

export async function runProduce(topic: string, flags: ProduceFlags): Promise<void> {
  checkFlags(flags)
  const separator = flags.keySeparator === undefined ? null : parseKeySeparator(flags.keySeparator)
  const input = openInput(flags.file)
  const interrupted = interruptSignal()
  const report = new DeliveryReport(
    topic,
    isInteractive() && input.stream === process.stdin && process.stdin.isTTY,
  )
  let reminder: NodeJS.Timeout | undefined
  interrupted.addEventListener('abort', () => {
    input.stream.destroy()
    reminder = setTimeout(() => printMessage(stillSending), reminderMs)
  })
  try {
    await withClient(flags, async (client, findRegistry) => {
      const isJson = flags.input === 'json' || (flags.keySchema ?? flags.valueSchema) !== undefined
      const encoder = isJson
        ? await (await import('../record-encoder.ts')).RecordEncoder.open(topic, flags, findRegistry)
        : null
      const parse = lineParser(flags, separator, encoder)
      const producer = client.producer({
        acks: flags.acks === 'all' ? 'all' : flags.acks === '1' ? 1 : 0,
        compression: flags.compression,
        lingerMs: 5,
        // Set no effective limit in the client, so that the broker decides by the topic's max.message.bytes.
        requestBytesMax: lineBytesMax * 2,
      })
      report.isTopicNew = isInteractive() && (await isMissing(client.admin(), topic))
      if (report.isTyped)
        printMessage(`Type one record per line for topic ${topic}. ${endOfInput} ends the input.`)
      await sendLines(topic, flags, parse, producer, input, report, interrupted)
      await producer.flush()
    })
  } finally {
    clearTimeout(reminder)
    input.stream.destroy()
  }
  await printReport(topic, flags, report, interrupted.aborted)
}

async function isMissing(admin: Admin, topic: string): Promise<boolean> {
  try {
    await admin.describeTopics([topic])
    return false
  } catch (error) {
    // A broker's other refusals are left to the producer, which reports them with its records.
    if (!(error instanceof BrokerRefused)) throw error
    return error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
  }
}

function checkFlags(flags: ProduceFlags): void {
  const isJson = flags.input === 'json'
  const hasSchema = (flags.keySchema ?? flags.valueSchema) !== undefined
  const misuses: [isMisused: boolean, message: string][] = [
    [isJson && flags.keySeparator !== undefined, '--key-separator cannot be used with --input json'],
    [flags.delay !== undefined && flags.deliverAt !== undefined, '--delay cannot be used with --deliver-at'],
    [
      looksLikeDuration(flags.deliverAt ?? 0, Date.now()),
      '--deliver-at is decades ago: give milliseconds since 1970, or use --delay for a duration',
    ],
    [isJson && flags.null !== undefined, '--null cannot be used with --input json'],
    [!isJson && flags.repartition === true, '--repartition needs --input json'],
    [
      !isJson && !hasSchema && flags.registry !== undefined,
      '--registry needs --value-schema, --key-schema or --input json',
    ],
    [
      !isJson && flags.keySchema !== undefined && flags.keySeparator === undefined,
      '--key-schema needs --key-separator or --input json',
    ],
    [flags.keyMessage !== undefined && flags.keySchema === undefined, '--key-message needs --key-schema'],
    [
      flags.valueMessage !== undefined && flags.valueSchema === undefined,
      '--value-message needs --value-schema',
    ],
  ]
  for (const [isMisused, message] of misuses) if (isMisused) throw new UsageError(message)
}

/**
 * Returns the records that a line completes. null stands for the end of the input.
 * @throws InvalidLine
 */
type LineParser = (line: Buffer | null) => InputRecord[] | Promise<InputRecord[]>

function lineParser(
  flags: ProduceFlags,
  separator: Buffer | null,
  encoder: RecordEncoder | null,
): LineParser {
  if (flags.input === 'json' && encoder !== null) return (line) => encoder.fromJson(line)
  const nullText = flags.null === undefined ? null : Buffer.from(flags.null)
  const contentOf = (bytes: Buffer): Buffer | null =>
    nullText?.equals(bytes) === true ? null : asText(bytes)
  return (line) => {
    if (line === null) return []
    // A blank line has neither a key nor JSON, so it is no record if one of them is needed.
    const isRecord = flags.valueSchema === undefined && (separator === null || line.includes(separator))
    if (!isRecord && line.toString().trim() === '') return []
    const [key, value] = separator === null ? [null, line] : splitLine(line, separator, flags)
    const record = { key: key === null ? null : contentOf(key), value: contentOf(value) }
    return [encoder === null ? record : encoder.fromText(record.key, record.value)]
  }
}

/** @throws InvalidLine */
function splitLine(line: Buffer, separator: Buffer, flags: ProduceFlags): [key: Buffer, value: Buffer] {
  const at = line.indexOf(separator)
  if (at >= 0) return [line.subarray(0, at), line.subarray(at + separator.length)]
  throw new InvalidLine(
    `it lacks the --key-separator '${flags.keySeparator}': for values with line breaks, or for some records without a key, use --input json`,
  )
}

const binaryAdvice = 'send binary data with --input json, as consume --json writes it'

/** Binary data may contain line feeds, which would split its records. @throws InvalidLine */
function asText(bytes: Buffer): Buffer {
  if (bytes.includes(0)) throw new InvalidLine(`it has a NUL byte, so it is not text: ${binaryAdvice}`)
  if (!isUtf8(bytes)) throw new InvalidLine(`it is not UTF-8: convert text with iconv, and ${binaryAdvice}`)
  return bytes
}

async function sendLines(
  topic: string,
  flags: ProduceFlags,
  parse: LineParser,
  producer: Producer,
  input: Input,
  report: DeliveryReport,
  interrupted: AbortSignal,
): Promise<void> {
  const { header = [], repartition = false } = flags
  const flagDelay = { deliverAt: flags.deliverAt, delayMs: flags.delay }
  const enqueue = (record: InputRecord) => {
    const { key, value, timestamp } = record
    const partition = flags.partition ?? (repartition ? undefined : record.partition)
    const headers = record.headers === undefined ? flags.header : [...record.headers, ...header]
    const { deliverAt, delayMs } = hasDelay(flagDelay) ? flagDelay : record
    return producer.enqueue(
      { topic, partition, key, value, headers, timestamp, deliverAt, delayMs },
      report.add,
    )
  }
  const bar = await startProgressBar(`produce ${topic}`, input.bytes)
  try {
    for await (const lines of readLines(toUtf8(input.stream as AsyncIterable<Buffer>), flags.keepCr)) {
      for (const line of lines) {
        report.lines++
        report.bytes += line.length + 1
        const parsed = parse(line)
        for (const record of parsed instanceof Promise ? await parsed : parsed) {
          const backPressure = enqueue(record)
          if (backPressure !== undefined) await backPressure
        }
      }
      bar.update(report.bytes)
      // Stop after a failure, because later records would most likely fail for the same reason.
      if (report.failed > 0) return
    }
    for (const record of await parse(null)) await enqueue(record)
  } catch (error) {
    // The records before that line are still delivered and reported.
    if (error instanceof InvalidLine) report.invalidLine = error.message
    else if (error instanceof InvalidText) {
      report.lines++
      report.invalidLine = `the input begins as UTF-16, but is not text from about here on: ${binaryAdvice}`
    } else if (!interrupted.aborted) throw input.toCommandError(error)
  } finally {
    bar.stop()
  }
}

function parseKeySeparator(text: string): Buffer {
  const separator = decodeEscapes(text, (sequence) => {
    if (sequence === '\\x')
      throw new UsageError(`--key-separator: \\x needs a hexadecimal number, such as \\x09`)
    return sequence
  })
  if (separator.length === 0) throw new UsageError('--key-separator must not be empty')
  if (separator.includes('\n'))
    throw new UsageError('--key-separator must not contain a line feed, which ends a line')
  return separator
}

async function printReport(
  topic: string,
  flags: ProduceFlags,
  report: DeliveryReport,
  isInterrupted: boolean,
): Promise<void> {
  const { sent, failed, firstError } = report
  const partitions = [...report.partitions.values()].sort((a, b) => a.partition - b.partition)
  if (flags.json === true) {
    await printJson({ topic, records: sent, failed, partitions })
  } else if (isInteractive()) {
    const records = count(sent, 'record')
    if (flags.acks === '0') printMessage(`sent ${records} to topic ${topic}, without waiting for the broker`)
    else printMessage(`stored ${records} in topic ${topic}${describePlaces(partitions)}`)
  }
  if (firstError !== null) {
    const reason = messageOf(toCommandError(firstError))
    const isPlaced = flags.input === 'json' && flags.repartition !== true && flags.partition === undefined
    const advice =
      isPlaced && /partition/.test(reason) ? ' (--repartition ignores the partitions of the input)' : ''
    throw new CommandError(`${failed} of ${sent + failed} records were not stored: ${reason}${advice}`)
  }
  if (report.invalidLine !== null)
    throw new CommandError(
      `line ${report.lines}: ${report.invalidLine}; stopped after storing ${count(sent, 'record')}`,
    )
  if (isInterrupted) throw new CommandError(`interrupted after ${count(sent, 'record')}`)
}

const listedPartitionsMax = 4

/** Returns ': partition 0 at offset 7, partition 2 at offsets 0-1'. */
function describePlaces(partitions: readonly PartitionSummary[]): string {
  if (partitions.length === 0) return ''
  if (partitions.length > listedPartitionsMax)
    return `, in ${partitions.length} partitions; --json lists the offsets`
  const places = partitions.map(
    ({ partition, firstOffset: first, lastOffset: last }) =>
      `partition ${partition} at ${first === last ? `offset ${first}` : `offsets ${first}-${last}`}`,
  )
  return `: ${places.join(', ')}`
}

interface Input {
  readonly stream: NodeJS.ReadableStream & { destroy(): unknown }
  /** The size of the input; 0 when unknown. */
  readonly bytes: number
  /** Converts an error of the file system. */
  toCommandError(error: unknown): unknown
}

function openInput(file = '-'): Input {
  if (file === '-') return { stream: process.stdin, bytes: 0, toCommandError: (error) => error }
  try {
    const bytes = statSync(file).size
    const stream = createReadStream(file, { highWaterMark: 1024 * 1024 })
    return {
      stream,
      bytes,
      toCommandError: (error) =>
        error instanceof Error && 'syscall' in error ? unreadable(file, error) : error,
    }
  } catch (error) {
    throw unreadable(file, error)
  }
}

function unreadable(file: string, error: unknown): CommandError {
  return new CommandError(`--file: ${file} cannot be read: ${messageOf(error)}`)
}

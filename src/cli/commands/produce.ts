/** `lograft produce` */
import { isUtf8 } from 'node:buffer'
import { createReadStream, statSync } from 'node:fs'
import type { KafkaError } from '../../../client/base/errors.ts'
import type { RecordMetadata } from '../../../client/base/record.ts'
import type { Producer } from '../../../client/producer/producer.ts'
import type { ProducerOptions } from '../../../client/producer/producer-settings.ts'
import { messageOf } from '../../base/errors.ts'
import { toUtf8 } from '../../io/text-encoding.ts'
import { CommandError, UsageError } from '../errors.ts'
import { decodeEscapes } from '../escapes.ts'
import { count } from '../format.ts'
import { lineBytesMax, readLines } from '../line-reader.ts'
import { interruptSignal, isInteractive, printJson, printMessage, startProgressBar } from '../terminal.ts'
import { type ClientFlags, toCommandError, withClient } from '../with-client.ts'

export interface ProduceFlags extends ClientFlags {
  readonly keySeparator?: string
  readonly file?: string
  readonly keepCr?: boolean
  readonly compression: NonNullable<ProducerOptions['compression']>
  readonly acks: '0' | '1' | 'all'
  readonly partition?: number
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
  lines = 0
  withoutSeparator = 0
  /** The number of the first line that is not UTF-8; 0 when there is none. */
  firstNotUtf8 = 0
  sent = 0
  failed = 0
  bytes = 0
  firstError: KafkaError | null = null
  readonly partitions = new Map<number, PartitionSummary>()

  /** The callback of all records: a closure for each would cost more than the record. */
  readonly add = (error: KafkaError | null, metadata: RecordMetadata | null): void => {
    if (metadata === null) {
      this.failed++
      this.firstError ??= error
      return
    }
    this.sent++
    const { partition, offset } = metadata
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

const reminderMs = 1_000
const stillSending =
  'lograft: interrupted, and waiting until the brokers have stored what was read; a second signal ends that'

export async function runProduce(topic: string, flags: ProduceFlags): Promise<void> {
  const separator = flags.keySeparator === undefined ? null : parseKeySeparator(flags.keySeparator)
  const input = openInput(flags.file)
  const interrupted = interruptSignal()
  const report = new DeliveryReport()
  let reminder: NodeJS.Timeout | undefined
  interrupted.addEventListener('abort', () => {
    input.stream.destroy()
    reminder = setTimeout(() => printMessage(stillSending), reminderMs)
  })
  try {
    await withClient(flags, async (client) => {
      const producer = client.producer({
        acks: flags.acks === 'all' ? 'all' : flags.acks === '1' ? 1 : 0,
        compression: flags.compression,
        lingerMs: 5,
        // The broker decides by the topic's max.message.bytes.
        requestBytesMax: lineBytesMax * 2,
      })
      await sendLines(topic, flags, separator, producer, input, report, interrupted)
      await producer.flush()
    })
  } finally {
    clearTimeout(reminder)
    input.stream.destroy()
  }
  warnOfInput(report, flags)
  await printReport(topic, flags, report, interrupted.aborted)
}

async function sendLines(
  topic: string,
  flags: ProduceFlags,
  separator: Buffer | null,
  producer: Producer,
  input: Input,
  report: DeliveryReport,
  interrupted: AbortSignal,
): Promise<void> {
  const { partition, header: headers } = flags
  const bar = await startProgressBar(`produce ${topic}`, input.bytes)
  try {
    for await (const lines of readLines(toUtf8(input.stream as AsyncIterable<Buffer>), flags.keepCr)) {
      for (const line of lines) {
        report.lines++
        if (report.firstNotUtf8 === 0 && !isUtf8(line)) report.firstNotUtf8 = report.lines
        const split = separator === null ? -1 : line.indexOf(separator)
        const key = split < 0 ? null : line.subarray(0, split)
        const value = split < 0 || separator === null ? line : line.subarray(split + separator.length)
        if (split < 0 && separator !== null) report.withoutSeparator++
        const room = producer.enqueue({ topic, partition, key, value, headers }, report.add)
        report.bytes += line.length + 1
        if (room !== undefined) await room
      }
      bar.update(report.bytes)
      // Later records would most likely fail for the same reason.
      if (report.failed > 0) return
    }
  } catch (error) {
    if (!interrupted.aborted) throw input.toCommandError(error)
  } finally {
    bar.stop()
  }
}

/** Text in a code page, or split at the wrong separator, would otherwise be noticed by its consumers only. */
function warnOfInput({ lines, withoutSeparator, firstNotUtf8 }: DeliveryReport, flags: ProduceFlags): void {
  if (withoutSeparator > 0) {
    const where = `${withoutSeparator} of ${count(lines, 'line')}`
    printMessage(
      `lograft: warning: ${where} did not contain the --key-separator '${flags.keySeparator}', so their records have no key`,
    )
  }
  if (firstNotUtf8 > 0) {
    printMessage(
      `lograft: warning: line ${firstNotUtf8} is not UTF-8, and its bytes were sent as they are: if it is text, convert the input with iconv`,
    )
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
  if (flags.json === true) {
    const partitions = [...report.partitions.values()].sort((a, b) => a.partition - b.partition)
    await printJson({ topic, records: sent, failed, partitions })
  } else if (isInteractive()) {
    printMessage(`${count(sent, 'record')} to ${topic}`)
  }
  if (firstError !== null) {
    const reason = messageOf(toCommandError(firstError))
    throw new CommandError(`${failed} of ${sent + failed} records were not stored: ${reason}`)
  }
  if (isInterrupted) throw new CommandError(`interrupted after ${count(sent, 'record')}`)
}

interface Input {
  readonly stream: NodeJS.ReadableStream & { destroy(): unknown }
  /** 0 when unknown. */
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

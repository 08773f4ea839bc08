/**
 * Reads the headers that say where a dead letter came from. Anybody who may write to its topic can forge them, so a
 * replay shows the destination first, and writes with the rights of its user.
 */
import {
  type DeadLetterHeader,
  deadLetterHeaderKey,
  deadLetterHeaderPrefix,
} from '../../src/protocol/dead-letter-headers.ts'
import type { RecordHeader } from '../../src/records/record.ts'

/** Where and why a record failed. A field is null when its header is missing or malformed. */
export interface DeadLetter {
  readonly topic: string
  readonly partition: number | null
  readonly offset: number | null
  readonly group: string | null
  readonly reason: string | null
  /** Why it cannot be replayed; null if it can. */
  readonly refusal: string | null
}

/** What was thrown. A field is null when its header is missing. */
export interface DeadLetterError {
  readonly className: string | null
  readonly code: string | null
  readonly stack: string | null
}

/** The header names of one library, after their common prefix. */
interface Convention {
  readonly prefix: string
  /** Precedes `topic`, `partition` and `offset`. */
  readonly origin: string
  readonly group: string
  /** In order of preference: an exception may have no message. */
  readonly reasons: readonly string[]
  readonly error: Partial<Record<keyof DeadLetterError, string>>
  integerOf(bytes: Buffer): number
}

const decimal = (bytes: Buffer): number => (/^\d+$/.test(bytes.toString()) ? Number(bytes.toString()) : -1)

function bigEndian(bytes: Buffer): number {
  if (bytes.length === 4) return bytes.readInt32BE()
  return bytes.length === 8 ? Number(bytes.readBigInt64BE()) : -1
}

const conventions: readonly Convention[] = [
  {
    prefix: deadLetterHeaderPrefix,
    origin: '',
    group: 'group',
    reasons: ['message'],
    error: { className: 'class', code: 'code', stack: 'stack' },
    integerOf: decimal,
  },
  // Kafka Connect (KIP-298).
  {
    prefix: '__connect.errors.',
    origin: '',
    group: 'connector.name',
    reasons: ['exception.message', 'exception.class.name'],
    error: { className: 'exception.class.name', stack: 'exception.stacktrace' },
    integerOf: decimal,
  },
  // Spring's DeadLetterPublishingRecoverer.
  {
    prefix: 'kafka_dlt-',
    origin: 'original-',
    group: 'original-consumer-group',
    reasons: ['exception-message', 'key-exception-message', 'exception-fqcn'],
    error: { className: 'exception-fqcn', stack: 'exception-stacktrace' },
    integerOf: bigEndian,
  },
]
const byTopicHeader = new Map(conventions.map((one) => [`${one.prefix}${one.origin}topic`, one]))

const textBytesMax = 2000
const stackBytesMax = 24_000

const lastValue = (headers: readonly RecordHeader[], name: string): Buffer | null =>
  headers.findLast(({ key }) => key === name)?.value ?? null

/** Each failure appends its headers, so the last ones describe the latest failure. */
const conventionOf = (headers: readonly RecordHeader[]): Convention | undefined =>
  byTopicHeader.get(headers.findLast(({ key }) => byTopicHeader.has(key))?.key ?? '')

/** Returns null for the headers of an ordinary record. */
export function deadLetterOf(headers: readonly RecordHeader[]): DeadLetter | null {
  const convention = conventionOf(headers)
  if (convention === undefined) return null
  const { prefix, origin, group, reasons } = convention
  const bytesOf = (name: string) => lastValue(headers, prefix + name)
  const text = (name: string) => bytesOf(name)?.toString('utf8', 0, textBytesMax) || null
  const integer = (name: string): number | null => {
    const bytes = bytesOf(name)
    const value = bytes === null ? -1 : convention.integerOf(bytes)
    return Number.isSafeInteger(value) && value >= 0 ? value : null
  }
  const topic = text(`${origin}topic`) ?? ''
  return {
    topic,
    partition: integer(`${origin}partition`),
    offset: integer(`${origin}offset`),
    group: text(group),
    reason: reasons.map(text).find((one) => one !== null) ?? null,
    refusal: refusalOf(topic, text('truncated') !== null),
  }
}

/** Returns undefined when the headers say nothing about the error beyond its reason. */
export function deadLetterErrorOf(headers: readonly RecordHeader[]): DeadLetterError | undefined {
  const convention = conventionOf(headers)
  if (convention === undefined) return undefined
  const text = (name: string | undefined, bytesMax = textBytesMax) =>
    (name && lastValue(headers, convention.prefix + name)?.toString('utf8', 0, bytesMax)) || null
  const { className, code, stack } = convention.error
  const error = { className: text(className), code: text(code), stack: text(stack, stackBytesMax) }
  return Object.values(error).some((field) => field !== null) ? error : undefined
}

/** Only lograft's brokers name these. */
interface BrokerOrigin {
  readonly topicId: string | null
  /** The epoch of the origin's leader when it wrote the dead letter. A malformed one is -1, which no original matches. */
  readonly leaderEpoch: number | null
}

/** Returns null unless a broker may have written the dead letter: only this client adds a class without a topic id. */
export function brokerOriginOf(headers: readonly RecordHeader[]): BrokerOrigin | null {
  const bytesOf = (name: DeadLetterHeader) => lastValue(headers, deadLetterHeaderKey(name))
  const topicId = bytesOf('topic.id')?.toString('utf8', 0, textBytesMax) ?? null
  if (conventionOf(headers)?.prefix !== deadLetterHeaderPrefix) return null
  if (topicId === null && bytesOf('class') !== null) return null
  const epoch = bytesOf('leader.epoch')
  return { topicId, leaderEpoch: epoch && decimal(epoch) }
}

function refusalOf(topic: string, isTruncated: boolean): string | null {
  if (!/^(?!\.\.?$)[\w.-]{1,249}$/.test(topic)) return 'its origin is not a valid topic name'
  if (topic.startsWith('__') || topic === '_schemas') return 'its origin is an internal topic'
  return isTruncated ? 'it was stored without its value, which was too large; send the original again' : null
}

/** Returns the headers that the record had before it failed. */
export function originalHeaders(headers: readonly RecordHeader[]): readonly RecordHeader[] {
  const prefix = conventionOf(headers)?.prefix
  return prefix === undefined ? headers : headers.filter(({ key }) => !key.startsWith(prefix))
}

/**
 * A record returns to its partition, whichever partitioner chose that. Returns undefined when the topic has no such
 * partition, so that the key decides.
 */
export const replayPartition = ({ partition }: DeadLetter, partitionCount: number): number | undefined =>
  partition !== null && partition < partitionCount ? partition : undefined

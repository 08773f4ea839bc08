/**
 * The embedded protocol of consumers: the bytes of `metadata` in JoinGroup and of `assignment` in SyncGroup
 * when the protocol type is 'consumer'. The broker passes them on unread; clients and tools decode them.
 *
 * Both begin with an int16 version. As in Kafka, an unknown version is decoded as the newest known one, and
 * the remaining bytes are ignored. Some clients name version 1 and omit its fields, which is accepted.
 * @source KIP-54, KIP-429, KIP-792, KIP-881
 */
import { Malformed, Reader } from '../base/bytes.ts'
import { Writer } from '../base/writer.ts'
import type { Shape } from './field.ts'
import {
  array,
  bytes,
  int32,
  type Layout,
  layout,
  string,
  type ValueInput,
  type ValueOf,
} from './notation.ts'

const topicPartitions = array({ topic: string, partitions: array(int32) })

const subscription = layout(
  {
    topics: array(string),
    userData: bytes.nullable.or(null),
    ownedPartitions: topicPartitions.since(1).ignorable,
    generationId: int32.since(2).or(-1).ignorable,
    rackId: string.nullable.since(3).ignorable,
  },
  { versions: [0, 3], flexible: null, name: 'ConsumerProtocolSubscription' },
)
const assignment = layout(
  { assignedPartitions: topicPartitions, userData: bytes.nullable.or(null) },
  { versions: [0, 3], flexible: null, name: 'ConsumerProtocolAssignment' },
)

export type ConsumerProtocolSubscription = ValueOf<typeof subscription>
export type ConsumerProtocolAssignment = ValueOf<typeof assignment>

/** @throws Malformed */
export function decodeSubscription(metadata: Buffer): ConsumerProtocolSubscription {
  return decode(subscription, new Reader(metadata))
}

/**
 * Limits the size of a member's subscriptions, to bound the work that they cause later. Metadata in a client's
 * custom format is accepted.
 * @throws Refused INVALID_REQUEST if the subscriptions have more than `entriesMax` list entries in total
 */
export function checkSubscriptions(subscriptions: readonly Buffer[], entriesMax: number): void {
  // An entry takes at least one byte, so small subscriptions need not be decoded.
  if (subscriptions.reduce((bytes, { length }) => bytes + length, 0) <= entriesMax) return
  let entries = 0
  for (const metadata of subscriptions) {
    const reader = new Reader(metadata)
    reader.entriesMax = entriesMax - entries
    try {
      decode(subscription, reader)
    } catch (error) {
      if (!(error instanceof Malformed)) throw error
    }
    entries += reader.entries
  }
}

/** @param version 0 to 3: owned partitions exist since 1, the rack since 3 */
export function encodeSubscription(value: ValueInput<typeof subscription>, version: number): Buffer {
  const writer = new Writer()
  writer.int16(version)
  subscription.encode(writer, value, version)
  return writer.toBuffer()
}

/** @throws Malformed */
export function decodeAssignment(bytes: Buffer): ConsumerProtocolAssignment {
  return decode(assignment, new Reader(bytes))
}

/** @param version 0 to 3, with identical fields */
export function encodeAssignment(value: ValueInput<typeof assignment>, version: number): Buffer {
  const writer = new Writer()
  writer.int16(version)
  assignment.encode(writer, value, version)
  return writer.toBuffer()
}

function decode<S extends Shape>(layout: Layout<S>, reader: Reader): ValueOf<Layout<S>> {
  const named = reader.int16('version')
  if (named < 0) reader.fail(`${named} as the`, 'version')
  const start = reader.position
  for (let version = Math.min(named, layout.max); ; version--) {
    try {
      reader.position = start
      return layout.decode(reader, version)
    } catch (error) {
      if (!(error instanceof Malformed) || version === layout.min) throw error
    }
  }
}

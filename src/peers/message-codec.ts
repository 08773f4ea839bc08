/**
 * Encodes and decodes the frames with Raft messages; protocol/peer/messages.ts has their layout. A replica is named
 * once per connection, and referred to by a number afterwards. Encoder and decoder must keep the same table of numbers,
 * so each encoded frame must be sent, or the connection closed.
 */
import { Malformed, Reader } from '../base/bytes.ts'
import { crc32cByTables } from '../base/crc32c.ts'
import type { Writer } from '../base/writer.ts'
import { frameKinds } from '../protocol/peer/frame.ts'
import { names, replicaNumbers, sectionKinds } from '../protocol/peer/messages.ts'
import { batchHeaderSize, batchSize, checksummedFrom } from '../records/batch.ts'
import type { PeerMessage } from '../replica/outbox.ts'
import { beginFrame, endFrame, type Frame } from './frames.ts'
import {
  bulkBytes,
  checkIncarnation,
  type QuorumMessage,
  type Section,
  sectionByKind,
  sections,
} from './message-sections.ts'

/**
 * The target size of a frame of record batches or Raft snapshot chunks. An urgent frame waits until the current frame
 * is sent, so this size limits the wait.
 */
const bulkBytesMax = 1_048_576
const messagesMax = 10_000

/** The replica name and incarnations that a replica number stands for. */
interface Route {
  readonly name: string
  readonly fromIncarnation: number
  readonly toIncarnation: number
}

export class MessageEncoder {
  readonly #version: number
  readonly #numbers = new Map<string, number>()

  constructor(version: number) {
    this.#version = version
  }

  /** Encodes messages from index `at` on into one frame. `next`: the index of the first that is not in it. */
  frame(all: readonly PeerMessage[], at = 0): { frame: Frame; next: number } {
    const { payload, next } = selectForFrame(all, at)
    const messages = next - at === all.length ? all : all.slice(at, next)
    const writer = beginFrame(frameKinds.messages)
    writer.uint32(batchHeaderChecksum(payload))
    const replicas = this.#numberReplicas(writer, messages)
    for (let from = 0; from < messages.length;) from = this.#writeSection(writer, messages, replicas, from)
    return { frame: endFrame(writer, payload), next }
  }

  /** Returns the numbers of the messages' replicas, and writes the names of those that are new. */
  #numberReplicas(writer: Writer, messages: readonly PeerMessage[]): number[] {
    const numbers = this.#numbers
    if (numbers.size + messages.length > replicaNumbers) {
      numbers.clear()
      writer.int8(sectionKinds.forget)
    }
    const fresh: (Route & { replica: number })[] = []
    const replicas = messages.map(({ replica: name, fromIncarnation, toIncarnation }) => {
      const key = fromIncarnation + toIncarnation === 0 ? name : `${name} ${fromIncarnation} ${toIncarnation}`
      const known = numbers.get(key)
      if (known !== undefined) return known
      const replica = numbers.size
      numbers.set(key, replica)
      fresh.push({ replica, name, fromIncarnation, toIncarnation })
      return replica
    })
    if (fresh.length > 0) {
      writer.int8(sectionKinds.names)
      names.encode(writer, { names: fresh }, this.#version)
    }
    return replicas
  }

  /** Writes the run of messages of one kind that starts at `from`. Returns the index after that run. */
  #writeSection(
    writer: Writer,
    messages: readonly PeerMessage[],
    replicas: readonly number[],
    from: number,
  ): number {
    const type = messages[from]?.message.type
    let until = from + 1
    while (until < messages.length && messages[until]?.message.type === type) until++
    const isAll = until - from === messages.length
    const run = (isAll ? messages : messages.slice(from, until)).map(messageOf)
    const section = sections[type as QuorumMessage['type']] as Section<QuorumMessage>
    writer.int8(section.kind)
    section.write(writer, this.#version, isAll ? replicas : replicas.slice(from, until), run)
    return until
  }
}

const messageOf = ({ message }: PeerMessage): QuorumMessage => message

/** Selects the messages for one frame, at least one, and their batches. */
function selectForFrame(all: readonly PeerMessage[], at: number): { payload: Buffer[]; next: number } {
  const payload: Buffer[] = []
  let bytes = 0
  let next = at
  for (; next < all.length && next - at < messagesMax; next++) {
    const { message } = all[next] as PeerMessage
    const size = bulkBytes(message)
    if (bytes > 0 && bytes + size > bulkBytesMax) break
    bytes += size
    if (message.type !== 'appendRequest' || message.entries === null) continue
    for (const batch of message.entries.batches) payload.push(batch)
  }
  return { payload, next }
}

export class MessageDecoder {
  readonly #version: number
  #routes: Route[] = []

  constructor(version: number) {
    this.#version = version
  }

  /**
   * Returns the messages in the order in which they were sent. `head` has been read up to the kind of frame.
   * @throws Malformed
   */
  messages(head: Reader, payload: Buffer): PeerMessage[] {
    const checksum = head.uint32('checksum of batch headers')
    if (batchHeaderChecksum([payload]) !== checksum) throw new Malformed('damaged headers of batches')
    const batches = new Reader(payload)
    let messages: PeerMessage[] = []
    while (head.remaining > 0) {
      const section = this.#readSection(head, batches)
      if (messages.length === 0) messages = section
      else for (const message of section) messages.push(message)
    }
    batches.expectEnd('the batches of append requests')
    return messages
  }

  #readSection(head: Reader, batches: Reader): PeerMessage[] {
    const kind = head.int8('kind of section')
    if (kind === sectionKinds.forget) {
      this.#routes = []
      return []
    }
    if (kind === sectionKinds.names) {
      for (const { replica, ...route } of names.decode(head, this.#version).names) {
        if (replica !== this.#routes.length)
          throw new Malformed(`number ${replica} of a replica is out of order`)
        checkIncarnation(route.fromIncarnation)
        this.#routes.push(route)
      }
      return []
    }
    const section = sectionByKind.get(kind)
    if (section === undefined) throw new Malformed(`messages of unknown kind ${kind}`)
    const { replicas, messages } = section.read(head, this.#version, batches)
    if (replicas.length !== messages.length)
      head.fail('a section whose messages and replicas differ in', 'number')
    return messages.map((message, index) => {
      const route = this.#routes[replicas[index] ?? -1]
      if (route === undefined) throw new Malformed(`replica number ${replicas[index]} has no name`)
      const { name, fromIncarnation, toIncarnation } = route
      return { replica: name, fromIncarnation, toIncarnation, message }
    })
  }
}

/**
 * Checksums the first 21 bytes of each batch, which the batch's own CRC does not cover. It stops at bytes that are not
 * a batch, at the same place for sender and receiver.
 */
export function batchHeaderChecksum(batches: readonly Buffer[]): number {
  let checksum = 0
  for (const buffer of batches) {
    for (let at = 0; at < buffer.length;) {
      if (buffer.length - at < batchHeaderSize) return ~checksum >>> 0
      checksum = crc32cByTables(buffer, checksum, at, at + checksummedFrom)
      const size = batchSize(buffer, at)
      if (size < batchHeaderSize || size > buffer.length - at) return ~checksum >>> 0
      at += size
    }
  }
  return checksum
}

/**
 * The indexes at the start of a payload, which name its message by the position in the file. Serializers disagree
 * about maps: Python's counts the entry message that protoc makes for each, while Java's and Node's count only the
 * messages that the text declares.
 * @source https://docs.confluent.io/platform/current/schema-registry/fundamentals/serdes-develop/#wire-format
 */
import protobuf from 'protobufjs'
import { isMap, type Statement, statementName } from './protobuf-statements.ts'

/** The names of nested messages, by the name of their outer message within its package; '' for the file. */
type NestedMessages = ReadonlyMap<string, readonly string[]>

export interface MessageOrder {
  readonly withMaps: NestedMessages
  readonly declared: NestedMessages
}

export function messageOrder(statements: readonly Statement[]): MessageOrder {
  const withMaps = new Map<string, string[]>()
  const declared = new Map<string, string[]>()
  const visit = (one: Statement, outer: string): void => {
    // In proto2 a group is a field and a message in one: `optional group Line = 1 {`.
    const isMessage = one.kind === 'group' || (one.kind === 'message' && one.words.at(-2) === 'message')
    const name = isMap(one) ? mapEntryName(statementName(one)) : statementName(one)
    for (const order of isMessage ? [withMaps, declared] : isMap(one) ? [withMaps] : []) {
      if (!order.has(outer)) order.set(outer, [])
      order.get(outer)?.push(name)
    }
    const scope = isMessage ? `${outer}.${name}`.replace(/^\./, '') : outer
    for (const inner of one.body ?? []) visit(inner, scope)
  }
  for (const one of statements) visit(one, '')
  return { withMaps, declared }
}

/** line_items becomes LineItemsEntry. */
export const mapEntryName = (field: string): string => `${protobuf.util.jsonName(`_${field}`)}Entry`

/** The messages that indexes may stand for, by their names within the package. Python's reading comes first. */
export type MessageNames = readonly [string, ...string[]]

/**
 * Calls `decode` with the messages that the indexes at the start of a payload select, and with the remaining bytes.
 * @param isRefusal recognizes the errors with which `decode` refuses a message that it has understood
 */
export function readPayload<T>(
  order: MessageOrder,
  payload: Buffer,
  decode: (names: MessageNames, bytes: Buffer) => T,
  isRefusal: (error: unknown) => boolean = () => false,
): T {
  const reader = protobuf.Reader.create(payload)
  try {
    const names = messagesAt(order, readIndexes(reader))
    return decode(names, payload.subarray(reader.pos))
  } catch (error) {
    // No field has the number 0, and a decoder that refuses the message has understood the indexes.
    if ((payload[0] ?? 8) >>> 3 === 0 || isRefusal(error)) throw error
    // @kafkajs/confluent-schema-registry omits the indexes.
    return decode([firstMessage(order)], payload)
  }
}

function readIndexes(reader: protobuf.Reader): number[] {
  const count = reader.sint32()
  if (count < 0 || count > reader.len) throw new Error(`invalid number of message indexes: ${count}`)
  return count === 0 ? [0] : Array.from({ length: count }, () => reader.sint32())
}

/**
 * Returns the indexes with which a payload of this message begins.
 * @throws Error if some deserializers would take them for a different message
 */
export function encodeIndexes({ declared, withMaps }: MessageOrder, name: string): Uint8Array {
  const indexes = indexesOf(declared, name)
  if (indexes.join() !== indexesOf(withMaps, name).join())
    throw new Error(
      `deserializers disagree about the index of ${name}: declare it before the maps of its outer messages, or at the top level`,
    )
  // The first message is abbreviated as an empty list.
  const written = indexes.length === 1 && indexes[0] === 0 ? [] : indexes
  return written
    .reduce((writer, index) => writer.sint32(index), protobuf.Writer.create().sint32(written.length))
    .finish()
}

export const firstMessage = (order: MessageOrder): string => messagesAt(order, [0])[0]

function messagesAt({ withMaps, declared }: MessageOrder, indexes: readonly number[]): MessageNames {
  const names = [withMaps, declared].flatMap((nested) => nameAt(nested, indexes) ?? [])
  // The entry of a map is never the value of a record.
  const [first, ...others] = new Set(names.filter((name) => !indexesOf(declared, name).includes(-1)))
  if (first === undefined) throw new Error(`the schema has no message at index ${indexes.join('.')}`)
  return [first, ...others]
}

function nameAt(nested: NestedMessages, indexes: readonly number[]): string | undefined {
  let name = ''
  for (const index of indexes) {
    const found = nested.get(name)?.[index]
    if (found === undefined) return undefined
    name = name === '' ? found : `${name}.${found}`
  }
  return name
}

/** An index is -1 when there is no such message. */
export function indexesOf(nested: NestedMessages, name: string): number[] {
  const parts = name.split('.')
  return parts.map((part, depth) => nested.get(parts.slice(0, depth).join('.'))?.indexOf(part) ?? -1)
}

/**
 * The objects of the remote tier. An object describes itself, so that the bucket can be read without the cluster.
 *
 *     records   [ block | block | ... ] [ footer ] [ trailer ]      a block is whole batches, as in a segment
 *     index                             [ footer ] [ trailer ]      the footer lists other objects
 *
 *     trailer   uint32  size of the footer
 *               uint16  version of the footer's layout
 *               uint32  magic: 'LGRR' for records, 'LGRI' for an index
 *               uint32  CRC-32C of the footer and the trailer before it
 *
 * The footer has the CRC-32C of each block. Unlike the checksum of a batch, that also covers base offsets and epochs.
 */
import { assert } from '../base/assert.ts'
import { Malformed, Reader } from '../base/bytes.ts'
import { crc32c } from '../base/crc32c.ts'
import { Faulted, UpgradeRequired } from '../base/errors.ts'
import { Writer } from '../base/writer.ts'
import { type ObjectStore, type StoredObject, StoreFaulted } from '../io/object-store.ts'
import type { AbortedTransaction } from '../log/log.ts'
import type { RemoteRange } from '../log/state/manifest.ts'
import { parseObjectKey } from '../log/state/object-key.ts'
import type { Shape } from '../protocol/field.ts'
import type { Decoded, Input, Layout, ValueOf } from '../protocol/notation.ts'
import { array, bool, int32, int64, layout, nearest64, string, uint32, uuid } from '../protocol/notation.ts'
import * as batch from '../records/batch.ts'
import { checkBatch } from '../records/scan.ts'

type ObjectKind = RemoteRange['kind']

const version = 0
const trailerBytes = 14
const magics = { records: 0x4c475252, index: 0x4c475249 } as const
/** A block ends with the first batch that reaches this size. It is the least that a lookup by time downloads. */
export const blockBytes = 256 * 1024

const recordsFooter = layout(
  {
    topicId: uuid,
    index: int32,
    lastAppendMs: int64,
    /** The offset and time index. Each block begins where the one before it ends. */
    blocks: array({
      baseOffset: int64,
      endOffset: int64,
      bytes: int32,
      maxTimestamp: nearest64,
      crc: uint32,
    }),
    /** The first offset of each leader epoch within the object. */
    epochs: array({ epoch: int32, offset: int64 }),
    /** In the order of their markers. A marker in a later object is given as this object's end offset. */
    aborted: array({ producerId: nearest64, firstOffset: int64, markerOffset: int64 }),
  },
  { name: 'RecordsFooter', versions: [0, version], flexible: 0 },
)

const indexFooter = layout(
  {
    ranges: array({
      isIndex: bool,
      key: string,
      baseOffset: int64,
      endOffset: int64,
      bytes: int64,
      objectBytes: int64,
      lastAppendMs: int64,
      maxTimestamp: nearest64,
    }),
  },
  { name: 'IndexFooter', versions: [0, version], flexible: 0 },
)

export type RecordsFooter = ValueOf<typeof recordsFooter>
export type ObjectBlock = RecordsFooter['blocks'][number]

export interface BuiltObject {
  readonly content: Buffer[]
  readonly range: Omit<RemoteRange, 'key'>
}

export interface RecordsDescription {
  readonly topicId: string
  readonly index: number
  /** `Log.abortedTransactions` for the offsets of the batches. */
  readonly aborted: readonly AbortedTransaction[]
  readonly lastAppendMs: number
}

/** Builds an object of records piece by piece, so that checksumming 64 MiB does not take one long turn. */
export class RecordsObjectBuilder {
  readonly #content: Buffer[] = []
  readonly #blocks: ObjectBlock[] = []
  readonly #epochs: RecordsFooter['epochs'] = []
  /** The offsets of the transaction markers by producer id, ascending. */
  readonly #markers = new Map<number, number[]>()

  /**
   * Adds whole batches that continue the earlier ones. They are not copied. Each is verified, because the object
   * outlives the intact copies on other replicas.
   * @throws Faulted 'bytes' when a batch is damaged
   */
  add(batches: Buffer): void {
    this.#content.push(batches)
    for (let at = 0; at < batches.length;) {
      const from = at
      const block = this.#openBlock(batches, at)
      while (at < batches.length && block.bytes < blockBytes) at += this.#addBatch(block, batches, at)
      block.crc = crc32c(batches.subarray(from, at), block.crc)
    }
  }

  finish({ topicId, index, aborted, lastAppendMs }: RecordsDescription): BuiltObject {
    const blocks = this.#blocks
    const summary = summaryOf(blocks)
    const ended = aborted.map(({ producerId, firstOffset }) => {
      const markers = this.#markers.get(producerId) ?? []
      const markerOffset =
        markers[firstIndexWhere(markers, (offset) => offset > firstOffset)] ?? summary.endOffset
      return { producerId, firstOffset, markerOffset }
    })
    const described = { topicId, index, lastAppendMs: Math.ceil(lastAppendMs) }
    const footer = encodeFooter('records', recordsFooter, {
      ...described,
      blocks,
      epochs: this.#epochs,
      aborted: ended,
    })
    const objectBytes = summary.bytes + footer.length
    return {
      content: [...this.#content, footer],
      range: { kind: 'records', ...summary, lastAppendMs: described.lastAppendMs, objectBytes },
    }
  }

  #openBlock(batches: Buffer, at: number): ObjectBlock {
    const last = this.#blocks.at(-1)
    if (last !== undefined && last.bytes < blockBytes) return last
    const baseOffset = last?.endOffset ?? batch.baseOffset(batches, at)
    const block = { baseOffset, endOffset: baseOffset, bytes: 0, maxTimestamp: -1, crc: 0 }
    this.#blocks.push(block)
    return block
  }

  /** Returns the size of the batch. */
  #addBatch(block: ObjectBlock, batches: Buffer, at: number): number {
    const offset = block.endOffset
    const check = checkBatch(batches, at, batches.length)
    if (!check.ok || batch.baseOffset(batches, at) !== offset) {
      const detail = check.ok ? `base offset ${batch.baseOffset(batches, at)}` : check.detail
      throw new Faulted('bytes', `the batch at offset ${offset} is damaged, and is not uploaded: ${detail}`)
    }
    block.endOffset = batch.nextOffset(batches, at)
    block.bytes += check.size
    block.maxTimestamp = Math.max(block.maxTimestamp, batch.maxTimestamp(batches, at))
    const epoch = batch.leaderEpoch(batches, at)
    if (this.#epochs.at(-1)?.epoch !== epoch) this.#epochs.push({ epoch, offset })
    if (batch.isControl(batches, at)) {
      const producerId = batch.producerId(batches, at)
      const markers = this.#markers.get(producerId)
      if (markers === undefined) this.#markers.set(producerId, [offset])
      else markers.push(offset)
    }
    return check.size
  }
}

/** See `RecordsObjectBuilder`. `batches` is not empty. @throws Faulted 'bytes' when a batch is damaged */
export function buildRecordsObject(
  records: RecordsDescription & { readonly batches: readonly Buffer[] },
): BuiltObject {
  const builder = new RecordsObjectBuilder()
  for (const batches of records.batches) builder.add(batches)
  return builder.finish(records)
}

/** @param ranges contiguous and not empty. They may be index objects themselves */
export function buildIndexObject(ranges: readonly RemoteRange[]): BuiltObject {
  const listed = ranges.map((range) => ({ ...range, isIndex: range.kind === 'index' }))
  const footer = encodeFooter('index', indexFooter, { ranges: listed })
  const lastAppendMs = ranges.reduce((latest, range) => Math.max(latest, range.lastAppendMs), 0)
  return {
    content: [footer],
    range: { kind: 'index', ...summaryOf(ranges), lastAppendMs, objectBytes: footer.length },
  }
}

/** The objects that an index object lists. Rejects with StoreFaulted or UpgradeRequired. */
export async function readIndex(store: Pick<ObjectStore, 'get'>, range: RemoteRange): Promise<RemoteRange[]> {
  const { ranges } = await downloadFooter(store, range, indexFooter)
  expectSummary(range, ranges)
  return ranges.map(({ isIndex, ...listed }) => ({ kind: isIndex ? 'index' : 'records', ...listed }))
}

/** Where the objects end that an index object lists. Rejects with StoreFaulted or UpgradeRequired. */
export async function readIndexEnd(
  store: Pick<ObjectStore, 'get'>,
  { key, size }: StoredObject,
): Promise<number> {
  const { ranges } = await downloadFooter(
    store,
    { kind: 'index', key, bytes: 0, objectBytes: size },
    indexFooter,
  )
  return ranges.at(-1)?.endOffset ?? 0
}

/** The footer of an object of records. Rejects with StoreFaulted or UpgradeRequired. */
export async function readFooter(
  store: Pick<ObjectStore, 'get'>,
  range: RemoteRange,
): Promise<RecordsFooter> {
  const footer = await downloadFooter(store, range, recordsFooter)
  expectSummary(range, footer.blocks)
  const named = parseObjectKey(range.key)
  if (named !== null && (named.topicId !== footer.topicId || named.index !== footer.index))
    throw damagedObject(
      range,
      `it belongs to partition ${footer.index} of the topic with id ${footer.topicId}`,
    )
  return footer
}

export function damagedObject({ key }: Pick<RemoteRange, 'key'>, detail: string): StoreFaulted {
  return new StoreFaulted('damaged', `the object ${key} is damaged: ${detail}`)
}

function encodeFooter<S extends Shape>(kind: ObjectKind, footer: Layout<S>, value: Input<S>): Buffer {
  const writer = new Writer()
  footer.encode(writer, value, version)
  writer.uint32(writer.size)
  writer.uint16(version)
  writer.uint32(magics[kind])
  writer.uint32(0)
  const bytes = writer.toBuffer()
  bytes.writeUInt32BE(crc32c(bytes.subarray(0, -4)), bytes.length - 4)
  return bytes
}

async function downloadFooter<S extends Shape>(
  store: Pick<ObjectStore, 'get'>,
  range: Pick<RemoteRange, 'kind' | 'key' | 'bytes' | 'objectBytes'>,
  footer: Layout<S>,
): Promise<Decoded<S>> {
  const position = range.kind === 'records' ? range.bytes : 0
  const bytes = Buffer.allocUnsafeSlow(Math.max(trailerBytes, range.objectBytes - position))
  if ((await store.get(range.key, bytes, position)) < bytes.length)
    throw damagedObject(range, `it is shorter than ${range.objectBytes} bytes`)
  const trailer = new Reader(bytes, bytes.length - trailerBytes)
  const [size, written, magic] = [trailer.uint32('size'), trailer.uint16('version'), trailer.uint32('magic')]
  if (trailer.uint32('crc') !== crc32c(bytes.subarray(0, -4)))
    throw damagedObject(range, 'its footer fails its checksum')
  if (magic !== magics[range.kind] || size !== bytes.length - trailerBytes)
    throw damagedObject(range, 'its trailer belongs to a different kind of object')
  if (written > version) throw new UpgradeRequired(`the object ${range.key}`)
  try {
    return footer.decode(new Reader(bytes, 0, size), written)
  } catch (error) {
    throw error instanceof Malformed ? damagedObject(range, error.description) : error
  }
}

export type RangeSummary = Pick<RemoteRange, 'baseOffset' | 'endOffset' | 'bytes' | 'maxTimestamp'>

function summaryOf(parts: readonly RangeSummary[]): RangeSummary {
  const baseOffset = parts[0]?.baseOffset
  assert(baseOffset !== undefined, 'an object is not empty')
  const summary = { baseOffset, endOffset: baseOffset, bytes: 0, maxTimestamp: -1 }
  for (const part of parts) {
    assert(part.baseOffset === summary.endOffset, 'the parts of an object are contiguous')
    summary.endOffset = part.endOffset
    summary.bytes += part.bytes
    summary.maxTimestamp = Math.max(summary.maxTimestamp, part.maxTimestamp)
  }
  return summary
}

/** Checks that an intact object is the one that the manifest describes. */
function expectSummary(range: RemoteRange, parts: readonly RangeSummary[]): void {
  let offset = range.baseOffset
  let bytes = 0
  for (const part of parts) {
    offset = part.baseOffset === offset ? part.endOffset : Number.NaN
    bytes += part.bytes
  }
  if (offset === range.endOffset && bytes === range.bytes) return
  throw damagedObject(range, `it does not hold offsets ${range.baseOffset} to ${range.endOffset - 1}`)
}

/** Binary search. `holds` is false up to some item and true from there on. Returns the length if it never holds. */
export function firstIndexWhere<Item>(items: readonly Item[], holds: (item: Item) => boolean): number {
  let low = 0
  for (let high = items.length; low < high;) {
    const middle = (low + high) >>> 1
    if (holds(items[middle] as Item)) high = middle
    else low = middle + 1
  }
  return low
}

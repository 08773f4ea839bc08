/**
 * Turns a request body into batches. It applies the topic's rules with the broker's own validation, so that a request
 * with a bad record is refused before any of its records is stored.
 */
import { InvalidArgument } from '../../../../client/client.ts'
import { type DelayOptions, partitionOfKey, withDelay } from '../../../../client/internal.ts'
import { depthMax } from '../../../notation/json-depth.ts'
import { InvalidRecord } from '../../../notation/members.ts'
import {
  type ContentDefaults,
  type DecodedContent,
  needsSchema,
  parseJsonRecord,
  serializeContent,
} from '../../../notation/parse-record.ts'
import { type SchemaName, schemaNameOf } from '../../../notation/read-format.ts'
import { RecordFault } from '../../../notation/record-fault.ts'
import type { ProduceRules } from '../../../records/produce-rules.ts'
import { BatchBuilder, type RecordContent } from '../../../records/records.ts'
import { validateRecords } from '../../../records/validate.ts'
import { countListItems, type JsonSpan } from '../../../registry/json-span.ts'
import { schemaIdOf, type ValueCodec } from '../../../registry/value-codec.ts'
import type { Encoding } from '../../routes/records.ts'
import type { UsableSchema } from '../scan-results.ts'
import { type BodyRecords, bodyRecords } from './body-records.ts'
import { bodyText } from './body-text.ts'
import { cachedCodec } from './codec-cache.ts'

export interface FieldOptions {
  readonly encoding: Encoding
  readonly schema?: UsableSchema | undefined
  readonly message?: string | undefined
}

export interface EncodeTarget {
  readonly partitionCount: number
  readonly rules: ProduceRules
  /** The partition for records that have neither a partition nor a key. */
  readonly stickyPartition: number
  /** A conditional append: one batch, for partition 0 unless the records name a different one. */
  readonly isSingleBatch: boolean
  /** Ids that are not registered for the topic's subject. */
  readonly refusedSchemaIds?: readonly number[]
}

export interface EncodeTask {
  readonly body: Uint8Array
  readonly charset: string | undefined
  readonly isNdjson: boolean
  readonly fields: Readonly<Record<'key' | 'value' | 'header', FieldOptions>>
  /** Ignores the partitions that the records name. */
  readonly repartition: boolean
  /** The time from which `delayMs` counts. */
  readonly nowMs: number
  /** The schemas that the records name, once they have been looked up. A string says why one cannot be used. */
  readonly schemas?: ReadonlyMap<SchemaName, UsableSchema | string>
  /** null only checks the body, before its topic is created. */
  readonly target: EncodeTarget | null
}

export interface EncodedBatch {
  readonly partition: number
  /** Its place in `Encoded.bytes`. */
  readonly start: number
  readonly end: number
  /** The indexes of its records in the request. */
  readonly records: readonly number[]
}

export interface Encoded {
  readonly bytes: Uint8Array
  readonly batches: readonly EncodedBatch[]
  /** The timestamp of each record. */
  readonly timestamps: readonly number[]
  /** The schema ids that the values name, if the topic validates them. */
  readonly schemaIds: readonly number[]
}

/** The task has to be repeated with these schemas. It returns its body, which may have been moved to the worker. */
export interface SchemasNeeded {
  readonly missingSchemas: readonly SchemaName[]
  readonly body: Uint8Array
}

interface NewRecord extends RecordContent {
  readonly partition: number | undefined
  /** The field that has given the record its delay, for error messages. */
  readonly delayField?: keyof DelayOptions
}

interface OpenBatch {
  readonly partition: number
  readonly builder: BatchBuilder
  readonly records: number[]
}

/** The size up to which batches are filled: what consumers fetch by default. Only a single record may exceed it. */
const batchBytesMax = 1024 * 1024
/** The codecs of one body must fit in the cache together. */
const schemasMax = 100
/** An Avro value may have this many items that take no byte, such as null. */
const uncheckedItemsMax = 1_000_000

/** @throws RecordFault */
export async function encode(task: EncodeTask): Promise<Encoded | SchemasNeeded> {
  const { body, charset, isNdjson, fields, schemas, target } = task
  const text = bodyText(Buffer.from(body.buffer, body.byteOffset, body.byteLength), charset)
  const parsed = bodyRecords(text, isNdjson)
  const defaults = {
    key: defaultsOf(fields.key),
    value: defaultsOf(fields.value),
    header: defaultsOf(fields.header),
  }
  const batches = target === null ? null : new Batches(target)
  const missing = new Set<SchemaName>()
  const serialize = async (content: DecodedContent): Promise<Buffer | null> => {
    const items = content.json.length > uncheckedItemsMax ? countListItems(content.json) : 0
    if (items > uncheckedItemsMax) {
      // Only the topic's limit tells whether parsing is worth its memory.
      if (target === null) return null
      checkItems(content.part, items, target.rules)
    }
    const name = schemaNameOf(content.part, content.schema ?? 0)
    const schema = fields[content.part].schema ?? schemas?.get(name)
    if (schema !== undefined) return serializeContent(content, await codecOf(schema, content.part))
    if (missing.add(name).size <= schemasMax) return null
    throw new RecordFault(`the body names more than ${schemasMax} schemas: send it in several requests`)
  }
  for (const [index, json] of parsed.records.entries()) {
    try {
      checkDepth(json, fields)
      const { key, value, headers, partition, timestamp, delay } = parseJsonRecord(json, defaults)
      const record = {
        key: needsSchema(key) ? await serialize(key) : key,
        value: needsSchema(value) ? await serialize(value) : value,
        headers,
        partition: task.repartition ? undefined : partition,
        timestamp: timestamp ?? target?.rules.request.nowMs ?? 0,
      }
      const complete = delay === undefined ? record : delayed(record, delay, task.nowMs)
      if (missing.size === 0) batches?.add(complete)
    } catch (error) {
      const fault =
        error instanceof InvalidRecord ? new RecordFault(error.message, { field: error.field }) : error
      throw fault instanceof RecordFault ? located(fault, parsed, index) : fault
    }
  }
  if (missing.size > 0) return { missingSchemas: [...missing], body }
  try {
    return batches?.build() ?? { bytes: new Uint8Array(), batches: [], timestamps: [], schemaIds: [] }
  } catch (error) {
    throw error instanceof RecordFault ? located(error, parsed, (error.place.record ?? 1) - 1) : error
  }
}

/** The time becomes part of the batch, so it stays the same when the batch is retried. @throws RecordFault */
function delayed(record: NewRecord, delay: DelayOptions, nowMs: number): NewRecord {
  const field = delay.deliverAt === undefined ? 'delayMs' : 'deliverAt'
  try {
    return { ...record, ...withDelay(record, delay, nowMs), delayField: field }
  } catch (error) {
    throw error instanceof InvalidArgument ? new RecordFault(error.message, { field }) : error
  }
}

const defaultsOf = ({ encoding, schema, message }: FieldOptions): ContentDefaults => ({
  encoding,
  schema: schema && { message },
})

/** A key or value that is written with encoding=json must be readable with it. */
function checkDepth(record: JsonSpan, fields: EncodeTask['fields']): void {
  if (record.depth <= depthMax || !record.isObject) return
  for (const [field, { depth }] of record.members()) {
    if ((field === 'key' || field === 'value') && fields[field].encoding === 'json' && depth > depthMax)
      throw new RecordFault(
        `the ${field} is nested deeper than ${depthMax} levels; send it as a string with encoding=text`,
        { field },
      )
  }
}

/**
 * Refuses content that cannot fit before its schema parses it, which takes up to 60 times the size of the text. The length
 * of the text decides nothing, because Avro and Protobuf are shorter. But an item of a list takes at least one byte.
 */
function checkItems(part: string, items: number, { topic, partition }: ProduceRules): void {
  const { maxBatchBytes } = topic
  if (items > maxBatchBytes)
    throw new RecordFault(
      `the ${part} has lists of ${items} items, and max.message.bytes of topic '${partition}' allows ${maxBatchBytes} bytes`,
      { status: 413, code: 'MESSAGE_TOO_LARGE', field: part },
    )
}

async function codecOf(schema: UsableSchema | string, field: string): Promise<ValueCodec> {
  if (typeof schema === 'string') throw new RecordFault(schema, { status: 404, field })
  const codec = await cachedCodec(schema)
  if (typeof codec === 'string') throw new RecordFault(`schema ${schema.id} cannot be used: ${codec}`)
  return codec
}

function located(fault: RecordFault, body: BodyRecords, index: number): RecordFault {
  const line = body.lineOf(index)
  const { status, code, place, message } = fault
  const where = `${line === undefined ? '' : `line ${line}, `}record ${index + 1}`
  return new RecordFault(`${where}: ${message}`, { status, code, ...place, line, record: index + 1 })
}

class Batches {
  readonly #target: EncodeTarget
  /** In the order in which they were opened. */
  readonly #all: OpenBatch[] = []
  readonly #open = new Map<number, OpenBatch>()
  readonly #timestamps: number[] = []
  /** By the index of the record. */
  readonly #delayFields = new Map<number, string>()
  readonly #schemaIds = new Set<number>()

  constructor(target: EncodeTarget) {
    this.#target = target
  }

  add(record: NewRecord): void {
    const { rules, isSingleBatch } = this.#target
    const partition = this.#partitionOf(record)
    if (rules.topic.needsSchemaIds && record.value !== null) this.#checkSchemaId(schemaIdOf(record.value))
    let open = this.#open.get(partition)
    if (isSingleBatch && open === undefined && this.#all.length > 0)
      throw new RecordFault('with If-Match, all records go to one partition', { field: 'partition' })
    const fillBytes = isSingleBatch ? Infinity : Math.min(batchBytesMax, rules.topic.maxBatchBytes)
    if (open === undefined || open.builder.sizeBytesWith(record) > fillBytes) {
      open = { partition, builder: new BatchBuilder({ codec: 'none' }), records: [] }
      this.#all.push(open)
      this.#open.set(partition, open)
    }
    const size = open.builder.sizeBytesWith(record)
    if (size > rules.topic.maxBatchBytes) {
      const what =
        open.records.length === 0
          ? 'the record takes'
          : 'with If-Match the records are one batch, which takes'
      throw new RecordFault(
        `${what} ${size} bytes, and max.message.bytes of topic '${rules.partition}' allows ${rules.topic.maxBatchBytes}`,
        { status: 413, code: 'MESSAGE_TOO_LARGE', field: largestFieldOf(record) },
      )
    }
    open.builder.append(record)
    open.records.push(this.#timestamps.length)
    if (record.delayField !== undefined) this.#delayFields.set(this.#timestamps.length, record.delayField)
    this.#timestamps.push(record.timestamp)
  }

  build(): Encoded {
    const bytes = new Uint8Array(this.#all.reduce((sum, { builder }) => sum + builder.sizeBytes, 0))
    let end = 0
    const batches = this.#all.map(({ partition, builder, records }) => {
      const batch = builder.build()
      this.#validate(batch, records)
      bytes.set(batch, end)
      end += batch.length
      return { partition, start: end - batch.length, end, records }
    })
    return { bytes, batches, timestamps: this.#timestamps, schemaIds: [...this.#schemaIds] }
  }

  #partitionOf({ partition, key }: NewRecord): number {
    const { partitionCount, stickyPartition, isSingleBatch, rules } = this.#target
    if (partition === undefined) {
      if (isSingleBatch) return 0
      return key === null ? stickyPartition : partitionOfKey(key, partitionCount)
    }
    if (partition < partitionCount) return partition
    throw new RecordFault(
      `topic '${rules.partition}' has no partition ${partition}: its partitions are 0 to ${partitionCount - 1}`,
      { status: 404, code: 'UNKNOWN_TOPIC_OR_PARTITION', field: 'partition' },
    )
  }

  #checkSchemaId(id: number | null): void {
    const { rules, refusedSchemaIds = [] } = this.#target
    if (id !== null && !refusedSchemaIds.includes(id)) return void this.#schemaIds.add(id)
    const message =
      id === null
        ? 'the value names no schema, which the topic requires; valueSubject or valueSchemaId serializes it'
        : `the value has schema id ${id}, which is not registered for subject '${rules.partition}-value'`
    throw new RecordFault(message, { code: 'INVALID_RECORD', field: 'value' })
  }

  #validate(batch: Buffer, records: readonly number[]): void {
    const { rules } = this.#target
    // Try the topic's compression, which is costly, only on a batch near the limit, since it could push that one over.
    const compression = batch.length > 0.8 * rules.topic.maxBatchBytes ? rules.topic.compression : null
    const verdict = validateRecords(batch, { ...rules, topic: { ...rules.topic, compression } })
    if (!('code' in verdict)) return
    const [first] = verdict.recordErrors ?? []
    const message = first?.batchIndexErrorMessage ?? verdict.detail
    const record = (records[first?.batchIndex ?? 0] ?? 0) + 1
    const { code } = verdict
    if (first === undefined)
      throw new RecordFault(message, { status: code === 'MESSAGE_TOO_LARGE' ? 413 : 400, code, record })
    throw new RecordFault(message, {
      code,
      record,
      field: this.#fieldOf(message, record - 1),
    })
  }

  /** The field that a message of the broker's validation is about. */
  #fieldOf(message: string, index: number): string {
    if (message.startsWith('timestamp')) return 'timestamp'
    return message.endsWith('needs a key') ? 'key' : (this.#delayFields.get(index) ?? 'headers')
  }
}

function largestFieldOf({ key, value, headers = [] }: NewRecord): string {
  const headerBytes = headers.reduce(
    (sum, header) => sum + header.key.length + (header.value?.length ?? 0),
    0,
  )
  const largest = Math.max(key?.length ?? 0, value?.length ?? 0, headerBytes)
  return largest === (value?.length ?? 0) ? 'value' : largest === headerBytes ? 'headers' : 'key'
}

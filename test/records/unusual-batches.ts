/**
 * Batches that are malformed or unusual in one respect each. fixtures/kafka-verdicts.json has the response of
 * Apache Kafka to every one of them; record-kafka-verdicts.ts writes that file.
 */
import { gzipSync } from 'node:zlib'
import { xxh32 } from '../../src/base/xxh32.ts'
import { attributeBits } from '../../src/records/batch.ts'
import { type Codec, codecs, compress } from '../../src/records/codecs.ts'
import { typescriptSnappy } from '../../src/records/snappy-block.ts'
import {
  baseTimeMs,
  field,
  type RawBatch,
  type RawRecord,
  rawBatch,
  rawRecord,
  recordsWith,
  varint,
} from './raw-batch.ts'

export const topicConfigs = {
  plain: {},
  compacted: { 'cleanup.policy': 'compact' },
  'append-time': { 'message.timestamp.type': 'LogAppendTime' },
  recent: { 'message.timestamp.before.max.ms': '1000000000000' },
  'any-time': { 'message.timestamp.after.max.ms': '9223372036854775807' },
  small: { 'max.message.bytes': '1000' },
  'small-uncompressed': { 'max.message.bytes': '1000', 'compression.type': 'uncompressed' },
  zstd: { 'compression.type': 'zstd' },
} as const satisfies Record<string, Record<string, string>>

export interface UnusualBatch {
  readonly name: string
  readonly topic: keyof typeof topicConfigs
  /** Of the Produce request. */
  readonly version: number
  readonly bytes: Buffer
}

type Changes<T> = Record<string, Partial<T>>

const join = (...parts: Buffer[]): Buffer => Buffer.concat(parts)
const hex = (text: string): Buffer => Buffer.from(text, 'hex')
const int32Max = 2 ** 31 - 1
const int64Max = 2n ** 63n - 1n
const century = 3_200_000_000_000

/** The same number in `size` bytes. */
function padded(encoded: Buffer, size: number): Buffer {
  return Buffer.from(Array.from({ length: size }, (_, i) => (encoded[i] ?? 0) | (i < size - 1 ? 128 : 0)))
}

const recordChanges: Changes<RawRecord> = {
  'length one less': { length: (bytes) => varint(bytes - 1) },
  'length one more': { length: (bytes) => varint(bytes + 1) },
  'length 0': { length: () => varint(0) },
  'length -1': { length: () => varint(-1) },
  'length 5000': { length: () => varint(5000) },
  'length 2^31-1': { length: () => varint(int32Max) },
  'length padded to 5 bytes': { length: (bytes) => padded(varint(bytes), 5) },
  'length padded to 6 bytes': { length: (bytes) => padded(varint(bytes), 6) },
  'attributes set': { attributes: hex('ff') },
  'timestamp delta negative': { timestampDelta: varint(-5000) },
  'timestamp above the max timestamp': { timestampDelta: varint(5000) },
  'timestamp -1': { timestampDelta: varint(-1 - baseTimeMs) },
  'timestamp -2': { timestampDelta: varint(-2 - baseTimeMs) },
  'timestamp in a century': { timestampDelta: varint(century) },
  'timestamp delta padded to 10 bytes': { timestampDelta: padded(varint(1), 10) },
  'timestamp delta padded to 11 bytes': { timestampDelta: padded(varint(1), 11) },
  'timestamp delta of 65 bits': { timestampDelta: varint(2n ** 63n) },
  'offset delta 0': { offsetDelta: varint(0) },
  'offset delta -1': { offsetDelta: varint(-1) },
  'offset delta 1000': { offsetDelta: varint(1000) },
  'offset delta of 33 bits': { offsetDelta: varint(2 ** 31 + 1) },
  'offset delta padded to 6 bytes': { offsetDelta: padded(varint(1), 6) },
  'key null': { key: field(null) },
  'key empty': { key: field('') },
  'key length -2': { key: varint(-2) },
  'key length beyond the record': { key: join(varint(9), hex('6b')) },
  'key length 2^31-1': { key: varint(int32Max) },
  'value null': { value: field(null) },
  'value length -1000': { value: varint(-1000) },
  'value length one less': { value: join(varint(1), hex('7676')) },
  'value length one more': { value: join(varint(3), hex('7676')) },
  'value length padded to 5 bytes': { value: join(padded(varint(1), 5), hex('76')) },
  'header count missing': { headers: hex('') },
  'header count -1': { headers: varint(-1) },
  'header count 2^31-1': { headers: varint(int32Max) },
  'headers valid': { headers: join(varint(2), field('a'), field('b'), field(''), field(null)) },
  'header missing': { headers: join(varint(2), field('a'), field('b')) },
  'header not counted': { headers: join(varint(0), field('a'), field('b')) },
  'header key null': { headers: join(varint(1), field(null), field('b')) },
  'header key not UTF-8': { headers: join(varint(1), varint(1), hex('ff'), field('b')) },
  'header key beyond the record': { headers: join(varint(1), varint(50), hex('61')) },
  'header value missing': { headers: join(varint(1), field('a')) },
  'header value length -2': { headers: join(varint(1), field('a'), varint(-2)) },
  'header value beyond the record': { headers: join(varint(1), field('a'), varint(2), hex('62')) },
}

const withDeltas = (...deltas: number[]) => deltas.map((n, i) => rawRecord(i, { offsetDelta: varint(n) }))
const sameTime = [0, 1, 2].map((index) => rawRecord(index, { timestampDelta: varint(0) }))
const untimed = { records: sameTime, baseTimestamp: -1, maxTimestamp: -1 }

const batchChanges: Changes<RawBatch> = {
  valid: {},
  'base offset 5': { baseOffset: 5 },
  'base offset -1': { baseOffset: -1 },
  'leader epoch 99': { leaderEpoch: 99 },
  'no records': { records: [] },
  'no records, count 1': { records: [], count: 1 },
  'count -1': { count: -1 },
  'count one less': { count: 2 },
  'count one more': { count: 4 },
  'count 2^31-1': { count: int32Max },
  'last offset delta one less': { lastOffsetDelta: 1 },
  'last offset delta one more': { lastOffsetDelta: 3 },
  'last offset delta -1': { lastOffsetDelta: -1 },
  'offset deltas all 0': { records: withDeltas(0, 0, 0) },
  'offset deltas from 1': { records: withDeltas(1, 2, 3) },
  'offset deltas reversed': { records: withDeltas(2, 1, 0) },
  'a zero after the records': { records: [...recordsWith({}), hex('00')], count: 3 },
  'last record truncated': { records: [rawRecord(0), rawRecord(1).subarray(0, -3)] },
  'last length truncated': { records: [rawRecord(0), hex('80')] },
  'max timestamp -1': { maxTimestamp: -1 },
  'max timestamp too low': { maxTimestamp: baseTimeMs },
  'max timestamp in a century': { maxTimestamp: baseTimeMs + century },
  'no timestamps': untimed,
  'no timestamps but a max timestamp': { ...untimed, maxTimestamp: baseTimeMs },
  'base timestamp in a century': { baseTimestamp: baseTimeMs + century },
  'negative timestamps': { baseTimestamp: -5000, maxTimestamp: -4980 },
  'LogAppendTime bit': { flags: attributeBits.logAppendTime },
  'LogAppendTime bit, no timestamps': { ...untimed, flags: attributeBits.logAppendTime },
  'control bit': { flags: attributeBits.control },
  'delete horizon bit': { flags: attributeBits.deleteHorizon },
  'unused attribute bits': { flags: 0xff80 },
  'sequence without a producer': { baseSequence: 5, producerEpoch: 0 },
  'producer id -2': { producerId: -2 },
  'producer without a sequence': { producerId: 7, producerEpoch: 0 },
  'producer without an epoch': { producerId: 8, baseSequence: 0 },
}

const keyless = { key: field(null) }
const ancient = { timestampDelta: varint(1000 - baseTimeMs) }
const oneLarge = { records: [rawRecord(0, { value: field('x'.repeat(5000)) })] }

const changesByTopic: Partial<Record<UnusualBatch['topic'], Changes<RawBatch>>> = {
  compacted: {
    valid: {},
    'keys missing': { records: [rawRecord(0, keyless), rawRecord(1), rawRecord(2, keyless)] },
    'key length -2': { records: recordsWith({ key: varint(-2) }) },
    'key empty': { records: recordsWith({ key: field('') }) },
    'key missing, timestamp in a century': {
      records: [rawRecord(0, keyless), rawRecord(1, { timestampDelta: varint(century) })],
    },
  },
  'append-time': {
    'timestamp in a century': { records: recordsWith({ timestampDelta: varint(century) }) },
    'LogAppendTime bit': { flags: attributeBits.logAppendTime },
  },
  recent: {
    'old record in the middle': { records: recordsWith(ancient) },
    'no timestamps': untimed,
    'old base timestamp, recent records': {
      baseTimestamp: 0,
      records: [rawRecord(0, { timestampDelta: varint(baseTimeMs) })],
    },
  },
  'any-time': {
    'timestamps 2^63-1': { records: sameTime, baseTimestamp: int64Max, maxTimestamp: int64Max },
    'timestamps 2^63-1, max timestamp -1': { records: sameTime, baseTimestamp: int64Max, maxTimestamp: -1 },
    'timestamps in nanoseconds': { baseTimestamp: 1_700_000_000_000_000_111n, maxTimestamp: -1 },
  },
  small: { 'large before compression': oneLarge },
  'small-uncompressed': { 'large before compression': oneLarge },
  zstd: {
    'max timestamp -1': { maxTimestamp: -1 },
    'offset deltas all 0': { records: withDeltas(0, 0, 0) },
    'count one more': { count: 4 },
  },
}

type Payloads = Record<string, RawBatch['payload']>

function payloadsOf(codec: Codec): Payloads {
  const frame = (bytes: Buffer): Buffer => compress(codec, bytes)
  const firstSize = rawRecord(0).length
  return {
    empty: () => hex(''),
    garbage: () => Buffer.alloc(40, 7),
    uncompressed: (records) => records,
    'last byte missing': (records) => frame(records).subarray(0, -1),
    'last 4 bytes missing': (records) => frame(records).subarray(0, -4),
    'second half missing': (records) => frame(records).subarray(0, 25),
    'followed by a zero': (records) => join(frame(records), hex('00')),
    'followed by garbage': (records) => join(frame(records), Buffer.alloc(20, 7)),
    'followed by an empty frame': (records) => join(frame(records), frame(hex(''))),
    'after an empty frame': (records) => join(frame(hex('')), frame(records)),
    'in two frames': (all) => join(frame(all.subarray(0, firstSize)), frame(all.subarray(firstSize))),
    twice: (records) => join(frame(records), frame(records)),
  }
}

function flipped(bytes: Buffer, at: number): Buffer {
  const index = at < 0 ? bytes.length + at : at
  bytes.writeUInt8(bytes.readUInt8(index) ^ 1, index)
  return bytes
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32LE(value >>> 0)
  return bytes
}

/** An LZ4 frame with one uncompressed block. */
function lz4Frame(descriptor: Buffer, records: Buffer, blockSum = hex(''), contentSum = hex('')): Buffer {
  const header = join(hex('04224d18'), descriptor, Buffer.of((xxh32(descriptor) >>> 8) & 0xff))
  return join(header, uint32(0x80000000 | records.length), records, blockSum, uint32(0), contentSum)
}

/** A zstd frame with one uncompressed block and a window of 2^windowLog bytes. */
function zstdFrame(records: Buffer, windowLog: number): Buffer {
  const block = uint32((records.length << 3) | 1).subarray(0, 3)
  return join(hex('28b52ffd00'), Buffer.of((windowLog - 10) << 3), block, records)
}

const xerial = (versions: string) => (records: Buffer) =>
  join(hex(`82534e4150505900${versions}`), compress('snappy', records).subarray(16))
const sum = (records: Buffer) => uint32(xxh32(records))
const sized = (size: number) => join(hex('6840'), uint32(size), uint32(0))

const payloadsByCodec: Partial<Record<Codec, Payloads>> = {
  gzip: {
    'wrong checksum': (records) => flipped(gzipSync(records), -5),
    'wrong size': (records) => flipped(gzipSync(records), -4),
    'with a file name': (records) => join(hex('1f8b08080000000000036100'), gzipSync(records).subarray(10)),
  },
  snappy: {
    'raw block': (records) => typescriptSnappy.compress(records),
    'raw block followed by garbage': (records) => join(typescriptSnappy.compress(records), hex('0707')),
    'version 0': xerial('0000000000000000'),
    'version 2': xerial('0000000200000001'),
    'little-endian version': xerial('0100000001000000'),
  },
  lz4: {
    'linked blocks': (records) => lz4Frame(hex('4040'), records),
    'blocks of 4 MiB': (records) => lz4Frame(hex('6070'), records),
    'block checksum': (records) => lz4Frame(hex('7040'), records, sum(records)),
    'wrong block checksum': (records) => lz4Frame(hex('7040'), records, uint32(1)),
    'content checksum': (records) => lz4Frame(hex('6440'), records, hex(''), sum(records)),
    'wrong content checksum': (records) => lz4Frame(hex('6440'), records, hex(''), uint32(1)),
    'content size': (records) => lz4Frame(sized(records.length), records),
    'wrong content size': (records) => lz4Frame(sized(records.length + 1), records),
    'wrong header checksum': (records) => flipped(compress('lz4', records), 6),
  },
  zstd: {
    'after a skippable frame': (records) => join(hex('502a4d180100000007'), compress('zstd', records)),
    'window of 128 MiB': (records) => zstdFrame(records, 27),
    'window of 256 MiB': (records) => zstdFrame(records, 28),
  },
}

function withLength(length: number): Buffer {
  const bytes = rawBatch()
  bytes.writeInt32BE(length, 8)
  return bytes
}

/** Whole `records` fields of a request. */
const fields: Record<string, Buffer> = {
  'no bytes': hex(''),
  '11 bytes': rawBatch().subarray(0, 11),
  'truncated header': rawBatch().subarray(0, 60),
  'truncated batch': rawBatch().subarray(0, -1),
  'two batches': join(rawBatch(), rawBatch()),
  'a batch and a zero': join(rawBatch(), hex('00')),
  'a batch and 20 zeros': join(rawBatch(), Buffer.alloc(20)),
  'a batch and a truncated one': join(rawBatch(), rawBatch().subarray(0, 70)),
  'length -1': withLength(-1),
  'length 0': withLength(0),
  'length 48': withLength(48),
  'length one less': withLength(rawBatch().length - 13),
  'length 2^31-1': withLength(int32Max),
  'wrong checksum': flipped(rawBatch(), 18),
  ...Object.fromEntries([-1, 0, 1, 3].map((magic) => [`magic ${magic}`, rawBatch({ magic })])),
  ...Object.fromEntries([5, 6, 7].map((flags) => [`codec ${flags}`, rawBatch({ flags })])),
  'transactional without a producer': rawBatch({ flags: attributeBits.transactional }),
}

export function unusualBatches(): UnusualBatch[] {
  const all: UnusualBatch[] = []
  const add = (name: string, bytes: Buffer, topic: UnusualBatch['topic'] = 'plain', version = 9): void => {
    all.push({ name: topic === 'plain' ? name : `${name} (${topic} topic)`, topic, version, bytes })
  }
  for (const [name, bytes] of Object.entries(fields)) add(name, Buffer.from(bytes))
  for (const codec of codecs) {
    for (const [name, changes] of Object.entries(recordChanges)) {
      add(`${codec}: middle record: ${name}`, rawBatch({ codec, records: recordsWith(changes, 1) }))
      add(`${codec}: last record: ${name}`, rawBatch({ codec, records: recordsWith(changes, 2) }))
    }
    for (const [topic, table] of Object.entries({ plain: batchChanges, ...changesByTopic })) {
      for (const [name, changes] of Object.entries(table))
        add(`${codec}: ${name}`, rawBatch({ codec, ...changes }), topic as UnusualBatch['topic'])
    }
    const payloads = codec === 'none' ? {} : { ...payloadsOf(codec), ...payloadsByCodec[codec] }
    for (const [name, payload] of Object.entries(payloads))
      add(`${codec}: payload: ${name}`, rawBatch({ codec, payload }))
    for (const version of [3, 6, 7]) {
      add(`${codec}: Produce v${version}`, rawBatch({ codec }), 'plain', version)
      add(`${codec}: Produce v${version}`, rawBatch({ codec }), 'zstd', version)
    }
  }
  return all
}

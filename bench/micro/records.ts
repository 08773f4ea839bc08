/** Batches and their codecs, at 64 KiB. */
import { crc32c } from '../../src/base/crc32c.ts'
import { batchHeaderSize } from '../../src/records/batch.ts'
import { codecs, compress, expand, expandProduced } from '../../src/records/codecs.ts'
import { scanRecords } from '../../src/records/record-scan.ts'
import { BatchBuilder, forEachRecord } from '../../src/records/records.ts'
import { validateHeader, validateRecords } from '../../src/records/validate.ts'
import { payload } from './payload.ts'

export interface Micro {
  readonly what: string
  /** Should take at least a microsecond, and may do its work several times for that. */
  readonly run: () => unknown
  /** How often `run` does its work. Default: 1. */
  readonly pieces?: number
}

const bytes = 65_536

export function recordMicros(): Micro[] {
  const large = Buffer.alloc(bytes, 'lograft')
  const { batch, records } = payload(100, bytes)
  const value = Buffer.alloc(100, 'x')
  const topic = {
    maxBatchBytes: 1 << 20,
    timestampType: 'CreateTime',
    timestampBeforeMaxMs: Number.POSITIVE_INFINITY,
    timestampAfterMaxMs: Number.POSITIVE_INFINITY,
    expandedBytesMax: 1 << 20,
    compression: null,
    recordBytesMax: Infinity,
    validatesCompressed: true,
    needsKeys: false,
    needsSchemaIds: false,
    retentionMs: Infinity,
  } as const
  const rules = {
    partition: 'micro-0',
    topic,
    request: { version: 9, nowMs: Date.now() },
  }
  return [
    { what: 'crc32c of 100 B', pieces: 100, run: () => times(100, () => crc32c(value)) },
    { what: 'crc32c of 64 KiB', run: () => crc32c(large) },
    {
      what: 'batch of 64 KiB validated',
      run: () => validateHeader(batch, rules) ?? validateRecords(batch, rules),
    },
    {
      what: 'record of 100 B validated',
      pieces: records,
      run: () => scanRecords(batch, batch.subarray(batchHeaderSize)),
    },
    {
      what: 'record of 100 B put into a batch',
      pieces: records,
      run: () => {
        const builder = new BatchBuilder({ codec: 'none' }, bytes)
        times(records, () => builder.append({ key: null, value, headers: [], timestamp: 1 }))
        return builder.build()
      },
    },
    {
      what: 'record of 100 B read from a batch',
      pieces: records,
      run: () => forEachRecord(batch, 0, { maxExpandedBytes: 1 << 20 }, () => undefined),
    },
    ...codecMicros(),
  ]
}

/** Text as applications send it: most of each record is like the one before. */
function codecMicros(): Micro[] {
  const lines = Array.from(
    { length: 600 },
    (_, i) =>
      `{"id":${i * 7919},"user":"user-${(i * 31) % 97}","amount":${(i * 13) % 1009}.50,"currency":"EUR","ok":true}\n`,
  )
  const text = Buffer.from(lines.join('')).subarray(0, bytes)
  return codecs
    .filter((codec) => codec !== 'none')
    .flatMap((codec) => {
      const packed = compress(codec, text)
      return [
        { what: `${codec}, 64 KiB compressed`, run: () => compress(codec, text) },
        { what: `${codec}, 64 KiB decompressed`, run: () => expand(codec, packed, 1 << 20) },
        { what: `${codec}, 64 KiB into reused memory`, run: () => expandProduced(codec, packed, 1 << 20) },
      ]
    })
}

function times(count: number, work: () => unknown): void {
  for (let i = 0; i < count; i++) work()
}

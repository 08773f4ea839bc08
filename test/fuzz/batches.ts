/** Record batches, valid and forged. A forged one has the right length and checksum, so it reaches the parsers. */
import { attributeBits, batchHeaderSize, batchOverhead, writeCrc } from '../../src/records/batch.ts'
import { codecId, codecs, compress } from '../../src/records/codecs.ts'
import { BatchBuilder, type BatchOptions } from '../../src/records/records.ts'
import type { FuzzCase } from './fuzz-case.ts'
import { mutateBytes, repeatedly } from './mutations.ts'

const attributesAt = 22

export function fuzzedBatch(fuzz: FuzzCase, producer: Partial<BatchOptions>, isForged: boolean): Buffer {
  const builder = new BatchBuilder({ ...producer, codec: 'none' })
  const field = () =>
    fuzz.pick([null, Buffer.alloc(0), fuzz.bytes(1), fuzz.bytes(20), Buffer.alloc(300, 'ab')])
  for (let count = 1 + fuzz.below(4); count > 0; count--) {
    const headers = fuzz.list(fuzz.pick([0, 0, 2]), () => ({ key: 'h', value: field() }))
    builder.append({ timestamp: 1_700_000_000_000 + fuzz.below(100), key: field(), value: field(), headers })
  }
  const codec = fuzz.pick(codecs)
  const forged = isForged ? fuzz.pick(['header', 'records', 'compressed']) : null
  const part = (name: string, bytes: Buffer) =>
    forged === name ? repeatedly(fuzz, bytes, (one) => mutateBytes(fuzz, one)) : bytes
  const header = Buffer.from(builder.build().subarray(0, batchHeaderSize))
  header[attributesAt] = ((header[attributesAt] ?? 0) & ~attributeBits.codec) | codecId(codec)
  const payload = part('compressed', compress(codec, part('records', builder.records)))
  return sealBatch(Buffer.concat([part('header', header), payload]))
}

/** Sets the length and the checksum. */
export function sealBatch(batch: Buffer): Buffer {
  if (batch.length < batchHeaderSize) return batch
  const sealed = Buffer.from(batch)
  sealed.writeInt32BE(sealed.length - batchOverhead, 8)
  writeCrc(sealed, 0)
  return sealed
}

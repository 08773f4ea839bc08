/** Changes the content of a broker's file and recomputes its checksum, so that the change reaches the parser. */
import { crc32c } from '../../src/base/crc32c.ts'
import { batchSize } from '../../src/records/batch.ts'
import { checkBatch } from '../../src/records/scan.ts'
import { sealBatch } from './batches.ts'
import type { FuzzCase } from './fuzz-case.ts'
import { mutateBytes, repeatedly } from './mutations.ts'

export function forgeFile(fuzz: FuzzCase, name: string, bytes: Buffer): Buffer {
  const mutate = (content: Buffer) => repeatedly(fuzz, content, (one) => mutateBytes(fuzz, one))
  /** Replaces one of the units that begin at `starts`. */
  const inOneUnit = (starts: number[], end: number, forge: (unit: Buffer) => Buffer): Buffer => {
    if (starts.length === 0) return mutate(bytes)
    const index = fuzz.below(starts.length)
    const [from, until] = [starts[index] ?? 0, starts[index + 1] ?? end]
    return Buffer.concat([bytes.subarray(0, from), forge(bytes.subarray(from, until)), bytes.subarray(until)])
  }
  const inOneSlot = (size: number, usedOf: (slot: Buffer) => number): Buffer =>
    inOneUnit(bytes.length > size ? [0, size] : [0], bytes.length, (slot) =>
      checksummed(Buffer.concat([mutate(slot.subarray(4, usedOf(slot)))], size - 4)),
    )
  switch (name.slice(name.lastIndexOf('.') + 1)) {
    case 'log': {
      const starts: number[] = []
      let end = 0
      for (; checkBatch(bytes, end, bytes.length).ok; end += batchSize(bytes, end)) starts.push(end)
      return inOneUnit(starts, end, (batch) => sealBatch(mutate(batch)))
    }
    case 'index': {
      const entries = mutate(bytes.subarray(0, -4))
      return Buffer.concat([entries, uint32(crc32c(entries, Number.parseInt(name, 10)))])
    }
    case 'journal':
      return inOneUnit(controlLogEntries(bytes), bytes.length, (entry) => {
        const body = mutate(entry.subarray(8))
        return Buffer.concat([uint32(body.length), checksummed(body)])
      })
    case 'image': {
      const image = mutate(bytes.subarray(25))
      const header = Buffer.concat([bytes.subarray(0, 17), uint32(image.length)])
      return Buffer.concat([header, uint32(crc32c(image, crc32c(header))), image])
    }
    case 'barrier':
    case 'vote':
      return inOneSlot(512, (slot) => 14 + slot.readUInt16BE(12))
    case 'watermark':
      return inOneSlot(12, () => 12)
    case 'producers':
    case 'clean':
    case 'compacted-offset':
    case 'removal-offset':
      return checksummed(mutate(bytes.subarray(4)))
    default:
      return mutate(bytes)
  }
}

function controlLogEntries(bytes: Buffer): number[] {
  const starts: number[] = []
  for (let at = 0; at + 8 < bytes.length; at += 8 + bytes.readUInt32BE(at)) starts.push(at)
  return starts
}

function checksummed(content: Buffer): Buffer {
  return Buffer.concat([uint32(crc32c(content)), content])
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

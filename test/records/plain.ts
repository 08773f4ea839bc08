/** What the fixtures hold, and other bytes to compress. */
import { readFileSync } from 'node:fs'
import { BatchBuilder, type BatchOptions } from '../../src/records/records.ts'

const directory = new URL('./fixtures/', import.meta.url)

export function fixture(name: string): Buffer {
  return readFileSync(new URL(name, directory))
}

/** Value of record `i` in every fixture. */
export function line(i: number): string {
  const city = ['Oslo', 'Zürich', 'São Paulo', '東京'][i % 4] ?? ''
  const note = `the quick brown fox jumps over the lazy dog ${(i * 7919) % 1009}`
  return `{"id":${i},"name":"user-${i % 97}","city":"${city}","note":"${note}"}`
}

/** `size` bytes that compress well. */
export function text(size: number): Buffer {
  const lines: string[] = []
  for (let i = 0, bytes = 0; bytes < size; i++) {
    const next = `${line(i)}\n`
    lines.push(next)
    bytes += next.length
  }
  return Buffer.from(lines.join('')).subarray(0, size)
}

/** A small generator of numbers in [0, 2^32), the same for the same seed. */
export function chance(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state)
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed
    return (mixed ^ (mixed >>> 14)) >>> 0
  }
}

/** `size` bytes that do not compress. */
export function noise(size: number, seed = 1): Buffer {
  const next = chance(seed)
  const bytes = Buffer.allocUnsafe(size)
  for (let i = 0; i < size; i++) bytes[i] = next()
  return bytes
}

/** A batch of small records. */
export function build(options: Partial<BatchOptions> = {}, count = 3): Buffer {
  const builder = new BatchBuilder({ codec: 'none', ...options })
  for (let i = 0; i < count; i++) {
    builder.append({ key: Buffer.from(`k${i}`), value: text(20 + i), timestamp: 1_700_000_000_000 + i })
  }
  return builder.build()
}

/** `bytes` between others, so that a function that ignores its position fails. */
export function embedded(bytes: Buffer): { buffer: Buffer; at: number } {
  return { buffer: Buffer.concat([Buffer.alloc(13, 0xee), bytes, Buffer.alloc(5, 0xee)]), at: 13 }
}

/** Copies of `bytes` with a flipped bit, a replaced or zeroed byte, or a missing end. */
export function* damagedCopies(bytes: Buffer, count: number): Generator<Buffer> {
  const next = chance(bytes.length)
  for (let i = 0; i < count; i++) {
    const copy = Buffer.from(bytes)
    const at = next() % copy.length
    copy[at] = [copy.readUInt8(at) ^ (1 << (next() % 8)), next(), 0][i % 3] ?? 0
    yield i % 8 === 7 ? copy.subarray(0, next() % copy.length) : copy
  }
}

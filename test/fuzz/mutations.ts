/** Changes to valid input: of single fields where the layout is known, and of bytes and text anywhere. */

import { Malformed, Reader } from '../../src/base/bytes.ts'
import { Writer } from '../../src/base/writer.ts'
import { decodeRequestHeader } from '../../src/protocol/header.ts'
import type { AnyApi } from '../../src/protocol/notation.ts'
import type { FuzzCase } from './fuzz-case.ts'

/** The values at which integers of each width change their sign or overflow, and their neighbours. */
export const boundaries: readonly bigint[] = [0n, 7n, 8n, 15n, 16n, 31n, 32n, 53n, 63n].flatMap((bits) => {
  const power = 1n << bits
  return [power - 1n, power, -power, -power - 1n]
})

function integerBytes(value: bigint, width: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigUInt64BE(BigInt.asUintN(64, value))
  return bytes.subarray(8 - width)
}

function varintBytes(value: number): Buffer {
  const writer = new Writer()
  writer.uvarint(value >>> 0)
  return writer.toBuffer()
}

/** Not minimal, beyond 32 bits, beyond 64 bits, and without an end. */
const oddVarints = ['8000', '8180808000', 'ffffffff0f', 'ffffffff7f', 'ffffffffffffffffff01', '80'.repeat(12)]

function replace(bytes: Buffer, at: number, length: number, ...inserted: Buffer[]): Buffer {
  return Buffer.concat([bytes.subarray(0, at), ...inserted, bytes.subarray(at + length)])
}

/** A boundary, or the integer that is there plus or minus a little. */
function otherInteger(fuzz: FuzzCase, field: Buffer): Buffer {
  const near = BigInt(`0x0${field.toString('hex')}`) + BigInt(fuzz.pick([-4, -2, -1, 1, 2, 4, 100]))
  return integerBytes(fuzz.chance(0.5) ? near : fuzz.pick(boundaries), field.length)
}

/** One change that knows nothing of the layout. Most keep the length, so that what follows stays in place. */
export function mutateBytes(fuzz: FuzzCase, bytes: Buffer): Buffer {
  const at = fuzz.below(bytes.length)
  const span = bytes.subarray(at, at + 1 + fuzz.below(32))
  switch (fuzz.below(12)) {
    case 0:
      return bytes.subarray(0, at)
    case 1:
      return replace(bytes, at, span.length)
    case 2:
      return replace(bytes, fuzz.below(bytes.length + 1), 0, fuzz.chance(0.5) ? span : fuzz.bytes(4))
    case 3:
      return replace(bytes, at, 1, Buffer.from(fuzz.pick(oddVarints), 'hex'))
    case 4:
      return replace(bytes, at, span.length, Buffer.alloc(span.length, fuzz.pick([0, 0xff])))
    case 5:
    case 6:
      return replace(bytes, at, 1, Buffer.from([(bytes[at] ?? 0) ^ (1 << fuzz.below(8))]))
    default: {
      const field = bytes.subarray(at, at + fuzz.pick([1, 2, 4, 4, 8]))
      return replace(bytes, at, field.length, otherInteger(fuzz, field))
    }
  }
}

interface Span {
  readonly kind: 'integer' | 'varint' | 'tags'
  readonly at: number
  readonly length: number
  readonly value: number
}

/** Notes where a decoder finds its integers. All lengths, counts and tags are read through these methods. */
class TracingReader extends Reader {
  readonly spans: Span[] = []

  override int8(field: string): number {
    return this.#trace('integer', () => super.int8(field))
  }
  override int16(field: string): number {
    return this.#trace('integer', () => super.int16(field))
  }
  override int32(field: string): number {
    return this.#trace('integer', () => super.int32(field))
  }
  override nearest64(field: string): number {
    return this.#trace('integer', () => super.nearest64(field))
  }
  override uvarint(field: string): number {
    return this.#trace('varint', () => super.uvarint(field))
  }
  override tagCount(field: string): number {
    return this.#trace('tags', () => super.tagCount(field))
  }

  #trace(kind: Span['kind'], read: () => number): number {
    const at = this.position
    const value = read()
    this.spans.push({ kind, at, length: this.position - at, value })
    return value
  }
}

/** Changes one length, count or number that `decode` reads, or adds a tagged field. */
export function mutateField(fuzz: FuzzCase, bytes: Buffer, decode: (reader: Reader) => unknown): Buffer {
  const reader = new TracingReader(bytes)
  try {
    decode(reader)
  } catch (error) {
    // The fields before an earlier mutation are known.
    if (!(error instanceof Malformed)) throw error
  }
  if (reader.spans.length === 0) return mutateBytes(fuzz, bytes)
  const { kind, at, length, value } = fuzz.pick(reader.spans)
  fuzz.count(`mutated ${kind}`)
  if (kind === 'integer')
    return replace(bytes, at, length, otherInteger(fuzz, bytes.subarray(at, at + length)))
  if (kind === 'varint') return replace(bytes, at, length, otherVarint(fuzz, value))
  const content = fuzz.bytes(fuzz.pick([0, 1, 4, 13, 17]))
  const size = fuzz.chance(0.8) ? varintBytes(content.length) : otherVarint(fuzz, content.length)
  const tag = varintBytes(fuzz.pick([0, 0, 1, 2, 99, -1]))
  return replace(bytes, at, length, varintBytes(value + 1), tag, size, content)
}

function otherVarint(fuzz: FuzzCase, value: number): Buffer {
  if (fuzz.chance(0.3)) return Buffer.from(fuzz.pick(oddVarints), 'hex')
  return varintBytes(fuzz.pick([0, value - 1, value + 1, Number(BigInt.asUintN(32, fuzz.pick(boundaries)))]))
}

/** @param request a frame without its size */
export function mutateRequest(fuzz: FuzzCase, request: Buffer, api: AnyApi, version: number): Buffer {
  const decode = (reader: Reader) => {
    decodeRequestHeader(reader, api.requestHeaderVersion(version))
    api.decodeRequest(reader, version)
  }
  return repeatedly(fuzz, request, (bytes) =>
    fuzz.chance(0.7) ? mutateField(fuzz, bytes, decode) : mutateBytes(fuzz, bytes),
  )
}

export function sized(frame: Buffer): Buffer {
  return Buffer.concat([integerBytes(BigInt(frame.length), 4), frame])
}

const oddText = [
  '\0',
  '\n',
  '\r\n',
  '\t',
  ' ',
  '\ufeff',
  '\ud800',
  '😀',
  '__proto__',
  '-1',
  '9'.repeat(30),
  '\\',
]

/**
 * One change to a text. A token is repeated thousands of times now and then, which exposes recursion and
 * backtracking.
 * @param tokens of its grammar
 */
export function mutateText(fuzz: FuzzCase, text: string, tokens: readonly string[]): string {
  const at = fuzz.below(text.length + 1)
  const end = at + fuzz.pick([0, 0, 1, 1, 3, 20, text.length])
  const token = fuzz.pick([
    fuzz.pick(tokens),
    fuzz.pick(tokens),
    fuzz.pick(oddText),
    text.slice(at, at + 10),
    '',
  ])
  return text.slice(0, at) + token.repeat(fuzz.chance(0.03) ? 5000 : 1) + text.slice(end)
}

/** Applies `mutate` once, and sometimes a few more times. */
export function repeatedly<T>(fuzz: FuzzCase, input: T, mutate: (input: T) => T): T {
  let mutated = mutate(input)
  while (fuzz.chance(0.3)) mutated = mutate(mutated)
  return mutated
}

/**
 * Avro values as JSON. Strings stand for what JSON lacks: bytes in base64, timestamps in ISO 8601, NaN, the infinities,
 * and longs beyond 2^53, which most JSON parsers would round.
 */
import { type Long, toLong } from '../../formats/avro/avro-binary.ts'
import { type LogicalTypeCodec, logicalTypeOf } from '../../formats/avro/avro-logical.ts'
import type { ScalarType } from '../../formats/avro/avro-model.ts'
import { baseScalar, logicalScalar, type Notation, type Scalar } from '../../formats/avro/avro-notation.ts'
import { avroReader } from '../../formats/avro/avro-reader.ts'
import { avroWriter } from '../../formats/avro/avro-writer.ts'
import {
  bytesOfJson,
  describeJson,
  floatOfJson,
  floatToJson,
  integerOfJson,
  isText,
  msOfJson,
  parseValue,
} from '../json-scalars.ts'
import { numberLiteral, withNumbers } from '../json-text.ts'
import type { PayloadCodec } from '../schema-type.ts'
import { avroSample } from './avro-sample.ts'
import type { AvroSchema } from './avro-schema.ts'

export function avroCodec({ root, conflict }: AvroSchema): PayloadCodec {
  const read = avroReader(root, root, jsonNotation)
  let write: ReturnType<typeof avroWriter> | undefined
  let writeForeign: typeof write
  return {
    decode: (payload) => withNumbers(JSON.stringify(read(payload))),
    sample: (nowMs) => avroSample(root, jsonNotation, nowMs),
    encode(json, _message, original, isForeign = false) {
      // Clients could not read the value.
      if (conflict !== null) throw new Error(conflict)
      if (isForeign) {
        writeForeign ??= avroWriter(root, { ...jsonNotation, rejectsAmbiguousBranches: true })
        return writeForeign(parseValue(json), 0, original)
      }
      write ??= avroWriter(root, jsonNotation)
      return write(parseValue(json), 0, original)
    },
  }
}

const jsonNotation: Notation = {
  rejectsUnknownFields: true,
  logicalType: logicalTypeOf,
  describe: describeJson,
  isSame: (read, given) => JSON.stringify(read) === JSON.stringify(given),
  scalar(type) {
    const logical = logicalTypeOf(type)
    if (logical === null) return jsonScalar(type)
    // Branches with a logical type are plain, as clients of the HTTP API know them.
    return {
      ...(logical.codec === undefined ? jsonScalar(type) : jsonLogical(type, logical.codec)),
      kind: null,
    }
  },
}

function jsonScalar(type: ScalarType): Scalar {
  const base = baseScalar(type)
  switch (type.kind) {
    case 'int':
    case 'long':
      return {
        kind: base.kind,
        expected: `"${type.kind}"`,
        fromBase: (value: Long) => (typeof value === 'bigint' ? `${value}` : value),
        toBase(value) {
          const integer = type.kind === 'int' && isText(value) ? undefined : integerOfJson(value)
          return integer === undefined ? undefined : base.toBase(toLong(integer))
        },
        penalty: (value) => Number(!/^(0|-?[1-9]\d*)$/.test(numberLiteral(value) ?? '')),
      }
    case 'float':
    case 'double':
      return {
        ...base,
        fromBase: (value: number) => floatToJson(value, type.kind === 'float'),
        toBase: (value) => floatOfJson(value, type.kind === 'float'),
        penalty: (value) => Number(isText(value) || base.penalty?.(floatOfJson(value, false)) === 1),
      }
    case 'bytes':
    case 'fixed':
      return {
        kind: base.kind,
        expected: `${type.kind === 'fixed' ? `${type.size} ` : ''}bytes in base64`,
        fromBase: (bytes: Buffer) => bytes.toString('base64'),
        toBase: (value) => base.toBase(bytesOfJson(value)),
        penalty: () => 1,
      }
    case 'string':
      return { ...base, toBase: (value) => (isText(value) ? base.toBase(value) : undefined) }
    default:
      return base
  }
}

/** In a union that also has a string, only this spelling selects the timestamp. */
const isoTime = /^\S+T[\d:.]+(Z|[+-]\d\d:\d\d)$/

function jsonLogical(type: ScalarType, codec: LogicalTypeCodec): Scalar {
  const logical = logicalScalar(codec)
  // Other branches may read a number or '5' back unchanged, whereas a decimal reads them as '5.00'.
  const penalty = (value: unknown): number => {
    if (codec.kind === 'date') return msOfJson(value) !== undefined && isoTime.test(String(value)) ? 0 : 2
    const base = logical.toBase(value)
    return base !== undefined && logical.fromBase(base as never) === value ? 0 : 2
  }
  if (type.kind !== 'int' && type.kind !== 'long')
    return { ...logical, penalty, toBase: (value) => logical.toBase(numberLiteral(value) ?? value) }
  const base = jsonScalar(type)
  const isTimestamp = codec.kind === 'date'
  return {
    ...logical,
    ...(isTimestamp && { expected: 'a time like "2026-11-21T18:05:04.321Z", or milliseconds since 1970' }),
    penalty,
    toBase: (value) => (isTimestamp ? msOfJson(value) : logical.toBase(value)) ?? base.toBase(value),
    fromBase(value) {
      try {
        return logical.fromBase(value)
      } catch {
        // Fall back to the number: databases mark "never" with the largest value, which is beyond the range of a Date.
        return base.fromBase(value)
      }
    },
  }
}

/** Converts a key, a value or the value of a header to bytes, where no schema is involved. */
import { integerOfJson, isText } from '../registry/json-scalars.ts'
import { JsonSpan } from '../registry/json-span.ts'
import { normalizeJson, withNumbers } from '../registry/json-text.ts'
import {
  type ContentEncoding,
  encodingNamed,
  type Members,
  objectOf,
  type Part,
  type Written,
} from './members.ts'

export interface WrittenContent {
  readonly members: Members
  readonly part: Part
  readonly shown: Written | undefined
  /** The bytes of `keyBase64` or `valueBase64`. */
  readonly original: Buffer | undefined
  /** The encoding that the record itself states. */
  readonly encoding: ContentEncoding | undefined
}

/** @param details what a read over HTTP says about this content @throws InvalidRecord */
export function writtenContent(members: Members, part: Part, details: Written | undefined): WrittenContent {
  const { truncated, encoding } = objectOf(details) ?? {}
  if (truncated === true || (members.json[`${part}Truncated`] ?? false) !== false)
    members.fail(part, 'is truncated: read the record again without maxValueBytes')
  return {
    members,
    part,
    shown: members.json[part],
    original: members.base64(`${part}Base64`),
    encoding: members.encoding(`${part}Encoding`) ?? encodingNamed(encoding),
  }
}

/** @param fallback applies unless the record states an encoding @throws InvalidRecord */
export function contentBytes(content: WrittenContent, fallback: ContentEncoding = 'text'): Buffer | null {
  const { members, part, shown, original, encoding } = content
  if (shown === undefined) return original ?? null
  if (original !== undefined && encoding === undefined)
    members.fail(part, `and ${part}Base64 are mutually exclusive`)
  if (shown === null && !isJsonNull(content)) return null
  switch (encoding ?? fallback) {
    case 'text':
      if (!isText(shown)) return jsonBytes(content)
      return original?.toString() === shown ? original : Buffer.from(members.text(part) ?? '')
    case 'json':
      return jsonBytes(content)
    case 'base64':
      return members.base64(part) ?? null
    case 'hex':
      return members.optional(part, 'pairs of hexadecimal digits', hexBytes) ?? null
    case 'integer':
      return integerBytes(content)
    case 'schema':
      return members.fail(part, `was decoded with a schema, so it needs ${part}SchemaId`)
  }
}

/** Whether null stands for its JSON text. Only the original bytes tell that from content that was set to null. */
const isJsonNull = ({ members, part, original }: WrittenContent): boolean =>
  members.encoding(`${part}Encoding`) === 'json' && original?.toString().trim() === 'null'

/** Returns the JSON without whitespace, and with its numbers as they were written. @throws InvalidRecord */
export function compactJsonOf({ members, part, shown }: WrittenContent): string {
  try {
    return shown instanceof JsonSpan ? shown.compact() : withNumbers(JSON.stringify(shown))
  } catch {
    return members.fail(part, 'is nested too deeply')
  }
}

/** Whether the original bytes still decode to the JSON next to them. Bytes that cannot be decoded do not. */
export function isUnedited(json: string, decodeOriginal: () => string): boolean {
  try {
    return normalizeJson(decodeOriginal()) === json
  } catch {
    return false
  }
}

function jsonBytes(content: WrittenContent): Buffer {
  const [json, { original }] = [compactJsonOf(content), content]
  return original !== undefined && isUnedited(json, () => original.toString()) ? original : Buffer.from(json)
}

const hexBytes = (json: Written): Buffer | null =>
  isText(json) && json.length % 2 === 0 && !/[^\da-f]/i.test(json) ? Buffer.from(json, 'hex') : null

function integerBytes({ members, part, shown, original }: WrittenContent): Buffer {
  const bits = 8 * (original?.length ?? 0)
  if (![16, 32, 64].includes(bits))
    return members.fail(part, `is an integer of unknown width: it needs ${part}Base64 with 2, 4 or 8 bytes`)
  const value = integerOfJson(shown)
  if (value === undefined || BigInt.asIntN(bits, value) !== value)
    return members.fail(part, `must be a signed integer of ${bits} bits`)
  return Buffer.from(
    BigInt.asUintN(bits, value)
      .toString(16)
      .padStart(bits / 4, '0'),
    'hex',
  )
}

/**
 * The values of strings and defaults in a .proto file.
 * @source https://protobuf.dev/reference/protobuf/proto2-spec/
 */
import type protobuf from 'protobufjs'

const escapes: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  a: '\x07',
  b: '\b',
  f: '\f',
  v: '\v',
}

/** Octal and hexadecimal escapes stand for bytes. */
function bytesOf(literal: string): Buffer {
  const latin1 = (text: string): string => Buffer.from(text).toString('latin1')
  const unescaped = latin1(literal.replace(/^"|"$/g, '')).replace(
    /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|U(00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|(?:u[\da-fA-F]{4}\\)*u[\da-fA-F]{4}|(.))/g,
    (escaped, octal?: string, hex?: string, codePoint?: string, other?: string) => {
      if (other !== undefined) return escapes[other] ?? other
      if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8))
      if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16))
      if (codePoint !== undefined) return latin1(String.fromCodePoint(Number.parseInt(codePoint, 16)))
      // Adjacent code units may be a surrogate pair.
      return latin1(JSON.parse(`"${escaped}"`))
    },
  )
  return Buffer.from(unescaped, 'latin1')
}

export const unquote = (literal: unknown): string =>
  typeof literal === 'string' ? bytesOf(literal).toString() : ''

/** Returns a field's default as a descriptor has it, which is one text for all ways to write the value. */
export function defaultValueOf({ type, options }: protobuf.IField): string | undefined {
  const literal: unknown = options?.default?.at(-1)
  if (typeof literal !== 'string') return undefined
  if (type === 'string') return unquote(literal)
  if (type === 'bytes') return [...bytesOf(literal)].map(escapeByte).join('')
  if (type === 'bool') return literal.toLowerCase()
  const [, sign = '', digits] = /^(-?)(0x[\da-f]{1,16}|0[0-7]{1,22}|[1-9]\d{0,19}|0)$/i.exec(literal) ?? []
  const integer = digits === undefined ? undefined : BigInt(digits.replace(/^0(?=\d)/, '0o'))
  if (type !== 'float' && type !== 'double')
    return integer === undefined ? literal.replace(/^"|"$/g, '') : `${sign === '' ? integer : -integer}`
  const number = Number(integer === undefined ? literal.replace(/inf$/i, 'Infinity') : `${sign}${integer}`)
  return Object.is(number, -0) ? '-0' : `${number}`.replace('Infinity', 'inf').toLowerCase()
}

/** Escapes as protoc does. */
function escapeByte(byte: number): string {
  const character = String.fromCharCode(byte)
  if (character === "'") return "\\'"
  if (/[\n\r\t"\\]/.test(character)) return JSON.stringify(character).slice(1, -1)
  return byte < 0x20 || byte > 0x7e ? `\\${byte.toString(8).padStart(3, '0')}` : character
}

/** The ASN.1 values that certificates and key stores consist of, in DER (ITU-T X.690). */

function tagged(tag: number, ...parts: Uint8Array[]): Buffer {
  const body = Buffer.concat(parts)
  const size = body.length
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 0xff]
  return Buffer.concat([Buffer.from([tag, ...length]), body])
}

const sequence = (...parts: Uint8Array[]): Buffer => tagged(0x30, ...parts)
const set = (...parts: Uint8Array[]): Buffer => tagged(0x31, ...parts)
const explicit = (number: number, value: Uint8Array): Buffer => tagged(0xa0 + number, value)
const octets = (bytes: Uint8Array): Buffer => tagged(0x04, bytes)
/** Encodes an INTEGER. The first byte must be between 1 and 127, or the value is negative or not minimal. */
const integer = (...bytes: number[]): Buffer => tagged(0x02, Buffer.from(bytes))
const bits = (bytes: Uint8Array, unused = 0): Buffer => tagged(0x03, Buffer.from([unused]), bytes)
const TRUE = Buffer.from([0x01, 0x01, 0xff])
const NULL = Buffer.from([0x05, 0x00])

function oid(dotted: string): Buffer {
  const [first = 0, second = 0, ...rest] = dotted.split('.').map(Number)
  const bytes = [first * 40 + second, ...rest].flatMap((arc) => {
    const digits = [arc & 0x7f]
    for (let high = arc >> 7; high > 0; high >>= 7) digits.unshift(0x80 | (high & 0x7f))
    return digits
  })
  return tagged(0x06, Buffer.from(bytes))
}

/** UTCTime until 2049 and GeneralizedTime after it (RFC 5280, section 4.1.2.5). */
function time(date: Date): Buffer {
  const digits = `${date.toISOString().replace(/\D/g, '').slice(0, 14)}Z`
  return date.getUTCFullYear() < 2050
    ? tagged(0x17, Buffer.from(digits.slice(2)))
    : tagged(0x18, Buffer.from(digits))
}

export const der = { bits, explicit, integer, NULL, octets, oid, sequence, set, TRUE, tagged, time }

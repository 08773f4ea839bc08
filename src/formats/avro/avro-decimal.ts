/**
 * Converts Avro decimals to text and back without loss. They never become numbers, which cannot represent
 * 0.1. A decimal is encoded as its unscaled value: an integer in big-endian two's complement. The schema's
 * scale is the number of digits after the decimal point.
 * @source Avro 1.11, "Logical Types", "Decimal"
 */

/** No bytes are zero, as in Python. Some writers store that for a field with the default "". */
export const unscaledOf = (bytes: Buffer): bigint =>
  BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`))

/** Returns '-12.50' for the unscaled value -1250 and scale 2. */
export function formatDecimal(bytes: Buffer, scale: number): string {
  const unscaled = unscaledOf(bytes)
  const digits = `${unscaled < 0n ? -unscaled : unscaled}`.padStart(scale + 1, '0')
  const whole = digits.slice(0, digits.length - scale)
  return `${unscaled < 0n ? '-' : ''}${whole}${scale === 0 ? '' : `.${digits.slice(-scale)}`}`
}

/**
 * Returns the unscaled value. It never rounds.
 * @param size the length in bytes; null for the shortest encoding
 * @throws Error when the value is no decimal or has more digits than the schema allows
 */
export function parseDecimal(value: unknown, precision: number, scale: number, size: number | null): Buffer {
  const parts = typeof value === 'string' ? /^(-?)(\d+)(?:\.(\d+))?$/.exec(withoutExponent(value)) : null
  if (parts === null) throw new Error('not a decimal')
  const [, sign = '', whole = '', fraction = ''] = parts
  const decimals = fraction.replace(/0+$/, '')
  if (decimals.length > scale) throw new Error(`more than ${scale} digits after the decimal point`)
  const digits = `${whole}${decimals.padEnd(scale, '0')}`.replace(/^0+/, '')
  if (digits.length > precision) throw new Error(`more than ${precision} digits`)
  const unscaled = BigInt(`${sign}${digits || '0'}`)
  const bytes = size ?? sizeOf(unscaled)
  return Buffer.from(
    BigInt.asUintN(8 * bytes, unscaled)
      .toString(16)
      .padStart(2 * bytes, '0'),
    'hex',
  )
}

/** Returns '0.00000015' for '1.5e-7', as JSON and libraries for decimals write it. */
function withoutExponent(text: string): string {
  const parts = /^(-?)(\d+)(?:\.(\d+))?e([+-]?\d{1,3})$/i.exec(text)
  if (parts === null) return text
  const [, sign, whole = '', fraction = '', exponent] = parts
  const [digits, point] = [whole + fraction, whole.length + Number(exponent)]
  if (point <= 0) return `${sign}0.${'0'.repeat(-point)}${digits}`
  return `${sign}${digits.slice(0, point).padEnd(point, '0')}.${digits.slice(point) || '0'}`
}

/** One bit holds the sign. */
function sizeOf(unscaled: bigint): number {
  const magnitude = unscaled < 0n ? -unscaled - 1n : unscaled
  return Math.floor(magnitude === 0n ? 0 : magnitude.toString(2).length / 8) + 1
}

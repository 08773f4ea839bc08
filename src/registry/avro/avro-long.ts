import avsc from 'avsc'

/** Avro's type long. A double cannot hold all of its values, so that large ones are returned as text. */
export const avroLong = avsc.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => {
    const value = bytes.readBigInt64LE()
    return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
  },
  // Only defaults are written, of which nothing but their type matters: the largest one is rounded to 2^63.
  toBuffer: (value: number) => {
    const bytes = Buffer.alloc(8)
    bytes.writeBigInt64LE(BigInt.asIntN(64, BigInt(value)))
    return bytes
  },
  fromJSON: Number,
  toJSON: Number,
  isValid: (value: unknown) => Number.isInteger(value) && Math.abs(Number(value)) <= 2 ** 63,
  compare: (a: number, b: number) => a - b,
})

/**
 * A `float` has 32 bits. Rounding is accepted, but overflow is not, because it would store Infinity instead of the
 * number.
 */
export const isFloat = (value: unknown): value is number =>
  typeof value === 'number' && (Number.isFinite(Math.fround(value)) || !Number.isFinite(value))

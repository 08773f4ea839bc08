/** A float of 32 bits may round a number, but must not turn a finite one into an infinity. */
export const isFloat = (value: unknown): value is number =>
  typeof value === 'number' && (Number.isFinite(Math.fround(value)) || !Number.isFinite(value))

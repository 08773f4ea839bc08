import { createHash } from 'node:crypto'

/** In hex, as `sha256sum` prints it. A CRC would not do: it is blind to the exchange of batches with valid CRCs. */
export function sha256Of(parts: readonly Buffer[]): string {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return hash.digest('hex')
}

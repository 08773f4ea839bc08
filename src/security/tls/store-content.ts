import type { KeyObject, X509Certificate } from 'node:crypto'
import { type Asn1, contentOf } from './asn1.ts'

/** What a keystore or truststore holds, whatever its format. */
export interface StoreContent {
  readonly certificates: readonly X509Certificate[]
  /** The certificates that count in a truststore. As in Java, the issuers in a private key's chain do not. */
  readonly trusted: readonly X509Certificate[]
  /** Decrypts the private keys. @throws WrongPassword, Error */
  keys(password: string): KeyObject[]
}

export class WrongPassword extends Error {
  override name = 'WrongPassword'
  readonly of: 'store' | 'key'

  constructor(of: 'store' | 'key') {
    super(`the password of the ${of} is wrong`)
    this.of = of
  }
}

/** Limits key derivation, because it blocks the event loop. keytool uses at most 200,000 iterations. */
const iterationsMax = 1_000_000

/** @throws Error */
export function iterationsOf(count: Asn1): number {
  const iterations = Number.parseInt(contentOf(count).toString('hex'), 16)
  if (iterations <= iterationsMax) return iterations
  throw new Error(`it asks for more than ${iterationsMax} iterations`)
}

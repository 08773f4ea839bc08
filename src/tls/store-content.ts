import type { KeyObject, X509Certificate } from 'node:crypto'

/** What a keystore or truststore holds, whatever its format. */
export interface StoreContent {
  readonly certificates: readonly X509Certificate[]
  /** Those that a truststore vouches for. As in Java, the issuers in the chain of a private key are not among them. */
  readonly trusted: readonly X509Certificate[]
  /** Decrypts the private keys. @throws WrongPassword, Error */
  keys(password: string): KeyObject[]
}

export class WrongPassword extends Error {
  override name = 'WrongPassword'
  constructor(readonly of: 'store' | 'key') {
    super(`the password of the ${of} is wrong`)
  }
}

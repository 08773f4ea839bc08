/** Verifies a password that arrives in clear, as with HTTP Basic, against PLAIN users and SCRAM credentials. */
import type { ScramCredential } from '../machines/security/scram-credentials.ts'
import { type ScramMechanism, scramKeys } from '../protocol/scram.ts'
import { wrongPassword } from './exchange.ts'
import { isSameSecret, saltedPasswordOf, secretDigest } from './hashing.ts'
import { invalidPasswordMessage, type PlainUsers } from './plain.ts'
import type { ScramStore } from './scram-store.ts'
import { VerificationQueue } from './verification-queue.ts'

export interface PasswordSources {
  readonly plain: readonly PlainUsers[]
  readonly scramMechanisms: readonly ScramMechanism[]
  readonly store: ScramStore
}

export class PasswordVerifier {
  readonly #sources: PasswordSources
  readonly #queue = new VerificationQueue()
  /** The digest of the password that has matched a credential. An entry ends with its credential, which bounds them. */
  readonly #verified = new WeakMap<ScramCredential, Buffer>()

  constructor(sources: PasswordSources) {
    this.#sources = sources
  }

  /** @throws CredentialsRejected; Refused THROTTLING_QUOTA_EXCEEDED */
  async verify(user: string, password: string): Promise<void> {
    const { plain, scramMechanisms, store } = this.#sources
    const digest = secretDigest(user, password)
    if (plain.some((users) => users.matches(user, password)) || this.#isCached(user, digest)) return
    // A request that was ahead in the queue may have verified the same password.
    const verifyScram = async () =>
      this.#isCached(user, digest) || (await this.#matchesScram(user, password, digest))
    if (scramMechanisms.length > 0 && (await this.#queue.run(verifyScram))) return
    const isKnown =
      plain.some((users) => users.has(user)) ||
      scramMechanisms.some((mechanism) => store.find(mechanism, user) !== undefined)
    throw wrongPassword(user, isKnown, invalidPasswordMessage)
  }

  #isCached(user: string, digest: Buffer): boolean {
    const { scramMechanisms, store } = this.#sources
    return scramMechanisms.some((mechanism) => {
      const credential = store.find(mechanism, user)
      const verified = credential && this.#verified.get(credential)
      return verified !== undefined && isSameSecret(verified, digest)
    })
  }

  /** Decoys make an unknown user take as long as a wrong password. */
  async #matchesScram(user: string, password: string, digest: Buffer): Promise<boolean> {
    const { scramMechanisms, store } = this.#sources
    for (const mechanism of scramMechanisms) {
      const credential = store.findOrDecoy(mechanism, user)
      const { storedKey } = scramKeys(mechanism, await saltedPasswordOf(password, credential))
      if (!isSameSecret(storedKey, credential.storedKey) || !store.isCurrent(credential)) continue
      this.#verified.set(credential, digest)
      return true
    }
    return false
  }
}

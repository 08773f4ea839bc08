/** SASL/SCRAM. The broker computes a few HMACs; the expensive step is the client's. @source RFC 5802, KIP-84 */
import type { Random } from '../../io/world.ts'
import type { ScramCredential } from '../../machines/security/scram-credentials.ts'
import {
  type ClientFirst,
  formatServerFirst,
  isClientProof,
  parseClientFinal,
  parseClientFirst,
  type ScramMechanism,
  serverSignature,
} from '../../protocol/scram.ts'
import {
  authenticatedUser,
  CredentialsRejected,
  checkAuthorizationId,
  type ExchangeStep,
  type SaslExchange,
  wrongPassword,
} from './exchange.ts'
import type { ScramStore } from './scram-store.ts'

/** Limits a message, because the first stays in memory until the second arrives. Real ones have about 100 bytes. */
const messageBytesMax = 8192

interface Challenge {
  readonly clientFirst: ClientFirst
  readonly serverFirst: string
  readonly nonce: string
  readonly credential: ScramCredential
}

export class ScramExchange implements SaslExchange {
  readonly #mechanism: ScramMechanism
  readonly #store: ScramStore
  readonly #random: Random
  #challenge: Challenge | null = null

  constructor(mechanism: ScramMechanism, store: ScramStore, random: Random) {
    this.#mechanism = mechanism
    this.#store = store
    this.#random = random
  }

  step(token: Buffer): ExchangeStep {
    if (token.length > messageBytesMax) throw new CredentialsRejected(`a message has ${token.length} bytes`)
    return this.#challenge === null
      ? this.#begin(token.toString())
      : this.#verify(token.toString(), this.#challenge)
  }

  #begin(message: string): ExchangeStep {
    const clientFirst = parseClientFirst(message)
    if (clientFirst === null)
      throw new CredentialsRejected('the first message is malformed, or requires channel binding')
    if (clientFirst.extensions.some((extension) => /^tokenauth=true$/i.test(extension))) {
      const reason = 'delegation tokens are not supported'
      throw new CredentialsRejected(reason, `Authentication failed: ${reason}`)
    }
    checkAuthorizationId(clientFirst.authorizationId, clientFirst.user)
    const credential = this.#store.findOrDecoy(this.#mechanism, clientFirst.user)
    const nonce = clientFirst.nonce + this.#random.bytes(18).toString('hex')
    const serverFirst = formatServerFirst({ ...credential, nonce })
    this.#challenge = { clientFirst, serverFirst, nonce, credential }
    return { reply: Buffer.from(serverFirst), authenticated: null }
  }

  #verify(message: string, { clientFirst, serverFirst, nonce, credential }: Challenge): ExchangeStep {
    const { user } = clientFirst
    const final = parseClientFinal(message)
    if (final === null) throw new CredentialsRejected('the final message is malformed')
    // Compare only the end of the nonce, because older versions of librdkafka repeat their own in front of it.
    if (!final.nonce.endsWith(nonce) || final.header !== clientFirst.header)
      throw new CredentialsRejected('the final message belongs to a different exchange')
    const authMessage = `${clientFirst.bare},${serverFirst},${final.withoutProof}`
    const isProven = isClientProof(this.#mechanism, credential.storedKey, authMessage, final.proof)
    if (!isProven || !this.#store.isCurrent(credential))
      throw wrongPassword(user, this.#store.find(this.#mechanism, user) !== undefined)
    const signature = serverSignature(this.#mechanism, credential.serverKey, authMessage)
    return {
      reply: Buffer.from(`v=${signature.toString('base64')}`),
      authenticated: authenticatedUser(user),
      isRevoked: () => this.#store.find(this.#mechanism, user) === undefined,
    }
  }
}

/**
 * Verifies JSON Web Tokens. This file loads `jose`, so it is imported only where OAUTHBEARER is enabled.
 * @source KIP-768
 */
import { errors, type JWTPayload, type JWTVerifyOptions, jwtVerify, UnsecuredJWT } from 'jose'
import { visit } from 'jsonc-parser'
import { Refused } from '../../base/errors.ts'
import type { Clock } from '../../io/world.ts'
import type { Authenticated } from './authenticator.ts'
import { authenticatedUser } from './exchange.ts'
import { invalidToken, type TokenVerifier } from './oauthbearer.ts'
import type { TokenRules } from './sasl-config.ts'
import type { SigningKeys } from './signing-keys.ts'
import { VerificationQueue } from './verification-queue.ts'

type WallClock = Pick<Clock, 'now'>

/** The bound on a token's times: as in Kafka, they must fit 64 bits in ms. An expiry of 1e400 would never come. */
const secondsMax = 2 ** 63 / 1000

export class SignedTokenVerifier implements TokenVerifier {
  readonly #keys: SigningKeys
  readonly #rules: TokenRules
  readonly #clock: WallClock
  readonly #queue = new VerificationQueue()

  constructor(keys: SigningKeys, rules: TokenRules, clock: WallClock) {
    this.#keys = keys
    this.#rules = rules
    this.#clock = clock
  }

  async verify(token: string): Promise<Authenticated> {
    const claims = await this.#claimsOf(token)
      .catch(async (error: unknown) => {
        // Reload the keys and try again, because the provider may have rotated them.
        if (!isKeyMismatch(error)) throw error
        await this.#keys.reload()
        return await this.#claimsOf(token)
      })
      .catch(reject)
    // Without configured audiences, reject a token that has one: it may be meant for any other application (RFC 7519,
    // 4.1.3).
    if (this.#rules.audiences.length === 0 && claims.aud !== undefined)
      throw invalidToken("the token has an 'aud' claim, but sasl.oauthbearer.expected.audience is not set")
    try {
      return subjectOf(token, claims, this.#rules, this.#clock)
    } catch (error) {
      return reject(error)
    }
  }

  async #claimsOf(token: string): Promise<JWTPayload> {
    const keys = await this.#keys.current()
    return await this.#queue.run(async () => {
      const options = optionsOf(this.#rules, this.#clock)
      try {
        return (await jwtVerify(token, keys, options)).payload
      } catch (error) {
        if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
        // A token that names no key is tried with each one.
        for await (const key of error) {
          const verified = await jwtVerify(token, key, options).catch((failure: unknown) => {
            if (!isKeyMismatch(failure)) throw failure
          })
          if (verified !== undefined) return verified.payload
        }
        throw new errors.JWSSignatureVerificationFailed()
      }
    })
  }
}

/** Accepts tokens without a signature, with which a client can claim to be anybody. For development. */
export function unsecuredTokenVerifier(rules: TokenRules, clock: WallClock): TokenVerifier {
  return {
    async verify(token) {
      try {
        return subjectOf(token, UnsecuredJWT.decode(token, optionsOf(rules, clock)).payload, rules, clock)
      } catch (error) {
        return reject(error)
      }
    },
  }
}

function optionsOf({ issuer, audiences, clockSkewMs }: TokenRules, clock: WallClock): JWTVerifyOptions {
  return {
    ...(issuer === '' ? {} : { issuer }),
    ...(audiences.length === 0 ? {} : { audience: [...audiences] }),
    requiredClaims: ['exp'],
    clockTolerance: clockSkewMs / 1000,
    currentDate: new Date(clock.now()),
  }
}

function subjectOf(
  token: string,
  claims: JWTPayload,
  { subjectClaim, clockSkewMs }: TokenRules,
  clock: WallClock,
): Authenticated {
  for (const part of token.split('.', 2)) refuseRepeatedNames(Buffer.from(part, 'base64url').toString())
  const outOfRange = (['exp', 'nbf', 'iat'] as const).find(
    (name) => Math.abs(claims[name] ?? 0) >= secondsMax,
  )
  if (outOfRange !== undefined) throw invalidTime(outOfRange)
  const user = claims[subjectClaim]
  if (typeof user !== 'string' || user.trim() === '')
    throw invalidToken(`the token has no '${subjectClaim}' claim`)
  const expiryMs = (claims.exp ?? 0) * 1000
  // A token that is accepted only because of the allowed clock skew expires when that allowance ends.
  return authenticatedUser(user, expiryMs > clock.now() ? expiryMs : expiryMs + clockSkewMs)
}

/**
 * Rejects duplicate names: the provider may have checked the first value, and JSON.parse returns the last (RFC 7519,
 * section 4).
 */
function refuseRepeatedNames(json: string): void {
  const objects: Set<string>[] = []
  visit(json, {
    onObjectBegin: () => void objects.push(new Set()),
    onObjectEnd: () => void objects.pop(),
    onObjectProperty(name) {
      const names = objects.at(-1)
      if (names?.has(name)) throw invalidToken('the token repeats a claim or a header parameter')
      names?.add(name)
    },
  })
}

const invalidTime = (claim: string) => invalidToken(`the '${claim}' claim of the token is not a valid time`)

function isKeyMismatch(error: unknown): boolean {
  return error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed
}

/** Throws an error of `jose` as a rejection with our own message, because some of its messages quote the token. */
function reject(error: unknown): never {
  if (error instanceof Refused) throw error
  if (error instanceof errors.JWTExpired) throw invalidToken('the token has expired')
  if (error instanceof errors.JWTClaimValidationFailed) {
    if (error.reason === 'invalid') throw invalidTime(error.claim)
    if (error.claim === 'nbf') throw invalidToken('the token is not valid yet')
    throw invalidToken(
      `the '${error.claim}' claim of the token is ${error.reason === 'missing' ? 'missing' : 'not as expected'}`,
    )
  }
  if (isKeyMismatch(error)) throw invalidToken('the token is not signed by any key of the key set')
  throw invalidToken('the token is not a JWT, or its algorithm or key is not accepted')
}

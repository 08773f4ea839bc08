/**
 * SASL/OAUTHBEARER. An invalid token fails in the first response, without the additional round trip of the RFC,
 * because kafkajs mistakes that challenge for success. @source RFC 7628, KIP-255
 */
import { unescapeSaslName } from '../../protocol/scram.ts'
import type { Authenticated } from './authenticator.ts'
import { CredentialsRejected, checkAuthorizationId, type SaslExchange } from './exchange.ts'

export interface TokenVerifier {
  /** @throws CredentialsRejected; Refused when the token cannot be verified at present */
  verify(token: string): Promise<Authenticated>
}

const separator = '\x01'

/** Builds the rejection of a token. `reason` is for the log; the client gets the same message as from Kafka. */
export function invalidToken(reason: string): CredentialsRejected {
  return new CredentialsRejected(reason, '{"status":"invalid_token"}')
}

export function oauthBearerExchange(verifier: TokenVerifier): SaslExchange {
  return {
    async step(message) {
      const { authorizationId, token } = parseInitialResponse(message.toString())
      const authenticated = await verifier.verify(token)
      checkAuthorizationId(authorizationId, authenticated.principal.slice('User:'.length))
      return { reply: Buffer.alloc(0), authenticated }
    },
  }
}

/** Parses the client's first message. SASL extensions are ignored, as by Kafka's own validators. */
function parseInitialResponse(message: string): { authorizationId: string; token: string } {
  const [header = '', ...pairs] = message.split(separator)
  const found = /^[ny],(?:a=([^,]*))?,$/.exec(header)
  const authorizationId = found === null ? null : unescapeSaslName(found[1] ?? '')
  const [, token] = /^auth=bearer +(\S+)$/i.exec(pairs.find((pair) => pair.startsWith('auth=')) ?? '') ?? []
  if (authorizationId === null || token === undefined || !message.endsWith(separator.repeat(2)))
    throw new CredentialsRejected('the message is malformed, or has no bearer token')
  return { authorizationId, token }
}

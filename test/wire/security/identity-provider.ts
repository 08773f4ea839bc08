/** An OAuth server for tests: signs tokens, and hands them out for client credentials (RFC 6749, section 4.4). */
import { generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'

export const issuer = 'https://issuer.test'
export const audience = 'kafka'
export const clientSecret = 'client-secret'

const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')

export class IdentityProvider {
  /** The bodies of the requests to the token endpoint. */
  readonly requests: string[] = []
  readonly #keys = generateKeyPairSync('ec', { namedCurve: 'P-256' })

  get jwks(): string {
    return JSON.stringify({
      keys: [{ ...this.#keys.publicKey.export({ format: 'jwk' }), kid: 'key', alg: 'ES256', use: 'sig' }],
    })
  }

  /** A negative lifetime gives a token that has expired. */
  token(sub: string, lifetimeSeconds = 3600): string {
    const exp = Math.floor(Date.now() / 1000) + lifetimeSeconds
    const claims = { sub, iss: issuer, aud: audience, iat: exp - 3600, exp, scope: 'kafka' }
    const content = `${encode({ alg: 'ES256', kid: 'key', typ: 'JWT' })}.${encode(claims)}`
    const signature = sign('sha256', Buffer.from(content), {
      key: this.#keys.privateKey,
      dsaEncoding: 'ieee-p1363',
    })
    return `${content}.${signature.toString('base64url')}`
  }

  /** Returns the URL of the token endpoint. The client id becomes the subject; the id `expired` gets an expired token. */
  async listen(t: Test): Promise<string> {
    const server = createServer((request, response) => {
      void text(request).then((body) => {
        this.requests.push(body)
        const [id = '', secret] = atob(request.headers.authorization?.slice('Basic '.length) ?? '').split(':')
        response.writeHead(secret === clientSecret ? 200 : 401, { 'content-type': 'application/json' })
        const granted = { access_token: this.token(id, id === 'expired' ? -600 : 3600), token_type: 'Bearer' }
        response.end(JSON.stringify(secret === clientSecret ? granted : { error: 'invalid_client' }))
      })
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => server.close().closeAllConnections())
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/token`
  }
}

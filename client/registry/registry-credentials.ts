/** The addresses of a schema registry, and the Authorization header of its requests. */
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument, RegistryFailed } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import type { Clock } from '../base/transport.ts'
import { TokenCache, type TokenProvider, TokenUnavailable } from '../security/tokens.ts'

/** Basic or Bearer authentication. */
export type RegistryAuth =
  { readonly username: string; readonly password: string } | { readonly token: string | TokenProvider }

export interface Authorization {
  readonly headers: { readonly authorization?: string }
  /** Reports the status of the response. Returns whether to repeat the request with new credentials. */
  responded(status: number): boolean
}

/** @throws RegistryFailed when a token provider fails */
export type Credentials = () => Promise<Authorization>

/** @throws InvalidArgument */
export function registryUrls(url: string | readonly string[]): readonly string[] {
  const given: unknown = typeof url === 'string' ? url.split(',') : url
  if (!Array.isArray(given)) throw notAnAddress(url)
  for (const text of given) if (typeof text !== 'string') throw notAnAddress(text)
  const urls = (given as string[]).map((text) => text.trim().replace(/\/+$/, ''))
  // Reject credentials inside an address, because error messages quote the addresses.
  if (urls.some((text) => /^(\w+:\/\/)?[^/]*@/.test(text)))
    throw new InvalidArgument('url must not contain credentials: pass them as auth: { username, password }')
  for (const text of urls) {
    if (!URL.canParse(text) || !/^https?:/.test(text))
      throw new InvalidArgument(`url: '${text}' is not an http or https address`)
  }
  if (urls.length === 0) throw new InvalidArgument('url must name at least one address')
  return urls
}

const notAnAddress = (given: unknown): InvalidArgument =>
  new InvalidArgument(
    `url must be an address such as 'http://localhost:8081', or a list of them, not ${describeValue(given)}`,
  )

/** @throws InvalidArgument */
export function credentialsOf(auth: RegistryAuth | undefined, clock: Clock, timeoutMs: number): Credentials {
  if (auth === undefined) return async () => ({ headers: {}, responded: () => false })
  if (typeof auth !== 'object' || auth === null)
    throw new InvalidArgument('auth must be { username, password } or { token }')
  if ('token' in auth) {
    const source = typeof auth.token === 'string' ? auth.token.trim() : auth.token
    return bearer(new TokenCache('auth.token', source, clock, timeoutMs))
  }
  checkOptions('auth', auth, ['username', 'password', 'token'])
  const authorization = `Basic ${Buffer.from(`${auth.username}:${auth.password}`).toString('base64')}`
  return async () => ({ headers: { authorization }, responded: () => false })
}

function bearer(tokens: TokenCache): Credentials {
  return async () => {
    const token = await tokens.get().catch((error: unknown) => {
      if (!(error instanceof TokenUnavailable)) throw error
      const advice = 'check the identity provider, and the credentials for it'
      throw new RegistryFailed(`schema registry: ${error.message}`, 0, 0, {
        retriable: error.retriable,
        advice,
      })
    })
    return {
      headers: { authorization: `Bearer ${token.token}` },
      responded(status) {
        if (status === 401) return tokens.rejected(token)
        tokens.accepted(token)
        return false
      },
    }
  }
}

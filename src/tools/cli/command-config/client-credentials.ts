/**
 * Obtains access tokens with OAuth's client credentials grant.
 * @source RFC 6749, section 4.4; KIP-768
 */
import type { TlsOptions, TokenProvider } from '../../../../client/client.ts'
import { type HttpFetch, httpsFetch, patientFetch, TlsSettings } from '../../../../client/internal.ts'
import { messageOf } from '../../../base/errors.ts'

export interface TokenEndpoint {
  readonly url: URL
  readonly clientId: string
  readonly clientSecret: string
  /** The scope to request; '' for the server's default. */
  readonly scope: string
  readonly tls: TlsOptions
}

interface TokenResponse {
  readonly access_token?: unknown
  readonly expires_in?: unknown
  readonly error?: unknown
  readonly error_description?: unknown
}

/** Does not follow redirects, which could take the secret to a different server. */
const plainFetch: HttpFetch = (url, request) => fetch(url, { ...request, redirect: 'manual' })

export function clientCredentials({ url, clientId, clientSecret, scope, tls }: TokenEndpoint): TokenProvider {
  const send = url.protocol === 'https:' ? httpsFetch(new TlsSettings(tls)) : patientFetch(plainFetch)
  const basic = Buffer.from(`${clientId}:${clientSecret}`).toString('base64')
  const request = {
    method: 'POST',
    headers: {
      accept: 'application/json',
      authorization: `Basic ${basic}`,
      'content-type': 'application/x-www-form-urlencoded',
    },
    body: new URLSearchParams({
      grant_type: 'client_credentials',
      ...(scope !== '' && { scope }),
    }).toString(),
  }
  const what = `POST ${url.origin}${url.pathname}`
  return async ({ signal }) => {
    const response = await send(url.href, { ...request, signal }).catch((error: unknown) => {
      throw new Error(`${what}: ${messageOf((error as Error).cause ?? error)}`)
    })
    const { status } = response
    const body = parseResponse(await response.text())
    const { access_token: token } = body
    const lifetimeMs = Number(body.expires_in) * 1000
    if (status < 300 && typeof token === 'string')
      return { token, ...(lifetimeMs > 0 && { expiresAt: Date.now() + lifetimeMs }) }
    const reasons = [body.error, body.error_description].filter((text) => typeof text === 'string').join(': ')
    const reason = reasons
      .replaceAll(clientSecret, '[hidden]')
      .replace(/\p{Cc}+/gu, ' ')
      .slice(0, 300)
    const error = new Error(`${what}: ${reason || 'the response has no access_token'} (HTTP ${status})`)
    throw Object.assign(error, { retriable: status === 429 || status >= 500 })
  }
}

function parseResponse(text: string): TokenResponse {
  try {
    return (JSON.parse(text) as TokenResponse | null) ?? {}
  } catch {
    return {}
  }
}

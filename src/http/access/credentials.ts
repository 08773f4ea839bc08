/** The `Authorization` header: Basic (RFC 7617) and Bearer (RFC 6750). */
import { isUtf8 } from 'node:buffer'
import type { PasswordCredential } from './sessions.ts'

export type HeaderCredential =
  | ({ readonly kind: 'password' } & PasswordCredential)
  | { readonly kind: 'token'; readonly token: string }
  | { readonly kind: 'malformed' }

/** Returns null for a request without the header. */
export function parseAuthorization(header: string | undefined): HeaderCredential | null {
  if (header === undefined || header === '') return null
  const [, scheme = '', value = ''] = /^(Basic|Bearer) +(.+)$/i.exec(header) ?? []
  const isBearer = scheme.toLowerCase() === 'bearer'
  // Recover a token's bytes, which Node has decoded as Latin-1.
  const bytes = Buffer.from(value, isBearer ? 'latin1' : 'base64')
  if (!isUtf8(bytes)) return { kind: 'malformed' }
  if (isBearer) return { kind: 'token', token: bytes.toString() }
  const pair = /^[A-Za-z0-9+/]+={0,2}$/.test(value) ? bytes.toString() : ''
  const colon = pair.indexOf(':')
  if (colon < 0) return { kind: 'malformed' }
  return { kind: 'password', user: pair.slice(0, colon), password: pair.slice(colon + 1) }
}

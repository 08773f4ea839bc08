/** The errors of TLS and SASL. Their messages never contain a password, a token or a key. */

import { keepNames } from './error-copies.ts'
import { KafkaError } from './errors.ts'

/**
 * - `untrusted-certificate`, `expired-certificate`, `wrong-host`: the client rejects the broker's certificate.
 * - `client-certificate`: the broker rejects the client's certificate, or requires one.
 * - `plaintext-listener`: the port does not speak TLS.
 * - `handshake`: anything else, such as no common protocol version.
 */
export type TlsFailure =
  | 'untrusted-certificate'
  | 'expired-certificate'
  | 'wrong-host'
  | 'client-certificate'
  | 'plaintext-listener'
  | 'handshake'

const tlsAdvice: { readonly [R in TlsFailure]: string } = {
  'untrusted-certificate': "trust the authority that issued the broker's certificate (tls.ca)",
  'expired-certificate': "renew the broker's certificate, or check this machine's clock",
  'wrong-host':
    "connect by a name in the broker's certificate and have the broker advertise it, or add this name to the certificate",
  'client-certificate':
    'present a valid certificate from an authority that the broker trusts (tls.cert, tls.key)',
  'plaintext-listener': 'connect to the port of an SSL or SASL_SSL listener, or turn TLS off',
  // TLS 1.2 has no alert of its own for a missing client certificate.
  handshake:
    'compare the TLS versions and ciphers of both sides, and check whether the broker requires a client certificate ' +
    "(tls.cert, tls.key); the broker's log may say more",
}

/**
 * No TLS connection could be established. `reason` is 'untrusted-certificate', 'expired-certificate', 'wrong-host',
 * 'client-certificate', 'plaintext-listener' or 'handshake'. Java's client throws SslAuthenticationException.
 */
export class TlsFailed extends KafkaError {
  override name = 'TlsFailed'
  readonly address: string
  readonly reason: TlsFailure

  constructor(address: string, reason: TlsFailure, why: string, options: { cause?: unknown } = {}) {
    super('TLS_FAILED', `TLS with broker ${address} failed: ${why}`, {
      ...options,
      advice: tlsAdvice[reason],
    })
    this.address = address
    this.reason = reason
  }
}

const saslAdvice = {
  SASL_AUTHENTICATION_FAILED: "check the credentials; the broker's log may say more",
  UNSUPPORTED_SASL_MECHANISM: "use one of the broker's mechanisms",
  ILLEGAL_SASL_STATE: 'connect to the port of a SASL_SSL or SASL_PLAINTEXT listener, or turn SASL off',
} as const

/**
 * The broker requires SASL and the client has no credentials, or they could not be obtained or were rejected. Its code
 * is SASL_AUTHENTICATION_FAILED, or UNSUPPORTED_SASL_MECHANISM or ILLEGAL_SASL_STATE when the listener does not offer
 * the mechanism or SASL.
 */
export class AuthenticationFailed extends KafkaError {
  override name = 'AuthenticationFailed'
  readonly address: string
  readonly why: string

  constructor(
    address: string,
    why: string,
    options: { code?: keyof typeof saslAdvice; retriable?: boolean; advice?: string } = {},
  ) {
    const { code = 'SASL_AUTHENTICATION_FAILED', retriable = false, advice = saslAdvice[code] } = options
    super(code, `authentication with broker ${address} failed: ${why} (${code})`, { retriable, advice })
    this.address = address
    this.why = why
  }
}

keepNames({ TlsFailed, AuthenticationFailed })

export function isSecurityFailure(error: unknown): error is TlsFailed | AuthenticationFailed {
  return error instanceof TlsFailed || error instanceof AuthenticationFailed
}

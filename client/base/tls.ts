/** TLS on Node's sockets: the options, and what its errors mean. Node's modules for it are loaded on first use. */
import { isIP } from 'node:net'
import type { ConnectionOptions, SecureContextOptions, TLSSocket } from 'node:tls'
import { messageOf } from '../../src/base/errors.ts'
import { InvalidArgument } from './errors.ts'
import { checkOptions, checkTypes } from './options.ts'
import { pemBlocks } from './pem.ts'
import type { TlsFailure } from './security-errors.ts'

const contextOptions = [
  'ca',
  'cert',
  'key',
  'pfx',
  'passphrase',
  'crl',
  'ciphers',
  'ecdhCurve',
  'sigalgs',
  'minVersion',
  'maxVersion',
  'secureOptions',
  'secureProtocol',
  'allowPartialTrustChain',
] as const
const socketOptions = ['servername', 'rejectUnauthorized', 'checkServerIdentity', 'secureContext'] as const

/** Options of Node's `tls.connect`. */
export type TlsOptions = Pick<
  SecureContextOptions,
  (typeof contextOptions)[number] & keyof SecureContextOptions
> &
  Pick<ConnectionOptions, (typeof socketOptions)[number]>

/** Validated options. Keys and passphrases are inside an OpenSSL context, where `util.inspect` does not reach. */
export class TlsSettings {
  /** Names the part of `ca` that cannot be read, when the rest can. */
  readonly warning: string | undefined
  readonly #options: ConnectionOptions

  /** @throws InvalidArgument */
  constructor(options: TlsOptions) {
    checkOptions('tls', options, [...contextOptions, ...socketOptions])
    checkTypes({ rejectUnauthorized: true }, options)
    const { servername, rejectUnauthorized, checkServerIdentity, secureContext, ...context } = options
    if (secureContext !== undefined && Object.values(context).some((value) => value !== undefined))
      throw new InvalidArgument('tls: secureContext replaces ca, cert, key and the like: set those in it')
    const { ca, warning } = authoritiesOf(context.ca)
    this.warning = warning
    this.#options = {
      secureContext: secureContext ?? createContext({ ...context, ca }),
      ...(servername !== undefined && { servername }),
      ...(rejectUnauthorized !== undefined && { rejectUnauthorized }),
      ...(checkServerIdentity !== undefined && { checkServerIdentity }),
    }
  }

  /** Hosted clusters route connections by SNI, which Node does not send by itself. An IP address is no valid name. */
  optionsFor(host: string): ConnectionOptions {
    return { ...(isIP(host) === 0 && { servername: host.replace(/\.$/, '') }), ...this.#options }
  }

  connect(host: string, port: number, pinned: Pick<ConnectionOptions, 'lookup'> = {}): TLSSocket {
    return process.getBuiltinModule('node:tls').connect({ ...this.optionsFor(host), host, port, ...pinned })
  }
}

/** @throws InvalidArgument */
export function tlsSettingsOf(option: boolean | TlsOptions | undefined): TlsSettings | null {
  if (option === undefined || option === false) return null
  // A string here may be a private key, so the message does not quote it.
  if (option !== true && typeof option !== 'object')
    throw new InvalidArgument(`tls must be true, false or an object, not a ${typeof option}`)
  return new TlsSettings(option === true ? {} : option)
}

/**
 * Node trusts the authorities before a damaged one, which may be all that are needed.
 * @throws InvalidArgument when there are none
 */
function authoritiesOf(given: SecureContextOptions['ca']): {
  ca: SecureContextOptions['ca']
  warning?: string
} {
  try {
    return { ca: asPem('ca', given) as SecureContextOptions['ca'] }
  } catch (cause) {
    if ([given ?? []].flat().every((item) => certificateOf(item) === null)) throw cause
    return { ca: given, warning: `some authorities are not trusted: ${messageOf(cause)}` }
  }
}

/** @throws InvalidArgument */
function asPem(name: 'ca' | 'cert' | 'key' | 'crl', given: unknown): unknown {
  if (Array.isArray(given)) return given.map((item) => asPem(name, item))
  if (typeof given !== 'string' && !ArrayBuffer.isView(given)) return given
  const content = given as string | Uint8Array
  // A .cer or .der file.
  if (name !== 'key' && typeof content !== 'string' && content[0] === 0x30) {
    const certificate = certificateOf(content)
    if (certificate !== null) return certificate
  }
  const blocks = pemBlocks(`tls.${name}`, content)
  if (name === 'ca') checkAuthorities(blocks)
  return blocks.join('')
}

/** Node ignores authorities that it cannot read. @throws InvalidArgument */
function checkAuthorities(blocks: readonly string[]): void {
  const certificates = blocks.filter((block) => block.includes('CERTIFICATE-----'))
  if (certificates.length === 0) throw new InvalidArgument('tls.ca contains no certificate')
  const damaged = certificates.findIndex((block) => certificateOf(block) === null)
  if (damaged >= 0) throw new InvalidArgument(`tls.ca: certificate number ${damaged + 1} is damaged`)
}

/** Returns the certificate in PEM; null when the content is none. */
function certificateOf(content: string | Uint8Array): string | null {
  try {
    return new (process.getBuiltinModule('node:crypto').X509Certificate)(content).toString()
  } catch {
    return null
  }
}

function createContext(options: SecureContextOptions) {
  const pem = Object.fromEntries(
    (['cert', 'key', 'crl'] as const).map((name) => [name, asPem(name, options[name])]),
  )
  if ((options.cert === undefined) !== (options.key === undefined))
    throw new InvalidArgument('tls: a client certificate needs both cert and key')
  if (options.passphrase !== undefined && typeof options.passphrase !== 'string')
    throw new InvalidArgument('tls.passphrase must be a string')
  try {
    return process.getBuiltinModule('node:tls').createSecureContext({ ...options, ...pem })
  } catch (cause) {
    const message = messageOf(cause)
    if (/bad decrypt|mac verify failure|bad password read|interrupted or cancelled/.test(message))
      throw new InvalidArgument('tls: the passphrase of the private key is wrong or missing')
    if (/key values mismatch/.test(message))
      throw new InvalidArgument('tls: the private key does not belong to the certificate')
    throw new InvalidArgument(`tls: the options cannot be used: ${message}`)
  }
}

const clientCertificateAlerts = /ALERT_(\w*CERTIFICATE\w*|UNKNOWN_CA|ACCESS_DENIED)$/
const notTls = /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|UNKNOWN_PROTOCOL|RECORD_LAYER_FAILURE/
/** OpenSSL's names for a failed verification of the certificate chain. */
const untrusted = /CERT|CRL|^UNABLE_TO_|^INVALID_(CA|PURPOSE)$|^PATH_LENGTH_EXCEEDED$/

/** Returns null for an error of the network, after which another attempt may succeed. */
export function describeTlsError(error: unknown): { reason: TlsFailure; why: string } | null {
  const {
    code,
    message = '',
    reason,
  } = (error ?? {}) as { code?: unknown; message?: string; reason?: string }
  if (typeof code !== 'string') return null
  // OpenSSL's message includes its source position, and `reason` does not.
  const detail = reason ?? message
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return { reason: 'wrong-host', why: `its certificate is for a different host: ${detail}` }
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID')
    return { reason: 'expired-certificate', why: `its ${message} (${code})` }
  if (code.startsWith('ERR_SSL_') || code === 'EPROTO') {
    if (clientCertificateAlerts.test(code))
      return {
        reason: 'client-certificate',
        why: `it requires a client certificate that it trusts: ${detail}`,
      }
    if (notTls.test(`${code} ${message}`.toUpperCase().replaceAll(' ', '_')))
      return { reason: 'plaintext-listener', why: 'the port does not speak TLS' }
    return { reason: 'handshake', why: detail }
  }
  if (untrusted.test(code))
    return { reason: 'untrusted-certificate', why: `its certificate is not trusted: ${message} (${code})` }
  return null
}

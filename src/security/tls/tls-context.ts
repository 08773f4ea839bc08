/** The key, certificates and protocols of one listener. New connections use the newest valid version of its files. */
import { constants, type X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import { messageOf, Refused } from '../../base/errors.ts'
import { type BrokerEvent, brokerEvent, type EventLevel, type EventName } from '../../base/event.ts'
import { PrincipalRules } from '../../config/principal-rules.ts'
import type { TlsProperties } from '../../config/tls-table.ts'
import { invalidSetting } from '../../config/values.ts'
import { type ClientAuth, tlsServerFault } from '../../io/node-tls.ts'
import { runtime } from '../../io/runtime.ts'
import type { World } from '../../io/world.ts'
import type { CertificateExpiry } from './certificate-expiry.ts'
import { protocolOptions } from './protocols.ts'
import { Stores } from './stores.ts'
import { subjectOf } from './subject.ts'

export interface TlsContextOptions {
  /** The name of the listener, for events and metrics. */
  readonly name: string
  readonly properties: TlsProperties
  readonly clientAuth: ClientAuth
  readonly world: Pick<World, 'clock' | 'disk'>
  readonly onEvent: (event: BrokerEvent) => void
}

export interface Certificates {
  readonly chain: readonly [X509Certificate, ...X509Certificate[]]
  /** Empty without a truststore. */
  readonly trusted: readonly X509Certificate[]
}

interface Loaded extends Certificates {
  readonly options: SecureContextOptions
  readonly context: SecureContext
  readonly subject: string
  readonly expiries: readonly CertificateExpiry[]
}

const dayMs = 86_400_000
/** The warning begins this long before the expiry, or for the last fifth of a short-lived certificate. */
const warningMsMax = 14 * dayMs
const defaultEngine = 'org.apache.kafka.common.security.ssl.DefaultSslEngineFactory'

export class TlsContext {
  readonly name: string
  readonly clientAuth: ClientAuth
  /** Called after a reload, for a server that has its own copy of `secureOptions`. */
  onReload: () => void = () => {}
  /** Called before changed stores are used. @throws Refused to keep the current ones */
  checkRenewal: (current: Certificates, next: Certificates) => void = () => {}
  readonly #options: TlsContextOptions
  readonly #rules: PrincipalRules
  #loaded: Loaded
  /** The fingerprint of the files that were parsed last, successfully or not. */
  #fingerprint: string
  /** Renewed stores that have been parsed but have not passed the checks yet, such as a certificate not yet valid. */
  #candidate: Loaded | null = null
  #lastFailure = ''
  #lastWarning = { event: '', atMs: 0 }

  /** @throws Refused INVALID_CONFIG */
  constructor(options: TlsContextOptions) {
    const { properties, world } = options
    if (tlsServerFault !== null)
      throw new Refused(
        'INVALID_CONFIG',
        `listener ${options.name} cannot use TLS: ${tlsServerFault}. Run this broker on Node or Bun`,
      )
    this.name = options.name
    this.clientAuth = options.clientAuth
    this.#options = options
    this.#rules = new PrincipalRules(properties)
    const stores = new Stores(properties, world.disk)
    this.#fingerprint = stores.fingerprint
    this.#loaded = this.#load(stores)
    if (hasDsaKey(this.#loaded))
      this.#report('error', 'tls.key.unsupported', `listener ${this.name} ${dsaProblem}`)
    this.#checkExpiry()
  }

  get secureContext(): SecureContext {
    return this.#loaded.context
  }
  /** For `https.createServer` and `setSecureContext`. It holds the private key. */
  get secureOptions(): SecureContextOptions {
    return this.#loaded.options
  }
  get properties(): TlsProperties {
    return this.#options.properties
  }
  /** The subject of this broker's own certificate. */
  get subject(): string {
    return this.#loaded.subject
  }
  get expiries(): readonly CertificateExpiry[] {
    return this.#loaded.expiries
  }

  /** `principal` is null when no rule of ssl.principal.mapping.rules matches. */
  identify(certificate: X509Certificate): { subject: string; principal: string | null } {
    const subject = subjectOf(certificate)
    return { subject, principal: this.#rules.principalOf(subject) }
  }

  /** Checks the stores that `properties` name, without using them. @throws Refused INVALID_CONFIG */
  validate(properties: TlsProperties): void {
    const loaded = this.#load(new Stores(properties, this.#options.world.disk))
    this.#checkReplacement(loaded)
  }

  /** Uses the files if they have changed and are valid. Otherwise the previous ones stay in use. */
  reload(): void {
    const { properties, world } = this.#options
    try {
      const stores = new Stores(properties, world.disk)
      if (stores.fingerprint !== this.#fingerprint) {
        this.#fingerprint = stores.fingerprint
        this.#candidate = null
        this.#lastFailure = ''
        this.#candidate = this.#load(stores)
      }
      if (this.#candidate !== null) this.#activate(this.#candidate)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      const message = `listener ${this.name} keeps its previous certificates: ${error.detail}`
      if (message !== this.#lastFailure) this.#report('warn', 'tls.reload.failed', message)
      this.#lastFailure = message
    }
    this.#checkExpiry()
  }

  #activate(loaded: Loaded): void {
    this.#checkReplacement(loaded)
    this.#loaded = loaded
    this.#candidate = null
    this.#lastWarning = { event: '', atMs: 0 }
    this.onReload()
    const certificate = `${loaded.subject}, valid until ${dateOf(loaded.chain[0].validTo)}`
    this.#report(
      'info',
      'tls.reloaded',
      `listener ${this.name} has reloaded its certificates: it presents ${certificate}`,
    )
  }

  #load(stores: Stores): Loaded {
    const { properties, name } = this.#options
    if (!['', defaultEngine].includes(properties.get('ssl.engine.factory.class')))
      throw invalidSetting(
        properties.nameOf('ssl.engine.factory.class'),
        'names a Java class, which cannot be loaded: remove it',
      )
    const own = stores.keyAndChain()
    if (own === null) {
      const instead = "or 'ssl.keystore.key' with 'ssl.keystore.certificate.chain'"
      throw invalidSetting('ssl.keystore.location', `must be set, ${instead}: listener ${name} uses TLS`)
    }
    const trusted = stores.trusted()
    if (trusted === null && this.clientAuth !== 'none') {
      const why = `listener ${name} verifies certificates, and would accept those of any public authority`
      throw invalidSetting('ssl.truststore.location', `must be set, or 'ssl.truststore.certificates': ${why}`)
    }
    const options: SecureContextOptions = {
      ...stores.toPem(own, trusted),
      ...protocolOptions(properties),
      // As in Java, every certificate of the truststore is an anchor, also one that is not self-signed.
      ...(trusted !== null && { allowPartialTrustChain: true }),
      // Bun has no cipher suites that need these parameters, and refuses them.
      ...(runtime !== 'Bun' && { dhparam: 'auto' }),
      honorCipherOrder: true,
      // Disable session resumption, which would skip the verification of a client certificate that may have expired
      // since.
      secureOptions: constants.SSL_OP_NO_RENEGOTIATION | constants.SSL_OP_NO_TICKET,
      sessionIdContext: 'lograft',
    }
    const expiries = [
      firstExpiry(name, 'keystore', own.chain),
      firstExpiry(name, 'truststore', trusted ?? []),
    ].flat()
    return {
      options,
      context: this.#create(options),
      chain: own.chain,
      trusted: trusted ?? [],
      subject: subjectOf(own.chain[0]),
      expiries,
    }
  }

  #create(options: SecureContextOptions): SecureContext {
    try {
      return createSecureContext(options)
    } catch (error) {
      const message = `the key and certificates of listener ${this.name} cannot be used: ${messageOf(error)}`
      throw new Refused('INVALID_CONFIG', message)
    }
  }

  #checkReplacement(next: Loaded): void {
    if (hasDsaKey(next) && !hasDsaKey(this.#loaded))
      throw new Refused('INVALID_CONFIG', `the new keystore ${dsaProblem}`)
    this.#checkValidity(next)
    checkIdentityChange(this.#options.properties, this.#loaded.chain[0], next.chain[0])
    this.checkRenewal(this.#loaded, next)
  }

  #checkValidity({ chain: [{ validFrom, validTo }], subject }: Loaded): void {
    const nowMs = this.#options.world.clock.now()
    if (nowMs >= Date.parse(validFrom) && nowMs <= Date.parse(validTo)) return
    const period = `from ${dateOf(validFrom)} to ${dateOf(validTo)}`
    throw new Refused('INVALID_CONFIG', `the new certificate ${subject} is valid only ${period}`)
  }

  /** Warns once a day of a certificate that is about to expire, and at once when it has expired. */
  #checkExpiry(): void {
    const nowMs = this.#options.world.clock.now()
    const certificate = expiringFirst(this.#loaded.chain) ?? this.#loaded.chain[0]
    const expiresMs = Date.parse(certificate.validTo)
    if (expiresMs - nowMs > Math.min(warningMsMax, (expiresMs - Date.parse(certificate.validFrom)) / 5))
      return
    const hasExpired = nowMs > expiresMs
    const event = hasExpired ? 'tls.certificate.expired' : 'tls.certificate.expiring'
    if (event === this.#lastWarning.event && nowMs - this.#lastWarning.atMs < dayMs) return
    this.#lastWarning = { event, atMs: nowMs }
    const message =
      `the certificate ${subjectOf(certificate)} of listener ${this.name} ${hasExpired ? 'expired' : 'expires'} on ` +
      `${dateOf(certificate.validTo)}, after which clients cannot connect: renew the keystore`
    this.#report(hasExpired ? 'error' : 'warn', event, message)
  }

  #report<Level extends EventLevel>(level: Level, event: EventName<Level>, message: string): void {
    this.#options.onEvent({ ...brokerEvent(level, event, message), listener: this.name })
  }
}

/** DSA was long the default of keytool. Node loads such a key, but has no default cipher suite for it. */
const hasDsaKey = ({ chain }: Certificates): boolean => chain[0].publicKey.asymmetricKeyType === 'dsa'
const dsaProblem =
  'has a DSA key, which TLS 1.3 and most clients do not support: create one with keytool -keyalg RSA or EC'

const dateOf = (text: string): string => new Date(text).toISOString()

const expiringFirst = (certificates: readonly X509Certificate[]): X509Certificate | undefined =>
  [...certificates].sort((a, b) => Date.parse(a.validTo) - Date.parse(b.validTo))[0]

function firstExpiry(
  listener: string,
  store: CertificateExpiry['store'],
  certificates: readonly X509Certificate[],
): CertificateExpiry[] {
  const first = expiringFirst(certificates)
  return first === undefined
    ? []
    : [{ listener, store, subject: subjectOf(first), expiresMs: Date.parse(first.validTo) }]
}

/**
 * Enforces ssl.allow.dn.changes and ssl.allow.san.changes: ACLs name a broker's subject, and clients check its hosts.
 * @throws Refused INVALID_CONFIG when the settings do not allow `next` to replace `current`
 * @source org.apache.kafka.common.security.ssl.SslFactory.CertificateEntries
 */
function checkIdentityChange(
  properties: TlsProperties,
  current: X509Certificate,
  next: X509Certificate,
): void {
  const refuseUnless = (setting: 'ssl.allow.dn.changes' | 'ssl.allow.san.changes', change: string): void => {
    if (properties.get(setting).toLowerCase() === 'false')
      throw invalidSetting(properties.nameOf(setting), `is false, and the new certificate ${change}`)
  }
  const [before, after] = [subjectOf(current), subjectOf(next)]
  if (before.toLowerCase() !== after.toLowerCase())
    refuseUnless('ssl.allow.dn.changes', `has the subject ${after} in place of ${before}`)
  const kept = new Set(alternativeNames(next))
  const lost = alternativeNames(current).filter((name) => !kept.has(name))
  if (lost.length > 0) refuseUnless('ssl.allow.san.changes', `lacks ${lost.join(', ')}`)
}

/** Lists the subject alternative names. Splitting is safe, because Node escapes a comma inside a name. */
const alternativeNames = ({ subjectAltName }: X509Certificate): string[] => subjectAltName?.split(', ') ?? []

/**
 * Reads the security settings of the HTTP port. Unlike the routes, this is loaded at startup, so that errors stop it.
 */

import { hostname } from 'node:os'
import { httpTlsOf, listenersNeedingHttps } from '../../config/http-listener.ts'
import { type ClientListener, isWildcard } from '../../config/listeners.ts'
import type { Settings } from '../../config/settings.ts'
import { listItems } from '../../config/values.ts'
import { readSecret } from '../../io/secret-file.ts'
import type { Clock, Disk } from '../../io/world.ts'
import type { TlsContext } from '../../security/tls/tls-context.ts'
import type { TlsContexts } from '../../security/tls/tls-contexts.ts'
import type { HttpContext } from '../context.ts'
import { ClientCertificates } from './client-certificates.ts'
import { HostNames } from './host-names.ts'
import { type HttpPolicy, policyOf } from './policy.ts'

export interface HttpSecurityOptions {
  /** The address that HTTP listens on. */
  readonly host: string
  readonly settings: Settings
  /** Holds the token file. */
  readonly disk: Disk
  readonly clock: Clock
  readonly tls: Pick<TlsContexts, 'open'>
  /** The listeners for Kafka clients. */
  readonly listeners: readonly ClientListener[]
}

/** What the port needs in order to listen. Unlike `HttpSecurity`, it is known before the data directory is open. */
export type HttpEncryption = Pick<HttpSecurity, 'tls' | 'certificates'>

export type HttpIdentities = Pick<HttpContext, 'authenticator' | 'authorizer'>

/** What is needed to compare the callers of HTTP with those of the Kafka listeners. */
export type HttpExposure = Pick<HttpSecurityOptions, 'host' | 'settings' | 'listeners'>

export interface HttpSecurity {
  readonly exposure: HttpExposure
  readonly policy: HttpPolicy
  /** The content of `lograft.http.token.file`. */
  readonly token: string | null
  readonly tls: TlsContext | null
  /** null unless clients are asked for a certificate. */
  readonly certificates: ClientCertificates | null
}

/** @throws Refused INVALID_CONFIG */
export async function httpEncryption(options: HttpSecurityOptions): Promise<HttpEncryption> {
  const source = httpTlsOf(options.settings, options.listeners)
  if (source === null) return { tls: null, certificates: null }
  const tls = await options.tls.open(source.listener, source.clientAuth, source.properties)
  const certificates =
    tls.clientAuth === 'none'
      ? null
      : new ClientCertificates(tls, source.certificateIsCredential, options.clock)
  return { tls, certificates }
}

/** @throws Refused INVALID_CONFIG */
export function httpSecurity(
  { host, settings, disk, listeners }: HttpSecurityOptions,
  { tls, certificates }: HttpEncryption,
  { authenticator, authorizer }: HttpIdentities,
): HttpSecurity {
  const path = settings.get('lograft.http.token.file')
  const token = path === '' ? null : readSecret(disk, path, 'lograft.http.token.file')
  const ownNames = [
    ...listeners.map((listener) => listener.advertised?.host ?? listener.host),
    ...(isWildcard(host) ? [hostname()] : []),
  ]
  const policy = policyOf({
    host,
    usesTls: tls !== null,
    isBrokerSecured:
      authorizer !== null ||
      certificates !== null ||
      authenticator.acceptsPasswords ||
      authenticator.acceptsTokens ||
      listeners.some(({ protocol }) => protocol !== 'PLAINTEXT'),
    listenersNeedingTls: listenersNeedingHttps(settings, listeners).map(({ name }) => name),
    hasAuthorizer: authorizer !== null,
    hasTokenFile: token !== null,
    isAnonymousRequested: settings.get('lograft.http.allow.anonymous'),
    methods: [
      ...(authenticator.acceptsPasswords ? (['password'] as const) : []),
      ...(authenticator.acceptsTokens || token !== null ? (['token'] as const) : []),
      ...(certificates?.isCredential === true ? (['certificate'] as const) : []),
    ],
    hostNames: new HostNames(host, ownNames, listItems(settings.get('lograft.http.allowed.hosts'))),
  })
  return { exposure: { host, settings, listeners }, policy, token, tls, certificates }
}

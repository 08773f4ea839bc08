/** Reads the security settings of the HTTP port. Unlike the routes, this is loaded at startup, so that errors stop it. */
import { hostname } from 'node:os'
import { type ClientListener, isWildcard } from '../../config/listeners.ts'
import type { Settings } from '../../config/settings.ts'
import { listItems } from '../../config/values.ts'
import { readSecret } from '../../io/secret-file.ts'
import type { Disk } from '../../io/world.ts'
import type { HttpContext } from '../context.ts'
import { HostNames } from './host-names.ts'
import { type HttpPolicy, policyOf } from './policy.ts'

export interface HttpSecurityOptions {
  /** The address that HTTP listens on. */
  readonly host: string
  readonly settings: Settings
  /** Holds the token file and the certificates. */
  readonly disk: Disk
  /** Those for Kafka clients. */
  readonly listeners: readonly ClientListener[]
  readonly context: Pick<HttpContext, 'authenticator' | 'authorizer'>
}

export interface HttpSecurity {
  readonly policy: HttpPolicy
  /** The content of `lograft.http.token.file`. */
  readonly token: string | null
  readonly certificates: {
    verify(socket: unknown): { problem: string } | { principal: string; expiresAtMs: number } | null
  } | null
  readonly failureDelayMs: number
}

/** @throws Refused INVALID_CONFIG */
export function httpSecurity(options: HttpSecurityOptions): HttpSecurity {
  const { host, settings, disk, listeners } = options
  const { authenticator, authorizer } = options.context
  const path = settings.get('lograft.http.token.file')
  const token = path === '' ? null : readSecret(disk, path, 'lograft.http.token.file')
  const ownNames = [
    ...listeners.map((listener) => listener.advertised?.host ?? listener.host),
    ...(isWildcard(host) ? [hostname()] : []),
  ]
  const policy = policyOf({
    host,
    usesTls: false,
    isBrokerSecured: authorizer !== null || listeners.some(({ protocol }) => protocol !== 'PLAINTEXT'),
    hasAuthorizer: authorizer !== null,
    hasTokenFile: token !== null,
    isAnonymousRequested: settings.get('lograft.http.allow.anonymous'),
    methods: [
      ...(authenticator.acceptsPasswords ? (['password'] as const) : []),
      ...(authenticator.acceptsTokens || token !== null ? (['token'] as const) : []),
    ],
    hostNames: new HostNames(host, ownNames, listItems(settings.get('lograft.http.allowed.hosts'))),
  })
  return { policy, token, certificates: null, failureDelayMs: 100 }
}

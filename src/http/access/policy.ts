/** Decides once, from the settings, who may use the HTTP port. docs/reference/security.md has the rules as a table. */
import { type HostNames, isLoopback } from './host-names.ts'

export type AuthenticationMethod = 'password' | 'token' | 'certificate'

export interface PolicyFacts {
  /** The address that HTTP listens on. */
  readonly host: string
  readonly usesTls: boolean
  /**
   * Whether a Kafka listener has TLS or SASL, HTTP has users or client certificates of its own, or the authorizer is
   * on.
   */
  readonly isBrokerSecured: boolean
  /** The listeners whose users are not accepted, because HTTP has no TLS. */
  readonly listenersNeedingTls: readonly string[]
  readonly hasAuthorizer: boolean
  readonly hasTokenFile: boolean
  /** `lograft.http.allow.anonymous`. */
  readonly isAnonymousRequested: boolean
  readonly methods: readonly AuthenticationMethod[]
  readonly hostNames: HostNames
}

export interface HttpPolicy {
  readonly methods: readonly AuthenticationMethod[]
  /** Whether a request without credentials is served, as User:ANONYMOUS. */
  readonly allowsAnonymous: boolean
  /** Why only the health probes are served, and how to change that; null when the API is served. */
  readonly closedBecause: string | null
  /** Why the users of some listeners are not accepted, and how to change that; null if none is left out. */
  readonly restriction: string | null
  /** The accepted `Host` headers. null accepts all where credentials are required, which a rebinding page lacks. */
  readonly hostNames: HostNames | null
  /** What the operator should know at startup. */
  readonly warning: string | null
}

export function policyOf(facts: PolicyFacts): HttpPolicy {
  const { host, methods, hasTokenFile, isAnonymousRequested, isBrokerSecured } = facts
  const allowsAnonymous = !hasTokenFile && (isAnonymousRequested || (isLoopback(host) && !isBrokerSecured))
  const isClosed = !allowsAnonymous && methods.length === 0
  const restriction = restrictionOf(facts)
  return {
    methods,
    allowsAnonymous,
    closedBecause: isClosed ? (restriction ?? closedReason(facts)) : null,
    restriction,
    hostNames: allowsAnonymous || isClosed ? facts.hostNames : null,
    warning: isClosed ? null : warningOf(facts, allowsAnonymous),
  }
}

function restrictionOf({ listenersNeedingTls }: PolicyFacts): string | null {
  if (listenersNeedingTls.length === 0) return null
  return (
    `HTTP has no TLS, so it does not accept the users of the listener ${listenersNeedingTls.join(' or ')}. Set ` +
    'lograft.http.tls=true, or lograft.http.tls=false if a proxy adds TLS or the network is trusted'
  )
}

function closedReason({ isBrokerSecured }: PolicyFacts): string {
  const situation = isBrokerSecured ? 'this broker is secured' : 'other machines can reach the HTTP port'
  return (
    `${situation}, and HTTP clients have no way to authenticate. To open the API, the schema registry, the console and ` +
    'the metrics, set lograft.http.token.file, enable SASL or client certificates on a listener, or set ' +
    'lograft.http.allow.anonymous=true on a trusted network'
  )
}

function warningOf(facts: PolicyFacts, allowsAnonymous: boolean): string | null {
  const isExposed = !isLoopback(facts.host)
  if (allowsAnonymous && !facts.hasAuthorizer && (isExposed || facts.isBrokerSecured)) {
    return (
      'anyone who reaches the HTTP port can read and change all data without credentials: remove ' +
      'lograft.http.allow.anonymous unless the network is trusted'
    )
  }
  if (!isExposed || facts.usesTls || facts.methods.length === 0) return null
  return 'HTTP clients send their passwords and tokens unencrypted: set lograft.http.tls=true unless the network is trusted'
}

/** The option `security` of `startCluster`: a short way to what `settings` and an admin client can set up, too. */
import { type AclOperation, supportedOperations } from '../../../protocol/acl.ts'
import { type Check, is, ofType, required } from '../check-options.ts'

export const passwordMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
export type PasswordMechanism = (typeof passwordMechanisms)[number]

export interface SecurityOptions {
  /** Passwords by user name. Clients then have to use SASL, and HTTP requests Basic authentication. */
  readonly users?: Readonly<Record<string, string>> | undefined
  /** Any of 'PLAIN', 'SCRAM-SHA-256' and 'SCRAM-SHA-512'; all by default. */
  readonly mechanisms?: readonly PasswordMechanism[] | undefined
  /**
   * Clients have to use TLS; the cluster issues its own certificates. With 'mutual' they need a certificate, too,
   * which names their user unless there are `users`.
   */
  readonly tls?: boolean | 'mutual' | undefined
  /** Turns the authorizer on, also when the list is empty: what no rule allows is denied. */
  readonly acls?: readonly AclRule[] | undefined
  /** The names of the users that ACLs do not restrict. Like `acls`, this turns the authorizer on. */
  readonly superUsers?: readonly string[] | undefined
  /** A list of `QuotaRule`. */
  readonly quotas?: readonly QuotaRule[] | undefined
}

/** Applies to each resource that it names: { user: 'alice', allow: ['Read'], topic: 'orders', group: 'billing' }. */
export interface AclRule {
  /** '*' is every user. */
  readonly user: string
  readonly allow?: readonly AclOperation[] | undefined
  readonly deny?: readonly AclOperation[] | undefined
  /** '*' is every topic, and 'orders.*' every topic that begins with 'orders.'. Likewise for the next two. */
  readonly topic?: string | undefined
  readonly group?: string | undefined
  readonly transactionalId?: string | undefined
  readonly cluster?: boolean | undefined
}

/** Needs a user, a client id or both. '*' sets the default for each of them. */
export interface QuotaRule {
  readonly user?: string | undefined
  readonly clientId?: string | undefined
  /** In bytes per second, on each broker. */
  readonly producerByteRate?: number | undefined
  readonly consumerByteRate?: number | undefined
  readonly requestPercentage?: number | undefined
  readonly controllerMutationRate?: number | undefined
}

/** Kafka's names. */
export const quotaNames = {
  producerByteRate: 'producer_byte_rate',
  consumerByteRate: 'consumer_byte_rate',
  requestPercentage: 'request_percentage',
  controllerMutationRate: 'controller_mutation_rate',
} as const

const operations = is.listOf(
  is.oneOf([...new Set(['All', ...supportedOperations.Topic, ...supportedOperations.Cluster])]),
)

/** Adds to `check` that of each list of options at least one is set. */
function withOneOfEach(check: Check, ...lists: readonly (readonly string[])[]): Check {
  return (value, name) => {
    check(value, name)
    const given = new Map(Object.entries(value as object))
    const missing = lists.find((options) => options.every((option) => (given.get(option) ?? false) === false))
    if (missing !== undefined) throw new TypeError(`${name} needs one of ${missing.join(', ')}`)
  }
}

const aclRule = withOneOfEach(
  is.options<AclRule>({
    user: required(is.text),
    allow: operations,
    deny: operations,
    topic: is.text,
    group: is.text,
    transactionalId: is.text,
    cluster: is.flag,
  }),
  ['allow', 'deny'],
  ['topic', 'group', 'transactionalId', 'cluster'],
)

const quotaRule = withOneOfEach(
  is.options<QuotaRule>({
    user: is.text,
    clientId: is.text,
    producerByteRate: is.integer(1),
    consumerByteRate: is.integer(1),
    requestPercentage: is.number,
    controllerMutationRate: is.number,
  }),
  ['user', 'clientId'],
  Object.keys(quotaNames),
)

const securityOptions = is.options<SecurityOptions>({
  users: is.recordOf((password, name) => {
    if (typeof password !== 'string' || password === '')
      throw new TypeError(`${name} must be a password, as a string`)
  }),
  mechanisms: is.listOf(is.oneOf(passwordMechanisms)),
  tls: ofType("true, false or 'mutual'", (value) => typeof value === 'boolean' || value === 'mutual'),
  acls: is.listOf(aclRule),
  superUsers: is.listOf(is.text),
  quotas: is.listOf(quotaRule),
})

/** @throws TypeError, RangeError */
export const checkSecurity: Check = (value, name) => {
  securityOptions(value, name)
  const { users, mechanisms, tls, acls = [], superUsers = [], quotas = [] } = value as SecurityOptions
  if (users === undefined && mechanisms !== undefined) throw new TypeError(`${name}: mechanisms needs users`)
  if (users !== undefined && Object.keys(users).length === 0)
    throw new TypeError(`${name}: users is empty, so nobody could connect`)
  // Certificates and `settings` may authenticate users that are not named here.
  if (users === undefined || tls === 'mutual') return
  const isUser = is.oneOf([...Object.keys(users), '*', 'ANONYMOUS'])
  for (const user of [...superUsers, ...[...acls, ...quotas].flatMap(({ user }) => user ?? [])])
    isUser(user, `${name}: a user`)
}

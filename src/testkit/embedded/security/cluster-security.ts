/** Turns the option `security` into settings, certificates, credentials, ACLs and quotas. */

import type { LocalBroker } from '../../../broker/local-broker.ts'
import { type Acl, clusterResourceName } from '../../../protocol/acl.ts'
import { isScramMechanism, scramIterations, scramKeys, scramSaltOf } from '../../../protocol/scram.ts'
import { saltedPasswordOf } from '../../../security/authentication/hashing.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { ConfigValues } from '../options.ts'
import {
  type AclRule,
  type PasswordMechanism,
  passwordMechanisms,
  type QuotaRule,
  quotaNames,
  type SecurityOptions,
} from './security-options.ts'

/** In PEM. */
export interface KeyPairPem {
  readonly key: string
  readonly cert: string
}

interface Authority {
  readonly cert: string
  issue(commonName: string): KeyPairPem
}

/** The certificates expire far beyond any time to which a test advances the clock. */
const notAfter = new Date('9999-01-01')

export class ClusterSecurity {
  readonly options: SecurityOptions
  /** null without TLS. */
  readonly authority: Authority | null

  static async prepare(options: SecurityOptions = {}): Promise<ClusterSecurity> {
    if (!options.tls) return new ClusterSecurity(options, null)
    const { CertificateIssuer, certificatePem } = await import('./certificate-issuer.ts')
    const issuer = new CertificateIssuer({ notAfter })
    const issue = (commonName: string): KeyPairPem => {
      const { key, chain } = issuer.issueChain({
        subject: `CN=${commonName.replace(/[,\\]/g, '\\$&')}`,
        notAfter,
      })
      return {
        key: String(key.export({ type: 'pkcs8', format: 'pem' })),
        cert: chain.slice(0, 1).map(certificatePem).join(''),
      }
    }
    return new ClusterSecurity(options, { cert: issuer.cert, issue })
  }

  private constructor(options: SecurityOptions, authority: Authority | null) {
    this.options = options
    this.authority = authority
  }

  get mechanisms(): readonly PasswordMechanism[] {
    return this.options.users === undefined ? [] : (this.options.mechanisms ?? passwordMechanisms)
  }

  /** What the caller has set takes precedence. */
  settingsWith(given: ConfigValues = {}): ConfigValues {
    const { users, tls, acls, superUsers } = this.options
    const settings: Record<string, string> = {}
    if (users !== undefined || tls)
      settings.listeners = `${users === undefined ? '' : 'SASL_'}${tls ? 'SSL' : 'PLAINTEXT'}://:0`
    if (users !== undefined) {
      const entries = Object.entries(users).map(
        ([user, password]) => `${quoted(`user_${user}`)}=${quoted(password)}`,
      )
      settings['sasl.enabled.mechanisms'] = this.mechanisms.join()
      settings['sasl.jaas.config'] =
        `org.apache.kafka.common.security.plain.PlainLoginModule required ${entries.join(' ')};`
    }
    if (this.authority !== null) {
      const { key, cert } = this.authority.issue('localhost')
      Object.assign(settings, {
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.key': key,
        'ssl.keystore.certificate.chain': cert,
      })
    }
    if (this.authority !== null && tls === 'mutual') {
      Object.assign(settings, {
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.certificates': this.authority.cert,
        // As in Kafka, a SASL listener asks for a certificate only by a setting of its own.
        [`${users === undefined ? '' : 'listener.name.sasl_ssl.'}ssl.client.auth`]: 'required',
        'ssl.principal.mapping.rules': 'RULE:^CN=(.*)$/$1/,DEFAULT',
      })
    }
    if (acls !== undefined || superUsers !== undefined) {
      settings['authorizer.class.name'] = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
      settings['super.users'] = (superUsers ?? []).map((user) => `User:${user}`).join(';')
    }
    return { ...settings, ...given }
  }

  /** Resolves when every broker enforces the credentials, ACLs and quotas. @throws Refused */
  async apply(view: ClusterView): Promise<void> {
    const { users, acls = [], quotas = [] } = this.options
    if (users === undefined && acls.length + quotas.length === 0) return
    const { broker } = view.informed
    await this.#setCredentials(broker)
    if (acls.length > 0) await broker.controller.createAcls(acls.flatMap(aclsOf))
    for (const quota of quotas) await broker.controller.alterQuotas(quotaChangeOf(quota))
    await Promise.all(view.serving.map(({ broker }) => broker.membership.commands.catchUp()))
  }

  async #setCredentials({ controller, world }: LocalBroker): Promise<void> {
    const credentials = Object.entries(this.options.users ?? {}).flatMap(([user, password]) =>
      this.mechanisms.filter(isScramMechanism).map(async (mechanism) => {
        const salted = {
          user,
          mechanism,
          iterations: scramIterations.min,
          salt: scramSaltOf(world.random.bytes(32)),
        }
        return { ...salted, ...scramKeys(mechanism, await saltedPasswordOf(password, salted)) }
      }),
    )
    if (credentials.length > 0)
      await controller.setScramCredentials({ credentials: await Promise.all(credentials), isInitial: false })
  }
}

/** A string of JAAS. */
function quoted(text: string): string {
  return `"${text.replace(/["\\]/g, '\\$&').replace(/\n/g, '\\n').replace(/\r/g, '\\r')}"`
}

function aclsOf({ user, allow = [], deny = [], topic, group, transactionalId, cluster }: AclRule): Acl[] {
  const resources = [
    ['Topic', topic],
    ['Group', group],
    ['TransactionalId', transactionalId],
    ['Cluster', cluster === true ? clusterResourceName : undefined],
  ] as const
  const permissions = [
    ...allow.map((operation) => ({ operation, permissionType: 'Allow' as const })),
    ...deny.map((operation) => ({ operation, permissionType: 'Deny' as const })),
  ]
  return resources.flatMap(([resourceType, name]) => {
    if (name === undefined) return []
    const isPrefix = name.length > 1 && name.endsWith('*')
    const pattern = {
      resourceType,
      resourceName: isPrefix ? name.slice(0, -1) : name,
      patternType: isPrefix ? 'Prefixed' : 'Literal',
    } as const
    return permissions.map((permission) => ({
      ...pattern,
      principal: `User:${user}`,
      host: '*',
      ...permission,
    }))
  })
}

function quotaChangeOf(rule: QuotaRule): Parameters<LocalBroker['controller']['alterQuotas']>[0] {
  const part = (entityType: string, name: string | undefined) =>
    name === undefined ? [] : [{ entityType, entityName: name === '*' ? null : name }]
  const ops = Object.entries(quotaNames).flatMap(([option, key]) => {
    const value = rule[option as keyof typeof quotaNames]
    return value === undefined ? [] : { key, value, remove: false }
  })
  return {
    entity: [...part('user', rule.user), ...part('client-id', rule.clientId)],
    ops,
    validateOnly: false,
  }
}

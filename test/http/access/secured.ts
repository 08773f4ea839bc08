/** Brokers with SASL and the authorizer. `admin` is a super user, and each user's password is `passwordOf(user)`. */
import { generateKeyPairSync, sign } from 'node:crypto'
import type { Test } from 'tap'
import { Client } from '../../../client/client.ts'
import type { Acl, Permission } from '../../../src/protocol/acl.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import type { SettingValues } from '../../support/settings.ts'
import { basic, type Received, type SendOptions, send } from '../send.ts'

const users = ['admin', 'alice', 'bob', 'carol', 'mallory']
export const passwordOf = (user: string): string => `${user}-pässword`
export const sharedToken = 'token-from-the-file'

const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' })
const jwks = JSON.stringify({
  keys: [{ ...keys.publicKey.export({ format: 'jwk' }), kid: 'test', alg: 'ES256' }],
})

/** An OAUTHBEARER token. */
export function jwtOf(user: string, expiresAtMs: number): string {
  const claims = { sub: user, aud: 'kafka', iss: 'test', exp: Math.floor(expiresAtMs / 1000) }
  const signed = [{ alg: 'ES256', kid: 'test' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  const signature = sign('sha256', Buffer.from(signed), { key: keys.privateKey, dsaEncoding: 'ieee-p1363' })
  return `${signed}.${signature.toString('base64url')}`
}

const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required ${users
  .map((user) => `user_${user}="${passwordOf(user)}"`)
  .join(' ')};`

export const securedSettings = {
  listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,OAUTHBEARER',
  'listener.name.sasl_plaintext.plain.sasl.jaas.config': jaas,
  'sasl.oauthbearer.jwks.endpoint.url': 'file:///jwks.json',
  'sasl.oauthbearer.expected.audience': 'kafka',
  'sasl.oauthbearer.expected.issuer': 'test',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin',
  'lograft.http.token.file': '/token',
  'connection.failed.authentication.delay.ms': 0,
  'lograft.election.timeout.ms': 1500,
}

export type Requester = (
  method: string,
  path: string,
  body?: unknown,
  headers?: Record<string, string>,
) => Promise<Received>

export class SecuredBrokers {
  readonly brokers: RealTimeCluster
  /** A Kafka client of the super user. */
  readonly client: Client

  private constructor(brokers: RealTimeCluster) {
    this.brokers = brokers
    const sasl = { mechanism: 'PLAIN', username: 'admin', password: passwordOf('admin') } as const
    this.client = new Client({ bootstrap: brokers.running.get(1)?.bootstrap ?? '', sasl })
  }

  /** Starts one broker for each item, with these settings of its own. */
  static async start(
    t: Test,
    each: readonly Record<string, string>[] = [{}],
    settings: SettingValues = {},
  ): Promise<SecuredBrokers> {
    const brokers = new RealTimeCluster({
      controllers: each.length,
      settings: { ...securedSettings, ...settings },
    })
    await Promise.all(
      each.map((set, at) => {
        for (const [path, text] of Object.entries({ '/jwks.json': jwks, '/token': sharedToken })) {
          const file = brokers
            .diskOf(at + 1)
            .mount()
            .open(path, 'create')
          file.write([Buffer.from(text)], 0)
          file.close()
        }
        return brokers.start(at + 1, { http: { port: 0 }, set })
      }),
    )
    const secured = new SecuredBrokers(brokers)
    t.teardown(async () => {
      await secured.client.close()
      await brokers.stop()
    })
    return secured
  }

  url(id = 1): string {
    return this.brokers.running.get(id)?.http ?? ''
  }

  as(user: string, id = 1, options: SendOptions = {}): Requester {
    return this.with(basic(user, passwordOf(user)), id, options)
  }

  with(credentials: Record<string, string>, id = 1, options: SendOptions = {}): Requester {
    return (method, path, body, headers) =>
      send(this.url(id), method, path, { ...options, body, headers: { ...credentials, ...headers } })
  }

  async allow(user: string, permissions: readonly Permission[], more: Partial<Acl> = {}): Promise<void> {
    const rule = {
      principal: `User:${user}`,
      host: '*',
      patternType: 'Literal',
      permissionType: 'Allow',
    } as const
    await this.client
      .admin()
      .createAcls(permissions.map((permission) => ({ ...rule, ...permission, ...more })))
  }

  /** Deletes all ACLs of the user. */
  async revoke(user: string): Promise<void> {
    await this.client.admin().deleteAcls([{ principal: `User:${user}` }])
  }
}

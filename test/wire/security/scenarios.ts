/** The ways to connect that every client is tested with, and their settings in Java's and librdkafka's notation. */
import { readFileSync } from 'node:fs'
import type { IdentityFiles } from '../../support/certificates.ts'
import { clientSecret } from './identity-provider.ts'
import {
  type ListenerName,
  loginModules,
  type MechanismName,
  mechanisms,
  password,
  protocols,
  type SecuredBroker,
} from './secured-broker.ts'

export type Fault =
  'wrong password' | 'expired token' | 'wrong host name' | 'untrusted certificate' | 'no client certificate'

export interface Scenario {
  /** Also the name of its topic and its group. */
  readonly name: string
  readonly bootstrap: string
  readonly protocol: string
  readonly fault?: Fault
  readonly trust?: IdentityFiles
  readonly identity?: IdentityFiles
  readonly sasl?: { readonly mechanism: MechanismName; readonly password: string; readonly token: string }
}

export function scenario(
  broker: SecuredBroker,
  client: string,
  listener: ListenerName,
  mechanism?: MechanismName,
  fault?: Fault,
): Scenario {
  const protocol = protocols[listener]
  const token = broker.identityProvider.token('alice', fault === 'expired token' ? -600 : 3600)
  return {
    name: [client, listener, mechanism, fault?.replaceAll(' ', '-')].filter(Boolean).join('.'),
    bootstrap: broker.addresses[listener],
    protocol,
    ...(fault && { fault }),
    ...(protocol.endsWith('SSL') && {
      trust: fault === 'untrusted certificate' ? broker.stranger : broker.alice,
    }),
    ...(listener === 'MUTUAL' && fault === undefined && { identity: broker.alice }),
    ...(mechanism && {
      sasl: { mechanism, password: fault === 'wrong password' ? 'wrong' : password, token },
    }),
  }
}

export function scenarios(broker: SecuredBroker, client: string): Scenario[] {
  const of = scenario.bind(null, broker, client)
  return [
    of('TLS'),
    of('MUTUAL'),
    ...mechanisms.flatMap((mechanism) => [of('SASL', mechanism), of('BOTH', mechanism)]),
    of('SASL', 'PLAIN', 'wrong password'),
    of('BOTH', 'SCRAM-SHA-512', 'wrong password'),
    of('BOTH', 'OAUTHBEARER', 'expired token'),
    of('MISNAMED', undefined, 'wrong host name'),
    of('TLS', undefined, 'untrusted certificate'),
    of('MUTUAL', undefined, 'no client certificate'),
  ]
}

/** Options of Node's `tls.connect`. */
export function nodeTls({ trust, identity }: Scenario) {
  const read = (path: string) => readFileSync(path, 'utf8')
  return trust
    ? { ca: read(trust.ca), ...(identity && { key: read(identity.key), cert: read(identity.cert) }) }
    : false
}

export function javaProperties(
  { tokenUrl }: SecuredBroker,
  { bootstrap, protocol, fault, trust, identity, sasl }: Scenario,
): Record<string, string> {
  const isOAuth = sasl?.mechanism === 'OAUTHBEARER'
  const options = isOAuth
    ? `clientId="${fault === 'expired token' ? 'expired' : 'alice'}" clientSecret="${clientSecret}"`
    : `username="alice" password="${sasl?.password}"`
  return {
    'bootstrap.servers': bootstrap,
    'security.protocol': protocol,
    ...(trust && {
      'ssl.truststore.type': 'PKCS12',
      'ssl.truststore.location': trust.trustStore,
      'ssl.truststore.password': trust.password,
    }),
    ...(identity && {
      'ssl.keystore.type': 'PKCS12',
      'ssl.keystore.location': identity.keyStore,
      'ssl.keystore.password': identity.password,
    }),
    ...(sasl && {
      'sasl.mechanism': sasl.mechanism,
      'sasl.jaas.config': `${loginModules[sasl.mechanism]} required ${options};`,
    }),
    ...(isOAuth && {
      'sasl.oauthbearer.token.endpoint.url': tokenUrl,
      'sasl.login.callback.handler.class':
        'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler',
    }),
  }
}

/** Without the token, which librdkafka takes from a callback. */
export function librdkafkaProperties({
  bootstrap,
  protocol,
  trust,
  identity,
  sasl,
}: Scenario): Record<string, string> {
  return {
    'bootstrap.servers': bootstrap,
    'security.protocol': protocol.toLowerCase(),
    ...(trust && { 'ssl.ca.location': trust.ca }),
    ...(identity && { 'ssl.certificate.location': identity.cert, 'ssl.key.location': identity.key }),
    ...(sasl && { 'sasl.mechanisms': sasl.mechanism }),
    ...(sasl &&
      sasl.mechanism !== 'OAUTHBEARER' && { 'sasl.username': 'alice', 'sasl.password': sasl.password }),
  }
}

/** The settings that a context may have: those of a client.properties file that concern the connection. */
import { securityNames } from '../command-config/client-properties.ts'
import { durationOptions } from '../command-config/command-config.ts'
import { isProviderSetting } from '../config-providers.ts'

const prefixed = (prefix: string, names: readonly string[]): string[] => names.map((name) => prefix + name)

const tlsNames = [
  ...securityNames.filter((name) => name.startsWith('ssl.')),
  'enable.ssl.certificate.verification',
]
const registryAuthNames = [
  ...prefixed('basic.auth.', ['credentials.source', 'user.info']),
  ...prefixed('bearer.auth.', ['credentials.source', 'token']),
]

export const contextSettingNames: ReadonlySet<string> = new Set([
  'bootstrap.servers',
  'metadata.broker.list',
  'client.id',
  'client.dns.lookup',
  'https.ca.location',
  ...Object.keys(durationOptions),
  ...securityNames,
  ...tlsNames,
  ...prefixed('sasl.', ['login.class', 'login.callback.handler.class', 'client.callback.handler.class']),
  ...prefixed('sasl.oauthbearer.', [
    'token.endpoint.url',
    'method',
    'grant.type',
    'scope',
    'extensions',
    'header.urlencode',
    'jwt.retriever.class',
    'client.id',
    'client.secret',
    'client.credentials.client.id',
    'client.credentials.client.secret',
  ]),
  ...registryAuthNames,
  ...prefixed('schema.registry.', ['url', ...registryAuthNames, ...tlsNames]),
])

export const isContextSetting = (name: string): boolean =>
  contextSettingNames.has(name) || isProviderSetting(name)

export const isSecretSetting = (name: string): boolean =>
  /\.(password|secret|jaas\.config|user\.info|token|key|key\.pem)$/.test(name)

/** Whether the value must not be shown. The placeholder of a config provider only says where a secret is. */
export function holdsSecret(name: string, value: string): boolean {
  if (/^(\$\{[^{}]+:[^{}]+\})?$/.test(value)) return false
  return isSecretSetting(name) || /\/\/[^/]*@/.test(value)
}
